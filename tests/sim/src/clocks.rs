//! Runs the real cluster clock on simulated system clocks that jump forwards and backwards, and checks the invariants
//! of cluster time. The wiring mirrors `cluster/src/clock.rs`.

use strowger_lease::ClusterClock;
use strowger_model::call::cdr::CdrRow;
use strowger_model::command::codec::encode_clock_step;
use strowger_model::ports::{Machine, Proposal, RequestId};
use strowger_state::State;

use crate::world::World;

const HOUR: i64 = 3_600_000;
const DAY: i64 = 24 * HOUR;
/// Clock steps to inject, in ms.
const STEPS: [i64; 6] = [365 * DAY, -200 * DAY, 2 * HOUR, -2 * HOUR, 3 * DAY, -5_000];
/// The clock step in runs with customers. It is small, because their business hours are defined only for the duration
/// of the run.
const STEP_WITH_CUSTOMERS: i64 = 30_000;
/// Tolerance for normal skew and clock read errors.
const SLACK_MS: u64 = 1_000;

/// Injected system clock errors, in addition to normal skew.
#[derive(Default)]
pub struct Clocks {
    /// The error common to all clocks.
    common_ms: i64,
    /// The one node with an additional error, and that error.
    outlier: Option<(u64, i64)>,
    was_majority_wrong: bool,
    /// The term and index of a clock step that has not been applied yet.
    pending: Option<(u64, u64)>,
    /// The date of the last applied entry.
    date_ms: u64,
}

impl World {
    /// A node's view of cluster time, in ms since 1970.
    pub fn clock(&self, node: u64) -> u64 {
        let date = self.cluster_clock(node).and_then(|clock| clock.date_ms(self.boot_time()));
        date.unwrap_or_else(|| self.system_clock(node))
    }

    /// The cluster clock of a running node.
    pub fn cluster_clock(&self, node: u64) -> Option<&ClusterClock> {
        Some(&self.nodes.get(&node)?.process.as_ref()?.clock)
    }

    fn system_clock(&self, node: u64) -> u64 {
        let skew = self.nodes.get(&node).map_or(0, |node| node.clock_offset_ms);
        let outlier = self.clocks.outlier.filter(|(outlier, _)| *outlier == node).map_or(0, |(_, ms)| ms);
        (self.plan.start_ms + self.now()).saturating_add_signed(skew + outlier + self.clocks.common_ms)
    }

    /// Sometimes steps one clock, or all of them.
    pub fn disturb_clocks(&mut self, node: u64) {
        let step = self.rng.pick(&STEPS).copied().unwrap_or(DAY);
        match self.rng.range(0, 9) {
            // The outlier is always the same node, because two nodes with similar errors could agree and form a
            // majority.
            0..=1 => self.clocks.outlier = Some((self.clocks.outlier.map_or(node, |(outlier, _)| outlier), step)),
            2 if self.clocks.common_ms != 0 => self.clocks.common_ms = 0,
            2 if self.active_level() >= 3 => {
                self.clocks.common_ms = if self.plan.customers > 0 { STEP_WITH_CUSTOMERS } else { step };
                self.clocks.was_majority_wrong = true;
            }
            _ => return,
        }
        self.count("clock steps");
        self.add_trace(&format!("clocks are off by {} ms, and {:?}", self.clocks.common_ms, self.clocks.outlier));
    }

    fn active_level(&self) -> u32 {
        let processes = self.nodes.values().filter_map(|node| node.process.as_ref());
        processes.map(|process| process.state.read().meta.feature_level).max().unwrap_or(0)
    }

    /// Corrects all clocks.
    pub fn correct_clocks(&mut self) {
        (self.clocks.common_ms, self.clocks.outlier) = (0, None);
    }

    /// Updates a node's cluster clock after its state has been loaded or has advanced.
    pub fn clock_applied(&self, node: u64) {
        if let Some(process) = self.nodes.get(&node).and_then(|node| node.process.as_ref()) {
            if !self.is_leader(node) {
                process.clock.resign();
            }
            process.clock.on_applied(process.machine.time(), self.boot_time());
        }
    }

    /// Exchanges clock readings, as a lease renewal does.
    pub fn exchange_clocks(&self, leader: u64, node: u64) {
        let (now, system_ms) = (self.boot_time(), self.system_clock(node));
        if let Some((leader, follower)) = self.cluster_clock(leader).zip(self.cluster_clock(node)) {
            leader.record_reading(node, system_ms, now);
            if leader.is_synced() {
                let stamp_ms = leader.stamp_ms(now);
                follower.follow(stamp_ms - 2..=stamp_ms + 2, system_ms, now);
            }
        }
    }

    /// Has the leader compare the clock readings and append a step if needed.
    pub fn steer_clock(&mut self, leader: u64) {
        let (now, term, own_reading) = (self.boot_time(), self.raft.term, (leader, self.system_clock(leader)));
        let (voters, is_current) = (Vec::from_iter(1..=self.plan.nodes), self.is_caught_up_leader(leader));
        let Some(node) = self.nodes.get_mut(&leader) else {
            return;
        };
        let Some(process) = node.process.as_mut() else {
            return;
        };
        if !is_current {
            return process.clock.resign();
        }
        match self.clocks.pending.filter(|(step_term, _)| *step_term == term) {
            Some((_, index)) if node.disk.applied < index => return,
            Some(_) => process.clock.on_step_applied(),
            None => {}
        }
        self.clocks.pending = None;
        if let Some(step) = process.clock.steer(own_reading, &voters, now) {
            process.sequence += 1;
            let request = RequestId { node: leader, incarnation: process.incarnation, sequence: process.sequence };
            self.push_entry(leader, vec![Proposal { request, command: encode_clock_step(step) }], Vec::new());
            self.clocks.pending = Some((term, self.raft.last()));
        }
    }

    /// Checks an entry's timestamp and the durations of its CDRs.
    pub fn check_time(&mut self, state: &State, cdrs: &[CdrRow]) {
        let (real, date) = (self.plan.start_ms + self.now(), state.meta.now.0);
        let before = std::mem::replace(&mut self.clocks.date_ms, date);
        if !self.clocks.was_majority_wrong && (date > real + SLACK_MS || date + SLACK_MS < before) {
            self.record_violation(
                "cluster-time",
                format!("a minority moved the date from {before} to {date} at {real}"),
            );
        }
        // After a clock jump that looked like an outage, the retention clock takes as long as that apparent outage to
        // catch up. It can thus be ahead by at most the elapsed run time.
        if state.retention_now().0 > real + self.now() + SLACK_MS {
            self.record_violation("early-retention", format!("data expires by {} at {real}", state.retention_now()));
        }
        for cdr in cdrs {
            if cdr.ended_at < cdr.started_at || cdr.ended_at.since(cdr.started_at) > self.now() + HOUR.unsigned_abs() {
                self.record_violation(
                    "call-duration",
                    format!("{} lasted from {} to {}", cdr.call, cdr.started_at, cdr.ended_at),
                );
            }
        }
    }

    /// True once the leader's date matches real time.
    pub fn is_date_correct(&self) -> bool {
        let date = self.clock(self.raft.leader.unwrap_or(0));
        date.abs_diff(self.plan.start_ms + self.now()) <= SLACK_MS
    }
}
