//! Commands for customer and record imports, and periodic CRM syncs.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::crm::{HistoricalContact, Profile, RecordContent, RejectedRow};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "CopyNote")]
pub enum SyncUpdate {
    /// An immediate sync was requested.
    #[serde(rename = "Wanted")]
    Requested,
    Failed(String),
}

/// A batch of validated customers, records or contacts from a file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportBatch {
    /// The import's id, which is stable for the same file.
    pub import: String,
    /// The number of file rows before this batch.
    pub offset: u64,
    /// The number of file rows in this batch, including rejected ones.
    pub count: u64,
    /// Restarts the import; only with `offset` 0.
    pub restart: bool,
    pub last: bool,
    /// The customers to create or update. Identical ones are skipped.
    pub rows: Vec<Profile>,
    /// Lines rejected before the proposal.
    pub rejects: Vec<RejectedRow>,
    /// Rows omitted because they are unchanged since the previous sync or import.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub unchanged: u64,
    /// The source's columns; other fields are preserved. If empty, each row replaces its whole customer or record.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub columns: BTreeSet<String>,
    /// The source's watermark, set on the last batch of a sync.
    #[serde(rename = "mark", default, skip_serializing_if = "crate::encoding::is_default")]
    pub watermark: String,
    /// The records to create or update, for a file of records. Identical ones are skipped.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub records: Vec<RecordContent>,
    /// The file overwrites all its columns, even where users have edited them since the last import.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub overwrites: bool,
    /// The contacts to create or replace, for a file of contacts. Identical ones are skipped.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub contacts: Vec<HistoricalContact>,
}
