//! Limits how many new calls, or registrations, wait for their commit at once.
//!
//! If more arrive than the cluster can commit, all of them would wait until their senders have given up, and all
//! work would be done for nobody. So when one has waited nearly that long behind many others, the limit falls to
//! as many as the cluster commits in good time, and it sinks on while commits are slow. Whatever comes beyond it is
//! refused before anything is done for it. The limit rises again while commits are quick and it is needed.
//!
//! Slow commits alone refuse nobody: there is room for [`limits::ARRIVALS_MIN`]. It is left for fewer only if it was
//! full and everybody has waited in vain for longer than any election takes. Calls under way do not pass here.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use smart_default::SmartDefault;

use crate::limits;

/// The arrivals of one kind at this node. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct ArrivalLimiter {
    window: Arc<Mutex<Window>>,
}

#[derive(Debug, SmartDefault)]
struct Window {
    under_way: usize,
    /// As many may be under way.
    #[default(limits::ARRIVALS_AT_FIRST)]
    most: f64,
    /// When that fell last. Commits that had begun before say nothing new.
    fell_at: Option<Instant>,
    /// Since when somebody has waited all the time, and every commit has come too late for its caller.
    in_vain_since: Option<Instant>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ArrivalPriority {
    /// It comes for the first time.
    New,
    /// It was let in before, was asked for a password, and comes back with one.
    Asked,
    /// It goes on in any case, such as an emergency call.
    Certain,
}

/// One that waits for its commit. Its place is given back when this is dropped.
#[derive(Debug)]
pub struct ArrivalPermit {
    window: Arc<Mutex<Window>>,
    begun_at: Instant,
    /// As many were under way then, this one included.
    place: usize,
}

impl ArrivalLimiter {
    /// True if a further one with this claim would be refused.
    pub fn is_full(&self, claim: ArrivalPriority) -> bool {
        !self.window.lock().has_room(claim)
    }

    /// True if enough are under way to keep the cluster busy. In a flood, more would only make each call wait longer,
    /// and have its phones repeat their messages.
    pub fn is_saturated(&self) -> bool {
        let window = self.window.lock();
        count(window.under_way) >= window.most.min(limits::ARRIVALS_IN_FLOOD)
    }

    /// The place of a further one; `None` if there is none.
    pub fn try_acquire(&self, claim: ArrivalPriority, now: Instant) -> Option<ArrivalPermit> {
        let mut window = self.window.lock();
        if !window.has_room(claim) {
            return None;
        }
        if window.under_way == 0 {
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

    /// The part of the limit that is in use.
    fn share(&self) -> f64 {
        count(self.under_way) / self.most
    }

    /// Takes in how long a commit took that began as number `place` of those under way.
    fn learn(&mut self, place: f64, (begun_at, now): (Instant, Instant)) {
        let took = now.saturating_duration_since(begun_at);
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
        if took < limits::COMMIT_SLOW || place <= least || is_old {
            return;
        }
        if took < limits::COMMIT_LATE {
            let fewer = self.most - limits::ARRIVALS_STEP;
            self.most = fewer.max(least).min(self.most);
            return;
        }
        // No more than these were committed in that time.
        let wanted = if is_in_vain { limits::COMMIT_QUICK } else { limits::COMMIT_WANTED };
        let in_time = place * wanted.as_secs_f64() / took.as_secs_f64();
        self.most = in_time.max(least).min(self.most);
        self.fell_at = Some(now);
    }

    /// True if nobody has got through for so long that no election can be the reason.
    fn is_in_vain(&mut self, took: Duration, now: Instant) -> bool {
        if took < limits::ARRIVAL {
            self.in_vain_since = None;
            return false;
        }
        let since = *self.in_vain_since.get_or_insert(now);
        now.saturating_duration_since(since) >= limits::PROPOSE
    }

    /// Commits are quick: more may wait, if they are needed.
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
    /// The commit has an outcome, or has taken too long.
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

    /// A cluster that commits this many a second, one after the other.
    struct Cluster {
        arrivals: ArrivalLimiter,
        waiting: VecDeque<ArrivalPermit>,
        now: Instant,
    }

    impl Cluster {
        /// For so many seconds, calls arrive and are committed at these rates. Returns how many commits of the last
        /// second came in time for their callers.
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
        // Everybody is served again within five seconds.
        assert_eq!(cluster.run(5, 200, 200), 200);
        assert!(cluster.waiting.len() < 180, "{}", cluster.waiting.len());
    }

    #[test]
    fn even_a_weak_machine_serves_as_many_as_it_can() {
        for committed in [30, 50] {
            let mut cluster = cluster();
            let in_time = cluster.run(15, committed * 10, committed);
            assert_eq!(in_time, committed, "nobody waits in vain");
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
        // Nothing is committed for ten seconds, while fifty calls a second come and are given up after 900 ms.
        for _ in 0..500 {
            now += Duration::from_millis(20);
            if waiting.len() == 45 {
                let given_up: Option<ArrivalPermit> = waiting.pop_front();
                given_up.expect("one of them").committed(now);
            }
            waiting.push_back(arrivals.try_acquire(ArrivalPriority::New, now).expect("there is room"));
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
