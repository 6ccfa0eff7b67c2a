//! How far a copy has come. It is stored in the copy, in the same transaction as its rows.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use strowger_cluster::journal::{JournalView, Position};
use strowger_model::ports::Table;

use super::{CopyError, SourceKey};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Checkpoint {
    /// All changes up to this log index are applied.
    pub cursor: u64,
    /// The newest entry that any row may reflect, since rows are reread after their change.
    pub seen: Position,
    /// The fingerprint of the projector; empty until there is a site.
    pub projector: String,
    /// The unfinished scans by table number, each with its last key.
    pub scans: BTreeMap<u8, Option<Vec<u8>>>,
    /// Source rows that the backfill has read.
    pub scanned: u64,
    /// Its estimated progress.
    pub percent: u8,
    /// Source rows that could not be projected.
    pub unreadable: BTreeSet<SourceKey>,
}

/// The state of a copy.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// It has all changes up to this log index.
    pub index: u64,
    /// It had all of this node's changes when it was asked.
    pub is_current: bool,
    /// The source tables that are still backfilling.
    pub pending: Vec<&'static str>,
    /// The estimated progress of the backfill.
    pub percent: u8,
    /// Source rows that the backfill has read.
    pub rows: u64,
    /// Source rows that could not be decoded.
    pub skipped: usize,
}

impl Checkpoint {
    /// A copy that follows the journal from here, and has yet to scan everything.
    pub fn start(view: &JournalView<'_>) -> Self {
        Self { cursor: view.position().index, seen: view.position(), ..Self::default() }
    }

    pub fn from_json(text: &str) -> Option<Self> {
        serde_json::from_str(text).ok()
    }

    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("its map has integer keys")
    }

    pub fn is_complete(&self) -> bool {
        self.scans.is_empty() && self.unreadable.is_empty()
    }

    pub fn progress(&self, target: u64) -> Progress {
        let tables = self.scans.keys().copied().filter_map(Table::from_number);
        Progress {
            index: self.cursor,
            is_current: self.cursor >= target,
            pending: tables.map(Table::name).collect(),
            percent: if self.scans.is_empty() { 100 } else { self.percent },
            rows: self.scanned,
            skipped: self.unreadable.len(),
        }
    }
}

impl Progress {
    /// True if the copy has all of the history.
    pub fn is_complete(&self) -> bool {
        self.require_complete().is_ok()
    }

    /// The same as a result.
    pub fn require_complete(&self) -> Result<(), CopyError> {
        if !self.pending.is_empty() {
            Err(CopyError::Backfilling(self.percent))
        } else if !self.is_current {
            Err(CopyError::Behind)
        } else if self.skipped > 0 {
            Err(CopyError::Unreadable(self.skipped))
        } else {
            Ok(())
        }
    }

    pub(crate) fn has_work(&self) -> bool {
        !self.is_current || !self.pending.is_empty()
    }
}
