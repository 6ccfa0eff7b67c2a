//! A replica's progress. It is stored in the replica, in the same transaction as its rows.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use strowger_cluster::journal::{JournalView, Position};
use strowger_model::ports::Table;

use super::{Coverage, ReportingDbError, SourceKey};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Checkpoint {
    /// All changes up to this log index are applied.
    pub cursor: u64,
    /// Outside the bulk tables, changes are applied up to this index too.
    #[serde(default)]
    pub ahead: u64,
    /// The newest log entry that any row may reflect. It can be ahead of `cursor`, because changed rows are read at
    /// their latest value.
    pub seen: Position,
    /// The fingerprint of the projector; empty until there is a site.
    pub projector: String,
    /// The unfinished scans by table number, each with its last key.
    pub scans: BTreeMap<u8, Option<Vec<u8>>>,
    /// Source rows that the backfill has read.
    pub scanned: u64,
    /// The estimated progress of the backfill.
    pub percent: u8,
    /// Source rows that could not be projected.
    pub unreadable: BTreeSet<SourceKey>,
}

/// The state of a replica.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// All changes up to this log index are applied.
    pub index: u64,
    /// Apart from the rows of imports, changes are applied up to this log index.
    pub index_without_bulk: u64,
    /// All of this node's changes were applied at the time of the request.
    pub is_current: bool,
    /// The same, apart from the rows of imports.
    pub is_current_without_bulk: bool,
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
    /// A checkpoint at the journal's current position, with the full backfill still to come.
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
            index_without_bulk: self.cursor.max(self.ahead),
            pending: tables.map(Table::name).collect(),
            percent: if self.scans.is_empty() { 100 } else { self.percent },
            rows: self.scanned,
            skipped: self.unreadable.len(),
            ..Progress::default()
        }
        .towards(target)
    }
}

impl Progress {
    /// The same progress, judged against the log index `target`.
    pub(crate) fn towards(self, target: u64) -> Self {
        Self { is_current: self.index >= target, is_current_without_bulk: self.index_without_bulk >= target, ..self }
    }

    /// True if the replica has the full history.
    pub fn is_complete(&self) -> bool {
        self.require_complete().is_ok()
    }

    /// Like [`Self::is_complete`], but returns the reason as an error.
    pub fn require_complete(&self) -> Result<(), ReportingDbError> {
        if !self.pending.is_empty() {
            Err(ReportingDbError::Backfilling(self.percent))
        } else if !self.is_current {
            Err(ReportingDbError::Behind)
        } else if self.skipped > 0 {
            Err(ReportingDbError::Unreadable(self.skipped))
        } else {
            Ok(())
        }
    }

    /// Whether a reader gets complete results.
    pub(crate) fn covers(&self, coverage: Coverage) -> bool {
        !self.has_work_for(coverage) && self.skipped == 0
    }

    pub(crate) fn has_work_for(&self, coverage: Coverage) -> bool {
        match coverage {
            Coverage::All => self.has_work(),
            Coverage::WithoutBulk => !self.is_current_without_bulk || !self.pending.is_empty(),
        }
    }

    pub(crate) fn has_work(&self) -> bool {
        !self.is_current || !self.pending.is_empty()
    }
}
