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
    OnEvent,
    /// Peripheral data: polled at a low rate, ignoring events.
    Slow,
    /// Expensive for the node, or nearly static.
    VerySlow,
}

impl Freshness {
    fn age_max(self) -> Duration {
        match self {
            Self::Live => limits::POLL_INTERVAL,
            Self::OnEvent => limits::IDLE_POLL_INTERVAL,
            Self::Slow => limits::SLOW_POLL_INTERVAL,
            Self::VerySlow => limits::VERY_SLOW_POLL_INTERVAL,
        }
    }

    /// Minimum interval between requests after an event; `None` if events are ignored.
    fn interval_after_event(self) -> Option<Duration> {
        match self {
            Self::Live => Some(limits::COALESCE_INTERVAL),
            Self::OnEvent => Some(limits::POLL_INTERVAL),
            Self::Slow | Self::VerySlow => None,
        }
    }
}

/// Data that the screen shows.
#[derive(Clone, Debug)]
pub struct TopicSubscription {
    pub request: FetchRequest,
    /// How fresh the data must be.
    pub freshness: Freshness,
}

/// The state of requests for one topic.
#[derive(Clone, Debug, Default)]
struct TopicState {
    /// The path requested last.
    path: String,
    /// The path of the last response.
    response_path: String,
    requested_at: Option<Instant>,
    responded_at: Option<Instant>,
    /// Latency of the last response.
    latency: Duration,
    in_flight: bool,
    changed: bool,
    /// Whether the last request failed.
    has_failed: bool,
}

/// The state of all requests.
#[derive(Debug, Default)]
pub struct FetchScheduler(BTreeMap<Topic, TopicState>);

impl FetchScheduler {
    pub fn on_response(&mut self, topic: Topic, now: Instant) {
        let state = self.0.entry(topic).or_default();
        state.in_flight = false;
        state.responded_at = Some(now);
        state.response_path.clone_from(&state.path);
        let requested_at = state.requested_at;
        state.latency = requested_at.map_or(Duration::ZERO, |at| now.saturating_duration_since(at));
    }

    /// Records that the response came from a shared server snapshot of this age. Scheduling the next request from the
    /// snapshot's time keeps the screen as fresh as an uncached response would, and synchronises all consoles attached
    /// to the node.
    pub fn backdate(&mut self, topic: Topic, age: Duration, now: Instant) {
        let state = self.0.entry(topic).or_default();
        state.requested_at = state.requested_at.and(now.checked_sub(age));
        state.changed = true;
    }

    /// Records a failed request. It is retried soon, possibly on another node.
    pub fn on_failure(&mut self, topic: Topic) {
        let state = self.0.entry(topic).or_default();
        state.in_flight = false;
        (state.changed, state.has_failed) = (true, true);
    }

    /// Makes a topic due immediately.
    pub fn force_refresh(&mut self, topic: Topic) {
        if let Some(state) = self.0.get_mut(&topic) {
            state.requested_at = None;
        }
    }

    /// Marks these topics as changed; an empty list means all topics.
    pub fn invalidate(&mut self, topics: &[Topic]) {
        for (topic, state) in &mut self.0 {
            state.changed |= topics.is_empty() || topics.contains(topic);
        }
    }

    /// Whether `topic` has had a response.
    pub fn is_loaded(&self, topic: Topic) -> bool {
        let state = self.0.get(&topic);
        state.is_some_and(|state| state.responded_at.is_some())
    }

    /// True until the topic's latest query has its first response.
    pub fn is_query_pending(&self, topic: Topic) -> bool {
        let state = self.0.get(&topic);
        state.is_some_and(|state| state.response_path != state.path)
    }

    /// Whether any request is in flight.
    pub fn has_in_flight(&self) -> bool {
        self.0.values().any(|state| state.in_flight)
    }

    /// Age of the last response for `topic`; `None` if there was none.
    pub fn age(&self, topic: Topic, now: Instant) -> Option<Duration> {
        let responded_at = self.0.get(&topic)?.responded_at?;
        Some(now.saturating_duration_since(responded_at))
    }

    /// Returns the requests that are due, and marks them in flight. Topics already in flight are skipped.
    pub fn take_due(&mut self, subscriptions: Vec<TopicSubscription>, now: Instant) -> Vec<FetchRequest> {
        let mut due = Vec::new();
        for TopicSubscription { request, freshness } in subscriptions {
            let state = self.0.entry(request.topic).or_default();
            let age = state.requested_at.map(|requested_at| now.saturating_duration_since(requested_at));
            let backoff = (state.latency * limits::BACKOFF_FACTOR).min(limits::BACKOFF_MAX);
            let interval = freshness.interval_after_event().filter(|_| state.changed);
            let mut interval = interval.unwrap_or(freshness.age_max());
            if state.has_failed {
                interval = interval.min(limits::SLOW_POLL_INTERVAL);
            }
            let is_due = match age {
                None => true,
                Some(_) if state.path != request.path => true,
                Some(age) => age >= backoff.max(interval),
            };
            if is_due && !state.in_flight {
                state.path.clone_from(&request.path);
                state.requested_at = Some(now);
                (state.in_flight, state.changed) = (true, false);
                state.has_failed = false;
                due.push(request);
            }
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn subscription(path: &str) -> Vec<TopicSubscription> {
        let (topic, path) = (Topic::Agents, path.to_owned());
        let request = FetchRequest { topic, path };
        let freshness = Freshness::Live;
        vec![TopicSubscription { request, freshness }]
    }

    fn is_due(scheduler: &mut FetchScheduler, now: Instant) -> bool {
        !scheduler.take_due(subscription("/v1/agents"), now).is_empty()
    }

    #[test]
    fn shared_snapshot_is_refetched_on_expiry() {
        let (snapshot_at, mut scheduler) = (Instant::now(), FetchScheduler::default());
        let age = limits::COALESCE_INTERVAL / 2;
        assert!(is_due(&mut scheduler, snapshot_at + age));
        scheduler.on_response(Topic::Agents, snapshot_at + age);
        scheduler.backdate(Topic::Agents, age, snapshot_at + age);
        let expiry = snapshot_at + limits::COALESCE_INTERVAL;
        assert!(!is_due(&mut scheduler, expiry - Duration::from_millis(1)));
        assert!(is_due(&mut scheduler, expiry));
    }

    #[test]
    fn one_request_per_topic_is_in_flight() {
        let (start, mut scheduler) = (Instant::now(), FetchScheduler::default());
        assert!(is_due(&mut scheduler, start));
        let later = start + Duration::from_secs(60);
        assert!(!is_due(&mut scheduler, later), "still in flight");
        scheduler.on_failure(Topic::Agents);
        assert!(is_due(&mut scheduler, later));
    }

    #[test]
    fn event_burst_triggers_one_request() {
        let (start, mut scheduler) = (Instant::now(), FetchScheduler::default());
        assert!(is_due(&mut scheduler, start));
        scheduler.on_response(Topic::Agents, start);
        for _ in 0..100 {
            scheduler.invalidate(&[Topic::Agents, Topic::Calls]);
        }
        assert!(!is_due(&mut scheduler, start), "too soon after the last request");
        let soon = start + limits::COALESCE_INTERVAL;
        assert!(is_due(&mut scheduler, soon));
        scheduler.on_response(Topic::Agents, soon);
        scheduler.invalidate(&[Topic::Calls]);
        let next_poll = soon + limits::POLL_INTERVAL;
        assert!(!is_due(&mut scheduler, next_poll - Duration::from_millis(1)));
        assert!(is_due(&mut scheduler, next_poll));
    }

    #[test]
    fn event_driven_topics_are_refetched_only_after_events() {
        let (start, mut scheduler) = (Instant::now(), FetchScheduler::default());
        let is_due = |scheduler: &mut FetchScheduler, now: Instant| {
            let (topic, path) = (Topic::Cases, "/v1/cases".to_owned());
            let request = FetchRequest { topic, path };
            let freshness = Freshness::OnEvent;
            !scheduler.take_due(vec![TopicSubscription { request, freshness }], now).is_empty()
        };
        assert!(is_due(&mut scheduler, start));
        scheduler.on_response(Topic::Cases, start);
        let later = start + 10 * limits::POLL_INTERVAL;
        assert!(!is_due(&mut scheduler, later), "no event yet");
        scheduler.invalidate(&[Topic::Cases]);
        assert!(is_due(&mut scheduler, later));
        scheduler.on_response(Topic::Cases, later);
        scheduler.invalidate(&[Topic::Cases]);
        assert!(!is_due(&mut scheduler, later), "too soon after the last request");
        scheduler.force_refresh(Topic::Cases);
        assert!(is_due(&mut scheduler, later), "forced refresh");
    }

    #[test]
    fn slow_topics_are_polled_less_often() {
        let (start, mut scheduler) = (Instant::now(), FetchScheduler::default());
        assert!(is_due(&mut scheduler, start));
        let latency = Duration::from_millis(200);
        scheduler.on_response(Topic::Agents, start + latency);
        scheduler.invalidate(&[]);
        let backoff_end = start + latency * limits::BACKOFF_FACTOR;
        assert!(!is_due(&mut scheduler, backoff_end - Duration::from_millis(1)));
        assert!(is_due(&mut scheduler, backoff_end));
    }

    #[test]
    fn changed_query_is_fetched_immediately() {
        let (start, mut scheduler) = (Instant::now(), FetchScheduler::default());
        assert!(is_due(&mut scheduler, start));
        assert!(scheduler.take_due(subscription("/v1/agents?x"), start).is_empty());
        scheduler.on_response(Topic::Agents, start);
        assert_eq!(scheduler.take_due(subscription("/v1/agents?x"), start).len(), 1);
    }
}
