//! The simulation engine: a discrete-event loop that drives the real state machine through one run. Only live calls and
//! running totals are kept in memory.

mod breaks;
mod campaigns;
mod chats;
mod failures;
mod parties;
mod row_store;
mod totals;

use std::collections::BTreeMap;
use std::sync::Arc;

use strowger_dialplan::business_hours;
use strowger_model::call::{self, Cause};
use strowger_model::command::{Action, CallArrived, Command, Observation, Reply, SiteApply};
use strowger_model::ids::{CallId, InteractionId, LegId, TrunkName};
use strowger_model::number::E164;
use strowger_model::outbound::compliance::read_compliance;
use strowger_model::ports::FEATURE_LEVEL;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_platform::operator_error::{OperatorError, code};

use self::campaigns::{Dialer, OutboundCall};
use self::chats::Visitor;
use self::parties::{LiveCall, Party};
use self::row_store::MemoryRows;
pub use self::totals::{Outcome, Run};
use crate::failure::Component;
use crate::recorded_call::RecordedCall;
use crate::scenario::{Centre, Rehearsal, Scenario};
use crate::site::UNLIMITED_TRUNK;
use crate::time::DAY;
use crate::traffic::{Caller, KeyedRng, exponential};

/// How often business hours are recomputed. Each computation covers the next 15 days.
const HOURS_REFRESH_MS: u64 = 7 * DAY;
/// A run ends this long after its last arrival, even if calls remain.
const DRAIN_MS: u64 = 3 * DAY;
/// The tick of the queue actor's pacer.
const PACING_INTERVAL_MS: u64 = 500;
const REDIALS_MAX: u64 = 3;

enum Event<'r> {
    Act(Action),
    Break(&'r strowger_model::ids::AgentId, breaks::BreakStep),
    Answer(CallId, LegId),
    /// Ignored unless the call's phase still has this serial number.
    Observe(CallId, u32, Observation),
    /// Ignored unless the call's phase still has this serial number.
    HangUp(CallId, u32),
    Fail(&'r Component),
    Recover(&'r Component),
    /// The cluster notices a partition or a slow disk, or that the disk has recovered.
    Detect(&'r Component),
    RefreshHours,
    Redial((usize, u64), &'r Caller),
    /// The next round of campaigns and waiting chats.
    Pacing,
    CalleeTimeout(CallId, LegId),
    EndCall(CallId),
    Chat(Visitor),
    CloseChat(InteractionId),
}

/// Pending events, ordered by time and then by insertion.
#[derive(Default)]
struct EventQueue<'r> {
    events: BTreeMap<(u64, u64), Box<Event<'r>>>,
    sequence: u64,
}

impl<'r> EventQueue<'r> {
    fn add(&mut self, at: u64, event: Event<'r>) {
        self.sequence += 1;
        self.events.insert((at, self.sequence), Box::new(event));
    }
}

pub struct Engine<'r> {
    rehearsal: &'r Rehearsal<'r>,
    centre: &'r Centre,
    site: &'r Site,
    state: strowger_engine::Engine,
    now: u64,
    events: EventQueue<'r>,
    breaks: breaks::Breaks<'r>,
    live: BTreeMap<CallId, LiveCall<'r>>,
    /// Callers waiting for a callback, keyed by their original call.
    callbacks: BTreeMap<CallId, Party<'r>>,
    /// Changed calls whose simulated parties have not reacted yet.
    changed: Vec<CallId>,
    /// The failed components, with one entry per active failure, so a component may appear more than once.
    down: Vec<&'r Component>,
    rng: KeyedRng,
    /// Present only with campaigns or chats.
    rows: Option<MemoryRows>,
    dialers: Vec<Dialer<'r>>,
    /// Leads generated so far, across all campaigns.
    leads: usize,
    outbound: BTreeMap<CallId, OutboundCall>,
    /// Chats waiting for an agent.
    visitors: Vec<(InteractionId, Visitor)>,
    pending_redials: u64,
    run: Run,
}

impl<'r> Engine<'r> {
    pub fn simulate(
        rehearsal: &'r Rehearsal<'r>,
        scenario: &'r Scenario,
        callers: &'r [Caller],
        run: usize,
    ) -> Result<Run, OperatorError> {
        let mut engine = Self {
            rehearsal,
            centre: &scenario.centre,
            site: &scenario.centre.model.site,
            state: strowger_engine::Engine::default(),
            now: rehearsal.traffic.start,
            events: EventQueue::default(),
            breaks: breaks::Breaks::default(),
            live: BTreeMap::new(),
            callbacks: BTreeMap::new(),
            changed: Vec::new(),
            down: Vec::new(),
            rng: KeyedRng::for_caller(&callers[0]),
            rows: None,
            dialers: Vec::new(),
            leads: 0,
            outbound: BTreeMap::new(),
            visitors: Vec::new(),
            pending_redials: 0,
            run: Run::new(rehearsal.intervals.len()),
        };
        engine.start(scenario)?;
        engine.start_breaks(run);
        engine.start_workload(callers);
        for (index, caller) in callers.iter().enumerate() {
            if !(rehearsal.on_arrival)() {
                return Err(OperatorError::new(code::REHEARSAL_INPUT, "the replay was cancelled", "start it again"));
            }
            while engine.step(caller.at) {}
            engine.arrive((index, 0), caller);
        }
        while engine.step(rehearsal.traffic.end) {}
        engine.run.count_agents(&engine.state, TimeMs(engine.now));
        while !engine.is_drained() && engine.step(rehearsal.traffic.end + DRAIN_MS) {}
        for _ in engine.live.values().filter(|call| !call.is_counted) {
            engine.run.count(Outcome::Unfinished);
        }
        engine.count_campaigns();
        engine.run.count_queues(&engine.state);
        for row in engine.state.canaries.values() {
            if row.rollback.is_some() {
                engine.run.rolled_back.push(row.name.clone());
            }
        }
        Ok(engine.run)
    }

    fn start(&mut self, scenario: &'r Scenario) -> Result<(), OperatorError> {
        for node in 1..=self.rehearsal.options.nodes {
            self.start_node(node);
        }
        self.apply(Command::RaiseLevel { level: FEATURE_LEVEL });
        let times = business_hours::open_times(self.site, TimeMs(self.now));
        let site =
            SiteApply { site: Arc::new(self.site.clone()), text: String::new(), base: 0, secrets: Vec::new(), times };
        if let Reply::Refused(reason) = self.apply(Command::SiteApply(site)) {
            return Err(OperatorError::new(
                code::REHEARSAL_INPUT,
                format!("cannot apply the site: {reason}"),
                "run `strowger site check`",
            )
            .at(self.centre.name.as_str()));
        }
        self.events.add(self.now + HOURS_REFRESH_MS, Event::RefreshHours);
        for (agent, from, to) in &scenario.centre.work {
            self.events.add(*from, Event::Act(Action::SignIn { agent: agent.clone(), extension: None }));
            self.events.add(*to, Event::Act(Action::SignOut { agent: agent.clone() }));
        }
        for failure in &scenario.failures {
            self.events.add(failure.from, Event::Fail(&failure.component));
            self.events.add(failure.until.unwrap_or(u64::MAX), Event::Recover(&failure.component));
        }
        Ok(())
    }

    fn start_workload(&mut self, callers: &[Caller]) {
        let workload = &self.rehearsal.options.workload;
        if !(workload.leads.is_empty() && workload.chats.is_empty()) {
            self.rows = Some(MemoryRows::default());
            self.start_campaigns();
            self.schedule_chats(callers);
            self.events.add(self.now, Event::Pacing);
        }
    }

    fn is_drained(&self) -> bool {
        self.state.calls.is_empty()
            && self.state.callbacks.is_empty()
            && self.visitors.is_empty()
            && self.pending_redials == 0
    }

    fn count_campaigns(&mut self) {
        let Some(rows) = &self.rows else { return };
        for key in self.state.campaigns.keys() {
            self.run.campaign_abandons += read_compliance(rows, key).iter().map(|day| day.abandoned).sum::<u64>();
        }
    }

    /// Handles the next change, deadline or event. If none is due by `until`, moves the clock there and returns false.
    fn step(&mut self, until: u64) -> bool {
        if let Some(call) = self.changed.pop() {
            self.react(call);
            return true;
        }
        let deadline = self.state.next_deadline().map_or(u64::MAX, |due| due.0);
        let event = self.events.events.first_key_value().map_or(u64::MAX, |(key, _)| key.0);
        self.now = self.now.max(deadline.min(event).min(until));
        if deadline.min(event) > until {
            return false;
        }
        if deadline <= event {
            self.apply(Command::Tick);
        } else if let Some((_, event)) = self.events.events.pop_first() {
            self.handle(*event);
        }
        true
    }

    fn handle(&mut self, event: Event<'r>) {
        match event {
            Event::Observe(call, serial, _) | Event::HangUp(call, serial)
                if self.live.get(&call).is_none_or(|live| live.serial != serial) => {}
            Event::Observe(call, _, observation) => self.observe(call, vec![observation]),
            Event::HangUp(call, _) => self.hang_up(call),
            Event::Answer(call, leg) => self.answer(call, leg),
            Event::Break(agent, step) => self.advance_break(agent, step),
            Event::Redial(attempt, caller) => {
                self.pending_redials -= 1;
                self.arrive(attempt, caller);
            }
            Event::Pacing => {
                self.poll_visitors();
                if self.now < self.rehearsal.traffic.end && self.has_quorum() {
                    self.pace_campaigns();
                }
                self.events.add(self.now + PACING_INTERVAL_MS, Event::Pacing);
            }
            Event::CalleeTimeout(call, leg) => self.end_unconnected(call, leg),
            Event::EndCall(call) => self.hang_up(call),
            Event::Chat(visitor) => self.open_chat(visitor),
            Event::CloseChat(id) => self.close_chat(id),
            Event::Fail(component) => self.fail(component),
            Event::Recover(component) => self.recover(component),
            Event::Detect(component) => self.detect(component),
            Event::Act(action) => {
                self.apply(Command::Act { id: String::new(), tenant: self.site.tenant.clone(), action });
            }
            Event::RefreshHours => {
                let times = business_hours::open_times(self.site, TimeMs(self.now));
                self.apply(Command::HoursSet { tenant: self.site.tenant.clone(), site_version: 1, times });
                self.events.add(self.now + HOURS_REFRESH_MS, Event::RefreshHours);
            }
        }
    }

    /// The carrier tries the call's own trunk, and then hunts through the others.
    fn arrive(&mut self, attempt: (usize, u64), caller: &'r Caller) {
        let (index, is_redial) = (attempt.0, attempt.1 > 0);
        let (centre, rehearsal) = (self.centre, self.rehearsal);
        let profile = &rehearsal.traffic.list.profiles[caller.profile];
        let (route, priority) = centre.routes.select(caller.profile, caller.route_draw);
        let mut trunks: Vec<&TrunkName> =
            centre.model.inbound_trunks.iter().filter(|trunk| self.is_reachable(trunk)).collect();
        trunks.sort_by_key(|trunk| trunk.as_str() != profile.trunk);
        let (recorded, unlimited) = (rehearsal.recorded.get(index), TrunkName::from(UNLIMITED_TRUNK));
        if recorded.is_some_and(|call| call.is_internal) {
            trunks = vec![&unlimited];
        }
        for trunk in trunks {
            let invite = self.invite(index, trunk, &route.number);
            if self.is_isolated(invite.node) {
                break;
            }
            match self.apply(Command::CallArrived(invite)) {
                Reply::Call { call, .. } => {
                    let party = Party {
                        caller,
                        route,
                        priority,
                        dtmf: &profile.dtmf,
                        transfer_to: &profile.transfer_to,
                        attempt,
                        recorded,
                    };
                    self.live.insert(call, LiveCall::new(party, is_redial));
                    return;
                }
                Reply::CallRefused(cause) if cause == Cause::CONGESTION || cause == Cause::CLIENT_QUOTA => {}
                _ if is_redial => return,
                Reply::CallRefused(Cause::CLOSED) => return self.count_refusal(index, Outcome::Closed),
                _ => return self.count_refusal(index, Outcome::Rejected),
            }
        }
        if !is_redial {
            self.count_refusal(index, Outcome::Blocked);
            self.run.lost[totals::interval_index(&rehearsal.intervals, self.now)] += 1;
        }
        self.plan_redial(attempt, caller);
    }

    fn count_refusal(&mut self, index: usize, outcome: Outcome) {
        self.run.count(outcome);
        if !self.rehearsal.recorded.is_empty() {
            self.run.destinations.insert(index, outcome.as_destination().to_owned());
        }
    }

    fn plan_redial(&mut self, (index, redials): (usize, u64), caller: &'r Caller) {
        let workload = &self.rehearsal.options.workload;
        let [draw, delay] = KeyedRng::for_caller(caller).sample("redial", redials);
        if redials < REDIALS_MAX && draw * 100.0 < f64::from(workload.redial_percent) {
            self.run.redials += 1;
            self.pending_redials += 1;
            self.events
                .add(self.now + exponential(workload.redial_after, delay), Event::Redial((index, redials + 1), caller));
        }
    }

    fn invite(&self, index: usize, trunk: &TrunkName, to: &str) -> CallArrived {
        let address = self.site.service_addresses[index % self.site.service_addresses.len()];
        let row = &self.state.addresses[&address];
        // Each caller gets a unique domestic number, so that callbacks can be dialled.
        let invented = || format!("+{}202{}", self.site.numbering.country, 2_000_000 + index);
        let recorded = self.rehearsal.recorded.get(index);
        let number = recorded.map_or_else(invented, |call| call.from.clone());
        let e164 = number.parse::<E164>().ok();
        let node = row.holder.unwrap_or_default();
        let from = call::Caller { number, trunk: Some(trunk.clone()), e164, ..call::Caller::default() };
        let tenant = self.site.tenant.clone();
        CallArrived {
            checkpoint: Some(Vec::new()),
            data: recorded.map(RecordedCall::carrier_data).unwrap_or_default(),
            ..CallArrived::new(tenant, address, node, row.epoch, from, to.to_owned())
        }
    }

    fn observe(&mut self, call: CallId, observations: Vec<Observation>) {
        if let Some(epoch) = self.state.calls.get(&call).map(|row| row.epoch) {
            self.apply(Command::CallObserved { call, epoch, observations });
        }
    }

    fn apply(&mut self, command: Command) -> Reply {
        let result = match &mut self.rows {
            Some(rows) => self.state.dry_run_on(rows, TimeMs(self.now), command),
            None => self.state.dry_run(TimeMs(self.now), command),
        };
        self.changed.extend(result.calls);
        for (((_, subject), interval), counters) in &result.intervals {
            self.run.count_interval(totals::interval_index(&self.rehearsal.intervals, interval.0), subject, counters);
        }
        for cdr in &result.cdrs {
            if Outcome::from_cdr(cdr) == Outcome::Abandoned
                && let Some(party) = self.live.get(&cdr.call).map(|call| call.party)
            {
                self.plan_redial(party.attempt, party.caller);
            }
            let Some(call) = self.live.get_mut(&cdr.call).filter(|call| !call.is_counted) else {
                continue;
            };
            call.is_counted = true;
            self.run.count_cdr(cdr);
            if call.party.recorded.is_some() {
                self.run.trace(call.party.attempt.0, cdr, call.has_failed_step);
            }
        }
        result.reply
    }
}
