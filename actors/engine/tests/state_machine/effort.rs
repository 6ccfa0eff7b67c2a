//! How much is tried: a part in the everyday run, which is not optimised, and all of it in
//! `make test-long`, which is.

use proptest::test_runner::Config;

/// So many random cases of a property in the everyday run, and twenty times as many in the long one.
pub fn cases(everyday: u32) -> Config {
    let times = if cfg!(debug_assertions) { 1 } else { 20 };
    Config::with_cases(everyday * times)
}
