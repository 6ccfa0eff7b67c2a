//! A slow, straightforward reference implementation of ACD dispatch, used as a test oracle.
//!
//! From the rows and the site alone, it derives which agent may be offered which caller, and in what order. The offers
//! made by each log entry are checked against it in order. Afterwards, no caller may be waiting while an eligible agent
//! is ready. It does not use the agent pools or orderings that the state machine maintains.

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

type AgentKey = (TenantId, AgentId);

/// The state before a log entry, which [`Snapshot::check`] compares with the state after it.
pub struct Snapshot {
    /// The agents with a pending offer, by call.
    offers: BTreeMap<CallId, Vec<AgentId>>,
    /// Each callback's state and attempt count.
    callbacks: BTreeMap<CallId, (CallbackState, u32)>,
    last_offer: BTreeMap<AgentKey, u64>,
    /// Agents in wrap-up, with its deadline in ms.
    wrap_up_until: BTreeMap<AgentKey, u64>,
    /// Agents who answered too late, with their leg and counters.
    late: BTreeMap<AgentKey, (LegId, AgentCounters)>,
}

/// Consecutive missed offers, answered calls, and talk time in ms.
type AgentCounters = (u32, u64, u64);

/// A caller or callback waiting for an agent.
#[derive(Clone, Copy)]
struct WorkItem<'s> {
    id: CallId,
    tenant: &'s TenantId,
    queue: &'s QueueName,
    order: u64,
    since: u64,
    priority: i64,
    step: usize,
    skill: &'s SkillRule,
    skipped: &'s [SkippedAgent],
    preferred: Option<&'s AgentId>,
    /// True while only the preferred agent is eligible.
    preferred_only: bool,
}

impl<'s> WorkItem<'s> {
    fn caller(call: &'s CallRow) -> Self {
        let queue_entry = call.queue_entry.as_ref().expect("a waiting call is in a queue");
        Self {
            id: call.id,
            tenant: &call.tenant,
            queue: &queue_entry.queue,
            order: queue_entry.order,
            since: queue_entry.since.0,
            priority: queue_entry.priority,
            step: queue_entry.step,
            skill: &call.data.skill,
            skipped: &queue_entry.skipped_agents,
            preferred: queue_entry.preferred.as_ref(),
            preferred_only: queue_entry.reserved_until.is_some(),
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
            skipped: &row.skipped_agents,
            preferred: None,
            preferred_only: false,
        }
    }

    fn spec<'t>(&self, state: &'t State) -> Option<&'t QueueSpec> {
        site_of(state, self.tenant).queues.get(self.queue)
    }
}

/// An offer made by the entry, or an agent that it reserved for a callback.
struct Assignment<'s> {
    /// A leg or call ID. IDs are allocated in increasing order.
    sequence: u64,
    item: WorkItem<'s>,
    agent: AgentKey,
}

impl Snapshot {
    pub fn of(state: &State) -> Self {
        let offers = state.calls.values().filter_map(|call| {
            let offers = &call.queue_entry.as_ref()?.offers;
            let agents = offers.iter().map(|offer| offer.agent.clone()).collect();
            (!offers.is_empty()).then_some((call.id, agents))
        });
        let agents = state.agents.iter();
        let wrap_up_until = agents.clone().filter_map(|(key, row)| match row.activity {
            AgentActivity::WrapUp(until) => Some((key.clone(), until.0)),
            _ => None,
        });
        let late = state.calls.values();
        let late = late.flat_map(|call| late_agents(state, call));
        let late = late.map(|(agent, leg)| {
            let counters = agent_counters(&state.agents[&agent]);
            (agent, (leg, counters))
        });
        Self {
            late: late.collect(),
            wrap_up_until: wrap_up_until.collect(),
            offers: offers.collect(),
            callbacks: state.callbacks.values().map(|row| (row.id, (row.state.clone(), row.attempts))).collect(),
            last_offer: agents.map(|(key, row)| (key.clone(), row.last_offer)).collect(),
        }
    }

    /// Checks the state after a single-command entry against the dispatch rules, and returns how many offers the entry
    /// made. `freed` is the agent whose wrap-up or pause the command may have ended.
    pub fn check(&self, state: &State, freed: Option<&AgentId>) -> usize {
        let assignments = self.new_assignments(state);
        let now = state.meta.now.0;
        check_one_call_per_agent(state);
        check_queue_positions(state);
        self.check_callback_attempts(state);
        self.check_late_answers(state, freed);
        for assignment in &assignments {
            let row = &state.agents[&assignment.agent];
            assert!(row.signed_in && row.paused.is_none(), "{} was offered a call while paused or signed out", row.id);
            let in_wrap_up = self.wrap_up_until.get(&assignment.agent).is_some_and(|until| *until > now);
            assert!(!in_wrap_up || freed == Some(&row.id), "{} was offered a call in wrap-up", row.id);
        }
        let callers = state.calls.values().filter(|call| needs_agent(call));
        let callbacks = state
            .callbacks
            .values()
            .filter(|row| row.state == CallbackState::Waiting && callbacks_open(state, (&row.tenant, &row.queue)));
        let waiting: Vec<WorkItem<'_>> =
            callers.map(WorkItem::caller).chain(callbacks.map(WorkItem::callback)).collect();
        let free: Vec<AgentKey> = state
            .agents
            .iter()
            .filter(|(_, row)| state.agent_state(row) == AgentState::Ready)
            .map(|(key, _)| key.clone())
            .collect();
        for (n, current) in assignments.iter().enumerate() {
            let rest = &assignments[n..];
            let spec = current.item.spec(state).expect("offered callers have a queue");
            let is_ring_all = spec.strategy == Strategy::RingAll;
            // Ring-all offers of one call count as a single dispatch decision.
            let is_new_decision = !is_ring_all || n == 0 || assignments[n - 1].item.id != current.item.id;
            let candidates: Vec<&AgentKey> =
                free.iter().chain(rest.iter().map(|assignment| &assignment.agent)).collect();
            assert!(
                is_eligible(state, &current.agent, &current.item),
                "{} was offered to {}, who is not eligible",
                current.item.id,
                current.agent.1
            );
            if is_new_decision {
                let others = waiting.iter().copied().chain(rest[1..].iter().map(|assignment| assignment.item));
                for other in others.filter(|other| other.id != current.item.id) {
                    let has_priority = has_precedence(state, &other, &current.item, now);
                    let can_serve = is_eligible(state, &current.agent, &other);
                    assert!(
                        !(has_priority && can_serve),
                        "{} was offered to {} before {}",
                        current.item.id,
                        current.agent.1,
                        other.id
                    );
                }
            }
            if current.item.preferred == Some(&current.agent.1) {
                // Skip the ranking check: after the offer, the row no longer shows whether the caller was reserved for
                // this preferred agent.
                continue;
            }
            let penalty = |agent: &AgentKey| {
                state.agents[agent].memberships.get(current.item.queue).map_or(0, |member| member.penalty)
            };
            let rank = self.rank(state, spec.strategy, &current.agent);
            for other in &candidates {
                let Some(rank) = rank.filter(|_| **other != current.agent) else {
                    continue;
                };
                let other_rank = self.rank(state, spec.strategy, other);
                assert!(
                    other_rank.is_none_or(|other_rank| (penalty(&current.agent), rank, &current.agent)
                        < (penalty(other), other_rank, other))
                        || !is_eligible(state, other, &current.item),
                    "{} was offered to {} before {} by {:?}",
                    current.item.id,
                    current.agent.1,
                    other.1,
                    spec.strategy
                );
            }
        }
        for item in waiting {
            for agent in &free {
                assert!(!is_eligible(state, agent, &item), "{} waits while {} is ready", item.id, agent.1);
            }
        }
        assignments.len()
    }

    /// An agent who answered too late stays reserved until the leg ends, and is then free immediately, with unchanged
    /// counters. The call's CDR does not wait for that leg.
    fn check_late_answers(&self, state: &State, freed: Option<&AgentId>) {
        for (agent, (leg, before)) in &self.late {
            let Some(row) = state.agents.get(agent) else {
                continue;
            };
            let mut legs = state.calls.values().flat_map(|call| &call.legs);
            if !legs.any(|other| other.id == *leg && other.is_live()) {
                assert!(
                    matches!(row.activity, AgentActivity::Idle | AgentActivity::Offered(_)),
                    "{} answered too late and is in state {:?}",
                    agent.1,
                    row.activity
                );
            }
            // Signing out, by command or feature code, resets the counters.
            if freed != Some(&agent.1) && row.signed_in {
                assert_eq!(agent_counters(row), *before, "{} answered too late", agent.1);
            }
        }
        for call in state.calls.values() {
            let live = call.legs.iter().filter(|leg| leg.is_live()).count();
            let is_clearing = matches!(call.stage, Stage::Clearing);
            if is_clearing && live > 0 && live == late_agents(state, call).len() {
                assert!(call.is_cdr_written, "the CDR of {} is delayed by a late answer", call.id);
            }
        }
    }

    /// Callbacks are dialled only within their hours, one attempt at a time. In agent-first mode, the customer is
    /// dialled only after the agent answers.
    fn check_callback_attempts(&self, state: &State) {
        for row in state.callbacks.values() {
            let calls = state.calls.values();
            let active = calls.filter(|call| call.callback == Some(row.id) && !matches!(call.stage, Stage::Clearing));
            assert!(active.count() <= 1, "{} has two concurrent attempts", row.id);
            let before = self.callbacks.get(&row.id);
            let attempts = before.map_or(0, |before| before.1);
            let is_refunded = row.from.extension.is_none() && row.is_dormant() && row.attempts + 1 == attempts;
            assert!(is_refunded || attempts <= row.attempts && row.attempts <= attempts + 1);
            if is_refunded || attempts == row.attempts {
                continue;
            }
            let queue = (&row.tenant, &row.queue);
            assert!(callbacks_open(state, queue), "{} was dialled out of hours", row.id);
            let site = site_of(state, &row.tenant);
            let rule = site.queues[&row.queue].treatment.callback.as_ref();
            if rule.is_some_and(|rule| rule.first == CallbackOrder::Agent) {
                let was_offered = before.is_some_and(|(state, _)| matches!(state, CallbackState::Offered { .. }));
                assert!(was_offered, "{} was dialled before the agent answered", row.id);
            }
        }
    }

    /// The assignments since this snapshot, in order.
    fn new_assignments<'s>(&self, state: &'s State) -> Vec<Assignment<'s>> {
        let mut assignments = Vec::new();
        for call in state.calls.values() {
            let Some(queue_entry) = &call.queue_entry else { continue };
            let before = self.offers.get(&call.id);
            let len_before = assignments.len();
            for offer in &queue_entry.offers {
                let agent = (call.tenant.clone(), offer.agent.clone());
                let activity = &state.agents[&agent].activity;
                assert_eq!(*activity, AgentActivity::Offered(call.id), "{}", offer.agent);
                if before.is_some_and(|before| before.contains(&offer.agent)) {
                    continue;
                }
                let role = LegRole::Agent(offer.agent.clone());
                let legs = call.legs.iter().filter(|leg| leg.role == role && leg.is_live());
                let sequence = legs.map(|leg| leg.id.0).max().expect("an offer rings a phone");
                let item = WorkItem::caller(call);
                assignments.push(Assignment { sequence, item, agent });
            }
            let added = assignments.len() - len_before;
            let spec = WorkItem::caller(call).spec(state);
            let is_ring_all = spec.is_some_and(|queue| queue.strategy == Strategy::RingAll);
            assert!(is_ring_all || added == 0 || queue_entry.offers.len() == 1, "{} has two offers", call.id);
        }
        for row in state.callbacks.values() {
            let (Some(call), Some(agent)) = (row.state.call(), row.state.agent()) else {
                continue;
            };
            let before = self.callbacks.get(&row.id);
            if before.is_some_and(|(before, _)| before.call() == Some(call)) {
                continue;
            }
            let item = WorkItem::callback(row);
            let agent = (row.tenant.clone(), agent.clone());
            assert_eq!(state.agents[&agent].activity, AgentActivity::Offered(call));
            let sequence = call.0;
            assignments.push(Assignment { sequence, item, agent });
        }
        assignments.sort_by_key(|assignment| assignment.sequence);
        assignments
    }

    /// The key by which the strategy ranks agents, lowest first; `None` for a random order.
    fn rank(&self, state: &State, strategy: Strategy, agent: &AgentKey) -> Option<(u64, u64)> {
        let row: &AgentRow = &state.agents[agent];
        let spec = state.site(&agent.0).and_then(|site| site.agents.get(&agent.1));
        let position = spec.map_or(0, |spec| spec.position);
        let last = self.last_offer.get(agent).copied().unwrap_or(0);
        match strategy {
            Strategy::LongestIdle | Strategy::RingAll => Some((row.idle_since.0, 0)),
            Strategy::RoundRobin => Some((last, row.idle_since.0)),
            Strategy::FewestCalls => Some((row.calls, row.idle_since.0)),
            Strategy::LeastTalk => Some((row.talk_ms, row.idle_since.0)),
            Strategy::Linear => Some((u64::from(position), 0)),
            Strategy::Random => None,
        }
    }
}

/// Agents who answered after another agent had won or the caller had hung up, each with their leg.
fn late_agents(state: &State, call: &CallRow) -> Vec<(AgentKey, LegId)> {
    let bridged_leg = match call.stage {
        Stage::Bridged(Bridged { far }) => Some(far),
        Stage::Clearing => None,
        _ => return Vec::new(),
    };
    let mut late = Vec::new();
    for leg in &call.legs {
        if let LegRole::Agent(agent) = &leg.role
            && leg.is_live()
            && leg.answered_at.is_some()
            && Some(leg.id) != bridged_leg
            && call.agent.as_ref() != Some(agent)
        {
            let key = (call.tenant.clone(), agent.clone());
            // In an agent-first callback, an agent who has answered is in the talking state, and is not a late answer.
            let row = state.agents.get(&key);
            if row.is_some_and(|row| row.activity == AgentActivity::Offered(call.id)) {
                late.push((key, leg.id));
            }
        }
    }
    late
}

fn agent_counters(row: &AgentRow) -> AgentCounters {
    (row.missed, row.calls, row.talk_ms)
}

/// Checks that no agent has legs in two calls, and that each agent's activity refers to the call that has their leg.
fn check_one_call_per_agent(state: &State) {
    for call in state.calls.values() {
        for leg in call.legs.iter().filter(|leg| leg.is_live()) {
            let LegRole::Agent(agent) = &leg.role else {
                continue;
            };
            let row = state.agents.get(&(call.tenant.clone(), agent.clone()));
            let activity = row.map(|row| row.activity.clone());
            let is_on_call = matches!(activity, Some(AgentActivity::Offered(activity) | AgentActivity::Talking(activity)) if activity == call.id);
            assert!(is_on_call, "{agent} has a leg of {} but is in state {activity:?}", call.id);
        }
    }
}

/// A caller's position counts the callers and callbacks ahead of it in its queue.
fn check_queue_positions(state: &State) {
    for call in state.calls.values().filter(|call| call.is_waiting()) {
        let item = WorkItem::caller(call);
        let is_ahead = |other: &WorkItem<'_>| {
            (other.tenant, other.queue) == (item.tenant, item.queue)
                && has_precedence(state, other, &item, state.meta.now.0)
        };
        let is_caller_ahead = |other: &&CallRow| other.has_queue_position() && is_ahead(&WorkItem::caller(other));
        let callers = state.calls.values().filter(is_caller_ahead).count();
        let is_callback_ahead = |row: &&CallbackRow| {
            callbacks_open(state, (&row.tenant, &row.queue)) && !row.is_dormant() && is_ahead(&WorkItem::callback(row))
        };
        let callbacks = state.callbacks.values().filter(is_callback_ahead).count();
        let position = u64::try_from(1 + callers + callbacks).ok();
        assert_eq!(state.queue_position(call), position, "queue position of {}", call.id);
    }
}

/// Whether the queue's callback hours are open now.
fn callbacks_open(state: &State, (tenant, queue): (&TenantId, &QueueName)) -> bool {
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
    if let Some(manual) = row.manual_override.filter(|manual| now < manual.until.0) {
        return manual.open;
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
fn needs_agent(call: &CallRow) -> bool {
    let queue_entry = call.queue_entry.as_ref();
    let has_media = call.silent_guest_leg().is_none();
    call.is_waiting()
        && has_media
        && queue_entry.is_some_and(|queue_entry| queue_entry.offers.is_empty() && queue_entry.route_until.is_none())
}

/// Whether the agent matches by skills, queues and teams, given the relaxation steps reached.
fn matches_queue(site: &Site, work_item: &WorkItem<'_>, spec: &QueueSpec, agent: &AgentSpec) -> bool {
    // A callback keeps the relaxation step that its caller had reached, even if the queue now has fewer steps.
    let steps = &spec.relax[..work_item.step.min(spec.relax.len())];
    let mut rule = &spec.skills;
    let mut is_member = agent.queues.contains(work_item.queue);
    for step in steps {
        rule = step.skills.as_ref().unwrap_or(rule);
        is_member |= agent.queues.iter().any(|queue| step.queues.contains(queue));
        is_member |= agent.team.as_ref().is_some_and(|team| step.teams.contains(team));
    }
    assert!(site.queues.contains_key(work_item.queue));
    is_member && rule.matches(&agent.skills)
}

/// Signed in, not paused and reachable.
fn is_on_duty(state: &State, row: &AgentRow) -> bool {
    row.signed_in && row.paused.is_none() && state.agent_state(row) != AgentState::NoPhone
}

/// Whether a free agent may be offered this caller or callback now.
fn is_eligible(state: &State, agent: &AgentKey, work_item: &WorkItem<'_>) -> bool {
    let site = site_of(state, work_item.tenant);
    let Some(spec) = work_item.spec(state) else {
        return false;
    };
    let Some(agent_spec) = site.agents.get(&agent.1).filter(|_| agent.0 == *work_item.tenant) else {
        return false;
    };
    let is_member = |id: &AgentId, candidate: &AgentSpec| {
        let row = state.agents.get(&(work_item.tenant.clone(), id.clone()));
        let is_temporarily_assigned = row.is_some_and(|row| row.temporary_assignments.contains_key(work_item.queue));
        let is_active =
            |queue: &QueueName| row.is_none_or(|row| !row.has_left(queue) && row.queue_pause(queue).is_none());
        let is_admitted = || {
            let mut active = candidate.clone();
            active.queues.retain(is_active);
            spec.admits_agent(work_item.queue, &active, usize::MAX)
        };
        is_active(work_item.queue)
            && (is_temporarily_assigned || matches_queue(site, work_item, spec, candidate) && is_admitted())
    };
    let skill_applies = *work_item.skill != SkillRule::Always
        && work_item.step == 0
        && site.agents.iter().any(|(id, other)| {
            let row = state.agents.get(&(work_item.tenant.clone(), id.clone()));
            work_item.skill.matches(&other.skills)
                && is_member(id, other)
                && row.is_some_and(|row| is_on_duty(state, row))
        });
    let qualifies = |id: &AgentId, candidate: &AgentSpec| {
        is_member(id, candidate) && (!skill_applies || work_item.skill.matches(&candidate.skills))
    };
    if !qualifies(&agent.1, agent_spec) {
        return false;
    }
    if work_item.preferred_only && work_item.preferred != Some(&agent.1) {
        return false;
    }
    let Some(missed) = work_item.skipped.iter().find(|skipped_agent| skipped_agent.agent == agent.1) else {
        return true;
    };
    // An agent who missed a caller is retried only after every other qualified on-duty agent has missed that caller
    // too.
    let all_missed = site.agents.iter().all(|(id, other)| {
        let row = state.agents.get(&(work_item.tenant.clone(), id.clone()));
        let is_working = row.is_some_and(|row| is_on_duty(state, row));
        !is_working || !qualifies(id, other) || work_item.skipped.iter().any(|agent| agent.agent == *id)
    });
    missed.until.is_none() && all_missed
}

/// True when `a` is served before `b`.
fn has_precedence(state: &State, a: &WorkItem<'_>, b: &WorkItem<'_>, now: u64) -> bool {
    let rank = |work_item: &WorkItem<'_>| {
        let spec = work_item.spec(state).expect("a waiting caller is in a queue");
        let waited = now - work_item.since;
        let aged = waited >= spec.age_max_ms;
        let score = i128::from(spec.weight + work_item.priority) * 1_000 + i128::from(waited) * i128::from(spec.slope);
        (aged, if aged { 0 } else { score }, Reverse(work_item.order))
    };
    rank(a) > rank(b)
}
