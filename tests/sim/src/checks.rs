//! The properties that must hold, with one check each.
//!
//! State invariants are checked after every entry ([`State::check_invariants`]). Properties that relate the state to
//! the phones are checked every simulated second. Their time limits run only while there is a quorum, since the cluster
//! cannot repair anything without one.

use std::collections::{BTreeMap, BTreeSet};

use strowger_model::acd::agent::AgentActivity;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::stage::Stage;
use strowger_model::call::{CallRow, LegRole, ObservedLegState};
use strowger_model::deadline::Deadline;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CallId, LegId};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::security::access::AuditRow;
use strowger_state::{SharedState, State};

use crate::connected_calls::ConnectedCalls;
use crate::customers::audit;
use crate::phones::{FarEnd, FarEndState, RING_TIMEOUT_MS};
use crate::world::{Event, World};

/// Interval of the periodic checks, in ms.
const CHECK_INTERVAL_MS: u64 = 1_000;
/// How long a node that can reach the majority may take to commit its observations, in ms. It covers one proposal that
/// times out because the leader crashed (2,000), an election (1,300), two slow disk syncs (1,800), and the wait for the
/// next check.
const COMMIT_MAX: u64 = 6_000;
/// How long an agent may remain busy, in ms, once a reachable node knows that the agent has hung up.
const STUCK_MAX: u64 = COMMIT_MAX;
/// How long a call may persist, in ms, once a reachable node knows that all parties have left: the commit limit plus
/// the 5 s timeout for ending a trunk leg.
const ORPHANED_CALL_MAX: u64 = COMMIT_MAX + 5_000;
/// The limit instead of [`STUCK_MAX`] and [`ORPHANED_CALL_MAX`] if no reachable node has received the phone's hangup,
/// in ms. A phone retransmits an unanswered BYE for 32 s. This also covers a partitioned node that received the BYE
/// after its calls had failed over, and reports it when it rejoins (20 s).
const UNDELIVERED_END_MAX: u64 = 32_000 + COMMIT_MAX;
/// The limit instead of [`STUCK_MAX`] and [`ORPHANED_CALL_MAX`] if the node that received the phone's hangup crashed
/// before committing it, in ms. The session refresh, every 90 s, then clears the call.
const LOST_END_MAX: u64 = 90_000 + COMMIT_MAX + 5_000;
/// How long a phone may stay connected after its leg has ended, in ms. The phone refreshes its session every 60 s, and
/// hangs up when the current holder of the service address rejects that refresh.
const STRAY_MAX: u64 = 60_000 + COMMIT_MAX;
/// How long a phone may ring for a call that has ended, in ms. If the node that should have cancelled the INVITE has
/// crashed too, the phone rings until its own timeout.
const RINGING_MAX: u64 = RING_TIMEOUT_MS + 2_000;
/// How long an agent's phone may have two calls, in ms. Covers the late-answer notice and retransmissions.
const DOUBLE_MAX: u64 = 15_000;
/// How long a deadline may be overdue, in ms.
const OVERDUE_MAX: u64 = 5_000;

/// A condition that may persist only for a limited time, such as a stuck agent. Tracks when each current occurrence
/// began.
#[derive(Clone, Debug, Default)]
struct TimedCondition {
    since: BTreeMap<String, u64>,
    /// The longest duration so far, in ms.
    longest: u64,
}

/// The first violated property, and how close the others came to their limits.
#[derive(Debug, Default)]
pub struct Checks {
    violation: Option<(&'static str, String)>,
    stuck: TimedCondition,
    orphaned_calls: TimedCondition,
    undelivered_ends: TimedCondition,
    lost_ends: TimedCondition,
    strays: TimedCondition,
    ringing: TimedCondition,
    doubles: TimedCondition,
    overdue: TimedCondition,
    /// Faults so far.
    pub faults: u64,
    /// Number of calls that were connected.
    pub connected_count: u64,
    /// Currently connected calls.
    pub connected: ConnectedCalls,
    /// Service address placement after the previous entry.
    pub placements: crate::zones::Placements,
    /// Calls that were rejected at admission.
    pub rejections: crate::rejections::Rejections,
    /// Occurrences by activity.
    pub counts: BTreeMap<&'static str, u64>,
}

impl Checks {
    /// True once a property has been violated.
    pub fn has_violation(&self) -> bool {
        self.violation.is_some()
    }

    /// Excludes the current check interval from all time limits.
    fn pause(&mut self) {
        let all = [
            &mut self.stuck,
            &mut self.orphaned_calls,
            &mut self.undelivered_ends,
            &mut self.lost_ends,
            &mut self.strays,
            &mut self.ringing,
            &mut self.doubles,
            &mut self.overdue,
        ];
        for since in all.into_iter().flat_map(|kind| kind.since.values_mut()) {
            *since += CHECK_INTERVAL_MS;
        }
    }

    /// The violated property and a description.
    pub fn violation(&self) -> Option<(&'static str, String)> {
        self.violation.clone()
    }

    /// The longest duration of each time-bounded condition, in ms.
    pub fn longest(&self) -> [(&'static str, u64); 8] {
        [
            ("stuck-agent", self.stuck.longest),
            ("ghost-call", self.orphaned_calls.longest),
            ("undelivered-end", self.undelivered_ends.longest),
            ("lost-end", self.lost_ends.longest),
            ("stray-phone", self.strays.longest),
            ("stale-ringing", self.ringing.longest),
            ("double-ring", self.doubles.longest),
            ("overdue-timer", self.overdue.longest),
        ]
    }
}

impl World {
    /// Records a property violation, which ends the run. Only the first is kept.
    pub fn record_violation(&mut self, property: &'static str, reason: String) {
        self.add_trace(&format!("BROKEN {property}: {reason}"));
        self.checks.violation.get_or_insert((property, reason));
    }

    /// Counts an activity, so that tests can show that it occurred.
    pub fn count(&mut self, activity: &'static str) {
        *self.checks.counts.entry(activity).or_default() += 1;
    }

    /// Checks the rows after an entry.
    pub fn check_state(&mut self, index: u64, state: &State) {
        self.check_networks(state);
        if let Some(reason) = state.check_invariants().into_iter().next() {
            self.record_violation("rows", format!("entry {index}: {reason}"));
        }
        self.check_connected_calls(index, state);
        self.check_level(state);
        self.check_moves(index, state);
    }

    /// The leader's state, if it has a quorum and has applied all committed entries.
    pub fn committed_state(&self) -> Option<SharedState> {
        let leader = self.raft.leader?;
        let node = self.nodes.get(&leader)?;
        let process = node.process.as_ref().filter(|_| !node.frozen)?;
        let state = process.state.clone();
        let is_valid_leader =
            self.is_leader(leader) && self.is_electable(leader) && !self.apply_faults.is_corrupt(leader);
        (is_valid_leader && node.disk.applied == self.raft.commit).then_some(state)
    }

    /// Checks the state against the phones.
    pub fn run_periodic_checks(&mut self) {
        self.schedule(CHECK_INTERVAL_MS, Event::Check);
        self.prune_far_ends();
        self.read_events();
        self.audit_if_due();
        let Some(state) = self.committed_state() else {
            // Without a quorum, the cluster cannot repair anything.
            return self.checks.pause();
        };
        if self.now() < self.apply_faults.backoff_until {
            return self.checks.pause();
        }
        let state = state.read();
        let mut findings = Findings::default();
        for call in state.calls.values() {
            self.check_call(call, &mut findings);
        }
        for agent in state.agents.values() {
            let (AgentActivity::Offered(call) | AgentActivity::Talking(call)) = &agent.activity else {
                continue;
            };
            let Some(call) = state.calls.get(call) else {
                continue;
            };
            let role = LegRole::Agent(agent.id.clone());
            let legs = || call.legs.iter().filter(|leg| leg.role == role);
            // An agent reserved for an outbound call has no leg yet.
            let is_reserved = matches!(call.stage, Stage::Dialling { .. }) && legs().next().is_none();
            if !is_reserved && !legs().any(|leg| self.has_live_far_end(leg.id)) {
                let departed = legs().filter(|leg| leg.is_live()).map(|leg| leg.id);
                let description = format!("{} at {} of epoch {}", agent.id, call.id, call.epoch);
                findings.insert(self.classify_hangup(departed, "stuck"), description);
            }
        }
        let live: BTreeSet<LegId> = state
            .calls
            .values()
            .flat_map(|call| call.legs.iter().filter(|leg| leg.is_live()))
            .map(|leg| leg.id)
            .collect();
        // Unlike an offer, a transfer may ring a busy agent's second line.
        let second_lines = state
            .calls
            .values()
            .flat_map(|call| {
                call.legs
                    .iter()
                    .filter(move |leg| call.transfers.iter().any(|transfer| leg.id > transfer.leg))
                    .map(|leg| leg.id)
            })
            .collect();
        self.check_phones(&live, &second_lines, &mut findings);
        if let Some(due) = state.next_deadline()
            && due.0 + 1_000 < state.meta.now.0.max(self.clock(self.raft.leader.unwrap_or(0)))
        {
            findings.insert("overdue", due.to_string());
        }
        self.enforce_time_limits(findings);
    }

    fn has_live_far_end(&self, leg: LegId) -> bool {
        let mut far_ends = self.far_ends.values();
        far_ends.any(|far| far.leg == Some(leg) && far.is_live())
    }

    /// Selects the kind of finding, and so the time limit, for legs whose phones have hung up. Returns `if_known` if
    /// every hangup was received by a node that can reach the leader, `"lost"` if one was lost in a crash, and
    /// `"undelivered"` otherwise.
    fn classify_hangup(&self, departed: impl Iterator<Item = LegId>, if_known: &'static str) -> &'static str {
        let mut all_known = true;
        for leg in departed {
            let far = self.far_ends.values().find(|far| far.leg == Some(leg));
            match far {
                Some(far) if far.is_end_lost => return "lost",
                Some(far) => all_known &= far.end_received_by.is_some_and(|by| self.is_reachable(by)),
                // The phone never rang.
                None => {}
            }
        }
        if all_known { if_known } else { "undelivered" }
    }

    /// True for an incarnation that is still running and can reach the leader.
    fn is_reachable(&self, (node, incarnation): (u64, u64)) -> bool {
        let running = self.nodes.get(&node).filter(|node| !node.frozen);
        let process = running.and_then(|node| node.process.as_ref());
        let leader = self.raft.leader.unwrap_or(0);
        process.is_some_and(|process| process.incarnation == incarnation)
            && (node == leader || self.is_linked(node, leader))
    }

    fn check_call(&self, call: &CallRow, findings: &mut Findings) {
        let live = call.legs.iter().filter(|leg| leg.is_live());
        if !live.clone().any(|leg| self.has_live_far_end(leg.id)) {
            let departed = live.map(|leg| leg.id);
            let description = format!("{} of epoch {} {:?}", call.id, call.epoch, call.stage);
            findings.insert(self.classify_hangup(departed, "ghost"), description);
        }
        // A caller who has hung up must not remain queued.
        let caller_hung_up = call.caller().is_some_and(|leg| {
            leg.role == LegRole::Caller && leg.observed != ObservedLegState::Ended && !self.has_live_far_end(leg.id)
        });
        if caller_hung_up && call.is_waiting() {
            let caller = call.caller().map(|leg| leg.id);
            let epoch = call.epoch;
            let description = format!("{} of epoch {epoch} waits without its caller", call.id);
            findings.insert(self.classify_hangup(caller.into_iter(), "ghost"), description);
        }
    }

    fn check_phones(&self, live: &BTreeSet<LegId>, second_lines: &BTreeSet<LegId>, findings: &mut Findings) {
        let mut legs_by_phone: BTreeMap<&str, BTreeSet<LegId>> = BTreeMap::new();
        for (number, far) in self.far_ends.iter().filter(|(_, far)| far.is_live()) {
            let has_leg = far.leg.is_some_and(|leg| live.contains(&leg));
            if !has_leg && far.state >= FarEndState::Answered {
                findings.insert("stray", format!("far end {number} of {:?}", far.leg));
            }
            if !has_leg && !far.incoming && far.state < FarEndState::Answered {
                findings.insert("ringing", format!("far end {number} of {:?}", far.leg));
            }
            if far.phone.contains("agent")
                && let Some(leg) = far.leg
                && !second_lines.contains(&leg)
            {
                legs_by_phone.entry(&far.phone).or_default().insert(leg);
            }
        }
        for (phone, legs) in legs_by_phone.into_iter().filter(|(_, legs)| legs.len() > 1) {
            findings.insert("double", format!("{phone}: {legs:?}"));
        }
    }

    /// Deletes far ends that ended long ago.
    fn prune_far_ends(&mut self) {
        let now = self.now();
        let is_expired = |far: &FarEnd| {
            let ended_long_ago = !far.is_live() && far.ended_at > 0 && now > far.ended_at + 600_000;
            let never_rang = !far.is_live() && far.ended_at == 0 && now > far.started_at + 600_000;
            ended_long_ago || never_rang
        };
        self.far_ends.retain(|_, far| !is_expired(far));
        if self.far_end_by_leg.len() > 4_096 {
            let far_ends = &self.far_ends;
            self.far_end_by_leg.retain(|_, far| far_ends.contains_key(far));
        }
    }

    fn enforce_time_limits(&mut self, mut findings: Findings) {
        let now = self.now();
        let checks = &mut self.checks;
        let kinds: [(&'static str, &'static str, &mut TimedCondition, u64); 8] = [
            ("stuck", "stuck-agent", &mut checks.stuck, STUCK_MAX),
            ("ghost", "ghost-call", &mut checks.orphaned_calls, ORPHANED_CALL_MAX),
            ("undelivered", "undelivered-end", &mut checks.undelivered_ends, UNDELIVERED_END_MAX),
            ("lost", "lost-end", &mut checks.lost_ends, LOST_END_MAX),
            ("stray", "stray-phone", &mut checks.strays, STRAY_MAX),
            ("ringing", "stale-ringing", &mut checks.ringing, RINGING_MAX),
            ("double", "double-ring", &mut checks.doubles, DOUBLE_MAX),
            ("overdue", "overdue-timer", &mut checks.overdue, OVERDUE_MAX),
        ];
        let mut violation = None;
        for (kind, property, condition, limit_ms) in kinds {
            let occurrences = findings.0.remove(kind).unwrap_or_default();
            condition.since.retain(|occurrence, _| occurrences.contains(occurrence));
            for occurrence in occurrences {
                let since = *condition.since.entry(occurrence.clone()).or_insert(now);
                condition.longest = condition.longest.max(now - since);
                if now - since > limit_ms {
                    violation = Some((property, format!("{occurrence} for {} ms", now - since)));
                }
            }
        }
        if let Some((property, reason)) = violation {
            self.record_violation(property, reason);
        }
    }

    /// True if nothing is left to do: no call, no callback, no live far end, no conversation, no erasure.
    pub fn is_quiescent(&self) -> bool {
        let Some(state) = self.committed_state().filter(|_| self.is_date_correct()) else {
            return false;
        };
        let state = state.read();
        let are_phones_idle = self.far_ends.values().all(|far| !far.is_live());
        let are_calls_done = state.calls.is_empty()
            && state.callbacks.is_empty()
            && state.orphaned_legs.is_empty()
            && state.saved_positions.is_empty();
        are_phones_idle
            && are_calls_done
            && self.all_caught_up()
            && self.is_work_done(&state)
            && self.are_channels_idle(&state)
            && self.are_erasures_done(&state)
    }

    /// True if every node is running and has applied all committed entries.
    pub fn all_caught_up(&self) -> bool {
        let commit = self.raft.commit;
        let mut nodes = self.nodes.values();
        nodes.all(|node| node.process.is_some() && node.disk.applied == commit)
    }

    /// Describes all outstanding work.
    pub fn describe_outstanding(&self) -> String {
        let Some(state) = self.committed_state() else {
            let nodes = self.nodes.iter();
            let nodes: Vec<_> = nodes.map(|(n, node)| (n, node.disk.applied)).collect();
            let (leader, commit) = (self.raft.leader, self.raft.commit);
            return format!("leader {leader:?}, committed {commit}, applied {nodes:?}");
        };
        let state = state.read();
        let far_ends = self.far_ends.iter().filter(|(_, far)| far.is_live());
        let far_ends: Vec<_> = far_ends.map(|(n, far)| (n, &far.phone, far.state)).collect();
        let calls: Vec<_> = state.calls.values().map(|c| (c.id, &c.stage)).collect();
        let agents: Vec<_> = state.agents.values().map(|agent| (&agent.id, &agent.activity, &agent.paused)).collect();
        let open = state.conversations.values();
        let conversations: Vec<_> = open.map(|row| (row.id, row.state())).collect();
        let (accounts, erasures) = (&state.accounts, &state.erasures);
        format!(
            "conversations {conversations:?}, accounts {accounts:?}, erasures {erasures:?}, calls \
             {calls:?}, callbacks {:?}, orphaned legs {}, saved positions {}, far ends {far_ends:?}, \
             agents {agents:?}",
            state.callbacks.values().map(|row| &row.state).collect::<Vec<_>>(),
            state.orphaned_legs.len(),
            state.saved_positions.len()
        )
    }

    /// True while any node stores a call deadline.
    pub fn has_call_timers(&self) -> bool {
        self.nodes.values().any(|node| {
            let timers = node.disk.scan(Table::Timer, &[], None, usize::MAX);
            timers.iter().any(|(key, _)| audit::is_call_deadline(key))
        })
    }

    /// Every audit entry since the first with a hash follows its predecessor, despite erasures and failed entries.
    fn check_audit_chain(&mut self, disk: &impl RowsRead) {
        let mut head = None;
        for (key, value) in disk.scan(Table::Audit, &[], None, usize::MAX) {
            let (Some(key), Some(row)) = (key.first_chunk(), decode_row::<AuditRow>(&value)) else { continue };
            if head.is_some() && row.link.as_ref().map(|link| &link.previous) != head.as_ref() {
                return self.record_violation("audit-chain", format!("{row:?} does not follow {head:?}"));
            }
            head = row.hash(u64::from_be_bytes(*key));
        }
    }

    /// Checks the properties that must hold at the end of a run.
    pub fn check_end(&mut self) {
        let Some(state) = self.committed_state() else {
            return self.record_violation("end", String::from("no leader"));
        };
        let Some(first) = self.nodes.values().next() else {
            return;
        };
        let disk = first.disk.clone();
        let diverged = self.nodes.iter().find(|(_, node)| !node.disk.has_same_rows(&disk));
        if let Some((number, _)) = diverged {
            let reason = format!("rows of node {number} differ from those of node 1");
            return self.record_violation("rows-equal", reason);
        }
        self.check_events();
        self.check_delivery(&disk);
        self.check_idempotency(&disk);
        self.check_audit_chain(&disk);
        self.check_jobs(&state.read(), &disk);
        self.check_erasures();
        self.check_upgraded(&state.read());
        self.check_failed_back(&state.read());
        let mut cdr_counts: BTreeMap<CallId, u64> = BTreeMap::new();
        for (_, value) in disk.scan(Table::Cdr, &[], None, usize::MAX) {
            if let Some(cdr) = decode_row::<CdrRow>(&value) {
                *cdr_counts.entry(cdr.call).or_default() += 1;
                self.checks.connected_count += u64::from(cdr.talk_ms > 0);
            }
        }
        let duplicate = cdr_counts.iter().find(|(_, count)| **count > 1);
        if let Some((call, count)) = duplicate {
            let reason = format!("{call} has {count} CDRs");
            return self.record_violation("one-cdr", reason);
        }
        let missing = self.arrived.keys().find(|call| !cdr_counts.contains_key(call));
        if let Some(call) = missing {
            let reason = format!("{call} has no CDR");
            return self.record_violation("one-cdr", reason);
        }
        if let Some(reason) = self.check_actors(&state.read()) {
            return self.record_violation("actors", reason);
        }
        let leaked = self.nodes.iter().find_map(|(number, node)| {
            let legs = &node.process.as_ref()?.legs;
            let (leg, _) = legs.iter().find(|(_, entry)| !entry.is_discarded)?;
            Some(format!("node {number} still has {leg}"))
        });
        if let Some(reason) = leaked {
            return self.record_violation("leaked-leg", reason);
        }
        // The expected remaining deadlines are event expiry and one per agent.
        let agents = state.read().agents.len();
        let timers = disk.scan(Table::Timer, &[], None, usize::MAX);
        // Cases and opening hours have future deadlines.
        let has_crm_deadlines = self.plan.customers > 0;
        let timers = timers.iter().filter(|(key, _)| !has_crm_deadlines || audit::is_call_deadline(key));
        // A key starts with the due time.
        let timers: Vec<Option<Deadline>> = timers
            .map(|(key, _)| key.get(8..).and_then(decode_row))
            .filter(|deadline| !matches!(deadline, Some(Deadline::Hours(..))))
            .collect();
        // A wrap-up that ends early leaves its deadline behind, so one agent may have several.
        let distinct = timers.iter().enumerate().filter(|(index, timer)| !timers[..*index].contains(timer));
        if distinct.count() > 1 + agents {
            let reason = format!("deadlines remain in an idle cluster: {timers:?}");
            self.record_violation("orphan-timer", reason);
        }
    }
}

/// The findings of one check, by kind.
#[derive(Default)]
struct Findings(BTreeMap<&'static str, BTreeSet<String>>);

impl Findings {
    fn insert(&mut self, kind: &'static str, description: String) {
        self.0.entry(kind).or_default().insert(description);
    }
}
