//! Injects panics into `apply` for end-to-end tests. Release builds do not contain this module.

use std::sync::Arc;

use strowger_state::step::Step;

use crate::PbxMachine;

/// Panics on the step kinds listed, comma-separated, in `STROWGER_PANIC_POINT`, such as `command Act.Pause`.
pub fn from_environment(mut machine: PbxMachine) -> PbxMachine {
    if let Ok(kinds) = std::env::var("STROWGER_PANIC_POINT") {
        machine.set_failpoint(Some(Arc::new(move |step: &Step| {
            assert!(kinds.split(',').all(|kind| kind != step.kind), "injected panic");
        })));
    }
    machine
}
