//! Panic isolation: finds the steps that make an entry panic, and skips quarantined steps.
//!
//! Every trial starts from state reloaded from the rows, so its result does not depend on how long a node has been running.

use std::fmt;
use std::thread;

use super::step::{BlockedCalls, Failpoint, Step};
use crate::ids::CallId;
use crate::limits;
use crate::operations::quarantine::{Panics, QuarantineRow};
use crate::state::State;

/// Controls the entry being applied. It is not replicated.
#[derive(Default)]
pub(crate) struct Isolation {
    pub(super) failpoint: Option<Failpoint>,
    pub(super) trial: Option<Trial>,
}

impl fmt::Debug for Isolation {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("Isolation")
    }
}

/// A rerun of an entry that has panicked.
#[derive(Default)]
pub(super) struct Trial {
    /// Steps known to panic.
    culprits: Vec<Step>,
    /// While bisecting, only this many steps run.
    limit: Option<usize>,
    /// The steps entered so far.
    steps: Vec<Step>,
    /// The last of them has not returned.
    is_in_step: bool,
}

impl Trial {
    fn skips(&self, step: &Step) -> bool {
        let of_kind = self.culprits.iter().filter(|one| one.kind == step.kind);
        self.culprits.contains(step)
            || of_kind.count() >= limits::QUARANTINE_PANICS_PER_ENTRY
            || self.limit.is_some_and(|limit| self.steps.len() >= limit)
    }
}

/// Reruns an entry without its culprits until it succeeds. Fails if it panics even with every step skipped.
pub(super) fn isolate<T>(
    mut rerun: impl FnMut(Trial) -> (thread::Result<T>, Trial),
) -> thread::Result<T> {
    let mut culprits = Vec::new();
    loop {
        let mut run = |limit| {
            rerun(Trial {
                culprits: culprits.clone(),
                limit,
                ..Trial::default()
            })
        };
        let (result, mut trial) = run(None);
        if result.is_ok() || trial.steps.is_empty() {
            return result;
        }
        // Steps share the follow-up rules of a tick and the final write. Blame the end of the shortest failing prefix.
        let (mut passes, mut fails) = (0, trial.steps.len());
        while !trial.is_in_step && fails - passes > 1 {
            let middle = usize::midpoint(passes, fails);
            match run(Some(middle)).0 {
                Ok(_) => passes = middle,
                Err(_) => fails = middle,
            }
        }
        culprits.push(trial.steps.swap_remove(fails - 1));
    }
}

impl State {
    /// The log index of the last quarantined panic; 0 without one.
    pub fn last_panic_index(&self) -> u64 {
        let indexes = self.quarantine.values().map(|row| row.total.index);
        indexes.max().unwrap_or(0)
    }

    /// Starts a step, or returns the panics for which it is skipped. Normally `describe` is not called.
    pub(super) fn enter_step(
        &mut self,
        describe: impl FnOnce() -> Step,
    ) -> Result<Option<Step>, Panics> {
        let (index, now) = (self.meta.index, self.meta.now);
        let Isolation { failpoint, trial } = &mut self.isolation;
        let has_backoff = self.quarantine.values().any(|row| row.total.is_active(now));
        if !has_backoff && trial.is_none() && failpoint.is_none() {
            return Ok(None);
        }
        let step = describe();
        let row = self
            .quarantine
            .get(&step.kind)
            .filter(|row| row.total.is_active(now));
        let panics = row.and_then(|row| row.subjects.get(&step.subject));
        if let Some(panics) = panics.filter(|panics| panics.is_active(now)) {
            return Err(*panics);
        }
        if let Some(trial) = trial {
            if trial.skips(&step) {
                let count = row.map_or(1, |row| row.total.count);
                return Err(Panics {
                    count,
                    index,
                    at: now,
                });
            }
            trial.steps.push(step.clone());
            trial.is_in_step = true;
        }
        Ok(Some(step))
    }

    /// Ends the step that [`State::enter_step`] returned.
    pub(super) fn leave_step(&mut self, step: Option<Step>) {
        let Some(step) = step else { return };
        if let Some(failpoint) = &self.isolation.failpoint {
            failpoint(&step);
        }
        if let Some(trial) = &mut self.isolation.trial {
            trial.is_in_step = false;
        }
    }

    /// Quarantines this entry's culprits. Returns the calls to tear down, each with whether a hangup was tried before.
    pub(super) fn quarantine_culprits(&mut self) -> Vec<(CallId, bool)> {
        let mut stuck = Vec::new();
        let Some(trial) = &self.isolation.trial else {
            return stuck;
        };
        for step in &trial.culprits {
            let row = self
                .quarantine
                .get_or_insert_with(&step.kind, || QuarantineRow {
                    kind: step.kind.clone(),
                    since: self.meta.now,
                    ..QuarantineRow::default()
                });
            let count = row.add_panic(step.subject, self.meta.index, self.meta.now);
            if let Some(blocked) = step.blocks
                && count >= limits::QUARANTINE_TEARDOWN_PANICS
            {
                let is_forced = count > limits::QUARANTINE_TEARDOWN_PANICS;
                stuck.extend(self.blocked_calls(blocked).map(|call| (call, is_forced)));
            }
        }
        stuck
    }

    /// An emergency call is spared while its node still relays the audio.
    fn blocked_calls(&self, blocked: BlockedCalls) -> impl Iterator<Item = CallId> {
        let calls = self.calls.values().filter(move |call| match blocked {
            BlockedCalls::Node(node) => call.owner == node,
            BlockedCalls::Call(id) => call.id == id && (call.emergency.is_none() || call.is_over()),
            BlockedCalls::Bill(leg) => call.leg(leg).is_some() && call.emergency.is_none(),
        });
        calls.map(|call| call.id)
    }

    /// Releases everything that is quarantined.
    pub(crate) fn clear_quarantine(&mut self) {
        while let Some(kind) = self.quarantine.keys().next().cloned() {
            self.quarantine.remove(&kind);
        }
    }
}
