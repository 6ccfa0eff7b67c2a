//! The state machine's metadata row: log position, time, feature level and state hash.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use crate::cluster::clock::ClockRow;
use crate::cluster::zone::Failbacks;
use crate::ids::ClientName;
use crate::operations::lineage::Lineage;
use crate::operations::restore_hold::RestoreHold;
use crate::time::TimeMs;

pub const META_KEY: &[u8] = b"floor";

/// The initial feature level of every log.
pub const FEATURE_LEVEL_FIRST: u32 = 1;

/// The singleton values of the state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct MetaRow {
    /// Log time.
    pub now: TimeMs,
    /// The effect of clock steps.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub clock: ClockRow,
    /// Index of the last applied entry.
    pub index: u64,
    #[default(FEATURE_LEVEL_FIRST)]
    pub feature_level: u32,
    /// Running hash over everything `apply` has written: equal on every node that has
    /// applied the same log.
    pub hash: [u8; 16],
    /// The number of admin token renewals, from which nodes derive the token.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub admin_renewals: u64,
    /// The total length of retained IVR recordings, excluding voicemail.
    #[serde(rename = "spoken_ms", default, skip_serializing_if = "crate::encoding::is_default")]
    pub ivr_recording_ms: u64,
    /// The end of the newest call whose CDR has expired; 0 if none has. Totals over earlier CDRs are incomplete.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub records_deleted_to: TimeMs,
    /// An operator has saved the cluster's backup key.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub key_saved: bool,
    /// Outbound work that is held since a restore.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub restore_hold: RestoreHold,
    /// The time of the last restore. The old cluster may have acted on earlier case deadlines.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub restored_at: Option<TimeMs>,
    /// The clients at or near their storage quota, with the percentage used.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub storage_alerts: BTreeMap<ClientName, u64>,
    /// The end of the last emergency call that another PBX placed through a trunk.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub relayed_emergency_at: Option<TimeMs>,
    /// The timers of service addresses outside their preferred zone.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub failbacks: Failbacks,
    /// When feature level 3 became active. Idempotency keys sent before that were ignored.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub level_3_at: Option<TimeMs>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub lineage: Lineage,
    /// The hash of the latest audit entry.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub audit_head: String,
}
