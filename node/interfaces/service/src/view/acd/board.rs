//! The supervisor dashboard: queues at risk, the next callers and their wait reasons, agents and calls that need
//! attention, and abandoned callers.
//!
//! Pure functions, like the rest of [`crate::view`]. Customer names are not in the state; the API layer adds them.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};

use strowger_analytics::statistics::rolling::{self, ActiveTalkStarts, RollingStats, Span, TenantQueue};
use strowger_api as api;
use strowger_dialplan::party::party;
use strowger_model::acd::abandoned::AbandonedCallerRow;
use strowger_model::acd::agent::{AgentActivity, AgentRow, AgentState};
use strowger_model::call::quality::LiveQuality;
use strowger_model::call::{CallRow, LegRow};
use strowger_model::conversation::Medium;
use strowger_model::ids::{CustomerId, LegId, QueueName};
use strowger_model::limits as core_limits;
use strowger_model::statistics::tally::{Formula, Subject};
use strowger_model::time::TimeMs;
use strowger_planning::erlang::Load;
use strowger_state::State;
use strowger_state::acd::queue_order::LiveWaitReason;

use super::census::{Census, CountedAgent, committed_state};
use super::{agent_activity, agent_name, oldest_entry, thresholds};
use crate::limits;
use crate::security::access_scope::{AccessScope, ScopedResource};
use crate::view::count;

/// The viewer of a dashboard, with the inputs that are not in the state.
pub struct BoardViewer<'a> {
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
struct Agents {
    /// Counts by state of the agents visible to the viewer.
    seen: BTreeMap<String, u64>,
    /// Counts by state of the agents who serve the viewer's queues, including shared agents that a client cannot see.
    serving: BTreeMap<String, u64>,
    staff: BTreeMap<TenantQueue, Staff>,
    /// Start times of the connected queue calls.
    talks: ActiveTalkStarts,
    /// Agents who need attention, worst first.
    notices: Vec<api::BoardAgent>,
}

/// The dashboard without the callers of a queue, which [`show_queue`] adds.
pub fn board(state: &State, by: &BoardViewer<'_>, census: &Census, alarms: Vec<api::Alarm>) -> api::Board {
    let seen = rolling::queues(state);
    let seen = seen.filter(|(_, name)| by.scope.monitors_queue(name.as_str()));
    let seen: Vec<TenantQueue> = seen.collect();
    let agents = agents(state, by, census, &seen);
    let queues = seen.iter().map(|key| {
        let waits_ms = thresholds::longest_wait_ms(state, key, by.now);
        let queue = queue(state, by, key, &agents, waits_ms);
        (danger(&queue, waits_ms), queue)
    });
    let mut queues: Vec<(Danger, api::BoardQueue)> = queues.collect();
    queues.sort_by(|(one, _), (other, _)| one.cmp(other));
    let queues: Vec<api::BoardQueue> = queues.into_iter().map(|(_, queue)| queue).collect();
    let is_visible =
        |call: &&CallRow| !call.is_training() && (by.scope.is_unrestricted() || by.scope.has_call(state, call));
    let suspects = census.stuck.iter().filter_map(|id| state.calls.get(id));
    let stuck = suspects.filter(is_visible).filter_map(|call| stuck(state, by.now, &census.sounds, call));
    let unreached = state.unreached.values();
    let unreached = unreached.filter(|row| is_seen(by, row));
    let zone = state.first_site();
    api::Board {
        at: by.now.into(),
        timezone: zone.map(|row| row.site.timezone.clone()).unwrap_or_default(),
        calls: count(state.calls.values().filter(is_visible).count()),
        total: total(state, by, &seen, &queues, &agents),
        agents: agents.seen,
        notices: agents.notices,
        stuck: stuck.take(limits::BOARD_ROWS).collect(),
        unreached: count(unreached.count()),
        alarms,
        pause_reasons: super::pause_reasons(state, by.scope),
        queues,
        ..api::Board::default()
    }
}

/// Adds the callers and the trend of a queue, whose statistics must be in scope. A team lead gets no callers.
pub fn show_queue(state: &State, by: &BoardViewer<'_>, board: &mut api::Board, shown: Option<String>) {
    let key = crate::tenant(state).zip(shown.as_deref().map(QueueName::from));
    let next =
        key.as_ref().filter(|key| by.scope.has_queue(&key.1)).map_or_else(Vec::new, |key| state.callers_in_order(key));
    let callers = next.into_iter().take(limits::BOARD_ROWS);
    board.callers = callers.filter_map(|call| caller(state, by, call)).collect();
    board.trend = key.map(|key| by.recent.trend(&key, by.now, by.scope)).unwrap_or_default();
    board.queue = shown;
    // Clients compute elapsed times relative to this.
    board.at = by.now.into();
}

fn agents(state: &State, by: &BoardViewer<'_>, census: &Census, queues: &[TenantQueue]) -> Agents {
    let mut found = Agents::default();
    let teams = by.scope.teams();
    let is_led = |agent: &CountedAgent| teams.is_some_and(|teams| teams.agents.contains(&agent.key.1));
    let all = census.agents.iter();
    let mut serves: Vec<bool> = all.map(|agent| by.scope.is_unrestricted() || is_led(agent)).collect();
    for key in queues {
        let mut staff = Staff::default();
        for &index in census.members.get(key).into_iter().flatten() {
            let agent = &census.agents[index];
            serves[index] = true;
            staff.signed_in += u64::from(agent.signed_in);
            match agent.shown {
                AgentState::Paused => staff.paused += 1,
                AgentState::Offered | AgentState::Talking | AgentState::Held | AgentState::WrapUp => staff.busy += 1,
                AgentState::Ready | AgentState::NoPhone | AgentState::SignedOut => {}
            }
        }
        found.staff.insert(key.clone(), staff);
        found.talks.extend(census.talks.get(key).map(|starts| (key.clone(), starts.clone())));
    }
    let serving = census.agents.iter().zip(serves);
    let mut agents: Vec<&CountedAgent> = serving.filter_map(|(agent, serves)| serves.then_some(agent)).collect();
    let is_visible = |agent: &&CountedAgent| by.scope.sees(state, ScopedResource::Agent(agent.key.1.as_str()));
    found.serving = count_by_state(&agents);
    if by.scope.is_client_scope() || teams.is_some() {
        agents.retain(is_visible);
    }
    found.seen = count_by_state(&agents);
    agents.retain(|agent| agent.attention.is_some());
    agents.sort_by_key(|agent| agent.attention);
    let rows = agents.into_iter().filter(is_visible).filter_map(|agent| state.agents.get(&agent.key));
    found.notices = rows.filter_map(|row| notice(state, by.now, row)).take(limits::BOARD_ROWS).collect();
    found
}

fn count_by_state(agents: &[&CountedAgent]) -> BTreeMap<String, u64> {
    let counts = AgentState::ALL.map(|state| {
        let agents = agents.iter().filter(|agent| agent.shown == state);
        (state.as_str().to_owned(), count(agents.count()))
    });
    BTreeMap::from(counts)
}

/// The queue of an agent's connected call, and when the call was answered.
pub(super) fn talk(state: &State, agent: &AgentRow) -> Option<(TenantQueue, TimeMs)> {
    let AgentActivity::Talking(call) = &agent.activity else {
        return None;
    };
    let call = state.calls.get(call);
    let call = call.filter(|_| agent_activity::is_on_queue_call(state, agent))?;
    let queue = call.visit.as_ref()?.queue.clone();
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
    shown: AgentState,
) -> Option<(u8, &'static str, Option<u64>)> {
    if shown == AgentState::SignedOut {
        return None;
    }
    let call = queue_call(state, agent);
    let held_since = call.and_then(|call| state.overdue_hold(call, now));
    let held_since = held_since.filter(|(holder, _)| **holder == agent.id);
    let talks_ms = now.since(agent.since);
    let usual_ms = (shown == AgentState::Talking && talks_ms > limits::TALK_LONG_MS)
        .then(|| usual_talk_ms(state, agent))
        .flatten();
    let is_long = talks_ms > limits::TALK_LONG_MS.max(usual_ms.unwrap_or(0).saturating_mul(3));
    let reason = agent.paused.as_deref();
    let help = agent.workplace.help.as_ref();
    Some(if help.is_some() {
        (0, "help", None)
    } else if held_since.is_some() {
        (1, "hold", None)
    } else if shown == AgentState::Paused && agent.overdue {
        let spec = reason.and_then(|reason| state.site(&agent.tenant)?.pause(reason));
        (0, "pause_over", spec.and_then(|pause| pause.limit_ms))
    } else if shown == AgentState::Paused && agent.paused_by_misses() {
        (0, "missed", None)
    } else if shown == AgentState::NoPhone {
        (2, "no_phone", None)
    } else if shown == AgentState::Talking && is_long && !agent.inbox.blocks_calls() {
        (3, "long_talk", usual_ms)
    } else if shown == AgentState::Paused {
        (4, "paused", None)
    } else if !agent.signed_in {
        (5, "sign_out_follows", None)
    } else if agent.next_pause().is_some() {
        (5, "pause_follows", None)
    } else {
        return None;
    })
}

fn notice(state: &State, now: TimeMs, agent: &AgentRow) -> Option<api::BoardAgent> {
    let shown = committed_state(state, agent);
    let (rank, why, limit_ms) = attention(state, now, agent, shown)?;
    let (site, call) = (state.site(&agent.tenant), queue_call(state, agent));
    Some(api::BoardAgent {
        id: agent.id.to_string(),
        name: site.and_then(|site| agent_name(site, &agent.id)),
        state: shown.as_str().to_owned(),
        since_at: agent.since.into(),
        why: why.to_owned(),
        reason: match (&agent.workplace.help, shown) {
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
fn usual_talk_ms(state: &State, agent: &AgentRow) -> Option<u64> {
    let queue = Subject::Queue(agent.serving.clone()?);
    let row = state.figures.get(&(agent.tenant.clone(), queue))?;
    row.tally.mean_handling_ms()
}

fn queue(state: &State, by: &BoardViewer<'_>, key: &TenantQueue, agents: &Agents, waits_ms: u64) -> api::BoardQueue {
    let own = std::slice::from_ref(key);
    let service = |span| by.recent.service(state, own, span, by.now, &agents.talks, by.scope);
    let staff = agents.staff.get(key).copied().unwrap_or_default();
    let spec = state.site(&key.0).and_then(|site| site.queues.get(&key.1));
    let percent = spec.and_then(|spec| spec.sl_percent);
    let mut queue = api::BoardQueue {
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
        ..api::BoardQueue::default()
    };
    let limit = spec.map(|spec| spec.thresholds).unwrap_or_default();
    let reached = thresholds::breaches(limit, queue.all_waiting(), waits_ms, queue.half_hour.as_ref());
    queue.breaches = reached.into_iter().map(|(name, _)| name.to_owned()).collect();
    queue.missing_agents = missing_agents(&queue);
    queue
}

/// The number of a queue's callers who already have an agent: the phone is ringing, or the whisper announcement is
/// playing.
fn ringing(state: &State, key: &TenantQueue) -> u64 {
    let has_nobody = |call: &&CallRow| {
        let visit = call.visit.as_ref();
        visit.is_none_or(|visit| visit.offers.is_empty())
    };
    let left = count(state.waiting_calls(key).filter(has_nobody).count());
    state.waiting_count(key).saturating_sub(left)
}

fn is_below_goal(queue: &api::BoardQueue) -> bool {
    let level = queue.half_hour.as_ref().and_then(|one| one.sl_permille);
    level.zip(queue.sl_goal_permille).is_some_and(|(level, goal)| level < goal)
}

/// A queue's sort key on the dashboard; lower is more urgent.
type Danger = (Reverse<bool>, Reverse<u64>, Reverse<u64>, Reverse<bool>, Reverse<bool>, String);

/// Ranks a queue by: a breach or no available agent, the longest wait (`wait_ms`) relative to the target, the number
/// waiting, a missed goal, and recent traffic.
fn danger(queue: &api::BoardQueue, waits_ms: u64) -> Danger {
    let target_ms = queue.sl_target_ms.unwrap_or(0).max(1_000);
    // Quantised to quarters of the target, so that similar queues do not keep swapping positions.
    let lateness = waits_ms.saturating_mul(4) / target_ms;
    (
        Reverse(!queue.breaches.is_empty() || (queue.waiting > queue.ringing && queue.free == 0)),
        Reverse(lateness),
        Reverse(queue.all_waiting()),
        Reverse(is_below_goal(queue)),
        Reverse(queue.half_hour.as_ref().is_some_and(|recent| recent.offered > 0)),
        queue.name.clone(),
    )
}

fn missing_agents(queue: &api::BoardQueue) -> Option<u64> {
    let half_hour = queue.half_hour.as_ref()?;
    let is_judged = half_hour.offered >= limits::CALLS_JUDGED_MIN && is_below_goal(queue);
    let today = queue.today.as_ref().and_then(|today| today.aht_ms);
    let handling_ms = half_hour.aht_ms.or(today).filter(|_| is_judged)?;
    let real = |number: u64| f64::from(u32::try_from(number).unwrap_or(u32::MAX));
    let load = Load {
        calls_per_s: real(half_hour.offered) / 1_800.0,
        handling_s: real(handling_ms) / 1_000.0,
        target_s: real(queue.sl_target_ms?) / 1_000.0,
        patience_s: None,
    };
    let needed = load.required_service(real(queue.sl_goal_permille?) / 1_000.0)?;
    let missing = u64::from(needed.agents).saturating_sub(queue.free + queue.busy);
    (missing > 0).then_some(missing)
}

/// Totals over all queues. Targets and goals are set only if all queues share them.
fn total(
    state: &State,
    by: &BoardViewer<'_>,
    seen: &[TenantQueue],
    queues: &[api::BoardQueue],
    agents: &Agents,
) -> api::BoardQueue {
    let service = |span| by.recent.service(state, seen, span, by.now, &agents.talks, by.scope);
    let shared = |of: fn(&api::BoardQueue) -> Option<u64>| {
        let first = of(queues.first()?)?;
        let is_shared = queues.iter().all(|one| of(one) == Some(first));
        is_shared.then_some(first)
    };
    let number = |state: AgentState| {
        let number = agents.serving.get(state.as_str());
        number.copied().unwrap_or(0)
    };
    let busy = [AgentState::Offered, AgentState::Talking, AgentState::Held, AgentState::WrapUp];
    let (paused, no_phone) = (number(AgentState::Paused), number(AgentState::NoPhone));
    let ready = number(AgentState::Ready);
    let busy: u64 = busy.map(number).iter().sum();
    // Report no free agents while any queue is starved: agents who are free for other queues cannot take its callers.
    let is_starved = queues.iter().any(|one| one.waiting > one.ringing && one.free == 0);
    let formula = queues.first().map_or("", |one| one.sl_formula.as_str());
    let is_one = queues.iter().all(|one| one.sl_formula == formula);
    api::BoardQueue {
        waiting: queues.iter().map(|one| one.waiting).sum(),
        ringing: queues.iter().map(|one| one.ringing).sum(),
        waiting_since_at: queues.iter().filter_map(|one| one.waiting_since_at.clone()).min(),
        free: if is_starved { 0 } else { ready },
        busy,
        paused,
        signed_in: ready + busy + paused + no_phone,
        today: service(Span::Today),
        half_hour: service(Span::HalfHour),
        sl_formula: match is_one {
            true => formula.to_owned(),
            false => Formula::default().as_str().to_owned(),
        },
        sl_target_ms: shared(|one| one.sl_target_ms),
        sl_goal_permille: shared(|one| one.sl_goal_permille),
        chats: queues.iter().map(|one| one.chats).sum(),
        chats_since_at: queues.iter().filter_map(|one| one.chats_since_at.clone()).min(),
        ..api::BoardQueue::default()
    }
}

fn told(call: &CallRow) -> Option<String> {
    Some(call.from.display.clone()).filter(|name| !name.is_empty())
}

fn caller(state: &State, by: &BoardViewer<'_>, call: &CallRow) -> Option<api::BoardCaller> {
    let visit = call.visit.as_ref()?;
    let delay = state.live_wait_reason(call)?;
    let (agent, agent_state) = match delay {
        LiveWaitReason::Rings(agent) => (Some(agent), None),
        LiveWaitReason::Kept(agent, known) if by.scope.sees(state, ScopedResource::Agent(agent.as_str())) => {
            (Some(agent), Some(known.as_str().to_owned()))
        }
        LiveWaitReason::Kept(..)
        | LiveWaitReason::NobodyAtWork
        | LiveWaitReason::NobodyFree
        | LiveWaitReason::Skills
        | LiveWaitReason::Missed
        | LiveWaitReason::Turn
        | LiveWaitReason::Unheard => (None, None),
    };
    let is_same = |row: &&AbandonedCallerRow| {
        let is_customer = call.customer.is_some() && row.customer == call.customer;
        row.tenant == call.tenant && row.client == call.client && (is_customer || row.from.number == call.from.number)
    };
    let before = state.unreached.values().find(is_same);
    Some(api::BoardCaller {
        call: call.id.into(),
        from: call.from.number.clone(),
        name: told(call),
        customer: call.customer.as_ref().map(Into::into),
        tier: None,
        priority: visit.own_priority(),
        since_at: visit.entered_at.into(),
        why: delay.as_str().to_owned(),
        agent: agent.map(ToString::to_string),
        agent_state,
        gave_up: before.map_or(0, |row| u64::from(row.times)),
    })
}

/// Why a call looks stuck, if it does.
pub(super) fn stuck(
    state: &State,
    now: TimeMs,
    sounds: &HashMap<LegId, LiveQuality>,
    call: &CallRow,
) -> Option<api::BoardCall> {
    let name = |leg: &LegRow| party(&call.from.number, &leg.role);
    let mut live = call.legs.iter().filter(|leg| leg.is_live());
    let silent = live.find_map(|leg| {
        let sound = sounds.get(&leg.id)?;
        let since = now.before(sound.so_far.silent_ms);
        if sound.is_silent {
            Some(("no_sound_from", Some(name(leg)), Some(since)))
        } else if sound.hears_nothing {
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
    let (why, party, since) = silent.or(held)?;
    let (from, name, customer) = match state.changed_endpoints(call).from {
        Some(end) => {
            let now = super::agent_activity::party_at(call, end);
            (now.number, now.name, now.customer)
        }
        None => {
            let customer = call.customer.as_ref().map(Into::into);
            (call.from.number.clone(), told(call), customer)
        }
    };
    Some(api::BoardCall {
        call: call.id.into(),
        from,
        name,
        customer,
        agent: call.agent.as_ref().map(ToString::to_string),
        why: why.to_owned(),
        party,
        since_at: since.map(Into::into),
    })
}

fn is_seen(by: &BoardViewer<'_>, row: &AbandonedCallerRow) -> bool {
    let is_young = by.now.since(row.last_at) <= core_limits::UNREACHED_KEPT_MS;
    is_young && by.scope.sees_abandoned(row)
}

/// Abandoned callers who have not been reached since, most recent first. Those who are on a connected call are omitted.
pub fn abandoned_callers(state: &State, by: &BoardViewer<'_>) -> Vec<api::AbandonedCaller> {
    let mut numbers: HashMap<&str, &CallRow> = HashMap::new();
    let mut customers: HashMap<&CustomerId, &CallRow> = HashMap::new();
    for call in state.calls.values().filter(|call| call.ending.is_none()) {
        numbers.insert(call.from.number.as_str(), call);
        numbers.insert(call.to.as_str(), call);
        if let Some(customer) = &call.customer {
            customers.insert(customer, call);
        }
    }
    let rows = state.unreached.values();
    let rows = rows.filter(|row| is_seen(by, row));
    let listed = rows.filter_map(|row| {
        let dial = state.abandoned_dial_string(row);
        let own = row.customer.as_ref().and_then(|own| customers.get(own));
        let own = own.or_else(|| numbers.get(row.from.number.as_str()));
        let own = own.or_else(|| numbers.get(dial.as_deref()?));
        let own = own.filter(|call| {
            let queue = call.visit.as_ref().map(|visit| &visit.queue);
            row.is_resolved_by(call.client.as_ref(), queue)
        });
        if own.is_some_and(|call| call.answered_at.is_some()) {
            return None;
        }
        let is_hidden = |call: &CallRow| !by.scope.sees(state, ScopedResource::Call(&call.id.to_string()));
        let own = own.filter(|call| !is_hidden(call));
        let live = own.map(|call| if call.is_waiting() { "waits" } else { "called" });
        let callback = state.callback_of_abandoned(row);
        let shown = api::AbandonedCaller {
            id: row.id.into(),
            queue: row.queue.to_string(),
            from: row.from.number.clone(),
            name: Some(row.from.display.clone()).filter(|name| !name.is_empty()),
            customer: row.customer.as_ref().map(Into::into),
            times: u64::from(row.times),
            waited_ms: row.waited_ms,
            since_at: row.since.into(),
            last_at: row.last_at.into(),
            last_call: row.last_call.map(Into::into),
            dial,
            callback: callback.map(Into::into),
            no_callback: state.callback_blocker(row).map(str::to_owned),
            call: own.map(|call| call.id.into()),
            live: live.map(str::to_owned),
        };
        Some((row.last_at, shown))
    });
    let mut listed: Vec<(TimeMs, api::AbandonedCaller)> = listed.collect();
    listed.sort_by_key(|(last_at, _)| Reverse(*last_at));
    listed.into_iter().map(|(_, row)| row).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn queue_with_the_longest_wait_and_nobody_free_is_worst() {
        let queue = |name: &str, waiting, free| api::BoardQueue {
            name: name.to_owned(),
            waiting,
            free,
            sl_target_ms: Some(20_000),
            sl_goal_permille: Some(800),
            half_hour: Some(api::BoardService {
                sl_permille: Some(if name == "main" { 500 } else { 900 }),
                offered: u64::from(name != "idle"),
                ..api::BoardService::default()
            }),
            ..api::BoardQueue::default()
        };
        let mut queues = [
            (queue("idle", 0, 0), 0),
            (queue("quiet", 0, 5), 0),
            (queue("main", 1, 0), 5_000),
            (queue("served", 9, 2), 90_000),
            (queue("few", 2, 0), 14_500),
            (queue("投诉", 13, 0), 14_000),
        ];
        queues.sort_by_cached_key(|(queue, waits_ms)| danger(queue, *waits_ms));
        let names = queues.each_ref().map(|(queue, _)| queue.name.as_str());
        assert_eq!(names, ["投诉", "few", "main", "served", "quiet", "idle"]);
    }

    #[test]
    fn agents_free_for_other_queues_do_not_count_while_callers_wait() {
        let (scope, recent) = (AccessScope::default(), RollingStats::default());
        let by = BoardViewer { scope: &scope, recent: &recent, now: TimeMs(0) };
        let queue = |waiting, free| api::BoardQueue { waiting, free, ..api::BoardQueue::default() };
        let agents = Agents { serving: BTreeMap::from([("ready".to_owned(), 5)]), ..Agents::default() };
        let rings = api::BoardQueue { ringing: 2, ..queue(2, 0) };
        for (busy, other, free) in [
            (queue(2, 0), queue(0, 5), 0),
            (queue(2, 0), queue(1, 5), 0),
            (queue(2, 1), queue(0, 5), 5),
            (queue(0, 0), queue(0, 5), 5),
            (rings, queue(0, 5), 5),
        ] {
            let queues = [busy, other];
            let total = total(&State::default(), &by, &[], &queues, &agents);
            assert_eq!((total.free, total.signed_in), (free, 5), "{queues:?}");
        }
    }
}
