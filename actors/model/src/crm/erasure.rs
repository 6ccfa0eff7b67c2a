//! Erasures: somebody wants that the exchange forgets a person.
//!
//! While it goes on, the row has the person in plain words, since the tables are searched for these. Then it has only
//! marks: hashes of the id and the numbers, made with a key of the exchange. By them the person is found again in an
//! older backup, and by nobody who does not have that key.
//!
//! A row stays in memory until every node has confirmed that its disk has nothing of the person any more. Then it
//! goes to [`Table::Erased`], where it stays.
//!
//! [`Table::Erased`]: crate::ports::Table::Erased

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::DataSubject;
use super::sharing::SharedAddresses;
use crate::ids::{ClientName, CustomerId, ErasureId, RecordingId, TenantId};
use crate::number::E164;
use crate::ports::Table;
use crate::time::TimeMs;

/// A hash of the id or of a number of a person.
pub type Tombstone = [u8; 16];

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "EraseWish")]
pub struct EraseRequest {
    /// The customer …
    pub customer: Option<CustomerId>,
    /// … or the number of somebody who is no customer.
    pub number: Option<E164>,
    /// The e-mail address of somebody who is no customer.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub email: Option<String>,
    /// The marks of the id and of all numbers, at most [`crate::limits::ERASURE_MARKS`].
    pub marks: Vec<Tombstone>,
    /// The sealed key with which the marks were made, if the exchange had none yet.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default", with = "crate::encoding::bytes")]
    pub key: Vec<u8>,
    /// The customer's addresses that another customer has too. Without an e-mail index, only a scan finds them.
    /// With `original`, the list is complete: the restored customers do not change it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub shared: SharedAddresses,
    /// Erases only the rows of `number` or `email` that are linked to no customer.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_unlinked: bool,
    /// Confines `is_unlinked` to one client's rows.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub client: Option<ClientName>,
    /// What the erasure leaves to the operator.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub manual_actions: Vec<ManualAction>,
    /// Set when a restore reapplies an erasure.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub original: Option<Box<OriginalErasure>>,
}

/// Data that an erasure does not cover. It stays on the receipt, so it has no number or address.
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

/// The request that a restore reapplies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OriginalErasure {
    /// Its ID in the former cluster.
    pub id: ErasureId,
    /// When it was made.
    pub asked_at: TimeMs,
    /// The requester.
    pub by: String,
    /// The client that it was confined to.
    pub client: Option<ClientName>,
}

/// What an erasure does to one table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RowCounts {
    pub deleted: u64,
    /// Rows that remain without the person.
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

/// The next rows that speak of a person. A node has found them; what becomes of each is decided when they are erased.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "ErasePortion")]
pub struct EraseBatch {
    pub erasure: ErasureId,
    /// The rows, at most [`crate::limits::ERASED_AT_ONCE`].
    pub found: Vec<ErasureMatch>,
    /// The last row that was searched; `None` when all were.
    pub next: Option<ErasureMatch>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ErasedCounts {
    /// Records of calls, which stay without the person.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub calls: u64,
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub recordings: u64,
    /// Messages in mailboxes.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub messages: u64,
    /// Events, entries of the audit trail and other rows that have named the person.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub others: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErasureRow {
    pub id: ErasureId,
    pub tenant: TenantId,
    pub asked_at: TimeMs,
    /// The name of that token.
    pub by: String,
    /// By them the person is found in an older backup.
    pub marks: Vec<Tombstone>,
    /// The person, until no row speaks of anybody like that any more.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub person: Option<DataSubject>,
    /// The customer's card with all that belongs to it is gone.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_card_gone: bool,
    /// The last row that was searched; `None` before the first one, and in the end.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub searched: Option<ErasureMatch>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub counts: ErasedCounts,
    /// Recordings of the person that somebody has to keep.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub held: Vec<RecordingId>,
    /// When the last row was erased.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub gone_at: Option<TimeMs>,
    /// The log index of that; 0 before. Nothing about the person is written behind it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub index: u64,
    /// When the last node had confirmed that its disk has nothing of the person any more.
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
    /// What it left to the operator.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub manual_actions: Vec<ManualAction>,
    /// The archive objects of its recordings that still exist. They delay its confirmation.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub archive_objects: Vec<String>,
}
