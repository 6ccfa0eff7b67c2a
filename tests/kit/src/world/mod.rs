//! An in-memory PBX: the state machine, a site, and a simulated call owner that executes `reconcile_plan` and reports
//! the phones' responses.
//!
//! Every proposal goes through the wire encoding, every entry is logged for replay, and state invariants are checked
//! after each entry.

pub mod observations;
pub mod reference_dispatcher;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use serde::de::DeserializeOwned;
use strowger_model::acd::agent::AgentState;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::join::OtherLeg;
use strowger_model::call::reconcile::{Audio, CallObserved, Effect, LegPhase, reconcile_plan};
use strowger_model::call::{CallRow, Caller, Cause, FlowRef, LegRole, LegRow, ObservedLegState, Transport};
use strowger_model::cluster::host::AddressBarReason;
use strowger_model::command::codec::{decode_command, decode_reply, encode_command};
use strowger_model::command::{
    Action, CallArrived, Command, CrmChange, Observation, Rejection, Reply, SiteApply, TaskChange,
};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{AgentId, CallId, Extension, LegId, NodeId, TrunkName};
use strowger_model::ivr::announcement::Announcement;
use strowger_model::operations::event::EventRow;
use strowger_model::pbx::registration::{ContactRequest, Register};
use strowger_model::ports::{EntryMeta, Proposal, RequestId, RowsRead, Table};
use strowger_model::site::Site;
use strowger_model::statistics::counted_event::OutcomeCounters;
use strowger_model::statistics::counters::{StatsCounters, Subject, interval_start_from_key, stats_key};
use strowger_state::{State, Wake};

pub use self::observations::*;
use self::reference_dispatcher::Snapshot;
use crate::rows::Replica;
pub use crate::site::*;

/// The start time of every test, in Unix ms.
pub const START_MS: u64 = 1_790_000_000_000;

/// A phone's reaction to an INVITE.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phone {
    /// Rings until the test acts.
    Rings,
    /// Answers immediately.
    Answers,
    /// Rejects with this status.
    Refuses(u16),
    /// Never responds.
    Silent,
    /// Rings, then sends a 200 that crosses the CANCEL. Its leg stays live until the test ends it.
    RacesCancel,
}

pub fn flow(node: u64, port: u16) -> FlowRef {
    FlowRef {
        transport: Transport::Udp,
        local: ([127, 0, 1, 1], 5060).into(),
        remote: ([127, 0, 0, 9], port).into(),
        connection: None,
        node: NodeId(node),
        path: Vec::new(),
    }
}

/// Builds a caller from `from`: an authenticated extension, a trunk caller (`via-NAME` or a `+` number), an unverified
/// number (`claims +…`), or otherwise a guest.
pub fn caller(from: &str) -> Caller {
    let is_extension = site().extensions.contains_key(&Extension::from(from));
    let pstn_trunk = from.starts_with('+').then(|| TrunkName::from("out"));
    let from = from.strip_prefix("claims ").unwrap_or(from);
    Caller {
        number: from.to_string(),
        display: String::new(),
        extension: is_extension.then(|| Extension::from(from)),
        trunk: pstn_trunk.or_else(|| from.strip_prefix("via-").map(TrunkName::from)),
        e164: from.parse().ok(),
        hidden: false,
    }
}

/// The simulated PBX and its environment.
pub struct World {
    pub replica: Replica,
    pub now: u64,
    pub index: u64,
    sequence: u64,
    /// Every entry, for replay.
    pub log: Vec<(EntryMeta, Vec<Proposal>)>,
    /// Each call's legs, as observed by its owner.
    pub observed: BTreeMap<CallId, CallObserved>,
    /// Phone behaviour by contact URI; unlisted phones ring.
    pub phones: BTreeMap<String, Phone>,
    /// Calls that arrived, in order.
    pub arrived: Vec<CallId>,
    /// Authenticated calls rejected on arrival; each leaves a CDR.
    pub refused: usize,
    /// The number of log entries between invariant checks. 0 disables these checks and the comparison with the
    /// reference dispatcher.
    pub check_every: u64,
    /// The number of offers checked against the reference dispatcher.
    pub assigned: usize,
    /// Whether an unanswered caller's INVITE is checkpointed, so that another node can take over the call.
    pub checkpoints_invites: bool,
    /// Whether the agent whisper keeps playing until the test ends it.
    pub manual_whispers: bool,
    /// The audio playing on each answered leg when the PBX sent its BYE.
    pub audio_before_bye: BTreeMap<LegId, Audio>,
}

impl Default for World {
    fn default() -> Self {
        Self::new()
    }
}

impl World {
    /// Runs `work` with one invariant check at the end instead of one per entry, since the check's cost grows with the
    /// state.
    pub fn in_bulk(&mut self, work: impl FnOnce(&mut Self)) {
        let check_every = std::mem::replace(&mut self.check_every, 0);
        work(self);
        self.check_every = check_every;
        assert_eq!(self.state(State::check_invariants), Vec::<String>::new());
    }

    /// A world without nodes or a site.
    pub fn empty() -> Self {
        Self {
            replica: Replica::new(),
            now: START_MS,
            index: 0,
            sequence: 0,
            log: Vec::new(),
            observed: BTreeMap::new(),
            phones: BTreeMap::new(),
            arrived: Vec::new(),
            refused: 0,
            check_every: 1,
            assigned: 0,
            checkpoints_invites: true,
            manual_whispers: false,
            audio_before_bye: BTreeMap::new(),
        }
    }

    /// Three nodes up and the default site applied, with no registrations or signed-in agents.
    pub fn new() -> Self {
        Self::with_site(site())
    }

    pub fn with_site(site: Site) -> Self {
        Self::with_check_interval(site, 1)
    }

    /// As [`World::with_site`], without invariant or reference dispatcher checks, for sites that are too large for
    /// them.
    pub fn with_site_unchecked(site: Site) -> Self {
        Self::with_check_interval(site, 0)
    }

    fn with_check_interval(site: Site, check_every: u64) -> Self {
        let mut world = Self::empty();
        world.check_every = check_every;
        for node in 1..=3 {
            world.node_up(node, 1);
        }
        let level = strowger_model::ports::FEATURE_LEVEL;
        world.propose(Command::RaiseLevel { level });
        assert_eq!(world.apply_site(site, 0), Reply::Site { version: 1 });
        world
    }

    /// As [`World::new`], with phones registered at 1001 to 1004 and `agents` signed in. The first has been idle
    /// longest.
    pub fn with_agents(agents: &[&str]) -> Self {
        let mut world = Self::new();
        for extension in ["1001", "1002", "1003", "1004"] {
            world.register(extension, "desk", 3_600);
        }
        for agent in agents {
            world.sign_in(agent);
            world.advance(10);
        }
        world
    }

    pub fn state<R>(&self, read: impl FnOnce(&State) -> R) -> R {
        read(&self.replica.state.read())
    }

    /// Commits these commands as one entry, and returns their replies.
    pub fn propose_all(&mut self, commands: &[Command]) -> Vec<Reply> {
        let batch: Vec<Proposal> = commands
            .iter()
            .map(|command| {
                self.sequence += 1;
                Proposal {
                    request: RequestId { node: 1, incarnation: 1, sequence: self.sequence },
                    command: encode_command(command),
                }
            })
            .collect();
        self.commit(batch)
    }

    /// Commits these proposals as one entry.
    pub fn commit(&mut self, batch: Vec<Proposal>) -> Vec<Reply> {
        self.index += 1;
        let meta = EntryMeta {
            index: self.index,
            stamp_ms: self.state(|state| state.meta.clock.stamp_of(strowger_model::time::TimeMs(self.now))),
        };
        let before = (self.check_every > 0).then(|| self.state(Snapshot::of));
        let replies = self.replica.apply(meta, &batch);
        if let ([only], Some(before)) = (batch.as_slice(), before) {
            let freed = decode_command(&only.command).and_then(|command| freed_by(&command));
            self.assigned += self.state(|state| before.check(state, freed.as_ref()));
        }
        assert_eq!(replies.len(), batch.len(), "one reply for each proposal");
        crate::log_text::capture(meta, &batch);
        self.log.push((meta, batch));
        if self.check_every > 0 && self.index.is_multiple_of(self.check_every) {
            let violations = self.state(State::check_invariants);
            assert_eq!(violations, Vec::<String>::new(), "after entry {}", self.index);
        }
        let replies = replies.iter().map(|reply| decode_reply(reply));
        replies.map(|reply| reply.expect("decodable reply")).collect()
    }

    pub fn propose(&mut self, command: Command) -> Reply {
        self.propose_all(&[command]).pop().expect("one reply for each proposal")
    }

    pub fn node_up(&mut self, node: u64, incarnation: u64) -> Reply {
        let known = self.state(|state| state.nodes.get(&NodeId(node)).cloned());
        if known.is_some_and(|known| known.incarnation < incarnation) {
            self.clear_observed(node);
        }
        self.propose(Command::NodeUp {
            node: NodeId(node),
            incarnation,
            address: IpAddr::from([127, 0, 2, u8::try_from(node).unwrap_or(0)]),
            version: "0.1.0".to_string(),
            level: strowger_model::ports::FEATURE_LEVEL,
            witness: false,
        })
    }

    pub fn node_down(&mut self, node: u64, incarnation: u64) -> Reply {
        self.clear_observed(node);
        self.propose(Command::NodeDown { node: NodeId(node), incarnation })
    }

    /// Reports that `address` cannot be configured on the hosts of `nodes`.
    pub fn bar_address(&mut self, address: IpAddr, nodes: &[u64]) {
        for node in nodes {
            let node = NodeId(*node);
            let incarnation = self.state(|state| state.nodes[&node].incarnation);
            self.propose(Command::AddressBarred { node, incarnation, address, reason: AddressBarReason::NotLocal });
        }
    }

    /// A node's observed leg state is lost when it goes down.
    fn clear_observed(&mut self, node: u64) {
        let calls: Vec<CallId> = self.state(|state| {
            let calls = state.calls_of(NodeId(node));
            calls.map(|call| call.id).collect()
        });
        for call in calls {
            self.observed.remove(&call);
        }
    }

    pub fn apply_site(&mut self, site: Site, base: u64) -> Reply {
        self.propose(Command::SiteApply(SiteApply {
            site: Arc::new(site),
            text: "text".to_string(),
            base,
            secrets: vec![(Extension::from("1001"), vec![7])],
            times: Vec::new(),
        }))
    }

    /// Registers `sip:{extension}@{name}`.
    pub fn register(&mut self, extension: &str, name: &str, expires_s: u32) -> Reply {
        self.sequence += 1;
        let cseq = u32::try_from(self.sequence).unwrap_or(u32::MAX);
        self.propose(Command::Register(Register {
            tenant: tenant(),
            extension: Extension::from(extension),
            flow: flow(1, 5062),
            call_id: format!("reg-{extension}-{name}"),
            cseq,
            contacts: vec![ContactRequest {
                contact: format!("sip:{extension}@{name}"),
                expires_s,
                q: 1_000,
                ..ContactRequest::default()
            }],
            remove_all: false,
        }))
    }

    pub fn act(&mut self, action: Action) -> Reply {
        self.propose(Command::Act { id: String::new(), tenant: tenant(), action })
    }

    pub fn sign_in(&mut self, agent: &str) -> Reply {
        self.act(Action::SignIn { agent: AgentId::from(agent), extension: None })
    }

    /// Proposes an INVITE from `from` to `to` at a service address, and returns the reply.
    pub fn invite_at(&mut self, at: u8, from: &str, to: &str) -> Reply {
        self.invite(at, from, to, None)
    }

    /// As [`World::invite_at`], with an optional Replaces target.
    pub fn invite(&mut self, at: u8, from: &str, to: &str, replaces: Option<OtherLeg>) -> Reply {
        let row = self.state(|state| state.addresses.get(&address(at)).cloned());
        let row = row.expect("the address is in the site");
        let reply = self.propose(Command::CallArrived(CallArrived {
            tenant: tenant(),
            address: address(at),
            node: row.holder.unwrap_or_default(),
            epoch: row.epoch,
            from: caller(from),
            to: to.to_string(),
            sip_call_id: format!("in-{}", self.index),
            remote: Some(format!("sip:{from}@127.0.0.9")),
            called: to.strip_prefix('0').and_then(|to| to.parse().ok()),
            checkpoint: self.checkpoints_invites.then(|| b"invite".to_vec()),
            replaces,
            external_numbers: Vec::new(),
            data: Default::default(),
            is_guest: false,
            received_at: None,
            source: None,
            ack: Default::default(),
        }));
        match &reply {
            Reply::Call { call, .. } => self.arrived.push(*call),
            Reply::CallRefused(Cause::NO_ROUTE) => {}
            Reply::CallRefused(_) if caller(from).is_authenticated() => self.refused += 1,
            _ => {}
        }
        reply
    }

    /// As [`World::invite_at`] at the first address. Asserts that the call is admitted, and runs its owner until idle.
    pub fn call(&mut self, from: &str, to: &str) -> CallId {
        let reply = self.invite_at(1, from, to);
        let Reply::Call { call, .. } = reply else {
            panic!("{from} to {to} was not admitted: {reply:?}");
        };
        self.run();
        call
    }

    /// Advances the clock, ticking at each deadline and running the call owners in between.
    pub fn advance(&mut self, ms: u64) {
        let end = self.now + ms;
        while let Some(due) = self.state(State::next_deadline).filter(|due| due.0 <= end) {
            self.now = self.now.max(due.0);
            self.propose(Command::Tick);
            self.run();
        }
        self.now = end;
    }

    pub fn row(&self, call: CallId) -> CallRow {
        let row = self.state(|state| state.calls.get(&call).cloned());
        row.expect("the call is live")
    }

    pub fn is_live(&self, call: CallId) -> bool {
        self.state(|state| state.calls.contains_key(&call))
    }

    pub fn call_state(&self, call: CallId) -> String {
        self.state(|state| {
            let row = state.calls.get(&call);
            row.map_or("over", |row| row.state().as_str()).to_string()
        })
    }

    pub fn agent(&self, name: &str) -> AgentState {
        self.state(|state| {
            let agent = state.agents.get(&agent_key(name));
            state.agent_state(agent.expect("the agent is in the site"))
        })
    }

    /// The first agent a call is offered to.
    pub fn offered_to(&self, call: CallId) -> Option<String> {
        self.offered_to_all(call).into_iter().next()
    }

    /// The agents a call is offered to, in offer order.
    pub fn offered_to_all(&self, call: CallId) -> Vec<String> {
        let offers = self.row(call).queue_entry.map(|entry| entry.offers);
        let offers = offers.into_iter().flatten();
        offers.map(|offer| offer.agent.to_string()).collect()
    }

    pub fn queue_stats(&self, queue: &str) -> StatsCounters {
        let key = (tenant(), Subject::Queue(queue_key(queue).1));
        let row = self.state(|state| state.stats.get(&key).cloned());
        row.expect("the queue is in the site").counters
    }

    pub fn agent_stats(&self, agent: &str) -> StatsCounters {
        let key = (tenant(), Subject::Agent(agent_key(agent).1));
        let row = self.state(|state| state.stats.get(&key).cloned());
        row.map(|row| row.counters).unwrap_or_default()
    }

    /// A subject's counters, keyed by the start of each 15-minute interval.
    pub fn intervals(&self, subject: &Subject) -> Vec<(u64, StatsCounters)> {
        self.by_interval(Table::Interval, subject)
    }

    /// A subject's outcome counts per interval.
    pub fn outcomes(&self, subject: &Subject) -> Vec<(u64, OutcomeCounters)> {
        self.by_interval(Table::IntervalOutcome, subject)
    }

    fn by_interval<T: DeserializeOwned>(&self, table: Table, subject: &Subject) -> Vec<(u64, T)> {
        let prefix = stats_key(&tenant(), subject);
        let rows = self.replica.rows.scan(table, &prefix, None, usize::MAX);
        let decode = |(key, value): (Vec<u8>, Vec<u8>)| Some((interval_start_from_key(&key)?.0, decode_row(&value)?));
        let decoded = rows.into_iter().map(decode);
        decoded.map(|row| row.expect("decodable counters")).collect()
    }

    pub fn cdrs(&self) -> Vec<CdrRow> {
        let rows = self.replica.rows.scan(Table::Cdr, &[], None, usize::MAX);
        let rows = rows.iter().map(|(_, value)| decode_row(value));
        rows.map(|row| row.expect("decodable CDR")).collect()
    }

    /// The CDR of a call, which must have exactly one.
    pub fn cdr(&self, call: CallId) -> CdrRow {
        let mut all = self.cdrs().into_iter().filter(|cdr| cdr.call == call);
        let cdr = all.next().expect("the call has ended and has a CDR");
        assert!(all.next().is_none(), "one CDR per call");
        cdr
    }

    pub fn events(&self) -> Vec<EventRow> {
        let rows = self.replica.rows.scan(Table::Event, &[], None, usize::MAX);
        let rows = rows.iter().map(|(_, value)| decode_row(value));
        rows.map(|row| row.expect("decodable event")).collect()
    }

    /// The newest leg whose role matches `predicate`.
    pub fn leg(&self, call: CallId, predicate: impl Fn(&LegRole) -> bool) -> LegRow {
        let row = self.row(call);
        let found = row.legs.into_iter().rev().find(|leg| predicate(&leg.role));
        found.expect("the call has such a leg")
    }

    pub fn caller_leg(&self, call: CallId) -> LegId {
        self.leg(call, |role| *role == LegRole::Caller).id
    }

    pub fn far_leg(&self, call: CallId) -> LegId {
        self.leg(call, |role| *role != LegRole::Caller).id
    }

    /// The live leg to this contact.
    pub fn leg_at(&self, call: CallId, contact: &str) -> LegId {
        let row = self.row(call);
        let found =
            row.legs.iter().rev().find(|leg| leg.is_live() && leg.target.as_ref().is_some_and(|to| to.uri == contact));
        found.expect("the contact has a live leg").id
    }

    /// Reports observations under the call's current epoch.
    pub fn observe(&mut self, call: CallId, observations: Vec<Observation>) -> Reply {
        let epoch = self.state(|state| state.calls.get(&call).map_or(0, |row| row.epoch));
        self.observe_under(call, epoch, observations)
    }

    /// As [`World::observe`], under a given epoch, which may be stale.
    pub fn observe_under(&mut self, call: CallId, epoch: u32, observations: Vec<Observation>) -> Reply {
        self.propose(Command::CallObserved { call, epoch, observations })
    }

    /// The far end answers `leg`; then the owners run until idle.
    pub fn answer_leg(&mut self, call: CallId, leg: LegId) {
        self.set_phase(call, leg, LegPhase::Proposed);
        self.observe(call, vec![answered(leg)]);
        self.run();
    }

    /// The far end hangs up or rejects `leg`; then the owners run until idle.
    pub fn end_leg(&mut self, call: CallId, leg: LegId, cause: Cause) {
        self.set_phase(call, leg, LegPhase::Gone);
        self.observe(call, vec![ended(leg, cause)]);
        self.run();
    }

    /// The caller sends CANCEL or BYE.
    pub fn caller_hangs_up(&mut self, call: CallId) {
        let leg = self.leg(call, |role| *role == LegRole::Caller);
        let cause = if leg.answered_at.is_some() { Cause::NORMAL } else { Cause::CANCELLED };
        self.end_leg(call, leg.id, cause);
    }

    /// The agent answers the pending offer.
    pub fn agent_answers(&mut self, call: CallId) {
        let leg = self.far_leg(call);
        self.answer_leg(call, leg);
    }

    pub fn set_phase(&mut self, call: CallId, leg: LegId, phase: LegPhase) {
        let observed = self.observed.entry(call).or_default();
        observed.legs.entry(leg).or_default().phase = phase;
    }

    /// Reconciles woken calls until no wake-ups remain.
    pub fn run(&mut self) {
        for _ in 0..10_000 {
            let woken: BTreeSet<CallId> = self
                .replica
                .wakes
                .take()
                .into_iter()
                .filter_map(|wake| match wake {
                    Wake::Call(call) => Some(call),
                    _ => None,
                })
                .collect();
            if woken.is_empty() {
                return;
            }
            for call in woken {
                self.step(call);
            }
        }
        panic!("reconciliation does not converge");
    }

    /// Reconciles every call, woken or not, until none makes progress.
    pub fn reconcile(&mut self) {
        for _ in 0..10_000 {
            self.replica.wakes.take();
            let known: BTreeSet<CallId> = self.observed.keys().copied().collect();
            let all = self.state(|state| state.calls.keys().copied().collect::<BTreeSet<_>>());
            let mut busy = false;
            for call in known.union(&all) {
                busy |= self.step(*call);
            }
            if !busy {
                return;
            }
        }
        panic!("reconciliation does not converge");
    }

    /// Executes one call's reconcile plan until it is empty. Returns whether there were any effects.
    pub fn step(&mut self, call: CallId) -> bool {
        for round in 0..1_000 {
            let row = self.state(|state| state.calls.get(&call).cloned());
            let state = self.replica.state.read();
            let observed = self.observed.entry(call).or_default();
            // A leg that has moved to another call is reconciled as part of that call.
            let is_here = |leg: &LegId| state.joined_call(*leg).is_none_or(|other| other == call);
            observed.legs.retain(|leg, _| is_here(leg));
            drop(state);
            let effects = reconcile_plan(row.as_ref(), observed);
            if effects.is_empty() {
                if row.is_none() {
                    self.observed.remove(&call);
                }
                return round > 0;
            }
            let mut reports = Vec::new();
            for effect in &effects {
                self.execute(call, row.as_ref(), effect, &mut reports);
            }
            let observed = self.observed.entry(call).or_default();
            let next_plan = reconcile_plan(row.as_ref(), observed);
            let repeated: Vec<&Effect> = next_plan.iter().filter(|effect| effects.contains(effect)).collect();
            assert!(repeated.is_empty(), "effects requested twice: {repeated:?}");
            if !reports.is_empty() && row.is_some() {
                self.observe(call, reports);
            }
        }
        panic!("reconciliation of {call} does not converge");
    }

    fn execute(&mut self, call: CallId, row: Option<&CallRow>, effect: &Effect, reports: &mut Vec<Observation>) {
        let phones = &self.phones;
        let observed = self.observed.entry(call).or_default();
        if let Effect::End(leg, _) = effect
            && let Some(observed_leg) = observed.legs.get(leg).filter(|observed_leg| observed_leg.phase == LegPhase::Up)
        {
            self.audio_before_bye.insert(*leg, observed_leg.audio.clone());
        }
        let mut set_phase = |leg: LegId, phase: LegPhase| {
            observed.legs.entry(leg).or_default().phase = phase;
        };
        match effect.clone() {
            Effect::Invite(leg) => {
                let target = row.and_then(|row| row.leg(leg)?.target.clone());
                let uri = target.expect("an outgoing leg has a target").uri;
                match phones.get(&uri).copied().unwrap_or(Phone::Rings) {
                    Phone::Rings | Phone::RacesCancel => set_phase(leg, LegPhase::Alerting),
                    Phone::Silent => set_phase(leg, LegPhase::Calling),
                    Phone::Answers => {
                        set_phase(leg, LegPhase::Proposed);
                        reports.push(answered(leg));
                    }
                    Phone::Refuses(status) => {
                        set_phase(leg, LegPhase::Gone);
                        reports.push(ended(leg, Cause::from_status(status)));
                    }
                }
            }
            Effect::Resume(leg) => {
                let tones = row.map_or(0, CallRow::join_leave_tones);
                let row = row.and_then(|row| row.leg(leg));
                let is_answered = row.is_some_and(|leg| leg.observed == ObservedLegState::Answered);
                let observed = observed.legs.entry(leg).or_default();
                (observed.is_resumed, observed.last_conference_tone) = (true, tones);
                if is_answered {
                    observed.phase = LegPhase::Up;
                    observed.announced = true;
                    reports.push(Observation::WhisperEnded { leg });
                }
            }
            Effect::Alert(leg) => set_phase(leg, LegPhase::Alerting),
            Effect::BuildAnswer(leg) => {
                set_phase(leg, LegPhase::Proposed);
                reports.push(answered(leg));
            }
            Effect::Answer(leg) | Effect::Confirm(leg) => set_phase(leg, LegPhase::Up),
            Effect::End(leg, cause) => {
                let leg_row = row.and_then(|row| row.leg(leg));
                let uri = leg_row.and_then(|leg_row| leg_row.target.as_ref().map(|target| &target.uri));
                let races_cancel = leg_row.is_some_and(|leg_row| {
                    matches!(leg_row.role, LegRole::Agent(_)) && leg_row.observed == ObservedLegState::Fresh
                }) && uri.and_then(|uri| phones.get(uri)) == Some(&Phone::RacesCancel);
                if races_cancel && matches!(cause, Cause::NORMAL | Cause::ANSWERED_ELSEWHERE) {
                    set_phase(leg, LegPhase::Ending);
                    reports.push(answered(leg));
                } else {
                    set_phase(leg, LegPhase::Gone);
                    reports.push(ended(leg, cause));
                }
            }
            Effect::SetAudio(leg, audio) => {
                let observed_leg = observed.legs.entry(leg).or_default();
                observed_leg.audio = audio.clone();
                match audio {
                    Audio::ConferenceTone(_, change) => observed_leg.last_conference_tone = change,
                    Audio::Prompt(_) => observed.greeted = true,
                    Audio::Say(_, Announcement::Waiting(_)) => observed.announcement = None,
                    Audio::Advert(_) => observed.adverts += 1,
                    Audio::RecordingNotice(_) => observed_leg.played_recording_notice = true,
                    Audio::Whisper(_) if self.manual_whispers => {}
                    Audio::Whisper(_) => {
                        observed.legs.entry(leg).or_default().announced = true;
                        reports.push(Observation::WhisperEnded { leg });
                    }
                    Audio::Say(_, announcement)
                        if announcement.is_pin_prompt() || announcement == Announcement::ConfirmCall => {}
                    Audio::Tone(_) | Audio::Report(_) | Audio::Say(..) => {
                        reports.push(Observation::Confirmed { leg });
                    }
                    Audio::Silence
                    | Audio::Bridge(_)
                    | Audio::Mix(_)
                    | Audio::Music(_)
                    | Audio::Replay(..)
                    | Audio::MenuPrompt(..)
                    | Audio::Text(..)
                    | Audio::Mailbox(..)
                    | Audio::Amd(_)
                    | Audio::Fax
                    | Audio::Bot(_)
                    | Audio::Ringing => {}
                }
            }
            Effect::ReportTransfer(leg, report) => {
                observed.legs.entry(leg).or_default().last_transfer_report = Some(report);
            }
            Effect::ShowMonitoring(leg, on) => {
                observed.legs.entry(leg).or_default().shows_monitoring = on;
            }
            Effect::Record(recorded_legs) => observed.recorded_legs = recorded_legs,
            Effect::Drop(leg) => {
                observed.legs.remove(&leg);
            }
        }
    }
}

/// The agent whose wrap-up or pause a command may end.
fn freed_by(command: &Command) -> Option<AgentId> {
    let action = match command {
        Command::Authored(authored) => return freed_by(&authored.command),
        Command::Crm { change: CrmChange::Task(TaskChange::Next { agent, .. }), .. } => return Some(agent.clone()),
        Command::Act { action, .. } => action,
        Command::Crm { change: CrmChange::SubmitWrapUp(wrap_up), .. } => return wrap_up.agent.clone(),
        _ => return None,
    };
    match action {
        Action::Ready { agent }
        | Action::EndWrapUp { agent }
        | Action::SignIn { agent, .. }
        | Action::Membership(agent, _)
        | Action::SignOut { agent } => Some(agent.clone()),
        Action::Outcome { agent, .. } => agent.clone(),
        _ => None,
    }
}

pub fn expect_rejection(reply: &Reply) -> &Rejection {
    match reply {
        Reply::Refused(rejection) => rejection,
        other => panic!("expected a rejection: {other:?}"),
    }
}
