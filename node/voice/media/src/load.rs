//! CPU load of the media threads, and load-based call admission.
//!
//! Load is a thread's own CPU time over wall time, so other processes on a busy machine do not raise it.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use nix::time::{ClockId, clock_gettime};

use crate::limits;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MediaWorkload {
    /// Relaying or G.711 playback.
    Relay,
    /// Encoding G.722 or Opus.
    Transcoding,
}

impl MediaWorkload {
    /// The load at which such calls are refused, in percent.
    pub const fn limit(self) -> u32 {
        match self {
            Self::Relay => limits::LOAD_PERCENT_MAX,
            Self::Transcoding => limits::TRANSCODING_LOAD_PERCENT_MAX,
        }
    }
}

/// Measures the load of the thread that calls it.
pub(crate) struct LoadMeter {
    since: Instant,
    cpu_time: Duration,
    percent: u128,
}

impl LoadMeter {
    pub(crate) fn start(now: Instant) -> Self {
        let cpu_time = clock_gettime(ClockId::CLOCK_THREAD_CPUTIME_ID);
        Self { since: now, percent: 0, cpu_time: cpu_time.map_or(Duration::ZERO, Duration::from) }
    }

    /// The recent peak load in percent. Returns a value once per [`limits::LOAD_WINDOW`], and `None` in between.
    pub(crate) fn sample(&mut self, now: Instant) -> Option<u32> {
        let elapsed = now.saturating_duration_since(self.since);
        if elapsed < limits::LOAD_WINDOW {
            return None;
        }
        let before = std::mem::replace(self, Self::start(now));
        let used = self.cpu_time.saturating_sub(before.cpu_time);
        let decay = elapsed.as_millis() / limits::LOAD_DECAY.as_millis();
        let measured = used.as_micros() * 100 / elapsed.as_micros();
        self.percent = measured.max(before.percent.saturating_sub(decay));
        u32::try_from(self.percent).ok()
    }
}

/// Transcoded calls that were admitted too recently to show in the measured load. Reserving CPU for them keeps a burst
/// of calls from overshooting the limit.
#[derive(Debug, Default)]
pub(crate) struct Reservations(VecDeque<Instant>);

impl Reservations {
    pub(crate) fn add(&mut self, now: Instant) {
        self.0.push_back(now);
    }

    /// The load in percent that the reserved calls will add to each of `workers` threads.
    pub(crate) fn percent(&mut self, workers: usize, now: Instant) -> u32 {
        self.0.retain(|at| now.saturating_duration_since(*at) < limits::LOAD_WINDOW * 2);
        let reserved = self.0.len() * limits::TRANSCODING_RESERVED_PERCENT;
        u32::try_from(reserved / workers.max(1)).unwrap_or(u32::MAX)
    }
}
