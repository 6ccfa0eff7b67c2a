//! Property test case counts: few in debug builds, and more in the optimised `make test-long` run.

use proptest::test_runner::Config;

/// Runs `base` cases in a debug build, and twenty times as many in an optimised one.
pub fn cases(base: u32) -> Config {
    let factor = if cfg!(debug_assertions) { 1 } else { 20 };
    Config::with_cases(base * factor)
}
