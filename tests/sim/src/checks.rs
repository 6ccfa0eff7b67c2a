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
use strowger_state::{SharedState, State};

use crate::customers::accounts;
use crate::phones::{Far, Progress, RINGS_MAX};
use crate::promises::Talks;
use crate::world::{Event, World};

/// Interval of the periodic checks, in ms.
const LOOK: u64 = 1_000;
/// Time within which a node that can reach the majority commits its observations, in ms: one proposal attempt with an
/// unknown outcome because the leader crashed (2,000), the election (1,300), two slow syncs (1,800), and the next
/// check.
const COMMIT_MAX: u64 = 6_000;
/// How long an agent may remain busy, in ms, once a reachable node knows that the agent has hung up.
const STUCK_MAX: u64 = COMMIT_MAX;
/// How long a call may persist, in ms, once a reachable node knows that all parties have left: the commit limit plus
/// the 5 s timeout for ending a trunk leg.
const GHOST_MAX: u64 = COMMIT_MAX + 5_000;
/// Replaces those two limits if no reachable node has received the phone's message. A phone retransmits an unanswered
/// BYE for 32 s. Alternatively, a partitioned node received it after its calls had moved, and reports it on rejoining
/// (20 s).
const UNTOLD_MAX: u64 = 32_000 + COMMIT_MAX;
/// Replaces those two limits if the node that received the phone's message crashed before committing it. The session
/// refresh, every 90 s, then clears the call.
const UNHEARD_MAX: u64 = 90_000 + COMMIT_MAX + 5_000;
/// How long a phone may stay connected, in ms, after its leg has ended: until its session refresh, every 60 s, is
/// rejected by the node that owns its address by then.
const STRAY_MAX: u64 = 60_000 + COMMIT_MAX;
/// How long a phone may ring for an ended call, in ms: until its own timeout, if the node that should have cancelled
/// the INVITE has also crashed.
const RINGING_MAX: u64 = RINGS_MAX + 2_000;
/// How long an agent's phone may have two calls, in ms. Covers the late-answer notice and retransmissions.
const DOUBLE_MAX: u64 = 15_000;
/// How long a deadline may be overdue, in ms.
const OVERDUE_MAX: u64 = 5_000;

/// Tracks the current occurrences of a time-bounded condition.
#[derive(Clone, Debug, Default)]
struct Lasting {
    since: BTreeMap<String, u64>,
    /// The longest duration so far, in ms.
    longest: u64,
}

/// The first violated property, and how close the others came to their limits.
#[derive(Debug, Default)]
pub struct Checks {
    broken: Option<(&'static str, String)>,
    stuck: Lasting,
    ghosts: Lasting,
    untold: Lasting,
    unheard: Lasting,
    strays: Lasting,
    ringing: Lasting,
    doubles: Lasting,
    overdue: Lasting,
    /// Faults so far.
    pub faults: u64,
    /// Number of calls that were connected.
    pub talked: u64,
    /// Currently connected calls.
    pub talks: Talks,
    /// Service address placement after the previous entry.
    pub placements: crate::zones::Placements,
    /// Calls that were rejected at admission.
    pub rejections: crate::rejections::Rejections,
    /// Occurrences by activity.
    pub counts: BTreeMap<&'static str, u64>,
}

impl Checks {
    /// True once a property has been violated.
    pub fn is_broken(&self) -> bool {
        self.broken.is_some()
    }

    /// Excludes the current check interval from all time limits.
    fn pause(&mut self) {
        let all = [
            &mut self.stuck,
            &mut self.ghosts,
            &mut self.untold,
            &mut self.unheard,
            &mut self.strays,
            &mut self.ringing,
            &mut self.doubles,
            &mut self.overdue,
        ];
        for since in all.into_iter().flat_map(|kind| kind.since.values_mut()) {
            *since += LOOK;
        }
    }

    /// The violated property and a description.
    pub fn broken(&self) -> Option<(&'static str, String)> {
        self.broken.clone()
    }

    /// The longest duration of each time-bounded condition, in ms.
    pub fn longest(&self) -> [(&'static str, u64); 8] {
        [
            ("stuck-agent", self.stuck.longest),
            ("ghost-call", self.ghosts.longest),
            ("untold-end", self.untold.longest),
            ("unheard-end", self.unheard.longest),
            ("stray-phone", self.strays.longest),
            ("rings-in-vain", self.ringing.longest),
            ("double-ring", self.doubles.longest),
            ("overdue-timer", self.overdue.longest),
        ]
    }
}

impl World {
    /// Records a property violation, which ends the run. Only the first is kept.
    pub fn broken(&mut self, property: &'static str, why: String) {
        self.note(&format!("BROKEN {property}: {why}"));
        self.checks.broken.get_or_insert((property, why));
    }

    /// Counts an activity, so that tests can show that it occurred.
    pub fn count(&mut self, activity: &'static str) {
        *self.checks.counts.entry(activity).or_default() += 1;
    }

    /// Checks the rows after an entry.
    pub fn check_state(&mut self, index: u64, state: &State) {
        self.check_networks(state);
        if let Some(why) = state.check_invariants().into_iter().next() {
            self.broken("rows", format!("entry {index}: {why}"));
        }
        self.check_talks(index, state);
        self.check_level(state);
        self.check_moves(index, state);
    }

    /// The leader's state, if it has a quorum and has applied all committed entries.
    pub fn agreed_state(&self) -> Option<SharedState> {
        let leader = self.agreement.leader?;
        let node = self.nodes.get(&leader)?;
        let life = node.life.as_ref().filter(|_| !node.frozen)?;
        let state = life.state.clone();
        let led = self.leads(leader) && self.is_electable(leader) && !self.apply_faults.is_damaged(leader);
        (led && node.disk.applied == self.agreement.commit).then_some(state)
    }

    /// Checks the state against the phones.
    pub fn look(&mut self) {
        self.after(LOOK, Event::Look);
        self.forget_fars();
        self.read_events();
        self.audit_at_times();
        let Some(state) = self.agreed_state() else {
            // Without a quorum, the cluster cannot repair anything.
            return self.checks.pause();
        };
        if self.now() < self.apply_faults.backoff_until {
            return self.checks.pause();
        }
        let state = state.read();
        let mut found = Found::default();
        for call in state.calls.values() {
            self.look_at_call(call, &mut found);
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
            let kept = matches!(call.stage, Stage::Dialling { .. }) && legs().next().is_none();
            if !kept && !legs().any(|leg| self.is_at_phone(leg.id)) {
                let left = legs().filter(|leg| leg.is_live()).map(|leg| leg.id);
                let what = format!("{} at {} of epoch {}", agent.id, call.id, call.epoch);
                found.put(self.knowing(left, "stuck"), what);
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
                call.legs.iter().filter(move |leg| call.transfers.iter().any(|one| leg.id > one.leg)).map(|leg| leg.id)
            })
            .collect();
        self.look_at_phones(&live, &second_lines, &mut found);
        if let Some(due) = state.next_deadline()
            && due.0 + 1_000 < state.meta.now.0.max(self.clock(self.agreement.leader.unwrap_or(0)))
        {
            found.put("overdue", due.to_string());
        }
        self.judge(found);
    }

    fn is_at_phone(&self, leg: LegId) -> bool {
        let mut fars = self.fars.values();
        fars.any(|far| far.leg == Some(leg) && far.is_live())
    }

    /// The finding kind for legs whose far ends have hung up: `if_known` if a node that can reach the leader has
    /// received every hangup.
    fn knowing(&self, left: impl Iterator<Item = LegId>, known: &'static str) -> &'static str {
        let mut all = true;
        for leg in left {
            let far = self.fars.values().find(|far| far.leg == Some(leg));
            match far {
                Some(far) if far.unheard => return "unheard",
                Some(far) => all &= far.heard_by.is_some_and(|by| self.is_reachable(by)),
                // The phone never rang.
                None => {}
            }
        }
        if all { known } else { "untold" }
    }

    /// True for an incarnation that is still running and can reach the leader.
    fn is_reachable(&self, (node, life): (u64, u64)) -> bool {
        let own = self.nodes.get(&node).filter(|node| !node.frozen);
        let lives = own.and_then(|node| node.life.as_ref());
        let leader = self.agreement.leader.unwrap_or(0);
        lives.is_some_and(|own| own.incarnation == life) && (node == leader || self.is_linked(node, leader))
    }

    fn look_at_call(&self, call: &CallRow, found: &mut Found) {
        let live = call.legs.iter().filter(|leg| leg.is_live());
        if !live.clone().any(|leg| self.is_at_phone(leg.id)) {
            let left = live.map(|leg| leg.id);
            let what = format!("{} of epoch {} {:?}", call.id, call.epoch, call.stage);
            found.put(self.knowing(left, "ghost"), what);
        }
        // A caller who has hung up must not remain queued.
        let left = call.caller().is_some_and(|leg| {
            leg.role == LegRole::Caller && leg.seen != ObservedLegState::Ended && !self.is_at_phone(leg.id)
        });
        if left && call.is_waiting() {
            let caller = call.caller().map(|leg| leg.id);
            let epoch = call.epoch;
            let what = format!("{} of epoch {epoch} waits without its caller", call.id);
            found.put(self.knowing(caller.into_iter(), "ghost"), what);
        }
    }

    fn look_at_phones(&self, live: &BTreeSet<LegId>, second_lines: &BTreeSet<LegId>, found: &mut Found) {
        let mut at: BTreeMap<&str, BTreeSet<LegId>> = BTreeMap::new();
        for (number, far) in self.fars.iter().filter(|(_, far)| far.is_live()) {
            let known = far.leg.is_some_and(|leg| live.contains(&leg));
            if !known && far.progress >= Progress::Answered {
                found.put("stray", format!("far end {number} of {:?}", far.leg));
            }
            if !known && !far.incoming && far.progress < Progress::Answered {
                found.put("ringing", format!("far end {number} of {:?}", far.leg));
            }
            if far.phone.contains("agent")
                && let Some(leg) = far.leg
                && !second_lines.contains(&leg)
            {
                at.entry(&far.phone).or_default().insert(leg);
            }
        }
        for (phone, legs) in at.into_iter().filter(|(_, legs)| legs.len() > 1) {
            found.put("double", format!("{phone}: {legs:?}"));
        }
    }

    /// Deletes far ends that ended long ago.
    fn forget_fars(&mut self) {
        let now = self.now();
        let old = |far: &Far| {
            let over = !far.is_live() && far.over_at > 0 && now > far.over_at + 600_000;
            let never = !far.is_live() && far.over_at == 0 && now > far.began + 600_000;
            over || never
        };
        self.fars.retain(|_, far| !old(far));
        if self.far_of.len() > 4_096 {
            let fars = &self.fars;
            self.far_of.retain(|_, far| fars.contains_key(far));
        }
    }

    fn judge(&mut self, mut found: Found) {
        let now = self.now();
        let checks = &mut self.checks;
        let kinds: [(&'static str, &'static str, &mut Lasting, u64); 8] = [
            ("stuck", "stuck-agent", &mut checks.stuck, STUCK_MAX),
            ("ghost", "ghost-call", &mut checks.ghosts, GHOST_MAX),
            ("untold", "untold-end", &mut checks.untold, UNTOLD_MAX),
            ("unheard", "unheard-end", &mut checks.unheard, UNHEARD_MAX),
            ("stray", "stray-phone", &mut checks.strays, STRAY_MAX),
            ("ringing", "rings-in-vain", &mut checks.ringing, RINGING_MAX),
            ("double", "double-ring", &mut checks.doubles, DOUBLE_MAX),
            ("overdue", "overdue-timer", &mut checks.overdue, OVERDUE_MAX),
        ];
        let mut broken = None;
        for (kind, property, lasting, most) in kinds {
            let what = found.0.remove(kind).unwrap_or_default();
            lasting.since.retain(|one, _| what.contains(one));
            for one in what {
                let since = *lasting.since.entry(one.clone()).or_insert(now);
                lasting.longest = lasting.longest.max(now - since);
                if now - since > most {
                    broken = Some((property, format!("{one} for {} ms", now - since)));
                }
            }
        }
        if let Some((property, why)) = broken {
            self.broken(property, why);
        }
    }

    /// True if nothing is left to do: no call, no callback, no live far end, no conversation, no erasure.
    pub fn is_quiet(&self) -> bool {
        let Some(state) = self.agreed_state().filter(|_| self.is_date_right()) else {
            return false;
        };
        let state = state.read();
        let fars = self.fars.values().all(|far| !far.is_live());
        let centre = state.calls.is_empty()
            && state.callbacks.is_empty()
            && state.orphaned_legs.is_empty()
            && state.places.is_empty();
        fars && centre
            && self.is_level()
            && self.is_work_done(&state)
            && self.are_channels_idle(&state)
            && self.are_erasures_done(&state)
    }

    /// True if every node is running and has applied all committed entries.
    pub fn is_level(&self) -> bool {
        let commit = self.agreement.commit;
        let mut nodes = self.nodes.values();
        nodes.all(|node| node.life.is_some() && node.disk.applied == commit)
    }

    /// Describes all outstanding work.
    pub fn going_on(&self) -> String {
        let Some(state) = self.agreed_state() else {
            let nodes = self.nodes.iter();
            let nodes: Vec<_> = nodes.map(|(n, node)| (n, node.disk.applied)).collect();
            let (leader, commit) = (self.agreement.leader, self.agreement.commit);
            return format!("leader {leader:?}, committed {commit}, applied {nodes:?}");
        };
        let state = state.read();
        let fars = self.fars.iter().filter(|(_, far)| far.is_live());
        let fars: Vec<_> = fars.map(|(n, far)| (n, &far.phone, far.progress)).collect();
        let calls: Vec<_> = state.calls.values().map(|c| (c.id, &c.stage)).collect();
        let agents: Vec<_> = state.agents.values().map(|agent| (&agent.id, &agent.activity, &agent.paused)).collect();
        let open = state.conversations.values();
        let conversations: Vec<_> = open.map(|row| (row.id, row.state())).collect();
        let (accounts, erasures) = (&state.accounts, &state.erasures);
        format!(
            "conversations {conversations:?}, accounts {accounts:?}, erasures {erasures:?}, calls \
             {calls:?}, callbacks {:?}, orphaned legs {}, saved positions {}, far ends {fars:?}, agents \
             {agents:?}",
            state.callbacks.values().map(|row| &row.state).collect::<Vec<_>>(),
            state.orphaned_legs.len(),
            state.places.len()
        )
    }

    /// True while any node stores a call deadline.
    pub fn has_call_timers(&self) -> bool {
        self.nodes.values().any(|node| {
            let timers = node.disk.scan(Table::Timer, &[], None, usize::MAX);
            timers.iter().any(|(key, _)| accounts::is_for_a_call(key))
        })
    }

    /// Checks the properties that must hold at the end of a run.
    pub fn check_end(&mut self) {
        let Some(state) = self.agreed_state() else {
            return self.broken("end", String::from("no leader"));
        };
        let Some(first) = self.nodes.values().next() else {
            return;
        };
        let disk = first.disk.clone();
        let differs = self.nodes.iter().find(|(_, node)| !node.disk.has_same_rows(&disk));
        if let Some((number, _)) = differs {
            let why = format!("rows of node {number} differ from those of node 1");
            return self.broken("rows-equal", why);
        }
        self.check_events();
        self.check_delivery(&disk);
        self.check_idempotency(&disk);
        self.check_jobs(&state.read(), &disk);
        self.check_erasures();
        self.check_upgraded(&state.read());
        self.check_failed_back(&state.read());
        let mut records: BTreeMap<CallId, u64> = BTreeMap::new();
        for (_, value) in disk.scan(Table::Cdr, &[], None, usize::MAX) {
            if let Some(record) = decode_row::<CdrRow>(&value) {
                *records.entry(record.call).or_default() += 1;
                self.checks.talked += u64::from(record.talk_ms > 0);
            }
        }
        let twice = records.iter().find(|(_, count)| **count > 1);
        if let Some((call, count)) = twice {
            let why = format!("{call} has {count} CDRs");
            return self.broken("one-record", why);
        }
        let without = self.arrived.keys().find(|call| !records.contains_key(call));
        if let Some(call) = without {
            let why = format!("{call} has no CDR");
            return self.broken("one-record", why);
        }
        if let Some(why) = self.check_actors(&state.read()) {
            return self.broken("actors", why);
        }
        let leaked = self.nodes.iter().find_map(|(number, node)| {
            let legs = &node.life.as_ref()?.legs;
            let (leg, _) = legs.iter().find(|(_, entry)| !entry.gone)?;
            Some(format!("node {number} still has {leg}"))
        });
        if let Some(why) = leaked {
            return self.broken("leaked-leg", why);
        }
        // The expected remaining deadlines are event expiry and one per agent.
        let agents = state.read().agents.len();
        let timers = disk.scan(Table::Timer, &[], None, usize::MAX);
        // Cases and opening hours have future deadlines.
        let has_dates = self.plan.customers > 0;
        let timers = timers.iter().filter(|(key, _)| !has_dates || accounts::is_for_a_call(key));
        // A key starts with the due time.
        let timers: Vec<Option<Deadline>> = timers
            .map(|(key, _)| key.get(8..).and_then(decode_row))
            .filter(|deadline| !matches!(deadline, Some(Deadline::Hours(..))))
            .collect();
        if timers.len() > 1 + agents {
            let why = format!("deadlines remain in an idle cluster: {timers:?}");
            self.broken("orphan-timer", why);
        }
    }
}

/// The findings of one check, by kind.
#[derive(Default)]
struct Found(BTreeMap<&'static str, BTreeSet<String>>);

impl Found {
    fn put(&mut self, kind: &'static str, what: String) {
        self.0.entry(kind).or_default().insert(what);
    }
}
