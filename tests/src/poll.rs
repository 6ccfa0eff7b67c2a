//! Polling with a deadline, instead of fixed sleeps.

use std::time::{Duration, Instant};

/// How long a functional test waits for anything. It only bounds the time until a failure is reported, so it is
/// generous enough for a slow, busy machine. Latencies belong in benchmarks.
pub const DEADLINE: Duration = Duration::from_secs(90);

/// How often a condition is checked.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The longest interval between two checks.
const POLL_INTERVAL_MAX: Duration = Duration::from_millis(250);

/// Polls `probe` until it yields a value. Panics with `what` after `timeout`.
pub fn eventually<T>(timeout: Duration, what: &str, mut probe: impl FnMut() -> Option<T>) -> T {
    match poll_until(timeout, &mut probe) {
        Some(value) => value,
        None => panic!("timed out after {} ms: {what}", timeout.as_millis()),
    }
}

/// Polls `probe` until it yields a value; `None` after `timeout`.
pub fn poll_until<T>(timeout: Duration, mut probe: impl FnMut() -> Option<T>) -> Option<T> {
    let started = Instant::now();
    loop {
        let probe_started = Instant::now();
        if let Some(value) = probe() {
            return Some(value);
        }
        let waited = started.elapsed();
        if waited >= timeout {
            return None;
        }
        // Back off in proportion to the probe's cost. Otherwise an expensive probe, such as a CLI call, would occupy a
        // core throughout a long wait.
        let backoff = (probe_started.elapsed() * 8).min(waited / 8).min(timeout - waited);
        std::thread::sleep(backoff.clamp(POLL_INTERVAL, POLL_INTERVAL_MAX));
    }
}
