//! Panic isolation: when applying a log entry panics, the entry is re-applied without the steps that caused the panic.

use std::fmt;

use strowger_model::limits;

use crate::State;
use crate::step::{Failpoint, Step};

/// Panic isolation settings for the log entry being applied. They are not replicated.
#[derive(Default)]
pub struct Isolation {
    pub failpoint: Option<Failpoint>,
    pub trial: Option<Trial>,
}

impl fmt::Debug for Isolation {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("Isolation")
    }
}

/// A rerun of an entry that has panicked.
#[derive(Default)]
pub struct Trial {
    /// Steps known to panic.
    pub culprits: Vec<Step>,
    /// While bisecting, only this many steps run.
    pub limit: Option<usize>,
    /// The steps entered so far.
    pub steps: Vec<Step>,
    /// True if the last step in `steps` has not returned.
    pub is_in_step: bool,
}

impl Trial {
    pub fn skips(&self, step: &Step) -> bool {
        let of_kind = self.culprits.iter().filter(|culprit| culprit.kind == step.kind);
        self.culprits.contains(step)
            || of_kind.count() >= limits::QUARANTINE_PANICS_PER_ENTRY
            || self.limit.is_some_and(|limit| self.steps.len() >= limit)
    }
}

impl State {
    /// The log index of the last quarantined panic; 0 without one.
    pub fn last_panic_index(&self) -> u64 {
        let indexes = self.quarantine.values().map(|row| row.total.index);
        indexes.max().unwrap_or(0)
    }
}
