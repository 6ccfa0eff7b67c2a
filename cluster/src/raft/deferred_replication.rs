//! Deferred replication to followers that are not needed for a quorum.
//!
//! An entry is committed once a majority has it, so no commit waits for the slowest followers. These are called
//! *spare*. So are all others if the followers that proposed an entry, and need it anyway, make a majority with the
//! leader. Under load, a spare follower gets several entries in one request and syncs its disk once for all of them.
//! If an entry is not committed within [`limits::SPARE_TIMEOUT`], the follower is needed after all, and its backlog is
//! flushed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use openraft::entry::RaftEntry;
use openraft::raft::AppendEntriesRequest;
use parking_lot::Mutex;
use strowger_port::NodeNumber;
use tokio::time::Instant;

use super::{Types, command_bytes};
use crate::limits;
use crate::read_index::is_quorum;

pub type Request = AppendEntriesRequest<Types>;

/// Each node's match index: the last entry that it is known to have on disk. Cheap to clone.
///
/// openraft advances its commit index shortly after a majority has acknowledged an entry. A follower whose ack arrives
/// in that gap is spare too, but the commit index does not show it yet, whereas these indexes do. They are never used
/// to commit anything.
#[derive(Clone, Default)]
pub struct MatchIndexes(Arc<Mutex<MatchState>>);

#[derive(Default)]
struct MatchState {
    /// The voter sets; two during joint consensus.
    voters: Vec<BTreeSet<NodeNumber>>,
    matched: BTreeMap<NodeNumber, u64>,
}

impl MatchIndexes {
    pub fn set_voters(&self, voters: Vec<BTreeSet<NodeNumber>>) {
        let matched = BTreeMap::new();
        *self.0.lock() = MatchState { voters, matched };
    }

    /// Records that `node` has stored the entries up to index `last`.
    pub fn record(&self, node: NodeNumber, last: u64) {
        self.0.lock().matched.insert(node, last);
    }

    pub fn is_majority(&self, counts: impl Fn(NodeNumber) -> bool) -> bool {
        is_quorum(&self.0.lock().voters, counts)
    }

    /// True if a majority has the entry `index`.
    pub fn has_majority(&self, index: u64) -> bool {
        let state = self.0.lock();
        is_quorum(&state.voters, |node| state.matched.get(&node).is_some_and(|last| *last >= index))
    }
}

/// Whether a follower is spare: a majority had an entry before its ack arrived. Cheap to clone.
#[derive(Clone, Default)]
pub struct SpareFlag(Arc<AtomicBool>);

impl SpareFlag {
    pub fn is_set(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// Records the follower's ack of the entries up to `last`, which were sent when the commit index was `committed`.
    /// An ack of already committed entries says nothing about which follower is faster.
    pub fn on_ack(&self, last: u64, committed: u64, after_quorum: bool) {
        if committed < last {
            self.0.store(after_quorum, Ordering::Relaxed);
        }
    }
}

/// Consecutive append requests, merged into one.
pub struct Backlog {
    request: Request,
    /// When the follower fell behind.
    since: Instant,
    /// The start of the period in which the backlog has continuously held an uncommitted entry.
    uncommitted_since: Option<Instant>,
    bytes: usize,
}

impl Backlog {
    /// Begins with `request`, for a follower that has been behind since `since`.
    pub fn new(mut request: Request, since: Instant, now: Instant) -> Self {
        let empty = Request {
            vote: request.vote,
            prev_log_id: request.prev_log_id.take(),
            leader_commit: None,
            entries: Vec::new(),
        };
        let mut backlog = Self { request: empty, since, uncommitted_since: None, bytes: 0 };
        backlog.add(request, now);
        backlog
    }

    /// Appends the next request.
    pub fn add(&mut self, next: Request, now: Instant) {
        self.bytes += next.entries.iter().map(command_bytes).sum::<usize>();
        self.request.entries.extend(next.entries);
        self.request.leader_commit = next.leader_commit;
        let last = self.request.entries.last().map(RaftEntry::index);
        let is_committed = last <= next.leader_commit.map(|id| id.index);
        self.uncommitted_since = (!is_committed).then(|| self.uncommitted_since.unwrap_or(now));
    }

    pub fn deadline(&self) -> Instant {
        if self.bytes >= limits::BACKLOG_BYTES_MAX {
            // `since` has passed, so a full backlog is flushed immediately.
            return self.since;
        }
        let latest = self.since + limits::COMMIT_NOTIFY_DELAY_BUSY;
        let commit_deadline = |since| latest.min(since + limits::SPARE_TIMEOUT);
        self.uncommitted_since.map_or(latest, commit_deadline)
    }

    /// The merged request.
    pub fn into_request(self) -> Request {
        self.request
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quorum_needs_a_majority_of_each_voter_set() {
        let (three, five, other) = (vec![1, 2, 3], vec![1, 2, 3, 4, 5], vec![1, 4, 5]);
        for (voters, acked, is_majority) in [
            (vec![], vec![1, 2], false),
            (vec![&three], vec![1, 2], true),
            (vec![&three], vec![1, 4], false),
            (vec![&five], vec![1, 2], false),
            (vec![&five], vec![1, 2, 5], true),
            (vec![&three, &other], vec![1, 2], false),
            (vec![&three, &other], vec![1, 2, 4], true),
        ] {
            let indexes = MatchIndexes::default();
            let sets = voters.iter().map(|set| set.iter().copied().collect());
            indexes.set_voters(sets.collect());
            (1..=5).for_each(|node| indexes.record(node, 6));
            acked.iter().for_each(|node| indexes.record(*node, 7));
            let has_majority = indexes.has_majority(7);
            assert_eq!(has_majority, is_majority, "{acked:?} of {voters:?}");
        }
    }
}
