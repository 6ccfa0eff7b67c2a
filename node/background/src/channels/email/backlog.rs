//! The messages of a folder that are still to be downloaded, their retries, and when to reconcile with the server.

use std::collections::BTreeMap;
use std::time::Duration;

use strowger_platform::external_error::Backoff;
use tokio::time::Instant;

use super::cursor::Cursor;
use super::imap::{ListedMessage, Listing};
use super::truncation::ShortDownload;
use crate::channels::limits;

const DOWNLOAD_BACKOFF: Backoff = Backoff::from_secs(1, 60);
/// Backoff for re-listing gaps in the UID sequence, restarted by each new gap. A message that a listing omits usually
/// appears within seconds.
const RECONCILE_BACKOFF: Backoff = Backoff::from_secs(2, 300);

/// A message that the server has listed.
#[derive(Default)]
pub(super) struct Pending {
    pub listed: Option<ListedMessage>,
    pub failures: u32,
    pub error: String,
    pub short: ShortDownload,
    retry_at: Option<Instant>,
}

/// The download state of a folder. Only the cursor is replicated; after a failover, the new node rebuilds the rest from
/// its first listing.
pub(super) struct Backlog {
    pub cursor: Cursor,
    pub pending: BTreeMap<u32, Pending>,
    reconcile_at: Instant,
    reconciliations: u32,
    /// A checkpoint for expiring gaps: all gaps up to this UID already existed at this time.
    horizon: (u32, Instant),
    /// The highest UID covered by the last listing, if it was truncated.
    listed_to: u32,
}

impl Backlog {
    pub fn new(cursor: Cursor) -> Self {
        let now = Instant::now();
        Self {
            horizon: (cursor.last, now),
            cursor,
            pending: BTreeMap::new(),
            reconcile_at: now,
            reconciliations: 0,
            listed_to: u32::MAX,
        }
    }

    /// Where the next listing starts: at the first gap if a reconciliation is due.
    pub fn list_from(&self) -> u32 {
        let is_due = self.reconcile_at <= Instant::now() || self.listed_to < self.cursor.last;
        let gap = self.cursor.gaps.first().filter(|_| is_due);
        gap.map_or(self.cursor.last.saturating_add(1), |gap| *gap.start())
    }

    /// Merges a listing that started at UID `first`.
    pub fn update(&mut self, first: u32, listing: Listing) {
        let truncated_at = listing.messages.keys().next_back().filter(|_| listing.is_truncated);
        self.listed_to = truncated_at.copied().unwrap_or(u32::MAX);
        self.pending.retain(|uid, _| *uid < first || listing.messages.contains_key(uid));
        for (uid, listed) in listing.messages {
            self.pending.entry(uid).or_default().listed = listed;
        }
        if first <= self.cursor.last {
            self.schedule_reconciliation(self.reconciliations.saturating_add(1));
            if self.horizon.1.elapsed() >= limits::GAP_LIFETIME {
                while self.drop_empty_gap(self.horizon.0) {}
                self.horizon = (self.cursor.last, Instant::now());
            }
        }
        let mut ahead = self.pending.range(self.cursor.last.saturating_add(1)..);
        if ahead.next().is_none() && !listing.is_truncated && listing.highest > 0 {
            self.cursor.last = self.cursor.last.max(self.cursor.baseline);
        }
    }

    /// The UIDs to download now. Those that keep failing come last, since they may break the connection.
    pub fn due(&self) -> Vec<u32> {
        let now = Some(Instant::now());
        let mut due: Vec<_> = self.pending.iter().filter(|(_, pending)| pending.retry_at <= now).collect();
        due.sort_by_key(|(_, pending)| pending.retry_at.filter(|_| pending.failures >= limits::FAILURES_BEFORE_ALARM));
        due.into_iter().map(|(uid, _)| *uid).collect()
    }

    /// The time until the next retry or reconciliation.
    pub fn time_until_due(&self) -> Duration {
        let retries = self.pending.values().filter_map(|pending| pending.retry_at);
        let reconciliation = self.cursor.gaps.first().map(|_| self.reconcile_at);
        let next = retries.chain(reconciliation).min();
        next.map_or(Duration::MAX, |at| at.duration_since(Instant::now()))
    }

    pub fn complete(&mut self, uid: u32) {
        let gaps = self.cursor.gaps.len();
        self.cursor.complete(uid);
        self.pending.remove(&uid);
        if self.cursor.gaps.len() > gaps {
            self.schedule_reconciliation(0);
        }
    }

    /// Records a failed download. Returns true if it is the message's first failure.
    pub fn fail(&mut self, uid: u32, error: &str, elapsed: Duration) -> bool {
        let is_new = uid > self.cursor.last;
        self.cursor.defer(uid);
        let pending = self.pending.entry(uid).or_default();
        // Wait at least four times as long as the attempt took, so that a hanging download uses at most a fifth of the
        // connector's time.
        let delay = DOWNLOAD_BACKOFF.delay(pending.failures).max(elapsed * 4);
        pending.retry_at = Some(Instant::now() + delay);
        pending.failures = pending.failures.saturating_add(1);
        error.clone_into(&mut pending.error);
        if is_new {
            self.schedule_reconciliation(0);
        }
        is_new
    }

    /// Enforces the gap limit. If every gap holds a pending message, returns the UID to give up on.
    pub fn enforce_gap_limit(&mut self) -> Option<u32> {
        while self.cursor.gaps.len() > limits::CURSOR_GAPS {
            if !self.drop_empty_gap(u32::MAX) {
                let oldest = *self.pending.keys().next()?;
                // The server listed nothing below this UID, so start the gap at it. Otherwise, dropping the message
                // would split the gap in two.
                let gap = self.cursor.gaps.first_mut()?;
                *gap = oldest..=*gap.end();
                return Some(oldest);
            }
        }
        None
    }

    /// The cursor to commit, with the UID `completed` marked as done.
    pub fn encode(&self, completed: Option<u32>, level: u32) -> String {
        let mut cursor = self.cursor.clone();
        if let Some(uid) = completed {
            cursor.complete(uid);
        }
        // Nodes below feature level 3 cannot parse gaps, so write a cursor that stops before the first pending message.
        if level < 3 {
            let first = self.pending.keys().find(|uid| Some(**uid) != completed);
            cursor.last = first.map_or(cursor.last, |uid| cursor.last.min(uid.saturating_sub(1)));
            cursor.gaps.clear();
        }
        cursor.encode()
    }

    fn schedule_reconciliation(&mut self, attempts: u32) {
        self.reconciliations = attempts;
        self.reconcile_at = Instant::now() + RECONCILE_BACKOFF.delay(attempts);
    }

    /// Drops the oldest gap up to `up_to` in which the server lists no message; false if there is none.
    fn drop_empty_gap(&mut self, up_to: u32) -> bool {
        let empty = self.cursor.gaps.iter().position(|gap| {
            *gap.end() <= up_to.min(self.listed_to) && self.pending.range(gap.clone()).next().is_none()
        });
        empty.map(|index| self.cursor.gaps.remove(index)).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn backlog() -> Backlog {
        Backlog::new(Cursor::parse("f/1 0 0").expect("valid"))
    }

    #[test]
    fn level_2_cursor_stops_before_the_failed_message() {
        let mut backlog = backlog();
        backlog.complete(1);
        backlog.fail(2, "NO", Duration::ZERO);
        assert_eq!(backlog.encode(Some(3), 2), "f/1 0 1");
        assert_eq!(backlog.encode(Some(3), 3), "f/1 0 3 0 2:2");
    }

    #[test]
    fn expunged_gaps_are_evicted_before_failed_messages() {
        let mut backlog = backlog();
        backlog.fail(1, "NO", Duration::ZERO);
        for uid in (2..=200).step_by(2) {
            backlog.complete(uid);
            assert_eq!(backlog.enforce_gap_limit(), None);
        }
        for uid in (201..999).step_by(2).take(limits::CURSOR_GAPS) {
            backlog.fail(uid, "NO", Duration::ZERO);
            backlog.complete(uid + 1);
        }
        assert_eq!(backlog.enforce_gap_limit(), Some(1));
    }
}
