//! Workforce planning through the command line: forecasts, staffing, shifts and adherence.

mod forecast;
mod shifts;
mod staffing;

use std::process::Command;

use serde_json::Value;
use strowger_tests::binaries::{run, strowger};

/// Runs a command line in a temporary directory that contains `content` as `in.csv`.
fn run_with_csv(mut command: Command, line: &str, content: &str) -> (i32, String, String) {
    let directory = tempfile::tempdir().expect("a directory");
    std::fs::write(directory.path().join("in.csv"), content).expect("writable");
    run(command.current_dir(directory.path()).args(line.split_whitespace()))
}

fn run_offline(line: &str, content: &str) -> Value {
    let (code, out, err) = run_with_csv(strowger(), &format!("{line} --json"), content);
    assert_eq!(code, 0, "{line}: {err}");
    serde_json::from_str(&out).expect("JSON")
}

#[track_caller]
fn assert_near(value: &Value, expected: f64, tolerance: f64) {
    assert!(value.as_f64().is_some_and(|value| (value - expected).abs() <= tolerance), "{value} is not {expected}");
}
