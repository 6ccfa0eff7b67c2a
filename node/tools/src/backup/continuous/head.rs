//! The head object of a timeline, which lists its base backups and the end of its log. It is written after the objects
//! that it covers, so missing segments at the end of the log can be detected. Its field names are part of the archive
//! format.

use serde::{Deserialize, Serialize};
use strowger_cluster::Build;
use strowger_cluster::online_copy::CopyPosition;
use strowger_model::cluster::meta::MetaRow;
use strowger_model::time::TimeMs;

pub(super) const FORMAT: u32 = 1;

/// The index, time and hash of the state after a log entry. A replay must reproduce it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Checkpoint {
    pub(super) index: u64,
    /// Cluster time, which can jump forwards or backwards.
    pub(super) at: TimeMs,
    /// The first half of the state hash.
    pub(super) hash: u64,
}

impl Checkpoint {
    pub(super) fn from_meta(meta: &MetaRow) -> Self {
        Self { index: meta.index, at: meta.now, hash: (u128::from_be_bytes(meta.hash) >> 64) as u64 }
    }
}

/// A complete base backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Base {
    pub(super) point: Checkpoint,
    /// Distinguishes base backups of the same entry. Increases within a timeline.
    pub(super) id: u64,
    /// The number of objects that hold its rows.
    pub(super) parts: u64,
    pub(super) node: u64,
    pub(super) build: Build,
    /// [`Head::running_ms`] when it was completed.
    pub(super) running_ms: u64,
    /// The cluster's retention time when it was completed.
    pub(super) retention_at: TimeMs,
}

impl Base {
    pub(super) fn part(&self, part: u64) -> String {
        format!("base/{:012}-{}-{part:06}", self.point.index, self.id)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Head {
    pub(super) format: u32,
    pub(super) cluster: String,
    pub(super) name: String,
    pub(super) timezone: String,
    pub(super) timeline: u64,
    /// The node that writes the archive.
    pub(super) writer: u64,
    /// Incremented on each write.
    pub(super) serial: u64,
    /// The end of the archived log.
    pub(super) point: Checkpoint,
    /// The Raft id of that entry, unless it was purged.
    pub(super) entry: Option<CopyPosition>,
    /// The time up to which `point` is known to be the latest entry.
    pub(super) until: TimeMs,
    /// Total time spent writing this timeline, by monotonic clocks.
    pub(super) running_ms: u64,
    /// Oldest first.
    pub(super) bases: Vec<Base>,
    /// Inclusive ranges of entries that were purged before they could be archived.
    pub(super) gaps: Vec<(u64, u64)>,
}

impl Head {
    /// The oldest base backup after the last gap.
    pub(super) fn window_start(&self) -> Option<&Base> {
        let gap_end = self.gaps.last().map_or(0, |gap| gap.1);
        self.bases.iter().find(|base| base.point.index >= gap_end)
    }

    /// Drops the base backups that the recovery window no longer needs. A backup must be old enough by both running
    /// time and retention time, so a wrong clock can delay its expiry but never hasten it.
    pub(super) fn expire(&mut self, retention_now: TimeMs, retain_ms: u64) {
        let precedes_window = |base: &Base| {
            self.running_ms.saturating_sub(base.running_ms) >= retain_ms
                && retention_now.since(base.retention_at) >= retain_ms
        };
        let oldest_needed = self.bases.iter().rposition(precedes_window).unwrap_or(0);
        self.bases.drain(..oldest_needed);
        let start = self.bases.first().map_or(0, |base| base.point.index);
        self.gaps.retain(|gap| gap.1 > start);
    }
}
