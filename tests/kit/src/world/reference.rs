//! A slow, straightforward reference dispatcher, which derives from the rows and the site alone which agent may be
//! offered which caller, and in what order. Each entry's offers are checked against it in the order they were made, and
//! afterwards no caller may be waiting while an eligible agent is ready.
//!
//! It does not use the pools or orderings that the state maintains.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use strowger_model::acd::agent::{AgentActivity, AgentRow, AgentState};
use strowger_model::acd::callback::{CallbackRow, CallbackState};
use strowger_model::acd::skill::SkillRule;
use strowger_model::call::stage::{Bridged, Stage};
use strowger_model::call::{CallRow, LegRole, SkippedAgent};
use strowger_model::ids::{AgentId, CallId, LegId, QueueName, TenantId};
use strowger_model::pbx::business_hours::WEEK_MS;
use strowger_model::site::{AgentSpec, CallbackOrder, QueueSpec, Site, Strategy};
use strowger_state::State;

type Key = (TenantId, AgentId);

/// The state that the check needs from before an entry.
pub struct Before {
    /// The agents with a pending offer, by call.
    offers: BTreeMap<CallId, Vec<AgentId>>,
    /// Each callback's state and attempt count.
    callbacks: BTreeMap<CallId, (CallbackState, u32)>,
    last_offer: BTreeMap<Key, u64>,
    /// Agents in wrap-up, with its deadline in ms.
    wrapping: BTreeMap<Key, u64>,
    /// Agents who answered too late, with their leg and counters.
    late: BTreeMap<Key, (LegId, Counted)>,
}

/// Consecutive missed offers, answered calls, and talk time in ms.
type Counted = (u32, u64, u64);

/// A caller or callback waiting for an agent.
#[derive(Clone, Copy)]
struct Wants<'s> {
    id: CallId,
    tenant: &'s TenantId,
    queue: &'s QueueName,
    order: u64,
    since: u64,
    priority: i64,
    step: usize,
    skill: &'s SkillRule,
    passed_over: &'s [SkippedAgent],
    preferred: Option<&'s AgentId>,
    /// True while only the preferred agent is eligible.
    waits_for_him: bool,
}

impl<'s> Wants<'s> {
    fn caller(call: &'s CallRow) -> Self {
        let visit = call.visit.as_ref().expect("a waiting call is in a queue");
        Self {
            id: call.id,
            tenant: &call.tenant,
            queue: &visit.queue,
            order: visit.order,
            since: visit.since.0,
            priority: visit.priority,
            step: visit.step,
            skill: &call.data.skill,
            passed_over: &visit.passed_over,
            preferred: visit.preferred.as_ref(),
            waits_for_him: visit.meant_until.is_some(),
        }
    }

    fn callback(row: &'s CallbackRow) -> Self {
        Self {
            id: row.id,
            tenant: &row.tenant,
            queue: &row.queue,
            order: row.order,
            since: row.since.0,
            priority: row.priority,
            step: row.step,
            skill: &row.data.skill,
            passed_over: &row.passed_over,
            preferred: None,
            waits_for_him: false,
        }
    }

    fn spec<'t>(&self, state: &'t State) -> Option<&'t QueueSpec> {
        site_of(state, self.tenant).queues.get(self.queue)
    }
}

/// An offer made by the entry, or an agent that it reserved for a callback.
struct Made<'s> {
    /// A leg or call ID. IDs are allocated in increasing order.
    at: u64,
    who: Wants<'s>,
    agent: Key,
}

impl Before {
    pub fn of(state: &State) -> Self {
        let offers = state.calls.values().filter_map(|call| {
            let offers = &call.visit.as_ref()?.offers;
            let agents = offers.iter().map(|offer| offer.agent.clone()).collect();
            (!offers.is_empty()).then_some((call.id, agents))
        });
        let agents = state.agents.iter();
        let wrapping = agents.clone().filter_map(|(key, row)| match row.activity {
            AgentActivity::WrapUp(until) => Some((key.clone(), until.0)),
            _ => None,
        });
        let late = state.calls.values();
        let late = late.flat_map(|call| late_agents(state, call));
        let late = late.map(|(agent, leg)| {
            let counted = counted(&state.agents[&agent]);
            (agent, (leg, counted))
        });
        Self {
            late: late.collect(),
            wrapping: wrapping.collect(),
            offers: offers.collect(),
            callbacks: state.callbacks.values().map(|row| (row.id, (row.state.clone(), row.attempts))).collect(),
            last_offer: agents.map(|(key, row)| (key.clone(), row.last_offer)).collect(),
        }
    }

    /// Checks the state after a single-command entry against the dispatch rules, and returns how many offers the entry
    /// made. The command may have ended the wrap-up or pause of `freed`.
    pub fn check(&self, state: &State, freed: Option<&AgentId>) -> usize {
        let made = self.made(state);
        let now = state.meta.now.0;
        one_call_each(state);
        places(state);
        self.attempts(state);
        self.late_answers_cost_nothing(state, freed);
        for one in &made {
            let row = &state.agents[&one.agent];
            assert!(row.signed_in && row.paused.is_none(), "{} was offered a call while paused or signed out", row.id);
            let wrapping = self.wrapping.get(&one.agent).is_some_and(|until| *until > now);
            assert!(!wrapping || freed == Some(&row.id), "{} was offered a call in wrap-up", row.id);
        }
        let callers = state.calls.values().filter(|call| seeks(call));
        let callbacks = state
            .callbacks
            .values()
            .filter(|row| row.state == CallbackState::Waiting && calls_back(state, (&row.tenant, &row.queue)));
        let left: Vec<Wants<'_>> = callers.map(Wants::caller).chain(callbacks.map(Wants::callback)).collect();
        let free: Vec<Key> = state
            .agents
            .iter()
            .filter(|(_, row)| state.agent_state(row) == AgentState::Ready)
            .map(|(key, _)| key.clone())
            .collect();
        for (n, one) in made.iter().enumerate() {
            let rest = &made[n..];
            let spec = one.who.spec(state).expect("offered callers have a queue");
            let several = spec.strategy == Strategy::RingAll;
            // Ring-all offers of one call count as a single dispatch decision.
            let first = !several || n == 0 || made[n - 1].who.id != one.who.id;
            let then_free: Vec<&Key> = free.iter().chain(rest.iter().map(|one| &one.agent)).collect();
            assert!(
                may_serve(state, &one.agent, &one.who),
                "{} was offered to {}, who is not eligible",
                one.who.id,
                one.agent.1
            );
            if first {
                let others = left.iter().copied().chain(rest[1..].iter().map(|one| one.who));
                for other in others.filter(|other| other.id != one.who.id) {
                    let better = comes_first(state, &other, &one.who, now);
                    let possible = may_serve(state, &one.agent, &other);
                    assert!(!(better && possible), "{} was offered to {} before {}", one.who.id, one.agent.1, other.id);
                }
            }
            if one.who.preferred == Some(&one.agent.1) {
                // The row no longer says whether the caller waited for this agent.
                continue;
            }
            let penalty =
                |agent: &Key| state.agents[agent].memberships.get(one.who.queue).map_or(0, |member| member.penalty);
            let mine = self.turn(state, spec.strategy, &one.agent);
            for other in &then_free {
                let Some(mine) = mine.filter(|_| **other != one.agent) else {
                    continue;
                };
                let theirs = self.turn(state, spec.strategy, other);
                assert!(
                    theirs
                        .is_none_or(|theirs| (penalty(&one.agent), mine, &one.agent) < (penalty(other), theirs, other))
                        || !may_serve(state, other, &one.who),
                    "{} was offered to {} before {} by {:?}",
                    one.who.id,
                    one.agent.1,
                    other.1,
                    spec.strategy
                );
            }
        }
        for who in left {
            for agent in &free {
                assert!(!may_serve(state, agent, &who), "{} waits while {} is ready", who.id, agent.1);
            }
        }
        made.len()
    }

    /// An agent who answered too late stays reserved until the leg ends, and is then free immediately, with unchanged
    /// counters. The call's CDR does not wait for that leg.
    fn late_answers_cost_nothing(&self, state: &State, freed: Option<&AgentId>) {
        for (agent, (leg, before)) in &self.late {
            let Some(row) = state.agents.get(agent) else {
                continue;
            };
            let mut legs = state.calls.values().flat_map(|call| &call.legs);
            if !legs.any(|one| one.id == *leg && one.is_live()) {
                assert!(
                    matches!(row.activity, AgentActivity::Idle | AgentActivity::Offered(_)),
                    "{} answered too late and is in state {:?}",
                    agent.1,
                    row.activity
                );
            }
            // Signing out, by command or feature code, resets the counters.
            if freed != Some(&agent.1) && row.signed_in {
                assert_eq!(counted(row), *before, "{} answered too late", agent.1);
            }
        }
        for call in state.calls.values() {
            let live = call.legs.iter().filter(|leg| leg.is_live()).count();
            let over = matches!(call.stage, Stage::Clearing);
            if over && live > 0 && live == late_agents(state, call).len() {
                assert!(call.recorded, "the CDR of {} is delayed by a late answer", call.id);
            }
        }
    }

    /// Callbacks are dialled only within their hours, one attempt at a time. In agent-first mode, the customer is
    /// dialled only after the agent answers.
    fn attempts(&self, state: &State) {
        for row in state.callbacks.values() {
            let calls = state.calls.values();
            let own = calls.filter(|call| call.callback == Some(row.id) && !matches!(call.stage, Stage::Clearing));
            assert!(own.count() <= 1, "{} has two concurrent attempts", row.id);
            let before = self.callbacks.get(&row.id);
            let attempts = before.map_or(0, |before| before.1);
            let is_refunded = row.from.extension.is_none() && row.is_dormant() && row.attempts + 1 == attempts;
            assert!(is_refunded || attempts <= row.attempts && row.attempts <= attempts + 1);
            if is_refunded || attempts == row.attempts {
                continue;
            }
            let queue = (&row.tenant, &row.queue);
            assert!(calls_back(state, queue), "{} was dialled out of hours", row.id);
            let site = site_of(state, &row.tenant);
            let rule = site.queues[&row.queue].treatment.callback.as_ref();
            if rule.is_some_and(|rule| rule.first == CallbackOrder::Agent) {
                let asked = before.is_some_and(|(state, _)| matches!(state, CallbackState::Offered { .. }));
                assert!(asked, "{} was dialled before the agent answered", row.id);
            }
        }
    }

    /// The assignments since this snapshot, in order.
    fn made<'s>(&self, state: &'s State) -> Vec<Made<'s>> {
        let mut made = Vec::new();
        for call in state.calls.values() {
            let Some(visit) = &call.visit else { continue };
            let before = self.offers.get(&call.id);
            let known = made.len();
            for offer in &visit.offers {
                let agent = (call.tenant.clone(), offer.agent.clone());
                let at = &state.agents[&agent].activity;
                assert_eq!(*at, AgentActivity::Offered(call.id), "{}", offer.agent);
                if before.is_some_and(|before| before.contains(&offer.agent)) {
                    continue;
                }
                let role = LegRole::Agent(offer.agent.clone());
                let legs = call.legs.iter().filter(|leg| leg.role == role && leg.is_live());
                let at = legs.map(|leg| leg.id.0).max().expect("an offer rings a phone");
                let who = Wants::caller(call);
                made.push(Made { at, who, agent });
            }
            let fresh = made.len() - known;
            let spec = Wants::caller(call).spec(state);
            let several = spec.is_some_and(|queue| queue.strategy == Strategy::RingAll);
            assert!(several || fresh == 0 || visit.offers.len() == 1, "{} has two offers", call.id);
        }
        for row in state.callbacks.values() {
            let (Some(call), Some(agent)) = (row.state.call(), row.state.agent()) else {
                continue;
            };
            let before = self.callbacks.get(&row.id);
            if before.is_some_and(|(before, _)| before.call() == Some(call)) {
                continue;
            }
            let who = Wants::callback(row);
            let agent = (row.tenant.clone(), agent.clone());
            assert_eq!(state.agents[&agent].activity, AgentActivity::Offered(call));
            let at = call.0;
            made.push(Made { at, who, agent });
        }
        made.sort_by_key(|one| one.at);
        made
    }

    /// The key by which the strategy ranks agents, lowest first; `None` for a random order.
    fn turn(&self, state: &State, strategy: Strategy, agent: &Key) -> Option<(u64, u64)> {
        let row: &AgentRow = &state.agents[agent];
        let spec = state.site(&agent.0).and_then(|site| site.agents.get(&agent.1));
        let place = spec.map_or(0, |spec| spec.place);
        let last = self.last_offer.get(agent).copied().unwrap_or(0);
        match strategy {
            Strategy::LongestIdle | Strategy::RingAll => Some((row.idle_since.0, 0)),
            Strategy::RoundRobin => Some((last, row.idle_since.0)),
            Strategy::FewestCalls => Some((row.calls, row.idle_since.0)),
            Strategy::LeastTalk => Some((row.talk_ms, row.idle_since.0)),
            Strategy::Linear => Some((u64::from(place), 0)),
            Strategy::Random => None,
        }
    }
}

/// Agents who answered after another agent had won or the caller had hung up, each with their leg.
fn late_agents(state: &State, call: &CallRow) -> Vec<(Key, LegId)> {
    let taken = match call.stage {
        Stage::Bridged(Bridged { far }) => Some(far),
        Stage::Clearing => None,
        _ => return Vec::new(),
    };
    let mut late = Vec::new();
    for leg in &call.legs {
        if let LegRole::Agent(agent) = &leg.role
            && leg.is_live()
            && leg.answered_at.is_some()
            && Some(leg.id) != taken
            && call.agent.as_ref() != Some(agent)
        {
            let key = (call.tenant.clone(), agent.clone());
            // The agent of an agent-first callback is talking, not late.
            let row = state.agents.get(&key);
            if row.is_some_and(|row| row.activity == AgentActivity::Offered(call.id)) {
                late.push((key, leg.id));
            }
        }
    }
    late
}

fn counted(row: &AgentRow) -> Counted {
    (row.missed, row.calls, row.talk_ms)
}

/// No agent has legs in two calls, and an agent's activity names the call of their leg.
fn one_call_each(state: &State) {
    for call in state.calls.values() {
        for leg in call.legs.iter().filter(|leg| leg.is_live()) {
            let LegRole::Agent(agent) = &leg.role else {
                continue;
            };
            let row = state.agents.get(&(call.tenant.clone(), agent.clone()));
            let at = row.map(|row| row.activity.clone());
            let here = matches!(at, Some(AgentActivity::Offered(at) | AgentActivity::Talking(at)) if at == call.id);
            assert!(here, "{agent} has a leg of {} but is in state {at:?}", call.id);
        }
    }
}

/// A caller's position counts the callers and callbacks ahead of it in its queue.
fn places(state: &State) {
    for call in state.calls.values().filter(|call| call.is_waiting()) {
        let own = Wants::caller(call);
        let goes_first = |other: &Wants<'_>| {
            (other.tenant, other.queue) == (own.tenant, own.queue) && comes_first(state, other, &own, state.meta.now.0)
        };
        let before = |other: &&CallRow| other.has_queue_position() && goes_first(&Wants::caller(other));
        let callers = state.calls.values().filter(before).count();
        let stands = |row: &&CallbackRow| {
            calls_back(state, (&row.tenant, &row.queue)) && !row.is_dormant() && goes_first(&Wants::callback(row))
        };
        let callbacks = state.callbacks.values().filter(stands).count();
        let place = u64::try_from(1 + callers + callbacks).ok();
        assert_eq!(state.queue_position(call), place, "queue position of {}", call.id);
    }
}

/// Whether the queue's callback hours are open now.
fn calls_back(state: &State, (tenant, queue): (&TenantId, &QueueName)) -> bool {
    let Some(spec) = site_of(state, tenant).queues.get(queue) else {
        return false;
    };
    let Some(rule) = &spec.treatment.callback else {
        // Without a callback rule, only outage callbacks stay active.
        return true;
    };
    let Some(name) = &rule.hours else { return true };
    let row = &state.hours[&(tenant.clone(), name.clone())];
    let now = state.meta.now.0;
    if let Some(spoken) = row.spoken.filter(|spoken| now < spoken.until.0) {
        return spoken.open;
    }
    let mut at = now;
    while at >= row.times.until.0 && at > WEEK_MS {
        at -= WEEK_MS;
    }
    let mut open = row.times.open.iter();
    open.any(|(from, to)| (from.0..to.0).contains(&at))
}

fn site_of<'s>(state: &'s State, tenant: &TenantId) -> &'s Site {
    state.site(tenant).expect("the site is applied")
}

/// Whether the call is waiting for an offer.
fn seeks(call: &CallRow) -> bool {
    let visit = call.visit.as_ref();
    let is_heard = call.silent_guest_leg().is_none();
    call.is_waiting() && is_heard && visit.is_some_and(|visit| visit.offers.is_empty() && visit.route_until.is_none())
}

/// Whether the agent matches by skills, queues and teams, given the relaxation steps reached.
fn serves(site: &Site, who: &Wants<'_>, spec: &QueueSpec, agent: &AgentSpec) -> bool {
    // A callback keeps its caller's step, even if the queue now has fewer steps.
    let taken = &spec.relax[..who.step.min(spec.relax.len())];
    let mut rule = &spec.skills;
    let mut belongs = agent.queues.contains(who.queue);
    for step in taken {
        rule = step.skills.as_ref().unwrap_or(rule);
        belongs |= agent.queues.iter().any(|queue| step.queues.contains(queue));
        belongs |= agent.team.as_ref().is_some_and(|team| step.teams.contains(team));
    }
    assert!(site.queues.contains_key(who.queue));
    belongs && rule.matches(&agent.skills)
}

/// Signed in, not paused and reachable.
fn at_work(state: &State, row: &AgentRow) -> bool {
    row.signed_in && row.paused.is_none() && state.agent_state(row) != AgentState::NoPhone
}

/// Whether a free agent may be offered this caller or callback now.
fn may_serve(state: &State, agent: &Key, who: &Wants<'_>) -> bool {
    let site = site_of(state, who.tenant);
    let Some(spec) = who.spec(state) else {
        return false;
    };
    let Some(own) = site.agents.get(&agent.1).filter(|_| agent.0 == *who.tenant) else {
        return false;
    };
    let is_member = |id: &AgentId, one: &AgentSpec| {
        let row = state.agents.get(&(who.tenant.clone(), id.clone()));
        let is_lent = row.is_some_and(|row| row.loans.contains_key(who.queue));
        let is_active =
            |queue: &QueueName| row.is_none_or(|row| !row.has_left(queue) && row.queue_pause(queue).is_none());
        let is_admitted = || {
            let mut active = one.clone();
            active.queues.retain(is_active);
            spec.admits_agent(who.queue, &active, usize::MAX)
        };
        is_active(who.queue) && (is_lent || serves(site, who, spec, one) && is_admitted())
    };
    let skill_counts = *who.skill != SkillRule::Anyone
        && who.step == 0
        && site.agents.iter().any(|(id, other)| {
            let row = state.agents.get(&(who.tenant.clone(), id.clone()));
            who.skill.matches(&other.skills) && is_member(id, other) && row.is_some_and(|row| at_work(state, row))
        });
    let qualifies =
        |id: &AgentId, one: &AgentSpec| is_member(id, one) && (!skill_counts || who.skill.matches(&one.skills));
    if !qualifies(&agent.1, own) {
        return false;
    }
    if who.waits_for_him && who.preferred != Some(&agent.1) {
        return false;
    }
    let Some(missed) = who.passed_over.iter().find(|one| one.agent == agent.1) else {
        return true;
    };
    // An agent who missed a caller is retried only after every other qualified on-duty agent has missed that caller
    // too.
    let all_missed = site.agents.iter().all(|(id, spec_of)| {
        let row = state.agents.get(&(who.tenant.clone(), id.clone()));
        let counts = row.is_some_and(|row| at_work(state, row));
        !counts || !qualifies(id, spec_of) || who.passed_over.iter().any(|one| one.agent == *id)
    });
    missed.until.is_none() && all_missed
}

/// True when `a` is served before `b`.
fn comes_first(state: &State, a: &Wants<'_>, b: &Wants<'_>, now: u64) -> bool {
    let turn = |who: &Wants<'_>| {
        let spec = who.spec(state).expect("a waiting caller is in a queue");
        let waited = now - who.since;
        let aged = waited >= spec.age_max_ms;
        let score = i128::from(spec.weight + who.priority) * 1_000 + i128::from(waited) * i128::from(spec.slope);
        (aged, if aged { 0 } else { score }, Reverse(who.order))
    };
    turn(a) > turn(b)
}
