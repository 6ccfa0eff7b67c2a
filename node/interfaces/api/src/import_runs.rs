//! Imports that can be undone.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{CustomerId, ImportRunId, Timestamp};

/// One run of an import of customers, records or contacts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ImportRun {
    /// `import_…`.
    pub id: ImportRunId,
    /// The id in the upload. The CLI derives it from the file's name and content.
    pub import: String,
    /// The name of the importing token or user.
    pub by: String,
    /// `incomplete` while it runs or if it was interrupted, then `imported`, `undoing` or `undone`.
    pub state: String,
    /// The time of its first change.
    pub began_at: Timestamp,
    /// When its journal is due for deletion.
    pub expires_at: Timestamp,
    /// Rows created.
    pub created: u64,
    /// Rows overwritten.
    pub updated: u64,
    /// DNC entries added.
    pub dnc_added: u64,
    /// Created rows that the undo removed.
    pub removed: u64,
    /// Overwritten rows that it restored.
    pub restored: u64,
    /// DNC entries that it removed.
    pub dnc_removed: u64,
    /// Changes that it skipped.
    #[serde(rename = "spared")]
    pub skipped: u64,
    /// Changes that a running undo has yet to process.
    pub remaining: u64,
}

/// A change that an undo has skipped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = SparedRow)]
pub struct SkippedRow {
    /// Pass it as `after` for the next page.
    pub cursor: u64,
    /// `customer`, `contact`, `dnc` or a record type.
    pub kind: String,
    /// The id of the customer, record or contact.
    pub id: Option<String>,
    /// The affected customer.
    pub customer: Option<CustomerId>,
    /// The number of a DNC entry.
    pub number: Option<String>,
    /// `edited`, `in_use`, `merged`, `deleted`, `history_expired`, `erased` or `confirmed`.
    pub reason: String,
}
