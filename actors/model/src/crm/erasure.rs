//! Erasure of a data subject's personal data.
//!
//! While an erasure runs, its row holds the subject's identifiers in plaintext, because the tables are searched for
//! them. Afterwards only tombstones remain: keyed hashes of the id and the numbers. They identify the subject in an
//! older backup, but only to a holder of the cluster's key.
//!
//! The row stays in memory until every node has confirmed that the data is purged from its disk. It then moves to
//! [`Table::Erased`] permanently.
//!
//! [`Table::Erased`]: crate::ports::Table::Erased

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::DataSubject;
use super::shared_address::SharedAddresses;
use crate::ids::{ClientName, CustomerId, ErasureId, RecordingId, TenantId};
use crate::number::E164;
use crate::ports::Table;
use crate::time::TimeMs;

/// A keyed hash of a data subject's id or number.
pub type Tombstone = [u8; 16];

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "EraseWish")]
pub struct EraseRequest {
    /// The customer to erase.
    pub customer: Option<CustomerId>,
    /// The number of a subject who is not a customer.
    pub number: Option<E164>,
    /// The e-mail address of a subject who is not a customer.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub email: Option<String>,
    /// The tombstones of the id and all numbers, at most [`crate::limits::ERASURE_TOMBSTONES`].
    #[serde(rename = "marks")]
    pub tombstones: Vec<Tombstone>,
    /// The encrypted hash key of the tombstones, if the cluster had none yet.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default", with = "crate::encoding::bytes")]
    pub key: Vec<u8>,
    /// The customer's addresses that are shared with another customer. Without an e-mail index, they can be found only
    /// by a scan. If `original` is set, this list is final and is not recomputed from the restored customers.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub shared: SharedAddresses,
    /// Erases only the rows of `number` or `email` that are linked to no customer.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_unlinked: bool,
    /// Confines `is_unlinked` to one client's rows.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub client: Option<ClientName>,
    /// Follow-up work left to the operator.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub manual_actions: Vec<ManualAction>,
    /// Set when a restore reapplies an erasure.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub original: Option<Box<OriginalErasure>>,
}

/// Data that an erasure cannot remove, and that the operator must handle manually. It is kept on the erasure receipt,
/// so it contains no number or address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ManualAction {
    /// The site file contains a number.
    SiteFile,
    /// Unlinked rows of a shared number or address.
    SharedAddress,
    /// Unlinked rows of other clients.
    OtherClients,
    /// An address that counts as a third party's.
    ThirdParty,
    /// The source of a CRM sync.
    CrmSync,
    ExternalCrm,
    /// Archive objects of recordings that were deleted earlier, and can no longer be attributed.
    ArchiveBacklog,
}

/// The original erasure request, when it is reapplied after a restore from backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OriginalErasure {
    /// Its ID in the former cluster.
    pub id: ErasureId,
    /// When it was originally requested.
    #[serde(rename = "asked_at")]
    pub requested_at: TimeMs,
    /// The requester.
    pub by: String,
    /// The client that it was confined to.
    pub client: Option<ClientName>,
}

/// The effect of an erasure on one table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RowCounts {
    pub deleted: u64,
    /// Rows kept with the personal data removed.
    pub redacted: u64,
}

/// Counts by table name.
pub type ErasureTableCounts = BTreeMap<String, RowCounts>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "FoundRow")]
pub struct ErasureMatch {
    pub table: u8,
    #[serde(with = "crate::encoding::bytes")]
    pub key: Vec<u8>,
}

impl ErasureMatch {
    pub fn new(table: Table, key: impl Into<Vec<u8>>) -> Self {
        Self { table: table as u8, key: key.into() }
    }
}

/// A batch of rows that a node's scan matched to the subject. Each is deleted or redacted when the batch is applied.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "ErasePortion")]
pub struct EraseBatch {
    pub erasure: ErasureId,
    /// The rows, at most [`crate::limits::ERASURE_BATCH`].
    #[serde(rename = "found")]
    pub matches: Vec<ErasureMatch>,
    /// The scan cursor; `None` once the scan is complete.
    pub next: Option<ErasureMatch>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ErasedCounts {
    /// CDRs, which are redacted rather than deleted.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub calls: u64,
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub recordings: u64,
    /// Voicemail messages.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub messages: u64,
    /// Events, audit entries and other rows that referred to the subject.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub others: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErasureRow {
    pub id: ErasureId,
    pub tenant: TenantId,
    #[serde(rename = "asked_at")]
    pub requested_at: TimeMs,
    /// The name of the requesting token.
    pub by: String,
    /// Identify the subject in an older backup.
    #[serde(rename = "marks")]
    pub tombstones: Vec<Tombstone>,
    /// The subject's plaintext identifiers, kept until all matching rows are erased.
    #[serde(rename = "person", default, skip_serializing_if = "crate::encoding::is_default")]
    pub subject: Option<DataSubject>,
    /// The customer record and its dependent rows have been deleted.
    #[serde(rename = "is_card_gone", default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_customer_deleted: bool,
    /// The scan cursor; `None` before the scan starts and after it ends.
    #[serde(rename = "searched", default, skip_serializing_if = "crate::encoding::is_default")]
    pub cursor: Option<ErasureMatch>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub counts: ErasedCounts,
    /// The subject's recordings that are under legal hold.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub held: Vec<RecordingId>,
    /// When the last row was erased.
    #[serde(rename = "gone_at", default, skip_serializing_if = "crate::encoding::is_default")]
    pub erased_at: Option<TimeMs>,
    /// The log index at which the last row was erased, or 0 until then. No later entry contains the subject's data.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub index: u64,
    /// When the last node confirmed that the data is purged from its disk.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub confirmed_at: Option<TimeMs>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub tables: ErasureTableCounts,
    /// The client that it is confined to.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub client: Option<ClientName>,
    /// Its ID before a restore reapplied it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub original_id: Option<ErasureId>,
    /// Follow-up work left to the operator.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub manual_actions: Vec<ManualAction>,
    /// The archive objects of its recordings that still exist. They delay its confirmation.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub archive_objects: Vec<String>,
}
