//! The core still makes the decisions on its golden log that it made when the log was recorded.
//!
//! When a difference is intended, record anew and name the difference in the commit:
//! `STROWGER_RECORD=1 cargo test -p strowger-sim --test sim decisions`. `make decisions FROM=COMMIT`
//! compares many more logs.

use std::path::Path;

use strowger_sim::decisions;

#[test]
fn decisions_on_the_golden_log_stay() {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden.jsonl");
    if std::env::var_os("STROWGER_RECORD").is_some() {
        let record = decisions::record(&decisions::golden_log());
        std::fs::write(&file, record).expect("the folder is writable");
    }
    let record = std::fs::read_to_string(file).expect("it is part of the sources");
    assert!(record.lines().count() > 100, "a day of calls");
    if let Err(difference) = decisions::compare(&record) {
        panic!("the core decides otherwise:\n{difference}");
    }
}

#[test]
fn a_difference_is_told_with_its_place() {
    let record = decisions::record(&decisions::golden_log());
    let other = record.replacen("call.bridged", "call.joined", 1);
    let difference = decisions::compare(&other).expect_err("a word has changed");
    assert!(difference.contains("before: "), "{difference}");
    let told = r#""call.joined" was recorded, now "call.bridged""#;
    assert!(difference.contains(told), "{difference}");
}
