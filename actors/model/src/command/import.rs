//! Orders about files of customers and records, and about periodic copies.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::crm::{PastContact, Profile, RecordContent, RejectedRow};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "CopyNote")]
pub enum SyncUpdate {
    /// Somebody wants it now.
    Wanted,
    Failed(String),
}

/// Some rows of a file of customers, records or contacts, all of them valid.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportBatch {
    /// The import, by an id that the same file has again.
    pub import: String,
    /// Rows of the file before this batch.
    pub offset: u64,
    /// Rows of the file in this batch, refused ones included.
    pub count: u64,
    /// Begins the import anew; only with `offset` 0.
    pub restart: bool,
    pub last: bool,
    /// The customers. One that exists is changed, one that is equal left alone.
    pub rows: Vec<Profile>,
    /// Lines refused before they were proposed.
    pub rejects: Vec<RejectedRow>,
    /// Rows that were left out, since the source or the file had them like this before.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub unchanged: u64,
    /// The columns of the source: everything else about a customer or record stays. Without any, each row replaces
    /// all of its customer or record.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub columns: BTreeSet<String>,
    /// With the last rows of a periodic copy: the state of the source that was taken.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub mark: String,
    /// The records, if it is a file of these. One that exists is changed, one that is equal left alone.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub records: Vec<RecordContent>,
    /// True for a file that counts in all its columns, whatever people have written there since the last one.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub overwrites: bool,
    /// The contacts, if it is a file of these. One that exists is replaced, one that is equal left alone.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub contacts: Vec<PastContact>,
}
