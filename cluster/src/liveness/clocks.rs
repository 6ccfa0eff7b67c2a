//! Converts from the monotonic clock, which timestamps acknowledgements, to the boot clock, which measures leases.
//!
//! The monotonic clock stops while the host is suspended; the boot clock does not. A lease may expire early but never
//! late, so a converted time may be too early but never too late.

use openraft::{Instant as _, TokioInstant};

use super::BootTime;
use crate::limits;

#[derive(Clone, Copy)]
struct ClockSample {
    boot: BootTime,
    monotonic: TokioInstant,
}

impl ClockSample {
    fn now() -> Self {
        // Order matters: if the process is suspended between the two readings, converted times err on the early side.
        let boot = BootTime::now();
        let monotonic = TokioInstant::now();
        Self { boot, monotonic }
    }
}

/// Two samples of both clocks, at least one lease apart once the process has run long enough.
pub struct ClockConverter {
    older: ClockSample,
    newer: ClockSample,
}

impl ClockConverter {
    pub fn new() -> Self {
        let now = ClockSample::now();
        Self { older: now, newer: now }
    }

    /// Call this frequently. After a suspend it takes two calls, one lease apart, to discard the samples from before
    /// it.
    pub fn sample(&mut self) {
        self.record(ClockSample::now());
    }

    fn record(&mut self, now: ClockSample) {
        if now.monotonic - self.newer.monotonic >= limits::LEASE_MAX {
            (self.older, self.newer) = (self.newer, now);
        }
    }

    /// Converts `at` to boot time; the result may be too early, but never too late. `None` if `at` is so old that any
    /// lease based on it has expired.
    pub fn to_boot_time(&self, at: TokioInstant) -> Option<BootTime> {
        let older = self.older;
        (at >= older.monotonic).then(|| older.boot.plus(at - older.monotonic))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn converted_time_is_never_late_after_a_suspend() {
        let ms = Duration::from_millis;
        let start = ClockSample::now();
        let at = |monotonic_ms: u64, suspended_ms: u64| ClockSample {
            boot: start.boot.plus(ms(monotonic_ms + suspended_ms)),
            monotonic: start.monotonic + ms(monotonic_ms),
        };
        let mut clocks = ClockConverter { older: start, newer: start };
        let convert = |clocks: &ClockConverter, monotonic_ms: u64| {
            let found = clocks.to_boot_time(start.monotonic + ms(monotonic_ms))?;
            Some(found.since(start.boot))
        };
        clocks.record(at(500, 0));
        assert_eq!(convert(&clocks, 400), Some(ms(400)));
        clocks.record(at(1_000, 9_000));
        assert_eq!(convert(&clocks, 900), Some(ms(900)), "before the suspension");
        assert_eq!(convert(&clocks, 1_200), Some(ms(1_200)), "early by the suspended time");
        clocks.record(at(2_000, 9_000));
        assert_eq!(convert(&clocks, 1_900), Some(ms(10_900)));
        assert_eq!(convert(&clocks, 900), None);
    }
}
