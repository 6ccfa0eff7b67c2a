//! Synthetic history other than queue calls: IVR sessions, campaign calls, chats and agent states.

use std::num::NonZeroU16;

use rand::RngExt as _;
use rand::rngs::StdRng;
use strowger_model::acd::agent::AgentState;
use strowger_model::acd::agent_span::AgentSpanRow;
use strowger_model::call::LegRole;
use strowger_model::conversation::Medium;
use strowger_model::demo::{SyntheticCall, SyntheticDetails, SyntheticLead};
use strowger_model::ids::AgentId;
use strowger_model::ivr::flow::IvrSession;
use strowger_model::site::{Script, Site};
use strowger_model::statistics::counters::{STATS_INTERVAL_MS, StatsCounters, StatsEvent, Subject};
use strowger_model::time::TimeMs;

use super::history::{Shift, WRAP_MS};

const IVR_NUMBER: &str = "4000";
const BREAK: &str = "lunch";

/// Creates an unanswered call.
pub(super) fn new_call(from: String, to: &str, at: TimeMs, wait_ms: u32) -> SyntheticCall {
    SyntheticCall {
        number: NonZeroU16::MIN,
        from,
        to: to.to_owned(),
        at,
        wait_ms,
        agent: None,
        talk_ms: 0,
        is_satisfied: None,
        is_repeat: false,
        canary: None,
        training: None,
        transcript: Vec::new(),
        review: None,
        details: None,
    }
}

fn ivr_session(from: TimeMs, to: TimeMs, choice: &str) -> IvrSession {
    IvrSession {
        script: Script::Menu("main".into()),
        party: LegRole::Caller,
        from,
        to: Some(to),
        inputs: vec!["1".to_owned(), choice.to_owned()],
        is_retrieval: false,
        bots: Vec::new(),
        codes_accepted: None,
    }
}

/// Generates calls in which the caller checks an order in the IVR and hangs up, one for every eight queue calls.
pub(super) fn self_service_calls(rng: &mut StdRng, queued: &[SyntheticCall], callers: &[String]) -> Vec<SyntheticCall> {
    let calls = queued.iter().step_by(8).zip(callers).map(|(other, from)| {
        let mut call = new_call(from.clone(), IVR_NUMBER, other.at.plus(45_000), rng.random_range(25_000..60_000));
        call.details = Some(SyntheticDetails {
            ivr: Some(ivr_session(call.at, call.ended_at(), "1")),
            ..SyntheticDetails::default()
        });
        call
    });
    calls.collect()
}

/// Routes a queue call through the IVR.
pub(super) fn route_through_ivr(call: &mut SyntheticCall) {
    if call.canary.is_none() && call.training.is_none() {
        IVR_NUMBER.clone_into(&mut call.to);
        call.details.get_or_insert_default().ivr = Some(ivr_session(call.at.before(14_000), call.at, "2"));
    }
}

/// Adds an outbound call for each of a lead's dial attempts. Each is delayed until the agent is next idle, as in call
/// blending, and dropped if it no longer fits into the shift.
pub(super) fn add_campaign_calls(
    rng: &mut StdRng,
    site: &Site,
    shifts: &[Shift],
    lead: &mut SyntheticLead,
    calls: &mut Vec<SyntheticCall>,
) {
    let (to, mut earliest) = (lead.number.to_string(), 0);
    lead.attempts.retain_mut(|(at, agent, outcome)| {
        let (ring_ms, talk_ms): (u32, u32) = match outcome {
            Some(_) => (9_000, rng.random_range(40_000..150_000)),
            None => (25_000, 0),
        };
        let shift = shifts.iter().find(|shift| shift.agent == agent.as_str());
        let ms = u64::from(ring_ms + talk_ms) + WRAP_MS;
        let Some(start) = shift.and_then(|shift| next_idle(shift, calls, at.0.max(earliest), ms)) else {
            return false;
        };
        (*at, earliest) = (TimeMs(start), start + ms);
        let station = site.agents.get(&*agent).and_then(|spec| spec.extension.as_ref());
        calls.push(SyntheticCall {
            agent: Some(agent.clone()),
            talk_ms,
            details: Some(SyntheticDetails { outcome: outcome.clone(), ..SyntheticDetails::default() }),
            ..new_call(station.map(ToString::to_string).unwrap_or_default(), &to, *at, ring_ms)
        });
        true
    });
    lead.is_converted &= lead.attempts.iter().any(|(.., outcome)| outcome.is_some());
}

pub(super) fn calls_of<'c>(shift: &Shift, calls: &'c [SyntheticCall]) -> Vec<&'c SyntheticCall> {
    calls.iter().filter(|call| call.agent.as_ref().map(AgentId::as_str) == Some(shift.agent)).collect()
}

fn next_idle(shift: &Shift, calls: &[SyntheticCall], from: u64, ms: u64) -> Option<u64> {
    let call_spans = calls_of(shift, calls).into_iter().map(|call| call.at.0..call.ended_at().0 + WRAP_MS);
    let busy: Vec<_> = call_spans.chain([shift.lunch.clone()]).collect();
    (from.max(shift.work.start)..shift.work.end - ms)
        .step_by(30_000)
        .find(|at| busy.iter().all(|span| span.end <= *at || at + ms <= span.start))
}

/// The day's agent states, without IDs.
pub(super) fn states(site: &Site, shifts: &[Shift], calls: &[SyntheticCall]) -> Vec<AgentSpanRow> {
    let mut spans = Vec::new();
    for shift in shifts {
        let mut busy = vec![(shift.lunch.start, shift.lunch.end, AgentState::Paused)];
        for call in calls_of(shift, calls) {
            let end = call.ended_at().0;
            busy.extend([(call.left_at().0, end, AgentState::Talking), (end, end + WRAP_MS, AgentState::WrapUp)]);
        }
        // Sort by end time, so that a break that overlaps a call starts when that call ends.
        busy.sort_by_key(|(_, to, _)| *to);
        let ends = busy.into_iter().flat_map(|(from, to, state)| [(from, AgentState::Ready), (to, state)]);
        let mut from = shift.work.start;
        for (to, state) in ends.chain([(shift.work.end, AgentState::Ready)]) {
            if to <= from {
                continue;
            }
            spans.push(AgentSpanRow {
                id: 0,
                tenant: site.tenant.clone(),
                agent: shift.agent.into(),
                state,
                from: TimeMs(std::mem::replace(&mut from, to)),
                to: TimeMs(to),
                reason: (state == AgentState::Paused).then(|| BREAK.to_owned()),
                is_productive: false,
                queue: None,
            });
        }
    }
    spans
}

/// Generates the interval statistics for breaks and chats.
pub(super) fn interval_counters(
    rng: &mut StdRng,
    shifts: &[Shift],
    has_chats: bool,
) -> Vec<(Subject, TimeMs, StatsCounters)> {
    let mut intervals = Vec::new();
    for shift in shifts {
        for interval in shift.work.start / STATS_INTERVAL_MS..shift.work.end / STATS_INTERVAL_MS {
            let at = TimeMs(interval * STATS_INTERVAL_MS);
            if shift.lunch.contains(&at.0) {
                let mut counters = StatsCounters::default();
                counters.record_pause(BREAK, STATS_INTERVAL_MS);
                intervals.push((Subject::Agent(shift.agent.into()), at, counters));
            } else if has_chats && rng.random_bool(0.1) {
                let mut counters = chat_counters(rng);
                intervals.push((Subject::ChannelAgent(Medium::Chat, shift.agent.into()), at, counters.clone()));
                counters.record(StatsEvent::Entered);
                intervals.push((Subject::ChannelQueue(Medium::Chat, "main".into()), at, counters));
            }
        }
    }
    intervals
}

fn chat_counters(rng: &mut StdRng) -> StatsCounters {
    let wait_ms: u64 = rng.random_range(2_000..20_000);
    let mut counters = StatsCounters {
        offers: 1,
        handled: 1,
        talk_ms: rng.random_range(120_000..480_000),
        messages_in: rng.random_range(2..9),
        messages_out: rng.random_range(2..9),
        first_responses: 1,
        first_response_ms: wait_ms + 12_000,
        ..StatsCounters::default()
    };
    counters.record(StatsEvent::Answered { wait_ms, in_target: true });
    counters.record(StatsEvent::Surveyed { satisfied: rng.random_bool(0.9) });
    counters
}
