//! Converts from the monotonic clock, which timestamps acknowledgements, to the boot clock, which measures leases.
//!
//! The monotonic clock stops while the host is suspended; the boot clock does not. A lease may expire early but never
//! late, so a converted time may be too early but never too late.

use openraft::{Instant as _, TokioInstant};

use super::BootTime;
use crate::limits;

#[derive(Clone, Copy)]
struct Moment {
    runs: BootTime,
    stops: TokioInstant,
}

impl Moment {
    fn now() -> Self {
        // Order matters: if the process is suspended between the two readings, converted times err on the early side.
        let runs = BootTime::now();
        let stops = TokioInstant::now();
        Self { runs, stops }
    }
}

/// Two samples of both clocks, at least one lease apart once the process has run long enough.
pub struct ClockConverter {
    older: Moment,
    newer: Moment,
}

impl ClockConverter {
    pub fn new() -> Self {
        let now = Moment::now();
        Self { older: now, newer: now }
    }

    /// Call this frequently. After a suspend it takes two calls, one lease apart, to discard the samples from before
    /// it.
    pub fn sample(&mut self) {
        self.look_at(Moment::now());
    }

    fn look_at(&mut self, now: Moment) {
        if now.stops - self.newer.stops >= limits::LEASE_MAX {
            (self.older, self.newer) = (self.newer, now);
        }
    }

    /// Converts `at`; the result may be too early. `None` when `at` is too long ago for any
    /// lease.
    pub fn to_boot_time(&self, at: TokioInstant) -> Option<BootTime> {
        let older = self.older;
        (at >= older.stops).then(|| older.runs.plus(at - older.stops))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn no_moment_is_too_late_when_the_machine_was_suspended() {
        let ms = Duration::from_millis;
        let start = Moment::now();
        let at = |stops: u64, suspended: u64| Moment {
            runs: start.runs.plus(ms(stops + suspended)),
            stops: start.stops + ms(stops),
        };
        let mut clocks = ClockConverter { older: start, newer: start };
        let after = |clocks: &ClockConverter, stops: u64| {
            let found = clocks.to_boot_time(start.stops + ms(stops))?;
            Some(found.since(start.runs))
        };
        clocks.look_at(at(500, 0));
        assert_eq!(after(&clocks, 400), Some(ms(400)));
        clocks.look_at(at(1_000, 9_000));
        assert_eq!(after(&clocks, 900), Some(ms(900)), "before the suspension");
        assert_eq!(after(&clocks, 1_200), Some(ms(1_200)), "early by the suspended time");
        clocks.look_at(at(2_000, 9_000));
        assert_eq!(after(&clocks, 1_900), Some(ms(10_900)));
        assert_eq!(after(&clocks, 900), None);
    }
}
