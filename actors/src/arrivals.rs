//! Adaptive limit on the new calls, or registrations, that are waiting for their commit.
//!
//! If more arrive than the cluster can commit, they would all time out and the work would be wasted. So when a request
//! nearly times out behind many others, the limit drops to what the cluster can commit in time, and it keeps falling
//! while commits are slow. Excess requests are shed before any work is done for them. The limit grows again while
//! commits are fast and it is being used.
//!
//! Slow commits alone do not push the limit below [`limits::ARRIVALS_MIN`]. It goes lower only if it was saturated and
//! every request has timed out for longer than any election takes. Established calls do not pass through here.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use smart_default::SmartDefault;

use crate::limits;

/// The limiter for one kind of arrival at this node. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct ArrivalLimiter {
    window: Arc<Mutex<Window>>,
}

#[derive(Debug, SmartDefault)]
struct Window {
    under_way: usize,
    /// The current concurrency limit.
    #[default(limits::ARRIVALS_AT_FIRST)]
    most: f64,
    /// When the limit was last cut. Commits that started earlier carry no new information.
    fell_at: Option<Instant>,
    /// Since when requests have been in flight continuously, with every commit timing out.
    in_vain_since: Option<Instant>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ArrivalPriority {
    /// A first attempt.
    New,
    /// A request that was admitted and challenged, and is now retried with credentials.
    Asked,
    /// Always admitted, such as an emergency call.
    Certain,
}

/// A slot for one request that is waiting for its commit. Released on drop.
#[derive(Debug)]
pub struct ArrivalPermit {
    window: Arc<Mutex<Window>>,
    begun_at: Instant,
    /// The number in flight at that time, including this one.
    place: usize,
}

impl ArrivalLimiter {
    /// Whether another request with this priority would be rejected.
    pub fn is_full(&self, claim: ArrivalPriority) -> bool {
        !self.window.lock().has_room(claim)
    }

    /// Whether enough requests are in flight to keep the cluster busy. In a flood, more would only add latency and
    /// cause retransmissions.
    pub fn is_saturated(&self) -> bool {
        let window = self.window.lock();
        count(window.under_way) >= window.most.min(limits::ARRIVALS_IN_FLOOD)
    }

    /// Acquires a permit; `None` if the limit is reached.
    pub fn try_acquire(&self, claim: ArrivalPriority, now: Instant) -> Option<ArrivalPermit> {
        let mut window = self.window.lock();
        if !window.has_room(claim) {
            return None;
        }
        if window.under_way == 0 {
            // Timeouts before an idle period are no evidence of a sustained overload.
            window.in_vain_since = None;
        }
        window.under_way += 1;
        Some(ArrivalPermit { window: Arc::clone(&self.window), begun_at: now, place: window.under_way })
    }
}

impl Window {
    fn has_room(&self, claim: ArrivalPriority) -> bool {
        match claim {
            ArrivalPriority::New => self.share() < 1.0,
            ArrivalPriority::Asked => self.share() < 1.0 + limits::ARRIVALS_ASKED,
            ArrivalPriority::Certain => true,
        }
    }

    /// The fraction of the limit that is in use.
    fn share(&self) -> f64 {
        count(self.under_way) / self.most
    }

    /// Adjusts the limit for the latency of a commit that started with `depth` requests in flight.
    fn learn(&mut self, place: f64, (begun_at, now): (Instant, Instant)) {
        let took = now.saturating_duration_since(begun_at);
        // In an outage, commits time out at any load. Only a nearly full window points to overload.
        let is_in_vain = self.is_in_vain(took, now) && place >= self.most * 0.75;
        if took <= limits::COMMIT_QUICK {
            return self.rise();
        }
        if self.most < limits::ARRIVALS_MIN && took < limits::COMMIT_WANTED {
            self.most += limits::ARRIVALS_STEP;
            return;
        }
        let least = if is_in_vain { limits::ARRIVALS_LEAST } else { limits::ARRIVALS_MIN };
        let is_old = self.fell_at.is_some_and(|at| begun_at < at);
        // With few requests in flight, a slow commit is not caused by our load, so shedding would not help.
        if took < limits::COMMIT_SLOW || place <= least || is_old {
            return;
        }
        if took < limits::COMMIT_LATE {
            let fewer = self.most - limits::ARRIVALS_STEP;
            self.most = fewer.max(least).min(self.most);
            return;
        }
        // Scale the observed throughput to the target latency.
        let wanted = if is_in_vain { limits::COMMIT_QUICK } else { limits::COMMIT_WANTED };
        let in_time = place * wanted.as_secs_f64() / took.as_secs_f64();
        self.most = in_time.max(least).min(self.most);
        self.fell_at = Some(now);
    }

    /// Whether commits have been timing out for too long for an election to be the cause.
    fn is_in_vain(&mut self, took: Duration, now: Instant) -> bool {
        if took < limits::ARRIVAL {
            self.in_vain_since = None;
            return false;
        }
        let since = *self.in_vain_since.get_or_insert(now);
        now.saturating_duration_since(since) >= limits::PROPOSE
    }

    /// Raises the limit after a fast commit, if it is being used.
    fn rise(&mut self) {
        if self.most < limits::ARRIVALS_MIN {
            self.most += 1.0;
        } else if self.share() >= 0.5 {
            self.most = (self.most + limits::ARRIVALS_STEP).min(limits::ARRIVALS_MAX);
        }
    }
}

fn count(number: usize) -> f64 {
    f64::from(u32::try_from(number).unwrap_or(u32::MAX))
}

impl ArrivalPermit {
    /// Records that the commit has finished or timed out.
    pub fn committed(self, now: Instant) {
        let (place, times) = (count(self.place), (self.begun_at, now));
        self.window.lock().learn(place, times);
    }
}

impl Drop for ArrivalPermit {
    fn drop(&mut self) {
        let mut window = self.window.lock();
        window.under_way = window.under_way.saturating_sub(1);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::*;

    /// A simulated cluster that commits requests in order at a fixed rate.
    struct Cluster {
        arrivals: ArrivalLimiter,
        waiting: VecDeque<ArrivalPermit>,
        now: Instant,
    }

    impl Cluster {
        /// Simulates arrivals and commits at these per-second rates. Returns how many commits of the last second were
        /// in time.
        fn run(&mut self, seconds: u32, offered: u32, committed: u32) -> u32 {
            let mut in_time = 0;
            for step in 0..seconds * 100 {
                self.now += Duration::from_millis(10);
                let now = |rate: u32| rate * (step + 1) / 100 - rate * step / 100;
                for _ in 0..now(offered) {
                    let one = self.arrivals.try_acquire(ArrivalPriority::New, self.now);
                    self.waiting.extend(one);
                }
                for _ in 0..now(committed) {
                    let Some(one) = self.waiting.pop_front() else {
                        break;
                    };
                    let took = self.now.saturating_duration_since(one.begun_at);
                    let is_last = step >= (seconds - 1) * 100;
                    in_time += u32::from(is_last && took < limits::ARRIVAL);
                    one.committed(self.now);
                }
            }
            in_time
        }
    }

    fn cluster() -> Cluster {
        Cluster { arrivals: ArrivalLimiter::default(), waiting: VecDeque::new(), now: Instant::now() }
    }

    #[test]
    fn ten_times_the_load_is_served_as_far_as_it_can_be() {
        let mut cluster = cluster();
        assert_eq!(cluster.run(2, 200, 200), 200);
        assert_eq!(cluster.run(5, 2_000, 200), 200);
        // The backlog clears within five seconds.
        assert_eq!(cluster.run(5, 200, 200), 200);
        assert!(cluster.waiting.len() < 180, "{}", cluster.waiting.len());
    }

    #[test]
    fn even_a_weak_machine_serves_as_many_as_it_can() {
        for committed in [30, 50] {
            let mut cluster = cluster();
            let in_time = cluster.run(15, committed * 10, committed);
            assert_eq!(in_time, committed, "no commit is wasted on a timed-out request");
        }
    }

    #[test]
    fn slow_commits_refuse_no_ordinary_load() {
        let arrivals = ArrivalLimiter::default();
        let mut now = Instant::now();
        for _ in 0..20 {
            let enter = |_| arrivals.try_acquire(ArrivalPriority::New, now);
            let begun: Vec<ArrivalPermit> = (0..60).filter_map(enter).collect();
            assert_eq!(begun.len(), 60);
            now += Duration::from_secs(2);
            begun.into_iter().for_each(|one| one.committed(now));
        }
    }

    #[test]
    fn an_outage_leaves_room_for_an_ordinary_load() {
        let arrivals = ArrivalLimiter::default();
        let (mut now, mut waiting) = (Instant::now(), VecDeque::new());
        // Nothing commits for ten seconds, while 50 calls per second arrive and time out after 900 ms.
        for _ in 0..500 {
            now += Duration::from_millis(20);
            if waiting.len() == 45 {
                let given_up: Option<ArrivalPermit> = waiting.pop_front();
                given_up.expect("a waiting permit").committed(now);
            }
            waiting.push_back(arrivals.try_acquire(ArrivalPriority::New, now).expect("a free permit"));
        }
    }

    #[test]
    fn callers_who_came_too_late_yesterday_refuse_nobody_today() {
        let (arrivals, mut now) = (ArrivalLimiter::default(), Instant::now());
        for _ in 0..2 {
            let enter = |_| arrivals.try_acquire(ArrivalPriority::New, now);
            let begun: Vec<ArrivalPermit> = (0..200).filter_map(enter).collect();
            now += Duration::from_secs(1);
            begun.into_iter().for_each(|one| one.committed(now));
            assert!(arrivals.window.lock().most >= limits::ARRIVALS_MIN);
            now += Duration::from_secs(86_400);
        }
    }

    #[test]
    fn limit_rises_again_once_commits_are_quick() {
        let mut cluster = cluster();
        cluster.run(10, 5_000, 100);
        let fallen = cluster.arrivals.window.lock().most;
        assert!(fallen < limits::ARRIVALS_AT_FIRST, "{fallen}");
        cluster.run(5, 20_000, 20_000);
        assert!(cluster.arrivals.window.lock().most > fallen * 1.5);
    }

    #[test]
    fn some_places_are_for_those_who_were_let_in_before() {
        let (arrivals, now) = (ArrivalLimiter::default(), Instant::now());
        let mut all = Vec::new();
        for claim in [ArrivalPriority::New, ArrivalPriority::Asked] {
            while let Some(one) = arrivals.try_acquire(claim, now) {
                all.push(one);
            }
            assert!(arrivals.is_full(claim));
        }
        assert_eq!(all.len(), 320);
        assert!(arrivals.try_acquire(ArrivalPriority::Certain, now).is_some());
        all.truncate(255);
        assert!(!arrivals.is_full(ArrivalPriority::New));
    }

    #[test]
    fn few_waiting_calls_are_enough_in_a_flood() {
        let (arrivals, now) = (ArrivalLimiter::default(), Instant::now());
        let enter = |_| arrivals.try_acquire(ArrivalPriority::New, now);
        let mut waiting: Vec<_> = (0..47).map(enter).collect();
        assert!(!arrivals.is_saturated());
        waiting.push(enter(47));
        assert!(arrivals.is_saturated() && !arrivals.is_full(ArrivalPriority::New));
    }
}
