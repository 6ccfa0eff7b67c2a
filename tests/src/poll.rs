//! Polling with a deadline, instead of fixed sleeps.

use std::time::{Duration, Instant};

/// How long a functional test waits for anything. It only bounds the time until a failure is reported, so it is
/// generous enough for a slow, busy machine. Latencies belong in benchmarks.
pub const DEADLINE: Duration = Duration::from_secs(90);

/// How often a condition is checked.
const STEP: Duration = Duration::from_millis(20);
/// The longest interval between two checks.
const STEP_MAX: Duration = Duration::from_millis(250);

/// Polls `probe` until it yields a value. Panics with `what` after `timeout`.
pub fn eventually<T>(within: Duration, what: &str, mut probe: impl FnMut() -> Option<T>) -> T {
    match within_time(within, &mut probe) {
        Some(value) => value,
        None => panic!("timed out after {} ms: {what}", within.as_millis()),
    }
}

/// Polls `probe` until it yields a value; `None` after `timeout`.
pub fn within_time<T>(within: Duration, mut probe: impl FnMut() -> Option<T>) -> Option<T> {
    let began = Instant::now();
    loop {
        let probed = Instant::now();
        if let Some(value) = probe() {
            return Some(value);
        }
        let waited = began.elapsed();
        if waited >= within {
            return None;
        }
        // An expensive probe, such as a CLI call, would occupy a core throughout a long wait.
        let backoff = (probed.elapsed() * 8).min(waited / 8).min(within - waited);
        std::thread::sleep(backoff.clamp(STEP, STEP_MAX));
    }
}
