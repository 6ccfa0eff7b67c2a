//! Call recording settings.

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use crate::ids::BlobId;
use crate::ivr::announcement::DtmfDigit;
use crate::limits;

/// The recording policy of a queue, agent or number. If several apply to a call, the variant declared last wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum RecordRule {
    /// On request by an internal user.
    OnDemand,
    Always,
    /// Not even on demand.
    Never,
}

impl RecordRule {
    /// All variants, in documentation order.
    pub const ALL: [Self; 3] = [Self::Always, Self::OnDemand, Self::Never];

    /// The value in the site file.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Always => "always",
            Self::OnDemand => "on-demand",
            Self::Never => "never",
        }
    }
}

/// Site-wide recording settings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
#[serde(default)]
pub struct Recordings {
    #[default(limits::RECORDING_RETENTION_DAYS)]
    pub days: u32,
    /// The announcement played to the parties before recording starts.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub notice: Option<BlobId>,
    /// The DTMF digit with which an external caller opts out.
    #[serde(rename = "refuse_key", skip_serializing_if = "crate::encoding::is_default")]
    pub opt_out_digit: Option<DtmfDigit>,
}
