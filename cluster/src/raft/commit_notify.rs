//! Notifies a follower that entries are committed.
//!
//! After a commit, openraft sends an empty append request unless another entry follows immediately. We send that
//! request as a one-way notification, because waiting for its response would cost as much as replicating the entry. The
//! response is redundant: openraft ends the request stream as soon as the follower rejects a request, so all later
//! requests extend a log that the follower has already accepted. Only the first request of a stream always needs a
//! response, because it may be a heartbeat or a probe for the end of the follower's log.
//!
//! If the follower need not act on an entry immediately, the commit is piggybacked on a later request, or sent after
//! [`limits::COMMIT_NOTIFY_DELAY`]. The follower then applies several entries in one batch, which costs little more
//! than applying one. While the log is busy, the delay is [`limits::COMMIT_NOTIFY_DELAY_BUSY`]. For a follower that is
//! not needed for a quorum, the entries themselves are then deferred as well (see `deferred_replication`).

use std::collections::HashMap;
use std::sync::Arc;

use futures_util::future::OptionFuture;
use futures_util::{Stream, StreamExt};
use openraft::entry::RaftEntry;
use parking_lot::Mutex;
use strowger_port::NodeNumber;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use super::deferred_replication::{Backlog, Request, SpareFlag};
use super::{Entry, LogId};
use crate::limits;

/// For each follower, the commit index that a read there is waiting for. Cheap to clone.
#[derive(Clone, Default)]
pub struct AwaitedCommits(Arc<Mutex<HashMap<NodeNumber, watch::Sender<u64>>>>);

impl AwaitedCommits {
    /// Ends the deferral of commits and entries up to `index` for `node`.
    pub fn request(&self, node: NodeNumber, index: u64) {
        if let Some(awaited) = self.0.lock().get(&node) {
            awaited.send_if_modified(|awaited| std::mem::replace(awaited, index.max(*awaited)) < index);
        }
    }

    pub fn subscribe(&self, node: NodeNumber) -> watch::Receiver<u64> {
        self.0.lock().entry(node).or_default().subscribe()
    }
}

/// What an entry means to a follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Relevance {
    /// The follower has to act on it as soon as it is committed.
    Urgent,
    /// Its commit needs the follower, unless that is spare.
    Normal,
    /// The nodes for which it is urgent can commit it.
    Spare,
}

/// Tracks the sent and pending commit notifications for one follower.
pub struct CommitNotifier<Classify, Notify> {
    relevance: Classify,
    /// Sends a request without waiting for a response.
    notify: Notify,
    spare: SpareFlag,
    /// See [`AwaitedCommits`].
    awaited: watch::Receiver<u64>,
    /// When the first request was made.
    started: Option<Instant>,
    /// Index of the last urgent entry.
    last_urgent: u64,
    /// The last commit position sent to the follower.
    notified: Option<LogId>,
    /// A deferred notification of a later commit, and when it was first deferred.
    deferred: Option<(Instant, Request)>,
    /// Deferred entries. They carry the commit position too, so `deferred` is empty meanwhile.
    backlog: Option<Backlog>,
    /// When the last entry arrived.
    last_entry: Option<Instant>,
    /// The number of consecutive entries that arrived without an idle gap before `last_entry`.
    consecutive: u32,
}

impl<Classify, Notify> CommitNotifier<Classify, Notify>
where
    Classify: Fn(&Entry) -> Relevance + Send + 'static,
    Notify: Fn(&Request) + Send + 'static,
{
    pub fn new(relevance: Classify, notify: Notify, spare: SpareFlag, awaited: watch::Receiver<u64>) -> Self {
        Self {
            relevance,
            notify,
            spare,
            awaited,
            started: None,
            last_urgent: 0,
            notified: None,
            deferred: None,
            backlog: None,
            last_entry: None,
            consecutive: 0,
        }
    }

    /// Yields the `requests` that need a response.
    pub fn filter<S>(self, requests: S) -> impl Stream<Item = Request> + Send + Unpin + 'static
    where
        S: Stream<Item = Request> + Send + Unpin + 'static,
    {
        Box::pin(futures_util::stream::unfold((self, requests.fuse()), |(mut notifier, mut requests)| async move {
            let request = notifier.next(&mut requests).await?;
            Some((request, (notifier, requests)))
        }))
    }

    async fn next<S: Stream<Item = Request> + Unpin>(&mut self, requests: &mut S) -> Option<Request> {
        loop {
            let deadline = self.deadline();
            let request = tokio::select! {
                biased;
                request = requests.next() => match request {
                    Some(request) => self.process(request, Instant::now()),
                    // openraft has already handed over the deferred entries, so they are still sent when its stream ends.
                    None => return self.take_backlog(),
                },
                Ok(()) = self.awaited.changed() => if self.is_awaited() { self.flush() } else { None },
                Some(()) = OptionFuture::from(deadline.map(sleep_until)) => self.flush(),
            };
            if request.is_some() {
                return request;
            }
        }
    }

    /// When the deferred commit or entries must be sent.
    fn deadline(&self) -> Option<Instant> {
        let delay = if self.is_busy() { limits::COMMIT_NOTIFY_DELAY_BUSY } else { limits::COMMIT_NOTIFY_DELAY };
        let deferred = self.deferred.as_ref().map(|(since, _)| *since + delay);
        deferred.or_else(|| self.backlog.as_ref().map(Backlog::deadline))
    }

    fn is_busy(&self) -> bool {
        self.consecutive >= limits::BUSY_ENTRIES
    }

    fn is_awaited(&self) -> bool {
        *self.awaited.borrow() > self.notified.map_or(0, |id| id.index)
    }

    fn flush(&mut self) -> Option<Request> {
        self.flush_deferred();
        self.take_backlog()
    }

    fn flush_deferred(&mut self) {
        if let Some((_, request)) = self.deferred.take() {
            (self.notify)(&request);
            self.notified = request.leader_commit;
        }
    }

    fn take_backlog(&mut self) -> Option<Request> {
        let request = self.backlog.take()?.into_request();
        self.notified = request.leader_commit;
        Some(request)
    }

    fn record_entries(&mut self, entries: &[Entry], now: Instant) {
        // Includes entries that were committed before this follower received them.
        if let Some(entry) = entries.iter().rfind(|entry| (self.relevance)(entry) == Relevance::Urgent) {
            self.last_urgent = entry.index();
        }
        if !entries.is_empty() {
            let last = self.last_entry.replace(now);
            self.consecutive = match last {
                Some(last) if now < last + limits::COMMIT_NOTIFY_DELAY_BUSY => self.consecutive.saturating_add(1),
                _ => 0,
            };
        }
    }

    /// Returns a request that needs a response, if one is due. Defers commits and entries that can wait.
    fn process(&mut self, mut request: Request, now: Instant) -> Option<Request> {
        let is_first = self.started.is_none();
        let started = *self.started.get_or_insert(now);
        self.record_entries(&request.entries, now);
        let notified_index = self.notified.map_or(0, |id| id.index);
        let is_due = is_first
            || self.last_urgent > notified_index
            || self.is_awaited()
            || now < started + limits::COMMIT_NOTIFY_EAGER_PERIOD
            || self.deadline().is_some_and(|deadline| now >= deadline);
        let is_spare =
            self.spare.is_set() || request.entries.iter().all(|entry| (self.relevance)(entry) == Relevance::Spare);
        if let Some(backlog) = &mut self.backlog {
            backlog.add(request, now);
            return if is_due || !is_spare { self.take_backlog() } else { None };
        }
        let needs_response = is_first || !request.entries.is_empty();
        if is_due {
            self.notified = request.leader_commit;
            self.deferred = None;
            if !needs_response {
                (self.notify)(&request);
            }
        } else if needs_response && self.is_busy() && is_spare {
            // The backlog inherits the deferred commit's start time, so that the two delays do not add up.
            let since = self.deferred.take().map_or(now, |(since, _)| since);
            self.backlog = Some(Backlog::new(request, since, now));
            return None;
        } else if request.leader_commit > self.notified {
            let since = self.deferred.take().map_or(now, |(since, _)| since);
            // The entries are sent with the previous commit position. With the new one, the follower would apply now
            // instead of in a later batch.
            let commit = std::mem::replace(&mut request.leader_commit, self.notified);
            let notification = Request {
                vote: request.vote,
                prev_log_id: request.prev_log_id,
                leader_commit: commit,
                entries: Vec::new(),
            };
            self.deferred = Some((since, notification));
        }
        needs_response.then_some(request)
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;
    use std::sync::{Arc, Mutex};
    use std::time::Duration;

    use openraft::EntryPayload;

    use super::super::{LeaderId, Vote};
    use super::*;

    fn id(index: u64) -> LogId {
        let leader = LeaderId { term: 1, node_id: 1 };
        LogId::new(leader, index)
    }

    fn request(entries: Range<u64>, committed: u64) -> Request {
        Request {
            vote: Vote::new_committed(1, 1),
            prev_log_id: Some(id(entries.start - 1)),
            entries: entries.map(|index| Entry::new(id(index), EntryPayload::Blank)).collect(),
            leader_commit: Some(id(committed)),
        }
    }

    /// The index of an entry that another follower has proposed.
    const PROPOSED_ELSEWHERE: u64 = 21;

    /// Commit indexes sent as one-way notifications.
    type Notified = Arc<Mutex<Vec<u64>>>;

    type Classify = Box<dyn Fn(&Entry) -> Relevance + Send>;
    type Notify = Box<dyn Fn(&Request) + Send>;

    fn commit_index(request: &Request) -> u64 {
        request.leader_commit.map_or(0, |id| id.index)
    }

    /// A notifier whose urgent entries are those matching `is_urgent`.
    fn notifier(is_urgent: fn(u64) -> bool) -> (Notified, CommitNotifier<Classify, Notify>) {
        let notified = Notified::default();
        let sink = notified.clone();
        let notify = move |request: &Request| sink.lock().expect("not poisoned").push(commit_index(request));
        let relevance = move |entry: &Entry| match entry.index() {
            index if is_urgent(index) => Relevance::Urgent,
            PROPOSED_ELSEWHERE => Relevance::Spare,
            _ => Relevance::Normal,
        };
        let spare = SpareFlag::default();
        (notified, CommitNotifier::new(Box::new(relevance), Box::new(notify), spare, watch::channel(0).1))
    }

    /// A notifier for a spare follower under load, which has received entries up to 19 and their commit notification.
    /// Entry 30 is urgent.
    fn spare_follower(now: Instant) -> CommitNotifier<Classify, Notify> {
        let (_, mut notifier) = notifier(|index| index == 30);
        notifier.process(request(1..2, 1), now - limits::COMMIT_NOTIFY_EAGER_PERIOD);
        for index in 2..20 {
            notifier.process(request(index..index + 1, index), now);
        }
        notifier.flush_deferred();
        notifier.spare.on_ack(19, 18, true);
        notifier
    }

    /// A request's previous index, entry count and commit index.
    fn summarise(request: &Request) -> [u64; 3] {
        let prev_index = request.prev_log_id.map_or(0, |id| id.index);
        [prev_index, request.entries.len() as u64, commit_index(request)]
    }

    #[tokio::test(start_paused = true)]
    async fn spare_follower_gets_entries_in_batches() {
        let delay = limits::COMMIT_NOTIFY_DELAY_BUSY;
        let (first, second) = (request(20..21, 19), request(21..22, 20));
        let table = [
            (vec![request(22..22, 21)], [19, 2, 21], delay, "committed"),
            (vec![], [19, 2, 20], limits::SPARE_TIMEOUT, "not committed"),
            (vec![request(22..31, 21)], [19, 11, 21], Duration::ZERO, "urgent entry"),
        ];
        for (extra, sent, expected_delay, case) in table {
            tokio::time::advance(limits::COMMIT_NOTIFY_EAGER_PERIOD).await;
            let started = Instant::now();
            let mut notifier = spare_follower(started);
            let all = [first.clone(), second.clone()].into_iter().chain(extra);
            let mut requests = futures_util::stream::iter(all).chain(futures_util::stream::pending());
            let request = notifier.next(&mut requests).await.expect("a request");
            assert_eq!((summarise(&request), started.elapsed()), (sent, expected_delay), "{case}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn waiting_read_flushes_the_backlog() {
        tokio::time::advance(limits::COMMIT_NOTIFY_EAGER_PERIOD).await;
        let (started, awaited) = (Instant::now(), AwaitedCommits::default());
        let mut notifier = spare_follower(started);
        notifier.awaited = awaited.subscribe(2);
        assert!(notifier.process(request(20..21, 20), started).is_none());
        awaited.request(2, 20);
        let request = notifier.next(&mut futures_util::stream::pending()).await.expect("a request");
        assert_eq!((summarise(&request), started.elapsed()), ([19, 1, 20], Duration::ZERO));
    }

    #[tokio::test(start_paused = true)]
    async fn backlog_is_flushed_when_the_stream_ends() {
        tokio::time::advance(limits::COMMIT_NOTIFY_EAGER_PERIOD).await;
        let requests = futures_util::stream::iter([request(20..21, 19), request(21..21, 20)]);
        let sent = spare_follower(Instant::now()).filter(requests);
        let sent: Vec<_> = sent.map(|request| summarise(&request)).collect().await;
        assert_eq!(sent, [[19, 1, 20]]);
    }

    #[test]
    fn entries_are_not_deferred_for_a_needed_follower_or_when_idle() {
        let now = Instant::now() + limits::COMMIT_NOTIFY_EAGER_PERIOD;
        let mut needed = spare_follower(now);
        needed.spare.on_ack(19, 19, false);
        assert!(needed.spare.is_set(), "acks of committed entries are ignored");
        needed.spare.on_ack(19, 18, false);
        assert!(needed.process(request(20..21, 19), now).is_some());
        assert!(needed.process(request(21..22, 20), now).is_none(), "the proposer completes the quorum");
        let next = needed.process(request(22..23, 21), now).expect("needed again");
        assert_eq!(summarise(&next), [20, 2, 21]);
        let later = now + limits::COMMIT_NOTIFY_DELAY_BUSY;
        assert!(spare_follower(now).process(request(20..21, 19), later).is_some());
    }

    #[tokio::test]
    async fn only_commit_notifications_are_one_way() {
        let (notified, notifier) = notifier(|_| true);
        let requests = [request(5..5, 4), request(5..6, 4), request(6..6, 5), request(6..8, 5)];
        let sent = notifier.filter(futures_util::stream::iter(requests));
        let sent: Vec<usize> = sent.map(|request| request.entries.len()).collect().await;
        assert_eq!(sent, [0, 1, 2]);
        assert_eq!(*notified.lock().expect("not poisoned"), [5]);
    }

    #[test]
    fn non_urgent_commits_are_deferred() {
        let (notified, mut notifier) = notifier(|index| index == 20);
        let start = Instant::now();
        let at = |ms| start + limits::COMMIT_NOTIFY_EAGER_PERIOD + Duration::from_millis(ms);
        let mut process = |request, now| notifier.process(request, now).map(|request| commit_index(&request));
        assert_eq!(process(request(10..11, 9), start), Some(9));
        assert_eq!(process(request(11..11, 10), start), None);
        assert_eq!(*notified.lock().expect("not poisoned"), [10], "nothing is deferred initially");
        assert_eq!(process(request(11..12, 10), at(0)), Some(10));
        assert_eq!(process(request(12..12, 11), at(2)), None);
        assert_eq!(process(request(12..13, 11), at(5)), Some(10), "deferred");
        assert_eq!(process(request(13..13, 12), at(7)), None);
        assert_eq!(*notified.lock().expect("not poisoned"), [10]);
        assert_eq!(process(request(13..14, 12), at(52)), Some(12), "delay elapsed");
        assert_eq!(process(request(14..21, 12), at(53)), Some(12));
        assert_eq!(process(request(21..21, 20), at(55)), None);
        assert_eq!(*notified.lock().expect("not poisoned"), [10, 20], "urgent entry");
    }

    #[tokio::test(start_paused = true)]
    async fn deferred_commit_is_flushed_on_timeout() {
        let (notified, mut notifier) = notifier(|_| false);
        let started = Instant::now();
        notifier.process(request(5..6, 4), started);
        tokio::time::advance(limits::COMMIT_NOTIFY_EAGER_PERIOD).await;
        notifier.process(request(6..6, 5), Instant::now());
        let deferred_at = Instant::now();
        let mut never = futures_util::stream::pending();
        let waiting = tokio::time::timeout(Duration::from_secs(1), notifier.next(&mut never));
        assert!(waiting.await.is_err());
        assert!(deferred_at.elapsed() >= Duration::from_secs(1));
        assert_eq!(*notified.lock().expect("not poisoned"), [5]);
    }
}
