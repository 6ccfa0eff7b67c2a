//! The supervisor dashboard: queues at risk, the next callers and their wait reasons, agents and calls that need
//! attention, and abandoned callers.
//!
//! Pure functions, like the rest of [`crate::view`]. Customer names are not in the state; the API layer adds them.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};

use strowger_analytics::statistics::rolling::{self, ActiveCallStarts, RollingStats, Span, TenantQueue};
use strowger_api as api;
use strowger_dialplan::party::party;
use strowger_model::acd::abandoned::AbandonedCallerRow;
use strowger_model::acd::agent::{AgentActivity, AgentRow, AgentState};
use strowger_model::call::quality::LiveQuality;
use strowger_model::call::{CallRow, LegRow};
use strowger_model::conversation::Medium;
use strowger_model::ids::{CustomerId, LegId, QueueName};
use strowger_model::limits as core_limits;
use strowger_model::statistics::counters::{Formula, Subject};
use strowger_model::time::TimeMs;
use strowger_planning::erlang::Load;
use strowger_state::State;
use strowger_state::acd::queue_order::LiveWaitReason;

use super::live_snapshot::{AgentSnapshot, LiveSnapshot, committed_state};
use super::{agent_activity, agent_name, oldest_entry, thresholds};
use crate::limits;
use crate::security::access_scope::{AccessScope, ScopedResource};
use crate::view::count;

/// The viewer of a dashboard, with the inputs that are not in the state.
pub struct DashboardViewer<'a> {
    pub scope: &'a AccessScope,
    /// Rolling-window statistics.
    pub recent: &'a RollingStats,
    /// Time of the response.
    pub now: TimeMs,
}

#[derive(Clone, Copy, Debug, Default)]
struct Staff {
    busy: u64,
    paused: u64,
    signed_in: u64,
}

/// The result of one pass over all agents.
#[derive(Default)]
struct AgentSummary {
    /// Counts by state of the agents visible to the viewer.
    visible: BTreeMap<String, u64>,
    /// Counts by state of the agents who serve the viewer's queues, including shared agents that a client cannot see.
    serving: BTreeMap<String, u64>,
    staff: BTreeMap<TenantQueue, Staff>,
    /// Start times of the connected queue calls.
    talk_starts: ActiveCallStarts,
    /// Agents who need attention, worst first.
    notices: Vec<api::DashboardAgent>,
}

/// The dashboard without the callers of a queue, which [`show_queue`] adds.
pub fn dashboard(
    state: &State,
    viewer: &DashboardViewer<'_>,
    snapshot: &LiveSnapshot,
    alarms: Vec<api::Alarm>,
) -> api::Dashboard {
    let visible_queues = rolling::queues(state);
    let visible_queues = visible_queues.filter(|(_, name)| viewer.scope.monitors_queue(name.as_str()));
    let visible_queues: Vec<TenantQueue> = visible_queues.collect();
    let agents = agents(state, viewer, snapshot, &visible_queues);
    let queues = visible_queues.iter().map(|key| {
        let wait_ms = thresholds::longest_wait_ms(state, key, viewer.now);
        let queue = queue(state, viewer, key, &agents, wait_ms);
        (urgency(&queue, wait_ms), queue)
    });
    let mut queues: Vec<(Urgency, api::DashboardQueue)> = queues.collect();
    queues.sort_by(|(a, _), (b, _)| a.cmp(b));
    let queues: Vec<api::DashboardQueue> = queues.into_iter().map(|(_, queue)| queue).collect();
    let is_visible =
        |call: &&CallRow| !call.is_training() && (viewer.scope.is_unrestricted() || viewer.scope.has_call(state, call));
    let suspects = snapshot.stuck.iter().filter_map(|id| state.calls.get(id));
    let stuck = suspects.filter(is_visible).filter_map(|call| stuck_call(state, viewer.now, &snapshot.quality, call));
    let abandoned = state.abandoned_callers.values();
    let abandoned = abandoned.filter(|row| is_listed(viewer, row));
    let site = state.first_site();
    api::Dashboard {
        at: viewer.now.into(),
        timezone: site.map(|row| row.site.timezone.clone()).unwrap_or_default(),
        calls: count(state.calls.values().filter(is_visible).count()),
        total: total(state, viewer, &visible_queues, &queues, &agents),
        agents: agents.visible,
        notices: agents.notices,
        stuck: stuck.take(limits::DASHBOARD_ROWS).collect(),
        abandoned_callers: count(abandoned.count()),
        alarms,
        pause_reasons: super::pause_reasons(state, viewer.scope),
        queues,
        ..api::Dashboard::default()
    }
}

/// Adds the callers and the trend of a queue, whose statistics must be in scope. A team lead gets no callers.
pub fn show_queue(
    state: &State,
    viewer: &DashboardViewer<'_>,
    dashboard: &mut api::Dashboard,
    selected: Option<String>,
) {
    let key = crate::tenant(state).zip(selected.as_deref().map(QueueName::from));
    let next = key
        .as_ref()
        .filter(|key| viewer.scope.has_queue(&key.1))
        .map_or_else(Vec::new, |key| state.callers_in_order(key));
    let callers = next.into_iter().take(limits::DASHBOARD_ROWS);
    dashboard.callers = callers.filter_map(|call| caller(state, viewer, call)).collect();
    dashboard.trend = key.map(|key| viewer.recent.trend(&key, viewer.now, viewer.scope)).unwrap_or_default();
    dashboard.queue = selected;
    // Clients compute elapsed times relative to this.
    dashboard.at = viewer.now.into();
}

fn agents(
    state: &State,
    viewer: &DashboardViewer<'_>,
    snapshot: &LiveSnapshot,
    queues: &[TenantQueue],
) -> AgentSummary {
    let mut summary = AgentSummary::default();
    let teams = viewer.scope.teams();
    let is_team_member = |agent: &AgentSnapshot| teams.is_some_and(|teams| teams.agents.contains(&agent.key.1));
    let counted = snapshot.agents.iter();
    let mut serves: Vec<bool> = counted.map(|agent| viewer.scope.is_unrestricted() || is_team_member(agent)).collect();
    for key in queues {
        let mut staff = Staff::default();
        for &index in snapshot.members.get(key).into_iter().flatten() {
            let agent = &snapshot.agents[index];
            serves[index] = true;
            staff.signed_in += u64::from(agent.signed_in);
            match agent.state {
                AgentState::Paused => staff.paused += 1,
                AgentState::Offered | AgentState::Talking | AgentState::Held | AgentState::WrapUp => staff.busy += 1,
                AgentState::Ready | AgentState::NoPhone | AgentState::SignedOut => {}
            }
        }
        summary.staff.insert(key.clone(), staff);
        summary.talk_starts.extend(snapshot.talk_starts.get(key).map(|starts| (key.clone(), starts.clone())));
    }
    let serving = snapshot.agents.iter().zip(serves);
    let mut agents: Vec<&AgentSnapshot> = serving.filter_map(|(agent, serves)| serves.then_some(agent)).collect();
    let is_visible = |agent: &&AgentSnapshot| viewer.scope.can_view(state, ScopedResource::Agent(agent.key.1.as_str()));
    summary.serving = count_by_state(&agents);
    if viewer.scope.is_client_scope() || teams.is_some() {
        agents.retain(is_visible);
    }
    summary.visible = count_by_state(&agents);
    agents.retain(|agent| agent.attention.is_some());
    agents.sort_by_key(|agent| agent.attention);
    let rows = agents.into_iter().filter(is_visible).filter_map(|agent| state.agents.get(&agent.key));
    summary.notices =
        rows.filter_map(|row| agent_notice(state, viewer.now, row)).take(limits::DASHBOARD_ROWS).collect();
    summary
}

fn count_by_state(agents: &[&AgentSnapshot]) -> BTreeMap<String, u64> {
    let counts = AgentState::ALL.map(|state| {
        let agents = agents.iter().filter(|agent| agent.state == state);
        (state.as_str().to_owned(), count(agents.count()))
    });
    BTreeMap::from(counts)
}

/// The queue of an agent's connected call, and when the call was answered.
pub(super) fn queue_talk_start(state: &State, agent: &AgentRow) -> Option<(TenantQueue, TimeMs)> {
    let AgentActivity::Talking(call) = &agent.activity else {
        return None;
    };
    let call = state.calls.get(call);
    let call = call.filter(|_| agent_activity::is_on_queue_call(state, agent))?;
    let queue = call.queue_entry.as_ref()?.queue.clone();
    Some(((call.tenant.clone(), queue), call.answered_at?))
}

fn queue_call<'s>(state: &'s State, agent: &AgentRow) -> Option<&'s CallRow> {
    match &agent.activity {
        AgentActivity::Offered(call) | AgentActivity::Talking(call) => state.calls.get(call),
        AgentActivity::Idle | AgentActivity::WrapUp(_) => None,
    }
}

/// Why an agent needs attention: the rank (lowest first), the issue and its time limit.
pub(super) fn attention(
    state: &State,
    now: TimeMs,
    agent: &AgentRow,
    agent_state: AgentState,
) -> Option<(u8, &'static str, Option<u64>)> {
    if agent_state == AgentState::SignedOut {
        return None;
    }
    let call = queue_call(state, agent);
    let held_since = call.and_then(|call| state.overdue_hold(call, now));
    let held_since = held_since.filter(|(holder, _)| **holder == agent.id);
    let talk_ms = now.since(agent.since);
    let aht_ms = (agent_state == AgentState::Talking && talk_ms > limits::LONG_CALL_MS)
        .then(|| queue_aht_ms(state, agent))
        .flatten();
    let is_long = talk_ms > limits::LONG_CALL_MS.max(aht_ms.unwrap_or(0).saturating_mul(3));
    let reason = agent.paused.as_deref();
    let help = agent.desktop.help.as_ref();
    Some(if help.is_some() {
        (0, "help", None)
    } else if held_since.is_some() {
        (1, "hold", None)
    } else if agent_state == AgentState::Paused && agent.overdue {
        let spec = reason.and_then(|reason| state.site(&agent.tenant)?.pause(reason));
        (0, "pause_over", spec.and_then(|pause| pause.limit_ms))
    } else if agent_state == AgentState::Paused && agent.paused_by_misses() {
        (0, "missed", None)
    } else if agent_state == AgentState::NoPhone {
        (2, "no_phone", None)
    } else if agent_state == AgentState::Talking && is_long && !agent.inbox.blocks_calls() {
        (3, "long_talk", aht_ms)
    } else if agent_state == AgentState::Paused {
        (4, "paused", None)
    } else if !agent.signed_in {
        (5, "sign_out_follows", None)
    } else if agent.next_pause().is_some() {
        (5, "pause_follows", None)
    } else {
        return None;
    })
}

fn agent_notice(state: &State, now: TimeMs, agent: &AgentRow) -> Option<api::DashboardAgent> {
    let agent_state = committed_state(state, agent);
    let (rank, issue, limit_ms) = attention(state, now, agent, agent_state)?;
    let (site, call) = (state.site(&agent.tenant), queue_call(state, agent));
    Some(api::DashboardAgent {
        id: agent.id.to_string(),
        name: site.and_then(|site| agent_name(site, &agent.id)),
        state: agent_state.as_str().to_owned(),
        since_at: agent.since.into(),
        issue: issue.to_owned(),
        reason: match (&agent.desktop.help, agent_state) {
            (Some(help), _) => Some(help.text.clone()).filter(|text| !text.is_empty()),
            (None, AgentState::NoPhone) => Some(strowger_api::reword(&state.no_phone_reason(agent))),
            (None, _) => agent.paused.clone(),
        },
        limit_ms,
        is_urgent: rank < 4,
        call: call.map(|call| call.id.into()),
    })
}

/// The AHT of the queue that the agent is serving, including hold and wrap-up.
fn queue_aht_ms(state: &State, agent: &AgentRow) -> Option<u64> {
    let queue = Subject::Queue(agent.serving.clone()?);
    let row = state.stats.get(&(agent.tenant.clone(), queue))?;
    row.counters.aht_ms()
}

fn queue(
    state: &State,
    viewer: &DashboardViewer<'_>,
    key: &TenantQueue,
    agents: &AgentSummary,
    wait_ms: u64,
) -> api::DashboardQueue {
    let keys = std::slice::from_ref(key);
    let service = |span| viewer.recent.service_stats(state, keys, span, viewer.now, &agents.talk_starts, viewer.scope);
    let staff = agents.staff.get(key).copied().unwrap_or_default();
    let spec = state.site(&key.0).and_then(|site| site.queues.get(&key.1));
    let percent = spec.and_then(|spec| spec.sl_percent);
    let mut queue = api::DashboardQueue {
        name: key.1.to_string(),
        waiting: state.waiting_count(key),
        ringing: ringing(state, key),
        waiting_since_at: oldest_entry(state, key).map(Into::into),
        free: count(state.free_agents(key)),
        busy: staff.busy,
        paused: staff.paused,
        signed_in: staff.signed_in,
        today: service(Span::Today),
        half_hour: service(Span::HalfHour),
        sl_formula: spec.map_or("", |spec| spec.sl_formula.as_str()).to_owned(),
        sl_target_ms: spec.map(|spec| spec.sl_ms),
        sl_goal_permille: Some(percent.unwrap_or(core_limits::SL_PERCENT) * 10),
        chats: count(state.conversations_waiting(key, Medium::Chat)),
        chats_since_at: state.chats_waiting_since(key).map(Into::into),
        ..api::DashboardQueue::default()
    };
    let limit = spec.map(|spec| spec.thresholds).unwrap_or_default();
    let breached = thresholds::breaches(limit, queue.all_waiting(), wait_ms, queue.half_hour.as_ref());
    queue.breaches = breached.into_iter().map(|(name, _)| name.to_owned()).collect();
    queue.missing_agents = missing_agents(&queue);
    queue
}

/// The number of a queue's callers who already have an agent: the phone is ringing, or the whisper announcement is
/// playing.
fn ringing(state: &State, key: &TenantQueue) -> u64 {
    let has_no_offer = |call: &&CallRow| {
        let queue_entry = call.queue_entry.as_ref();
        queue_entry.is_none_or(|queue_entry| queue_entry.offers.is_empty())
    };
    let unoffered = count(state.waiting_calls(key).filter(has_no_offer).count());
    state.waiting_count(key).saturating_sub(unoffered)
}

fn is_below_goal(queue: &api::DashboardQueue) -> bool {
    let level = queue.half_hour.as_ref().and_then(|service| service.sl_permille);
    level.zip(queue.sl_goal_permille).is_some_and(|(level, goal)| level < goal)
}

/// A queue's sort key on the dashboard; lower is more urgent.
type Urgency = (Reverse<bool>, Reverse<u64>, Reverse<u64>, Reverse<bool>, Reverse<bool>, String);

/// Ranks a queue by: a breach or no available agent, the longest wait (`wait_ms`) relative to the target, the number
/// waiting, a missed goal, and recent traffic.
fn urgency(queue: &api::DashboardQueue, wait_ms: u64) -> Urgency {
    let target_ms = queue.sl_target_ms.unwrap_or(0).max(1_000);
    // Quantised to quarters of the target, so that similar queues do not keep swapping positions.
    let lateness = wait_ms.saturating_mul(4) / target_ms;
    (
        Reverse(!queue.breaches.is_empty() || (queue.waiting > queue.ringing && queue.free == 0)),
        Reverse(lateness),
        Reverse(queue.all_waiting()),
        Reverse(is_below_goal(queue)),
        Reverse(queue.half_hour.as_ref().is_some_and(|recent| recent.offered > 0)),
        queue.name.clone(),
    )
}

fn missing_agents(queue: &api::DashboardQueue) -> Option<u64> {
    let half_hour = queue.half_hour.as_ref()?;
    let is_assessed = half_hour.offered >= limits::SAMPLE_CALLS_MIN && is_below_goal(queue);
    let today = queue.today.as_ref().and_then(|today| today.aht_ms);
    let handling_ms = half_hour.aht_ms.or(today).filter(|_| is_assessed)?;
    let to_f64 = |number: u64| f64::from(u32::try_from(number).unwrap_or(u32::MAX));
    let load = Load {
        calls_per_s: to_f64(half_hour.offered) / 1_800.0,
        handling_s: to_f64(handling_ms) / 1_000.0,
        target_s: to_f64(queue.sl_target_ms?) / 1_000.0,
        patience_s: None,
    };
    let needed = load.required_service(to_f64(queue.sl_goal_permille?) / 1_000.0)?;
    let missing = u64::from(needed.agents).saturating_sub(queue.free + queue.busy);
    (missing > 0).then_some(missing)
}

/// Totals over all queues. Targets and goals are set only if all queues share them.
fn total(
    state: &State,
    viewer: &DashboardViewer<'_>,
    keys: &[TenantQueue],
    queues: &[api::DashboardQueue],
    agents: &AgentSummary,
) -> api::DashboardQueue {
    let service = |span| viewer.recent.service_stats(state, keys, span, viewer.now, &agents.talk_starts, viewer.scope);
    let shared = |field: fn(&api::DashboardQueue) -> Option<u64>| {
        let first = field(queues.first()?)?;
        let is_shared = queues.iter().all(|queue| field(queue) == Some(first));
        is_shared.then_some(first)
    };
    let count_in = |state: AgentState| {
        let count = agents.serving.get(state.as_str());
        count.copied().unwrap_or(0)
    };
    let busy = [AgentState::Offered, AgentState::Talking, AgentState::Held, AgentState::WrapUp];
    let (paused, no_phone) = (count_in(AgentState::Paused), count_in(AgentState::NoPhone));
    let ready = count_in(AgentState::Ready);
    let busy: u64 = busy.map(count_in).iter().sum();
    // Report no free agents while any queue is starved: agents who are free for other queues cannot take its callers.
    let is_starved = queues.iter().any(|queue| queue.waiting > queue.ringing && queue.free == 0);
    let formula = queues.first().map_or("", |queue| queue.sl_formula.as_str());
    let is_same_formula = queues.iter().all(|queue| queue.sl_formula == formula);
    api::DashboardQueue {
        waiting: queues.iter().map(|queue| queue.waiting).sum(),
        ringing: queues.iter().map(|queue| queue.ringing).sum(),
        waiting_since_at: queues.iter().filter_map(|queue| queue.waiting_since_at.clone()).min(),
        free: if is_starved { 0 } else { ready },
        busy,
        paused,
        signed_in: ready + busy + paused + no_phone,
        today: service(Span::Today),
        half_hour: service(Span::HalfHour),
        sl_formula: match is_same_formula {
            true => formula.to_owned(),
            false => Formula::default().as_str().to_owned(),
        },
        sl_target_ms: shared(|queue| queue.sl_target_ms),
        sl_goal_permille: shared(|queue| queue.sl_goal_permille),
        chats: queues.iter().map(|queue| queue.chats).sum(),
        chats_since_at: queues.iter().filter_map(|queue| queue.chats_since_at.clone()).min(),
        ..api::DashboardQueue::default()
    }
}

fn caller_id_name(call: &CallRow) -> Option<String> {
    Some(call.from.display.clone()).filter(|name| !name.is_empty())
}

fn caller(state: &State, viewer: &DashboardViewer<'_>, call: &CallRow) -> Option<api::DashboardCaller> {
    let queue_entry = call.queue_entry.as_ref()?;
    let wait_reason = state.live_wait_reason(call)?;
    let (agent, agent_state) = match wait_reason {
        LiveWaitReason::Ringing(agent) => (Some(agent), None),
        LiveWaitReason::Reserved(agent, agent_state)
            if viewer.scope.can_view(state, ScopedResource::Agent(agent.as_str())) =>
        {
            (Some(agent), Some(agent_state.as_str().to_owned()))
        }
        LiveWaitReason::Reserved(..)
        | LiveWaitReason::Unstaffed
        | LiveWaitReason::AllBusy
        | LiveWaitReason::Skills
        | LiveWaitReason::Missed
        | LiveWaitReason::Turn
        | LiveWaitReason::SilentGuest => (None, None),
    };
    let is_same = |row: &&AbandonedCallerRow| {
        let is_customer = call.customer.is_some() && row.customer == call.customer;
        row.tenant == call.tenant && row.client == call.client && (is_customer || row.from.number == call.from.number)
    };
    let abandoned = state.abandoned_callers.values().find(is_same);
    Some(api::DashboardCaller {
        call: call.id.into(),
        from: call.from.number.clone(),
        name: caller_id_name(call),
        customer: call.customer.as_ref().map(Into::into),
        tier: None,
        priority: queue_entry.base_priority(),
        since_at: queue_entry.entered_at.into(),
        wait_reason: wait_reason.as_str().to_owned(),
        agent: agent.map(ToString::to_string),
        agent_state,
        abandoned_calls: abandoned.map_or(0, |row| u64::from(row.times)),
    })
}

/// Why a call looks stuck, if it does.
pub(super) fn stuck_call(
    state: &State,
    now: TimeMs,
    quality: &HashMap<LegId, LiveQuality>,
    call: &CallRow,
) -> Option<api::DashboardCall> {
    let name = |leg: &LegRow| party(&call.from.number, &leg.role);
    let mut live = call.legs.iter().filter(|leg| leg.is_live());
    let silent = live.find_map(|leg| {
        let leg_quality = quality.get(&leg.id)?;
        let since = now.before(leg_quality.cumulative.silent_ms);
        if leg_quality.is_silent {
            Some(("no_sound_from", Some(name(leg)), Some(since)))
        } else if leg_quality.receives_nothing {
            Some(("no_sound_to", Some(name(leg)), None))
        } else {
            None
        }
    });
    let held = call.held_since.filter(|since| {
        let is_answered = call.answered_at.is_some() && call.ending.is_none();
        is_answered && now.since(*since) >= core_limits::HOLD_MAX_MS
    });
    let held = held.map(|since| ("hold", None, Some(since)));
    let (issue, party, since) = silent.or(held)?;
    let (from, name, customer) = match state.changed_endpoints(call).from {
        Some(end) => {
            let party = super::agent_activity::party_at(call, end);
            (party.number, party.name, party.customer)
        }
        None => {
            let customer = call.customer.as_ref().map(Into::into);
            (call.from.number.clone(), caller_id_name(call), customer)
        }
    };
    Some(api::DashboardCall {
        call: call.id.into(),
        from,
        name,
        customer,
        agent: call.agent.as_ref().map(ToString::to_string),
        issue: issue.to_owned(),
        party,
        since_at: since.map(Into::into),
    })
}

fn is_listed(viewer: &DashboardViewer<'_>, row: &AbandonedCallerRow) -> bool {
    let is_retained = viewer.now.since(row.last_at) <= core_limits::ABANDONED_RETENTION_MS;
    is_retained && viewer.scope.can_view_abandoned(row)
}

/// Abandoned callers who have not been reached since, most recent first. Those who are on a connected call are omitted.
pub fn abandoned_callers(state: &State, viewer: &DashboardViewer<'_>) -> Vec<api::AbandonedCaller> {
    let mut numbers: HashMap<&str, &CallRow> = HashMap::new();
    let mut customers: HashMap<&CustomerId, &CallRow> = HashMap::new();
    for call in state.calls.values().filter(|call| call.ending.is_none()) {
        numbers.insert(call.from.number.as_str(), call);
        numbers.insert(call.to.as_str(), call);
        if let Some(customer) = &call.customer {
            customers.insert(customer, call);
        }
    }
    let rows = state.abandoned_callers.values();
    let rows = rows.filter(|row| is_listed(viewer, row));
    let listed = rows.filter_map(|row| {
        let dial = state.abandoned_dial_string(row);
        let live_call = row.customer.as_ref().and_then(|live_call| customers.get(live_call));
        let live_call = live_call.or_else(|| numbers.get(row.from.number.as_str()));
        let live_call = live_call.or_else(|| numbers.get(dial.as_deref()?));
        let live_call = live_call.filter(|call| {
            let queue = call.queue_entry.as_ref().map(|queue_entry| &queue_entry.queue);
            row.is_resolved_by(call.client.as_ref(), queue)
        });
        if live_call.is_some_and(|call| call.answered_at.is_some()) {
            return None;
        }
        let is_hidden = |call: &CallRow| !viewer.scope.can_view(state, ScopedResource::Call(&call.id.to_string()));
        let live_call = live_call.filter(|call| !is_hidden(call));
        let live = live_call.map(|call| if call.is_waiting() { "waits" } else { "called" });
        let callback = state.callback_of_abandoned(row);
        let caller = api::AbandonedCaller {
            id: row.id.into(),
            queue: row.queue.to_string(),
            from: row.from.number.clone(),
            name: Some(row.from.display.clone()).filter(|name| !name.is_empty()),
            customer: row.customer.as_ref().map(Into::into),
            abandoned_calls: u64::from(row.times),
            waited_ms: row.waited_ms,
            since_at: row.since.into(),
            last_at: row.last_at.into(),
            last_call: row.last_call.map(Into::into),
            dial,
            callback: callback.map(Into::into),
            no_callback: state.callback_blocker(row).map(str::to_owned),
            call: live_call.map(|call| call.id.into()),
            live: live.map(str::to_owned),
        };
        Some((row.last_at, caller))
    });
    let mut listed: Vec<(TimeMs, api::AbandonedCaller)> = listed.collect();
    listed.sort_by_key(|(last_at, _)| Reverse(*last_at));
    listed.into_iter().map(|(_, row)| row).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn starved_queue_with_longest_wait_ranks_first() {
        let queue = |name: &str, waiting, free| api::DashboardQueue {
            name: name.to_owned(),
            waiting,
            free,
            sl_target_ms: Some(20_000),
            sl_goal_permille: Some(800),
            half_hour: Some(api::DashboardStats {
                sl_permille: Some(if name == "main" { 500 } else { 900 }),
                offered: u64::from(name != "idle"),
                ..api::DashboardStats::default()
            }),
            ..api::DashboardQueue::default()
        };
        let mut queues = [
            (queue("idle", 0, 0), 0),
            (queue("quiet", 0, 5), 0),
            (queue("main", 1, 0), 5_000),
            (queue("served", 9, 2), 90_000),
            (queue("few", 2, 0), 14_500),
            (queue("投诉", 13, 0), 14_000),
        ];
        queues.sort_by_cached_key(|(queue, wait_ms)| urgency(queue, *wait_ms));
        let names = queues.each_ref().map(|(queue, _)| queue.name.as_str());
        assert_eq!(names, ["投诉", "few", "main", "served", "quiet", "idle"]);
    }

    #[test]
    fn agents_free_for_other_queues_do_not_count_while_callers_wait() {
        let (scope, recent) = (AccessScope::default(), RollingStats::default());
        let viewer = DashboardViewer { scope: &scope, recent: &recent, now: TimeMs(0) };
        let queue = |waiting, free| api::DashboardQueue { waiting, free, ..api::DashboardQueue::default() };
        let agents = AgentSummary { serving: BTreeMap::from([("ready".to_owned(), 5)]), ..AgentSummary::default() };
        let all_ringing = api::DashboardQueue { ringing: 2, ..queue(2, 0) };
        for (busy, other, free) in [
            (queue(2, 0), queue(0, 5), 0),
            (queue(2, 0), queue(1, 5), 0),
            (queue(2, 1), queue(0, 5), 5),
            (queue(0, 0), queue(0, 5), 5),
            (all_ringing, queue(0, 5), 5),
        ] {
            let queues = [busy, other];
            let total = total(&State::default(), &viewer, &[], &queues, &agents);
            assert_eq!((total.free, total.signed_in), (free, 5), "{queues:?}");
        }
    }
}
