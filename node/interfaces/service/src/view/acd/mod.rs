//! Views of agents, queues, callbacks and routing decisions.

pub(crate) mod agent_activity;
pub(crate) mod agent_names;
pub mod dashboard;
pub mod live_snapshot;
pub mod outages;
pub(crate) mod thresholds;

pub use self::agent_activity::is_outbound_call;

use std::collections::BTreeMap;

use strowger_analytics::statistics::StatsGrouping;
use strowger_api as api;
use strowger_model::acd::agent::{AgentRow, AgentState};
use strowger_model::acd::callback::CallbackState;
use strowger_model::acd::explanation::RoutingExplanation;
use strowger_model::conversation::Medium;
use strowger_model::ids::{AgentId, QueueName, SkillName, TenantKey};
use strowger_model::operations::restore_hold::HeldWork;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_state::State;

use super::count;
use super::pbx::registrations_count;
use crate::security::access_scope::{AccessScope, ScopedResource};

/// The overview within a scope. The caller supplies `alarms`.
pub fn overview(state: &State, now: TimeMs, alarms: Vec<api::Alarm>, scope: &AccessScope) -> api::Overview {
    let mut queues = queues(state, now);
    queues.retain(|queue| scope.monitors_queue(&queue.name));
    let mut stats = strowger_analytics::statistics::live_for(state, StatsGrouping::Queue, now, scope);
    stats.retain(|stats| scope.can_view_stats(state, StatsGrouping::Queue, &stats.name));
    let calls = state.calls.keys();
    let calls =
        calls.filter(|id| scope.is_unrestricted() || scope.can_view(state, ScopedResource::Call(&id.to_string())));
    let mut agents: BTreeMap<String, u64> =
        AgentState::ALL.iter().map(|state| (state.as_str().to_owned(), 0)).collect();
    let rows = state.agents.values();
    for agent in rows.filter(|row| scope.can_view(state, ScopedResource::Agent(row.id.as_str()))) {
        *agents.entry(agent_activity::display_state(state, agent).as_str().to_owned()).or_default() += 1;
    }
    api::Overview {
        at: now.into(),
        calls: count(calls.count()),
        registrations: if scope.is_unrestricted() { registrations_count(state) } else { 0 },
        waiting: queues.iter().map(|queue| queue.waiting).sum(),
        longest_wait_ms: queues.iter().map(|queue| queue.longest_wait_ms).max().unwrap_or(0),
        agents,
        stats,
        total: Box::new(strowger_analytics::statistics::total(state, now, scope, |subject| {
            scope.can_view_subject(state, subject)
        })),
        alarms,
        pause_reasons: pause_reasons(state, scope),
    }
}

/// The distinct pause reasons. Hidden from clients.
fn pause_reasons(state: &State, scope: &AccessScope) -> Vec<String> {
    let sites = state.sites.values().filter(|_| !scope.is_client_scope());
    let pauses = sites.flat_map(|row| &row.site.pauses);
    let mut reasons: Vec<String> = Vec::new();
    for pause in pauses {
        if !reasons.contains(&pause.reason) {
            reasons.push(pause.reason.clone());
        }
    }
    reasons
}

fn time_by_state(row: &AgentRow, now: TimeMs) -> BTreeMap<String, u64> {
    let times = row.times_at(now);
    let states = AgentState::ALL.into_iter();
    states
        .filter(|state| *state != AgentState::SignedOut)
        .map(|state| (format!("{}_ms", state.as_str()), times.get(state.slot()).copied()))
        .filter_map(|(key, time)| Some((key, time?)))
        .collect()
}

fn skill_levels(skills: &BTreeMap<SkillName, u8>) -> BTreeMap<String, u8> {
    let skills = skills.iter();
    skills.map(|(skill, level)| (skill.to_string(), *level)).collect()
}

/// True if one of the agent's queues has a web chat that the agent has capacity for.
fn serves_chat(state: &State, row: &AgentRow) -> bool {
    let Some(site) = state.site(&row.tenant) else {
        return false;
    };
    let spec = site.agents.get(&row.id);
    let mut chats = site.accounts.iter().filter(|(id, _)| id.medium() == Medium::Chat);
    spec.is_some_and(|spec| spec.capacity_for(Medium::Chat) > 0)
        && chats.any(|(_, chat)| row.staffed_queues(spec).any(|queue| *queue == chat.queue))
}

pub fn agent(state: &State, row: &AgentRow) -> api::Agent {
    // Times are counted up to the log time, so that every node shows the same values.
    let now = state.meta.now;
    let display_state = agent_activity::display_state(state, row);
    let spec = state.site(&row.tenant).and_then(|site| site.agents.get(&row.id));
    let call = state.current_call_of(row);
    let reason = match display_state {
        AgentState::Paused => state.not_ready_reason(row),
        AgentState::NoPhone => Some(strowger_api::reword(&state.no_phone_reason(row))),
        _ => row.next_pause().map(|next| format!("then pause: {next}")),
    };
    api::Agent {
        id: row.id.to_string(),
        extension: row.extension.as_ref().map(ToString::to_string),
        state: display_state.as_str().to_owned(),
        reason,
        next_pause: row.next_pause().map(str::to_owned),
        next_sign_out: !row.signed_in && display_state != AgentState::SignedOut,
        name: state.site(&row.tenant).and_then(|site| agent_name(site, &row.id)),
        since_at: row.since.into(),
        calls: row.calls,
        talk_ms: row.talk_ms,
        times: time_by_state(row, now),
        signed_in_ms: row.work_ms_at(now),
        team: spec.and_then(|spec| Some(spec.team.as_ref()?.to_string())),
        skills: spec.map(|spec| skill_levels(&spec.skills)).unwrap_or_default(),
        call: call.map(|call| call.id.into()),
        with: call.and_then(|call| agent_activity::remote_party(state, call, row)),
        chats: row.inbox.load(Medium::Chat) as u64,
        inbox_connected: serves_chat(state, row).then(|| state.has_inbox_for(row, Medium::Chat)),
        no_desktop: false,
        queues: row.queues(spec).map(ToString::to_string).collect(),
        memberships: row
            .memberships
            .iter()
            .filter(|(_, member)| !member.is_active() || member.penalty > 0)
            .map(|(queue, member)| {
                let membership = api::QueueMembership {
                    joined: !member.has_left,
                    paused: member.paused.clone(),
                    penalty: member.penalty,
                };
                (queue.to_string(), membership)
            })
            .collect(),
        temporary_assignments: row
            .temporary_assignments
            .iter()
            .map(|(queue, until)| (queue.to_string(), until.rfc3339()))
            .collect(),
    }
}

/// An agent's display name, or else that of their extension.
pub fn agent_name(site: &Site, agent: &AgentId) -> Option<String> {
    site.agent_name(agent)
}

/// Queues with their live statistics.
pub fn queues(state: &State, now: TimeMs) -> Vec<api::Queue> {
    let mut signed_in = BTreeMap::<_, usize>::new();
    for agent in state.agents.values().filter(|agent| agent.signed_in) {
        let Some(spec) = state.site(&agent.tenant).and_then(|site| site.agents.get(&agent.id)) else {
            continue;
        };
        for queue in agent.queues(Some(spec)).filter(|queue| !agent.has_left(queue)) {
            *signed_in.entry((&agent.tenant, queue)).or_default() += 1;
        }
    }
    let sites = state.sites.iter();
    sites
        .flat_map(|(tenant, row)| row.site.queues.iter().map(move |queue| (tenant, queue)))
        .map(|(tenant, (name, spec))| {
            let key = (tenant.clone(), name.clone());
            let oldest = oldest_entry(state, &key);
            api::Queue {
                name: name.to_string(),
                strategy: spec.strategy.as_str().to_owned(),
                waiting: count(state.waiting_calls(&key).count()),
                longest_wait_ms: oldest.map_or(0, |entered| now.since(entered)),
                agents_ready: count(state.free_agents(&key)),
                agents_signed_in: count(signed_in.get(&(tenant, name)).copied().unwrap_or(0)),
                owner: spec.owner.clone().filter(|owner| !owner.trim().is_empty()),
            }
        })
        .collect()
}

/// When the longest-waiting caller entered the queue.
pub(super) fn oldest_entry(state: &State, key: &TenantKey<QueueName>) -> Option<TimeMs> {
    state.waiting_calls(key).filter_map(|call| Some(call.queue_entry.as_ref()?.entered_at)).min()
}

pub fn explanation(row: &RoutingExplanation) -> api::Explanation {
    let names = |agents: &[AgentId]| agents.iter().map(ToString::to_string).collect();
    api::Explanation {
        missed: Vec::new(),
        call: row.call.to_string(),
        index: row.index,
        at: row.at.into(),
        queue: row.queue.to_string(),
        strategy: if row.is_scored { "scores" } else { row.strategy.as_str() }.to_owned(),
        relax_step: u64::from(row.step),
        winners: names(&row.winners),
        waited_ms: row.waited_ms,
        score_milli: row.score,
        weight: row.weight,
        priority: row.priority,
        aged: row.aged,
        preferred: row.is_reserved,
        candidates: row
            .candidates
            .iter()
            .map(|agent| api::EligibleAgent {
                agent: agent.agent.to_string(),
                idle_ms: agent.idle_ms,
                calls: agent.calls,
                talk_ms: agent.talk_ms,
                last_offer: agent.last_offer,
            })
            .collect(),
        excluded: row
            .excluded
            .iter()
            .map(|(agent, reason)| api::ExcludedAgent { agent: agent.to_string(), reason: reason.as_str().to_owned() })
            .collect(),
        total_candidates: u64::from(row.counts.candidates),
        members: u64::from(row.counts.members),
        working: u64::from(row.counts.working),
        unqualified: u64::from(row.counts.unskilled),
    }
}

/// Open callbacks, in the order in which they were requested.
pub fn callbacks(state: &State) -> Vec<api::Callback> {
    let rows = state.callbacks.values();
    rows.map(|row| {
        let queue = (row.tenant.clone(), row.queue.clone());
        let closed = row.state == CallbackState::Waiting && !state.is_callback_window_open(&queue);
        let is_held = state.meta.restore_hold.covers(&HeldWork::Callbacks, row.id.index());
        let next_at = match &row.state {
            _ if is_held => None,
            CallbackState::RetryWait { until } => Some(*until),
            _ if closed => state.callbacks_resume_at(&queue),
            _ => None,
        };
        api::Callback {
            id: row.id.into(),
            queue: row.queue.to_string(),
            number: row.from.number.clone(),
            name: Some(row.from.display.clone()).filter(|name| !name.is_empty()),
            to: row.to.clone(),
            state: if closed { "closed" } else { row.state.as_str() }.to_owned(),
            requested_at: row.requested_at.into(),
            since: row.since.into(),
            attempts: u64::from(row.attempts),
            next_at: next_at.map(Into::into),
            call: row.state.call().map(Into::into),
            agent: row.state.agent().map(ToString::to_string),
            customer: row.customer.as_ref().map(Into::into),
        }
    })
    .collect()
}
