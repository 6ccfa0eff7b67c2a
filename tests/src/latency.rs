//! Latency bounds, which are only meaningful on an idle machine.

use std::time::{Duration, Instant};

use crate::poll::{DEADLINE, eventually};

/// Prints a latency. The bound is enforced only with `STROWGER_LATENCY=1`, which `make test-long PART=load` sets when it
/// runs these tests one at a time against the release build. `.config/nextest.toml` lists their modules.
#[track_caller]
pub fn record(what: &str, measured: Duration, bound: Duration) {
    println!("{what}: {measured:.0?}");
    assert!(!is_enforced() || measured <= bound, "{what}: {measured:?} exceeds {bound:?}");
}

/// True in the run that has the machine to itself, where a test may depend on timing.
pub fn is_enforced() -> bool {
    std::env::var_os("STROWGER_LATENCY").is_some()
}

/// Waits until `probe` yields a value, and [`record`]s how long that took.
#[track_caller]
pub fn measure<T>(bound: Duration, what: &str, probe: impl FnMut() -> Option<T>) -> T {
    let started = Instant::now();
    let value = eventually(DEADLINE, what, probe);
    record(what, started.elapsed(), bound);
    value
}
