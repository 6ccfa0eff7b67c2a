//! Schedules fetches. At most one request per topic is in flight, a burst of events triggers one request, and slow
//! topics are polled less often, which bounds the load that a console puts on a node.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::model::Topic;
use crate::limits;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchRequest {
    pub topic: Topic,
    pub path: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Freshness {
    /// Changes constantly: polled, and refetched promptly after an event.
    Live,
    /// Changes on user action: refetched after an event, and rarely polled.
    News,
    /// Peripheral data: polled at a low rate, ignoring events.
    Rare,
    /// Expensive for the node, or nearly static.
    Seldom,
}

impl Freshness {
    fn age_max(self) -> Duration {
        match self {
            Self::Live => limits::POLL_INTERVAL,
            Self::News => limits::QUIET_INTERVAL,
            Self::Rare => limits::RARE_INTERVAL,
            Self::Seldom => limits::SELDOM_INTERVAL,
        }
    }

    /// Minimum interval between requests after an event; `None` if events are ignored.
    fn after_news(self) -> Option<Duration> {
        match self {
            Self::Live => Some(limits::COALESCE_INTERVAL),
            Self::News => Some(limits::POLL_INTERVAL),
            Self::Rare | Self::Seldom => None,
        }
    }
}

/// Data that the screen shows.
#[derive(Clone, Debug)]
pub struct TopicSubscription {
    pub ask: FetchRequest,
    /// How fresh the data must be.
    pub freshness: Freshness,
}

/// The state of requests for one topic.
#[derive(Clone, Debug, Default)]
struct Book {
    /// The path requested last.
    path: String,
    /// The path of the last response.
    answered_path: String,
    asked: Option<Instant>,
    answered: Option<Instant>,
    /// Latency of the last response.
    took: Duration,
    under_way: bool,
    changed: bool,
    /// Whether the last request failed.
    has_missed: bool,
}

/// The state of all requests.
#[derive(Debug, Default)]
pub struct FetchScheduler(BTreeMap<Topic, Book>);

impl FetchScheduler {
    pub fn on_response(&mut self, topic: Topic, now: Instant) {
        let book = self.0.entry(topic).or_default();
        book.under_way = false;
        book.answered = Some(now);
        book.answered_path.clone_from(&book.path);
        let asked = book.asked;
        book.took = asked.map_or(Duration::ZERO, |at| now.saturating_duration_since(at));
    }

    /// The response came from a snapshot of this age. Timing the next request from the snapshot keeps the screen as
    /// fresh as an unshared response would, and aligns all consoles of a node.
    pub fn backdate(&mut self, topic: Topic, age: Duration, now: Instant) {
        let book = self.0.entry(topic).or_default();
        book.asked = book.asked.and(now.checked_sub(age));
        book.changed = true;
    }

    /// Records a failed request. It is retried soon, possibly on another node.
    pub fn on_failure(&mut self, topic: Topic) {
        let book = self.0.entry(topic).or_default();
        book.under_way = false;
        (book.changed, book.has_missed) = (true, true);
    }

    /// Makes a topic due immediately.
    pub fn force_refresh(&mut self, topic: Topic) {
        if let Some(book) = self.0.get_mut(&topic) {
            book.asked = None;
        }
    }

    /// Marks these topics as changed; an empty list means all topics.
    pub fn invalidate(&mut self, topics: &[Topic]) {
        for (topic, book) in &mut self.0 {
            book.changed |= topics.is_empty() || topics.contains(topic);
        }
    }

    /// Whether `topic` has had a response.
    pub fn is_loaded(&self, topic: Topic) -> bool {
        let book = self.0.get(&topic);
        book.is_some_and(|book| book.answered.is_some())
    }

    /// True until the topic's latest query has its first response.
    pub fn is_query_pending(&self, topic: Topic) -> bool {
        let book = self.0.get(&topic);
        book.is_some_and(|book| book.answered_path != book.path)
    }

    /// Whether any request is in flight.
    pub fn is_waiting(&self) -> bool {
        self.0.values().any(|book| book.under_way)
    }

    /// Age of the last response for `topic`; `None` if there was none.
    pub fn age(&self, topic: Topic, now: Instant) -> Option<Duration> {
        let answered = self.0.get(&topic)?.answered?;
        Some(now.saturating_duration_since(answered))
    }

    /// Returns the requests that are due, and marks them in flight. Topics already in flight are skipped.
    pub fn take_due(&mut self, wishes: Vec<TopicSubscription>, now: Instant) -> Vec<FetchRequest> {
        let mut due = Vec::new();
        for TopicSubscription { ask, freshness } in wishes {
            let book = self.0.entry(ask.topic).or_default();
            let age = book.asked.map(|asked| now.saturating_duration_since(asked));
            let rest = (book.took * limits::REST_FACTOR).min(limits::REST_MAX);
            let pause = freshness.after_news().filter(|_| book.changed);
            let mut pause = pause.unwrap_or(freshness.age_max());
            if book.has_missed {
                pause = pause.min(limits::RARE_INTERVAL);
            }
            let is_ripe = match age {
                None => true,
                Some(_) if book.path != ask.path => true,
                Some(age) => age >= rest.max(pause),
            };
            if is_ripe && !book.under_way {
                book.path.clone_from(&ask.path);
                book.asked = Some(now);
                (book.under_way, book.changed) = (true, false);
                book.has_missed = false;
                due.push(ask);
            }
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wish(path: &str) -> Vec<TopicSubscription> {
        let (topic, path) = (Topic::Agents, path.to_owned());
        let ask = FetchRequest { topic, path };
        let freshness = Freshness::Live;
        vec![TopicSubscription { ask, freshness }]
    }

    fn is_due(books: &mut FetchScheduler, now: Instant) -> bool {
        !books.take_due(wish("/v1/agents"), now).is_empty()
    }

    #[test]
    fn a_shared_snapshot_is_refetched_when_it_expires() {
        let (taken, mut books) = (Instant::now(), FetchScheduler::default());
        let age = limits::COALESCE_INTERVAL / 2;
        assert!(is_due(&mut books, taken + age));
        books.on_response(Topic::Agents, taken + age);
        books.backdate(Topic::Agents, age, taken + age);
        let expiry = taken + limits::COALESCE_INTERVAL;
        assert!(!is_due(&mut books, expiry - Duration::from_millis(1)));
        assert!(is_due(&mut books, expiry));
    }

    #[test]
    fn one_request_per_topic_is_under_way() {
        let (start, mut books) = (Instant::now(), FetchScheduler::default());
        assert!(is_due(&mut books, start));
        let later = start + Duration::from_secs(60);
        assert!(!is_due(&mut books, later), "still in flight");
        books.on_failure(Topic::Agents);
        assert!(is_due(&mut books, later));
    }

    #[test]
    fn a_burst_of_events_causes_one_request() {
        let (start, mut books) = (Instant::now(), FetchScheduler::default());
        assert!(is_due(&mut books, start));
        books.on_response(Topic::Agents, start);
        for _ in 0..100 {
            books.invalidate(&[Topic::Agents, Topic::Calls]);
        }
        assert!(!is_due(&mut books, start), "too soon after the last request");
        let soon = start + limits::COALESCE_INTERVAL;
        assert!(is_due(&mut books, soon));
        books.on_response(Topic::Agents, soon);
        books.invalidate(&[Topic::Calls]);
        let quiet = soon + limits::POLL_INTERVAL;
        assert!(!is_due(&mut books, quiet - Duration::from_millis(1)));
        assert!(is_due(&mut books, quiet));
    }

    #[test]
    fn lists_that_follow_news_are_not_asked_for_without() {
        let (start, mut books) = (Instant::now(), FetchScheduler::default());
        let is_due = |books: &mut FetchScheduler, now: Instant| {
            let (topic, path) = (Topic::Cases, "/v1/cases".to_owned());
            let ask = FetchRequest { topic, path };
            let freshness = Freshness::News;
            !books.take_due(vec![TopicSubscription { ask, freshness }], now).is_empty()
        };
        assert!(is_due(&mut books, start));
        books.on_response(Topic::Cases, start);
        let later = start + 10 * limits::POLL_INTERVAL;
        assert!(!is_due(&mut books, later), "no event yet");
        books.invalidate(&[Topic::Cases]);
        assert!(is_due(&mut books, later));
        books.on_response(Topic::Cases, later);
        books.invalidate(&[Topic::Cases]);
        assert!(!is_due(&mut books, later), "too soon after the last request");
        books.force_refresh(Topic::Cases);
        assert!(is_due(&mut books, later), "forced refresh");
    }

    #[test]
    fn answers_that_take_long_are_asked_for_less_often() {
        let (start, mut books) = (Instant::now(), FetchScheduler::default());
        assert!(is_due(&mut books, start));
        let took = Duration::from_millis(200);
        books.on_response(Topic::Agents, start + took);
        books.invalidate(&[]);
        let rested = start + took * limits::REST_FACTOR;
        assert!(!is_due(&mut books, rested - Duration::from_millis(1)));
        assert!(is_due(&mut books, rested));
    }

    #[test]
    fn another_question_is_asked_at_once() {
        let (start, mut books) = (Instant::now(), FetchScheduler::default());
        assert!(is_due(&mut books, start));
        assert!(books.take_due(wish("/v1/agents?x"), start).is_empty());
        books.on_response(Topic::Agents, start);
        assert_eq!(books.take_due(wish("/v1/agents?x"), start).len(), 1);
    }
}
