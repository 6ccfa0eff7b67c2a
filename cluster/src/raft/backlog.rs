//! Entries that one follower gets later, together with those after them.
//!
//! An entry is committed when a majority has it, so the slowest followers are spare: nobody waits for
//! their answer. While entries follow each other closely, a spare follower gets several in one
//! request, and syncs its disk once for all of them. If an entry is not committed within
//! [`limits::SPARE_AWAITED`], the follower is needed after all, and gets its backlog at once.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use openraft::entry::RaftEntry;
use openraft::raft::AppendEntriesRequest;
use tokio::time::Instant;

use super::{Types, weight};
use crate::limits;

/// A request to a follower.
pub type Request = AppendEntriesRequest<Types>;

/// Whether a follower is spare: the others had committed an entry before its answer came. Cheap to clone.
#[derive(Clone, Default)]
pub struct Spare(Arc<AtomicBool>);

impl Spare {
    /// True while the follower is spare.
    pub fn is(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// The follower has answered for the entries up to `last`. The log was committed up to `before` when
    /// they were sent, and is up to `after` now.
    pub fn answered(&self, last: u64, before: u64, after: u64) {
        if before < last {
            self.0.store(after >= last, Ordering::Relaxed);
        }
    }
}

/// Requests that follow each other in the log, joined to one.
pub struct Backlog {
    request: Request,
    /// Since when the follower is behind.
    since: Instant,
    /// Since when an entry of it waits for its commit.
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
        let mut backlog = Self {
            request: empty,
            since,
            uncommitted_since: None,
            bytes: 0,
        };
        backlog.add(request, now);
        backlog
    }

    /// Adds the request that follows.
    pub fn add(&mut self, next: Request, now: Instant) {
        self.bytes += next.entries.iter().map(weight).sum::<usize>();
        self.request.entries.extend(next.entries);
        self.request.leader_commit = next.leader_commit;
        let last = self.request.entries.last().map(RaftEntry::index);
        let is_committed = last <= next.leader_commit.map(|id| id.index);
        self.uncommitted_since = (!is_committed).then(|| self.uncommitted_since.unwrap_or(now));
    }

    /// When it has to be sent at the latest.
    pub fn due(&self) -> Instant {
        if self.bytes >= limits::BACKLOG_BYTES_MAX {
            return self.since;
        }
        let late = self.since + limits::NEWS_LATE_BUSY;
        let awaited = |since| late.min(since + limits::SPARE_AWAITED);
        self.uncommitted_since.map_or(late, awaited)
    }

    /// The one request that stands for all.
    pub fn into_request(self) -> Request {
        self.request
    }
}
