//! Checks that the state machine still makes the recorded decisions for its golden log.
//!
//! The log belongs to a sealed feature level, so it is never re-recorded. An intended change in behaviour must be gated
//! on the feature level that is still in development. `make decisions FROM=COMMIT` compares many more logs.

use strowger_sim::decisions;

#[test]
fn golden_log_decisions_are_unchanged() {
    let record = include_str!("../golden.jsonl");
    assert!(record.lines().count() > 100, "a day of calls");
    if let Err(difference) = decisions::compare(record) {
        panic!("the decisions differ:\n{difference}");
    }
}

#[test]
fn difference_is_reported_with_context() {
    let record = decisions::record(&decisions::golden_log());
    let altered = record.replacen("call.bridged", "call.joined", 1);
    let difference = decisions::compare(&altered).expect_err("an event name was altered");
    assert!(difference.contains("before: "), "{difference}");
    let expected = r#""call.joined" was recorded, now "call.bridged""#;
    assert!(difference.contains(expected), "{difference}");
}
