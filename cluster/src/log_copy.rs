//! Reads committed log entries for a continuous backup.

use openraft::EntryPayload;
use openraft::entry::RaftEntry;
use serde::{Deserialize, Serialize};
use strowger_port::Proposal;

use crate::cluster::Cluster;
use crate::error::StoreError;
use crate::online_copy::CopyPosition;
use crate::raft::{Entry, LogId, Payload};
use crate::store::{Family, keys};

/// A log entry with commands for the state machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogEntry {
    pub index: u64,
    /// The leader's timestamp.
    pub stamp_ms: u64,
    pub proposals: Vec<Proposal>,
}

impl LogEntry {
    /// `None` for elections, membership changes and join tokens, which a restore discards.
    pub(crate) fn from_entry(entry: &Entry) -> Option<Self> {
        let EntryPayload::Normal(data) = &entry.payload else {
            return None;
        };
        match &*data.0 {
            Payload::Batch { stamp_ms, proposals } => {
                Some(Self { index: entry.index(), stamp_ms: *stamp_ms, proposals: proposals.clone() })
            }
            Payload::Internal { .. } => None,
        }
    }
}

impl CopyPosition {
    pub(crate) fn from_log_id(id: LogId) -> Self {
        Self { term: id.leader_id.term, leader: id.leader_id.node_id, index: id.index }
    }
}

impl Cluster {
    /// Reads entries from index `first` up to `last`, which must already be applied. Reads at least one entry, and
    /// otherwise stops at `bytes_max` bytes. Returns the entries and the position reached, or `None` if this node's log
    /// lacks `first`. This call blocks.
    pub fn read_log(
        &self,
        first: u64,
        last: u64,
        bytes_max: usize,
    ) -> Result<Option<(Vec<LogEntry>, CopyPosition)>, StoreError> {
        let entries = self.core.log.read(first, last + 1, bytes_max)?;
        // A purge may run concurrently.
        let is_contiguous = (first..).zip(&entries).all(|(index, entry)| entry.index() == index);
        let reached = entries.last().filter(|_| is_contiguous);
        Ok(reached.map(|last| {
            (entries.iter().filter_map(LogEntry::from_entry).collect(), CopyPosition::from_log_id(last.log_id()))
        }))
    }

    /// Whether this node's forced recovery skipped the index, so that only the lost nodes could have had such an entry.
    pub fn was_skipped(&self, index: u64) -> Result<bool, StoreError> {
        let skipped: Option<(u64, u64)> = self.core.store.load(Family::Local, keys::SKIPPED, "skipped indexes")?;
        Ok(skipped.is_some_and(|(first, last)| (first..=last).contains(&index)))
    }

    /// A counter of the bytes appended to this node's log.
    pub fn log_bytes_written(&self) -> u64 {
        self.core.log.bytes_written()
    }
}
