//! Timer coalescing for periodic work.
//!
//! A node runs many small jobs several times a second. With independent timers, each would wake the CPU, which costs
//! more than the work itself. So their deadlines are aligned to a shared tick.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at};

/// The period of the shared tick.
const TICK: Duration = Duration::from_millis(50);

/// The time of the first tick.
static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);

/// The shortest period of an [`aligned_interval`] after [`slow_down`].
const SLOW_PERIOD_MIN: Duration = Duration::from_millis(250);

static IS_SLOW: AtomicBool = AtomicBool::new(false);

/// Lengthens this process's shortest intervals, for [`crate::Timing::RELAXED`]. Most of a test cluster's CPU time would
/// otherwise go to heartbeats and housekeeping.
pub fn slow_down() {
    IS_SLOW.store(true, Ordering::Relaxed);
}

/// The last shared tick within `delay` from now. For a `delay` below 50 ms it may be in the past.
pub fn aligned_deadline(delay: Duration) -> Instant {
    let origin = *ORIGIN;
    align_down(Instant::now() + delay, origin)
}

/// Ticks immediately, then every `period`, aligned to the shared tick. `period` is a multiple of 50 ms, or 25 ms.
/// Missed ticks are skipped.
pub fn aligned_interval(period: Duration) -> Interval {
    let period = if IS_SLOW.load(Ordering::Relaxed) { period.max(SLOW_PERIOD_MIN) } else { period };
    let mut ticks = interval_at(aligned_deadline(Duration::ZERO), period);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    ticks
}

fn align_down(deadline: Instant, origin: Instant) -> Instant {
    let excess = deadline.saturating_duration_since(origin).as_nanos() % TICK.as_nanos();
    deadline - Duration::from_nanos(u64::try_from(excess).unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deadlines_round_down_to_the_shared_tick() {
        let origin = Instant::now();
        let at = |ms| origin + Duration::from_millis(ms);
        for (deadline, aligned) in [(0, 0), (49, 0), (50, 50), (51, 50), (130, 100)] {
            assert_eq!(align_down(at(deadline), origin), at(aligned), "{deadline} ms");
        }
    }
}
