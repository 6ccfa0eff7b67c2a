//! Runs `apply` for a rehearsal: the same decisions, without encoding, hashing or storing their results.
//!
//! There is no history, so rules find no customers, CDRs or earlier contacts.

use std::collections::BTreeMap;

use strowger_model::call::cdr::CdrRow;
use strowger_model::command::{Command, Reply};
use strowger_model::ids::{CallId, TenantKey};
use strowger_model::ports::{EntryMeta, NoRows, Rows};
use strowger_model::statistics::counters::{StatsCounters, Subject};
use strowger_model::time::TimeMs;

use crate::Engine;

#[derive(Debug)]
pub struct DryRun {
    pub reply: Reply,
    /// The calls that changed or ended.
    pub calls: Vec<CallId>,
    /// The CDRs of those that ended.
    pub cdrs: Vec<CdrRow>,
    /// Statistics deltas, by subject and 15-minute interval.
    pub intervals: BTreeMap<(TenantKey<Subject>, TimeMs), StatsCounters>,
}

impl Engine {
    /// Applies a command to a state that is not replicated.
    pub fn dry_run(&mut self, now: TimeMs, command: Command) -> DryRun {
        self.dry_run_on(&mut NoRows, now, command)
    }

    /// Like `dry_run`, with a store for the rows that the rules write, such as campaign tasks.
    pub fn dry_run_on(&mut self, rows: &mut dyn Rows, now: TimeMs, command: Command) -> DryRun {
        let meta = EntryMeta { index: self.state.meta.index + 1, stamp_ms: now.0 };
        self.state.batch.is_dry_run = true;
        self.begin_entry(rows, meta);
        let reply = self.apply(rows, command);
        let result = DryRun {
            reply,
            calls: self.state.calls.changed().copied().collect(),
            cdrs: std::mem::take(&mut self.state.batch.cdrs),
            intervals: std::mem::take(&mut self.state.intervals.counters),
        };
        self.state.batch = Default::default();
        for table in self.tables() {
            table.discard_changes();
        }
        // Clear the abandoned caller list: only supervisors use it, and every call would have to scan it.
        if !self.state.abandoned_callers.is_empty() {
            self.state.abandoned_callers = Default::default();
        }
        while self.state.deadlines.first().is_some_and(|(_, deadline)| self.is_stale_deadline(deadline)) {
            self.state.deadlines.pop_first();
        }
        result
    }
}
