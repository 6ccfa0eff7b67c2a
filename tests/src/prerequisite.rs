//! Skips tests whose prerequisite is missing, such as root privileges or a browser.

use std::fmt::Display;
use std::io::Write;

/// Reports the running test as skipped; the test should then return. The test harness counts it as passed, so the
/// reason is appended to the file named by `STROWGER_SKIPPED`, which `packaging/dev/run_tests.py` uses to correct the
/// totals.
///
/// # Panics
/// If `CI=true`, since no test may be skipped in CI.
pub fn missing(what: impl Display) {
    let is_ci = std::env::var("CI").is_ok_and(|value| value == "true");
    assert!(!is_ci, "missing prerequisite, which CI=true does not skip: {what}");
    let thread = std::thread::current();
    let what = what.to_string().replace('\n', " ");
    let line = format!("SKIPPED {}: needs {what}\n", thread.name().unwrap_or("test"));
    let written = match std::env::var_os("STROWGER_SKIPPED") {
        Some(path) => {
            std::fs::File::options().append(true).open(path).and_then(|mut file| file.write_all(line.as_bytes()))
        }
        // Unlike `eprint!`, this bypasses the harness's output capture.
        None => std::io::stderr().write_all(line.as_bytes()),
    };
    written.expect("a skip must be reported");
}
