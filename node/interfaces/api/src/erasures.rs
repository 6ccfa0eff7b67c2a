//! GDPR erasure requests and their status.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{ErasureId, NodeId, Timestamp};

/// An erasure request (GDPR) for a customer, or for a phone number without one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = ErasureWish)]
pub struct ErasureRequest {
    /// Id of the customer.
    pub customer: Option<String>,
    /// Phone number, in E.164 or national format, or an e-mail address.
    pub number: Option<String>,
    /// Erases only the rows of `number` that are linked to no customer, even if a customer has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unlinked: Option<bool>,
    /// Confines `unlinked` to one client's rows.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client: Option<String>,
    /// Proceed even if the person has open items.
    #[serde(rename = "sure")]
    pub force: bool,
}

/// Status of an erasure. It contains no name or phone number.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Erasure {
    /// Id.
    pub id: ErasureId,
    /// When it was requested.
    #[serde(rename = "asked_at")]
    pub requested_at: Timestamp,
    /// Name of the requesting token.
    pub by: String,
    /// `waits` (for the person's call to end), `goes_on` (in progress), `gone` (removed from the database) or
    /// `confirmed` (purged from every node's disk and from the archive).
    pub state: String,
    /// When removal from the database completed.
    #[serde(rename = "gone_at")]
    pub removed_at: Option<Timestamp>,
    /// When the last node confirmed its disk purge.
    pub confirmed_at: Option<Timestamp>,
    /// CDRs anonymised. They are retained so that totals match billing.
    pub calls: u64,
    /// Recordings that were deleted.
    pub recordings: u64,
    /// Voicemails deleted.
    pub messages: u64,
    /// Recordings under legal hold, which are deleted on release.
    pub held: Vec<String>,
    /// Files of its recordings that are still in the archive, for example under S3 Object Lock.
    pub archive_objects: Vec<String>,
    /// Purge status per node.
    pub nodes: Vec<ErasureNode>,
    /// Backups that still contain the person's data, oldest first.
    pub backups: Vec<ErasureBackup>,
    /// Locations that need manual erasure. Only the response to the erasure request names numbers and addresses.
    #[serde(rename = "elsewhere")]
    pub manual_locations: Vec<String>,
    /// The rows erased so far. Empty before feature level 3.
    pub tables: Vec<ErasedTable>,
    /// Its ID before a restore reapplied it.
    pub original_id: Option<String>,
}

/// What an erasure does to one table.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct ErasedTable {
    /// Its name, as on the retention page.
    pub table: String,
    /// Rows deleted.
    pub deleted: u64,
    /// Rows that remain without the person's data.
    pub redacted: u64,
}

/// What an erasure would do now.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct ErasurePreview {
    /// The rows that it would change.
    pub tables: Vec<ErasedTable>,
    /// The person's rows that would remain, by table: DNC and blocklist entries, and legal holds.
    pub retained: BTreeMap<String, u64>,
    /// Open items, which require `sure`.
    pub open: Vec<String>,
    /// Locations that need manual erasure.
    #[serde(rename = "elsewhere")]
    pub manual_locations: Vec<String>,
}

/// A node's erasure progress.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct ErasureNode {
    /// The node.
    pub node: NodeId,
    /// True once the data is purged from its disk.
    pub clean: bool,
    /// When it went down, if it is down.
    pub down_since_at: Option<Timestamp>,
}

/// A backup that still contains erased data.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct ErasureBackup {
    /// The node that stores it.
    pub node: NodeId,
    /// Its directory on that node.
    #[serde(rename = "place")]
    pub directory: String,
    /// When it was taken.
    pub taken_at: Timestamp,
    /// When it will be rotated out; `null` for a manual backup, which must be deleted manually.
    #[serde(rename = "gone_at")]
    pub expires_at: Option<Timestamp>,
}
