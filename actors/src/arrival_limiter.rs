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
    in_flight: usize,
    /// The current concurrency limit.
    #[default(limits::ARRIVALS_INITIAL)]
    limit: f64,
    /// When the limit was last cut. Commits that started earlier carry no new information.
    last_cut_at: Option<Instant>,
    /// Since when requests have been in flight continuously, with every commit timing out.
    timing_out_since: Option<Instant>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ArrivalPriority {
    /// A first attempt.
    New,
    /// A request that was admitted and challenged, and is now retried with credentials.
    Challenged,
    /// Always admitted, such as an emergency call.
    Exempt,
}

/// A slot for one request that is waiting for its commit. Released on drop.
#[derive(Debug)]
pub struct ArrivalPermit {
    window: Arc<Mutex<Window>>,
    started_at: Instant,
    /// The number of requests in flight at `started_at`, including this one.
    depth: usize,
}

impl ArrivalLimiter {
    /// Whether another request with this priority would be rejected.
    pub fn is_full(&self, priority: ArrivalPriority) -> bool {
        !self.window.lock().has_capacity(priority)
    }

    /// Whether enough requests are in flight to keep the cluster busy. In a flood, more would only add latency and
    /// cause retransmissions.
    pub fn is_saturated(&self) -> bool {
        let window = self.window.lock();
        to_f64(window.in_flight) >= window.limit.min(limits::ARRIVALS_IN_FLOOD)
    }

    /// Acquires a permit; `None` if the limit is reached.
    pub fn try_acquire(&self, priority: ArrivalPriority, now: Instant) -> Option<ArrivalPermit> {
        let mut window = self.window.lock();
        if !window.has_capacity(priority) {
            return None;
        }
        if window.in_flight == 0 {
            // Timeouts before an idle period are no evidence of a sustained overload.
            window.timing_out_since = None;
        }
        window.in_flight += 1;
        Some(ArrivalPermit { window: Arc::clone(&self.window), started_at: now, depth: window.in_flight })
    }
}

impl Window {
    fn has_capacity(&self, priority: ArrivalPriority) -> bool {
        match priority {
            ArrivalPriority::New => self.utilisation() < 1.0,
            ArrivalPriority::Challenged => self.utilisation() < 1.0 + limits::ARRIVALS_CHALLENGED_HEADROOM,
            ArrivalPriority::Exempt => true,
        }
    }

    /// The fraction of the limit that is in use.
    fn utilisation(&self) -> f64 {
        to_f64(self.in_flight) / self.limit
    }

    /// Adjusts the limit for the latency of a commit that started with `depth` requests in flight.
    fn record_commit(&mut self, depth: f64, (started_at, now): (Instant, Instant)) {
        let latency = now.saturating_duration_since(started_at);
        // In an outage, commits time out at any load. Only a nearly full window points to overload.
        let is_overloaded = self.is_timing_out(latency, now) && depth >= self.limit * 0.75;
        if latency <= limits::COMMIT_FAST {
            return self.grow();
        }
        if self.limit < limits::ARRIVALS_MIN && latency < limits::COMMIT_TARGET {
            self.limit += limits::ARRIVALS_STEP;
            return;
        }
        let floor = if is_overloaded { limits::ARRIVALS_FLOOR } else { limits::ARRIVALS_MIN };
        let predates_cut = self.last_cut_at.is_some_and(|at| started_at < at);
        // With few requests in flight, a slow commit is not caused by our load, so shedding would not help.
        if latency < limits::COMMIT_SLOW || depth <= floor || predates_cut {
            return;
        }
        if latency < limits::COMMIT_LATE {
            let reduced = self.limit - limits::ARRIVALS_STEP;
            self.limit = reduced.max(floor).min(self.limit);
            return;
        }
        // Scale the observed throughput to the target latency.
        let target = if is_overloaded { limits::COMMIT_FAST } else { limits::COMMIT_TARGET };
        let capacity = depth * target.as_secs_f64() / latency.as_secs_f64();
        self.limit = capacity.max(floor).min(self.limit);
        self.last_cut_at = Some(now);
    }

    /// Whether commits have been timing out for too long for an election to be the cause.
    fn is_timing_out(&mut self, latency: Duration, now: Instant) -> bool {
        if latency < limits::ARRIVAL_TIMEOUT {
            self.timing_out_since = None;
            return false;
        }
        let since = *self.timing_out_since.get_or_insert(now);
        now.saturating_duration_since(since) >= limits::PROPOSE_TIMEOUT
    }

    /// Raises the limit after a fast commit, if it is being used.
    fn grow(&mut self) {
        if self.limit < limits::ARRIVALS_MIN {
            self.limit += 1.0;
        } else if self.utilisation() >= 0.5 {
            self.limit = (self.limit + limits::ARRIVALS_STEP).min(limits::ARRIVALS_MAX);
        }
    }
}

fn to_f64(number: usize) -> f64 {
    f64::from(u32::try_from(number).unwrap_or(u32::MAX))
}

impl ArrivalPermit {
    /// Records that the commit has finished or timed out.
    pub fn committed(self, now: Instant) {
        let (depth, times) = (to_f64(self.depth), (self.started_at, now));
        self.window.lock().record_commit(depth, times);
    }
}

impl Drop for ArrivalPermit {
    fn drop(&mut self) {
        let mut window = self.window.lock();
        window.in_flight = window.in_flight.saturating_sub(1);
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
                let per_step = |rate: u32| rate * (step + 1) / 100 - rate * step / 100;
                for _ in 0..per_step(offered) {
                    let permit = self.arrivals.try_acquire(ArrivalPriority::New, self.now);
                    self.waiting.extend(permit);
                }
                for _ in 0..per_step(committed) {
                    let Some(permit) = self.waiting.pop_front() else {
                        break;
                    };
                    let latency = self.now.saturating_duration_since(permit.started_at);
                    let is_last = step >= (seconds - 1) * 100;
                    in_time += u32::from(is_last && latency < limits::ARRIVAL_TIMEOUT);
                    permit.committed(self.now);
                }
            }
            in_time
        }
    }

    fn cluster() -> Cluster {
        Cluster { arrivals: ArrivalLimiter::default(), waiting: VecDeque::new(), now: Instant::now() }
    }

    #[test]
    fn tenfold_overload_keeps_full_goodput() {
        let mut cluster = cluster();
        assert_eq!(cluster.run(2, 200, 200), 200);
        assert_eq!(cluster.run(5, 2_000, 200), 200);
        // The backlog clears within five seconds.
        assert_eq!(cluster.run(5, 200, 200), 200);
        assert!(cluster.waiting.len() < 180, "{}", cluster.waiting.len());
    }

    #[test]
    fn slow_cluster_keeps_full_goodput_under_overload() {
        for committed in [30, 50] {
            let mut cluster = cluster();
            let in_time = cluster.run(15, committed * 10, committed);
            assert_eq!(in_time, committed, "no commit is wasted on a timed-out request");
        }
    }

    #[test]
    fn slow_commits_do_not_shed_normal_load() {
        let arrivals = ArrivalLimiter::default();
        let mut now = Instant::now();
        for _ in 0..20 {
            let acquire = |_| arrivals.try_acquire(ArrivalPriority::New, now);
            let started: Vec<ArrivalPermit> = (0..60).filter_map(acquire).collect();
            assert_eq!(started.len(), 60);
            now += Duration::from_secs(2);
            started.into_iter().for_each(|permit| permit.committed(now));
        }
    }

    #[test]
    fn outage_does_not_shed_normal_load() {
        let arrivals = ArrivalLimiter::default();
        let (mut now, mut waiting) = (Instant::now(), VecDeque::new());
        // Nothing commits for ten seconds, while 50 calls per second arrive and time out after 900 ms.
        for _ in 0..500 {
            now += Duration::from_millis(20);
            if waiting.len() == 45 {
                let timed_out: Option<ArrivalPermit> = waiting.pop_front();
                timed_out.expect("a waiting permit").committed(now);
            }
            waiting.push_back(arrivals.try_acquire(ArrivalPriority::New, now).expect("a free permit"));
        }
    }

    #[test]
    fn separate_timeout_bursts_do_not_breach_minimum_limit() {
        let (arrivals, mut now) = (ArrivalLimiter::default(), Instant::now());
        for _ in 0..2 {
            let acquire = |_| arrivals.try_acquire(ArrivalPriority::New, now);
            let started: Vec<ArrivalPermit> = (0..200).filter_map(acquire).collect();
            now += Duration::from_secs(1);
            started.into_iter().for_each(|permit| permit.committed(now));
            assert!(arrivals.window.lock().limit >= limits::ARRIVALS_MIN);
            now += Duration::from_secs(86_400);
        }
    }

    #[test]
    fn limit_recovers_once_commits_are_fast() {
        let mut cluster = cluster();
        cluster.run(10, 5_000, 100);
        let reduced = cluster.arrivals.window.lock().limit;
        assert!(reduced < limits::ARRIVALS_INITIAL, "{reduced}");
        cluster.run(5, 20_000, 20_000);
        assert!(cluster.arrivals.window.lock().limit > reduced * 1.5);
    }

    #[test]
    fn challenged_requests_have_reserved_capacity() {
        let (arrivals, now) = (ArrivalLimiter::default(), Instant::now());
        let mut all = Vec::new();
        for priority in [ArrivalPriority::New, ArrivalPriority::Challenged] {
            while let Some(permit) = arrivals.try_acquire(priority, now) {
                all.push(permit);
            }
            assert!(arrivals.is_full(priority));
        }
        assert_eq!(all.len(), 320);
        assert!(arrivals.try_acquire(ArrivalPriority::Exempt, now).is_some());
        all.truncate(255);
        assert!(!arrivals.is_full(ArrivalPriority::New));
    }

    #[test]
    fn saturation_precedes_the_limit() {
        let (arrivals, now) = (ArrivalLimiter::default(), Instant::now());
        let acquire = |_| arrivals.try_acquire(ArrivalPriority::New, now);
        let mut waiting: Vec<_> = (0..47).map(acquire).collect();
        assert!(!arrivals.is_saturated());
        waiting.push(acquire(47));
        assert!(arrivals.is_saturated() && !arrivals.is_full(ArrivalPriority::New));
    }
}
