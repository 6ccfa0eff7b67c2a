//! Notifies a follower that entries are committed.
//!
//! openraft sends an empty append request after each commit that is not immediately followed by another entry. Waiting
//! for its response would cost as much as the entry itself, and the response adds nothing: openraft ends the request
//! stream as soon as the follower rejects one, so every request after the first continues a log that the follower has
//! accepted. Such a request is therefore sent as a one-way notification. The first request always gets a response,
//! because it may be a heartbeat or a probe for the end of the follower's log.
//!
//! If the follower need not act on an entry immediately, the commit is piggybacked on a later request, or sent after
//! [`limits::COMMIT_NOTIFY_DELAY`]. The follower then applies several entries in one batch, which costs little more
//! than applying one. While the log is busy, the delay is [`limits::COMMIT_NOTIFY_DELAY_BUSY`], and for a spare
//! follower the entries themselves are deferred as well (`backlog`).

use futures_util::{Stream, StreamExt};
use openraft::entry::RaftEntry;
use tokio::time::{Instant, timeout_at};

use super::backlog::{Backlog, Request, SpareFlag};
use super::{Entry, LogId};
use crate::limits;

/// Tracks the commit notifications sent and still owed to one follower.
pub struct CommitNotifier<Concerns, Tell> {
    /// Matches entries that the follower has to act on immediately.
    concerns: Concerns,
    /// Sends a request without waiting for a response.
    tell: Tell,
    spare: SpareFlag,
    /// When the first request was made.
    began: Option<Instant>,
    /// Index of the last urgent entry.
    due: u64,
    /// The last commit position sent to the follower.
    told: Option<LogId>,
    /// A deferred notification of a later commit, and when it was first deferred.
    held: Option<(Instant, Request)>,
    /// Deferred entries. They carry the commit position too, so `deferred` is empty meanwhile.
    backlog: Option<Backlog>,
    /// When the last entry arrived.
    last_entry: Option<Instant>,
    /// Consecutive entries before it without an idle gap.
    in_a_row: u32,
}

impl<Concerns, Tell> CommitNotifier<Concerns, Tell>
where
    Concerns: Fn(&Entry) -> bool + Send + 'static,
    Tell: Fn(&Request) + Send + 'static,
{
    pub fn new(concerns: Concerns, tell: Tell, spare: SpareFlag) -> Self {
        Self {
            concerns,
            tell,
            spare,
            began: None,
            due: 0,
            told: None,
            held: None,
            backlog: None,
            last_entry: None,
            in_a_row: 0,
        }
    }

    /// Yields the `requests` that need a response.
    pub fn filter<S>(self, requests: S) -> impl Stream<Item = Request> + Send + Unpin + 'static
    where
        S: Stream<Item = Request> + Send + Unpin + 'static,
    {
        Box::pin(futures_util::stream::unfold((self, requests.fuse()), |(mut news, mut requests)| async move {
            let request = news.next(&mut requests).await?;
            Some((request, (news, requests)))
        }))
    }

    async fn next<S: Stream<Item = Request> + Unpin>(&mut self, requests: &mut S) -> Option<Request> {
        loop {
            let next = match self.deadline() {
                None => Ok(requests.next().await),
                Some(deadline) => timeout_at(deadline, requests.next()).await,
            };
            let request = match next {
                Ok(Some(request)) => self.pass(request, Instant::now()),
                // openraft has already handed over the deferred entries, so they are still sent when its stream ends.
                Ok(None) => return self.take_backlog(),
                Err(_) => {
                    self.tell_held();
                    self.take_backlog()
                }
            };
            if request.is_some() {
                return request;
            }
        }
    }

    /// When the deferred commit or entries must be sent.
    fn deadline(&self) -> Option<Instant> {
        let patience = if self.is_busy() { limits::NEWS_LATE_BUSY } else { limits::NEWS_LATE };
        let held = self.held.as_ref().map(|(since, _)| *since + patience);
        held.or_else(|| self.backlog.as_ref().map(Backlog::deadline))
    }

    fn is_busy(&self) -> bool {
        self.in_a_row >= limits::BUSY_ENTRIES
    }

    fn tell_held(&mut self) {
        if let Some((_, request)) = self.held.take() {
            (self.tell)(&request);
            self.told = request.leader_commit;
        }
    }

    fn take_backlog(&mut self) -> Option<Request> {
        let request = self.backlog.take()?.into_request();
        self.told = request.leader_commit;
        Some(request)
    }

    fn note(&mut self, entries: &[Entry], now: Instant) {
        // Includes entries that were committed before this follower received them.
        if let Some(entry) = entries.iter().rfind(|entry| (self.concerns)(entry)) {
            self.due = entry.index();
        }
        if !entries.is_empty() {
            let last = self.last_entry.replace(now);
            self.in_a_row = match last {
                Some(last) if now < last + limits::NEWS_LATE_BUSY => self.in_a_row.saturating_add(1),
                _ => 0,
            };
        }
    }

    /// Returns a request that needs a response, if one is due. Defers commits and entries that can wait.
    fn pass(&mut self, mut request: Request, now: Instant) -> Option<Request> {
        let is_first = self.began.is_none();
        let began = *self.began.get_or_insert(now);
        self.note(&request.entries, now);
        let known = self.told.map_or(0, |id| id.index);
        let at_once = is_first
            || self.due > known
            || now < began + limits::NEWS_EAGER
            || self.deadline().is_some_and(|deadline| now >= deadline);
        if let Some(backlog) = &mut self.backlog {
            backlog.add(request, now);
            return if at_once { self.take_backlog() } else { None };
        }
        let needs_answer = is_first || !request.entries.is_empty();
        if at_once {
            self.told = request.leader_commit;
            self.held = None;
            if !needs_answer {
                (self.tell)(&request);
            }
        } else if needs_answer && self.is_busy() && self.spare.is_set() {
            // The backlog inherits the deferred commit's start time, so that the two delays do not add up.
            let since = self.held.take().map_or(now, |(since, _)| since);
            self.backlog = Some(Backlog::new(request, since, now));
            return None;
        } else if request.leader_commit > self.told {
            let since = self.held.take().map_or(now, |(since, _)| since);
            // The entries are sent with the previous commit position. With the new one, the follower would apply now
            // instead of in a later batch.
            let told = std::mem::replace(&mut request.leader_commit, self.told);
            let news = Request {
                vote: request.vote,
                prev_log_id: request.prev_log_id,
                leader_commit: told,
                entries: Vec::new(),
            };
            self.held = Some((since, news));
        }
        needs_answer.then_some(request)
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

    /// Commit indexes sent as one-way notifications.
    type Told = Arc<Mutex<Vec<u64>>>;

    type Concerns = Box<dyn Fn(&Entry) -> bool + Send>;
    type Tell = Box<dyn Fn(&Request) + Send>;

    fn index(request: &Request) -> u64 {
        request.leader_commit.map_or(0, |id| id.index)
    }

    /// A notifier whose urgent entries are those matching `is_urgent`.
    fn news(concerns: fn(u64) -> bool) -> (Told, CommitNotifier<Concerns, Tell>) {
        let told = Told::default();
        let telling = told.clone();
        let tell = move |request: &Request| telling.lock().expect("not poisoned").push(index(request));
        let concerns = move |entry: &Entry| concerns(entry.index());
        let spare = SpareFlag::default();
        (told, CommitNotifier::new(Box::new(concerns), Box::new(tell), spare))
    }

    /// A notifier for a spare follower that has entries up to 19 of a busy log, and their commit. Entry 30 is urgent.
    fn spare_follower(now: Instant) -> CommitNotifier<Concerns, Tell> {
        let (_, mut news) = news(|index| index == 30);
        news.pass(request(1..2, 1), now - limits::NEWS_EAGER);
        for index in 2..20 {
            news.pass(request(index..index + 1, index), now);
        }
        news.tell_held();
        news.spare.on_ack(19, 18, true);
        news
    }

    /// A request's previous index, entry count and commit index.
    fn shape(request: &Request) -> [u64; 3] {
        let before = request.prev_log_id.map_or(0, |id| id.index);
        [before, request.entries.len() as u64, index(request)]
    }

    #[tokio::test(start_paused = true)]
    async fn spare_follower_gets_its_entries_together() {
        let late = limits::NEWS_LATE_BUSY;
        let (first, second) = (request(20..21, 19), request(21..22, 20));
        let table = [
            (vec![request(22..22, 21)], [19, 2, 21], late, "committed"),
            (vec![], [19, 2, 20], limits::SPARE_AWAITED, "not committed"),
            (vec![request(22..31, 21)], [19, 11, 21], Duration::ZERO, "urgent entry"),
        ];
        for (further, sent, after, what) in table {
            tokio::time::advance(limits::NEWS_EAGER).await;
            let began = Instant::now();
            let mut news = spare_follower(began);
            let all = [first.clone(), second.clone()].into_iter().chain(further);
            let mut requests = futures_util::stream::iter(all).chain(futures_util::stream::pending());
            let request = news.next(&mut requests).await.expect("a request");
            assert_eq!((shape(&request), began.elapsed()), (sent, after), "{what}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn backlog_is_sent_when_the_requests_end() {
        tokio::time::advance(limits::NEWS_EAGER).await;
        let requests = futures_util::stream::iter([request(20..21, 19), request(21..21, 20)]);
        let left = spare_follower(Instant::now()).filter(requests);
        let left: Vec<_> = left.map(|request| shape(&request)).collect().await;
        assert_eq!(left, [[19, 1, 20]]);
    }

    #[test]
    fn no_entry_waits_for_a_needed_follower_or_after_a_lull() {
        let now = Instant::now() + limits::NEWS_EAGER;
        let mut needed = spare_follower(now);
        needed.spare.on_ack(19, 19, false);
        assert!(needed.spare.is_set(), "acks of committed entries are ignored");
        needed.spare.on_ack(19, 18, false);
        assert!(needed.pass(request(20..21, 19), now).is_some());
        let later = now + limits::NEWS_LATE_BUSY;
        assert!(spare_follower(now).pass(request(20..21, 19), later).is_some());
    }

    #[tokio::test]
    async fn only_news_of_commits_needs_no_answer() {
        let (told, news) = news(|_| true);
        let requests = [request(5..5, 4), request(5..6, 4), request(6..6, 5), request(6..8, 5)];
        let left = news.filter(futures_util::stream::iter(requests));
        let left: Vec<usize> = left.map(|request| request.entries.len()).collect().await;
        assert_eq!(left, [0, 1, 2]);
        assert_eq!(*told.lock().expect("not poisoned"), [5]);
    }

    #[test]
    fn commits_that_concern_others_are_told_late() {
        let (told, mut news) = news(|index| index == 20);
        let start = Instant::now();
        let at = |ms| start + limits::NEWS_EAGER + Duration::from_millis(ms);
        let mut pass = |request, now| news.pass(request, now).map(|request| index(&request));
        assert_eq!(pass(request(10..11, 9), start), Some(9));
        assert_eq!(pass(request(11..11, 10), start), None);
        assert_eq!(*told.lock().expect("not poisoned"), [10], "nothing is deferred initially");
        assert_eq!(pass(request(11..12, 10), at(0)), Some(10));
        assert_eq!(pass(request(12..12, 11), at(2)), None);
        assert_eq!(pass(request(12..13, 11), at(5)), Some(10), "deferred");
        assert_eq!(pass(request(13..13, 12), at(7)), None);
        assert_eq!(*told.lock().expect("not poisoned"), [10]);
        assert_eq!(pass(request(13..14, 12), at(52)), Some(12), "delay elapsed");
        assert_eq!(pass(request(14..21, 12), at(53)), Some(12));
        assert_eq!(pass(request(21..21, 20), at(55)), None);
        assert_eq!(*told.lock().expect("not poisoned"), [10, 20], "urgent entry");
    }

    #[tokio::test(start_paused = true)]
    async fn news_held_back_is_told_without_further_requests() {
        let (told, mut news) = news(|_| false);
        let began = Instant::now();
        news.pass(request(5..6, 4), began);
        tokio::time::advance(limits::NEWS_EAGER).await;
        news.pass(request(6..6, 5), Instant::now());
        let held = Instant::now();
        let mut never = futures_util::stream::pending();
        let waiting = tokio::time::timeout(Duration::from_secs(1), news.next(&mut never));
        assert!(waiting.await.is_err());
        assert!(held.elapsed() >= Duration::from_secs(1));
        assert_eq!(*told.lock().expect("not poisoned"), [5]);
    }
}
