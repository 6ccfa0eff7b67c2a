//! Checks that CDRs, statistics and intervals agree after every entry of a random workload.

use std::collections::{BTreeMap, BTreeSet};

use strowger_model::call::cdr::CdrRow;
use strowger_model::call::segment::{Segment, SegmentKind};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CallId, NodeId};
use strowger_model::pbx::transfer::HandlingPeriod;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::statistics::counted_event::{CountedEvent, OutcomeCounters};
use strowger_model::statistics::counters::{StatsCounters, StatsEvent, Subject, interval_key, interval_start};
use strowger_state::State;

use crate::harness::World;

/// Asserts the invariants that must hold after every log entry, in addition to those that the state machine checks
/// itself.
pub fn check_invariants(world: &World) {
    let cdrs = world.cdrs();
    let recorded: BTreeSet<CallId> = cdrs.iter().map(|cdr| cdr.call).collect();
    assert_eq!(cdrs.len(), recorded.len(), "duplicate CDR");
    cdrs.iter().for_each(segments_add_up);
    world.state(|state| {
        // A call can stay live after its CDR is written, while agents who answered too late hear the late-answer
        // notice.
        let too_late = state.calls.values().filter(|call| call.is_cdr_written);
        // A callback offer produces no CDR.
        let too_late = too_late.filter(|call| call.callback.is_none() || call.attempt > 0);
        let too_late: BTreeSet<CallId> = too_late.map(|call| call.id).collect();
        let live = state.calls.values();
        let live = live.filter(|call| call.callback.is_none() && !call.is_cdr_written);
        let total = world.arrived.len() + world.refused;
        // Callback attempts are originated by the PBX, so they are not among the arrived calls.
        let non_callback = cdrs.iter().filter(|cdr| cdr.callback.is_none());
        assert_eq!(non_callback.count() + live.count(), total, "missing CDR");
        let mut live = state.calls.keys();
        assert!(live.all(|call| recorded.contains(call) == too_late.contains(call)));
        stats_match_cdrs(state, &cdrs);
        assert_events_add_up(state, &cdrs);
        intervals_add_up(world, state, &cdrs);
        outcomes_add_up(world, &cdrs);
        for row in state.addresses.values() {
            let up = |node: NodeId| state.nodes.get(&node).is_some_and(|node| node.up);
            // An address is unassigned only if no running node can hold it.
            let mut running = state.nodes.values().filter(|node| node.up);
            let is_valid = match row.holder {
                Some(holder) => up(holder) && !row.barred.contains_key(&holder),
                None => running.all(|node| row.barred.contains_key(&node.id)),
            };
            assert!(is_valid, "{} has no valid holder", row.address);
        }
    });
}

/// Asserts that a call's talk and hold segments add up to its talk time. They may add up to less after a transfer,
/// which has ringing in between, or in a conference, which has its own segment for each party.
fn segments_add_up(cdr: &CdrRow) {
    let ms = |segment: &Segment| segment.to.expect("all CDR segments are closed").since(segment.from);
    let is_connected = |segment: &&Segment| matches!(segment.kind, SegmentKind::Talk | SegmentKind::Hold);
    let connected_ms: u64 = cdr.segments.iter().filter(is_connected).map(ms).sum();
    let is_conference = |segment: &Segment| segment.kind == SegmentKind::Conference;
    if cdr.transfers.is_empty() && !cdr.segments.iter().any(is_conference) {
        assert_eq!(connected_ms, cdr.talk_ms, "{:?}", cdr.segments);
    } else {
        assert!(connected_ms <= cdr.talk_ms, "{:?}", cdr.segments);
    }
}

/// Queue statistics equal the sums over CDRs and live calls exactly.
fn stats_match_cdrs(state: &State, cdrs: &[CdrRow]) {
    for ((_, subject), stats) in &state.stats {
        let Subject::Queue(queue) = subject else {
            continue;
        };
        let live = || state.calls.values().filter(|call| !call.is_cdr_written);
        let transfers = live().flat_map(|call| &call.transfers);
        let periods = transfers.filter_map(|transfer| transfer.period.clone());
        let periods = cdrs.iter().flat_map(handling_periods).chain(periods);
        let (mut answered, mut entered, mut talk_ms, mut wait_ms) = (0, 0, 0, 0);
        for period in periods.filter(|period| period.queue.as_ref() == Some(queue)) {
            entered += 1;
            talk_ms += period.talk_ms;
            if let Some((queued, answer)) = period.queued_at.zip(period.answered_at) {
                answered += 1;
                wait_ms += answer.since(queued);
            }
        }
        let exits = cdrs.iter().flat_map(|cdr| &cdr.exits).chain(live().flat_map(|call| &call.exits));
        entered += exits.map(|exit| u64::from(exit.queue == *queue)).sum::<u64>();
        for call in live() {
            let Some(entry) = call.queue_entry.as_ref().filter(|entry| entry.queue == *queue) else {
                continue;
            };
            entered += 1;
            if let Some(at) = call.answered_at {
                answered += 1;
                wait_ms += at.since(entry.entered_at);
            }
        }
        let counted = (
            stats.counters.entered,
            stats.counters.answered,
            stats.counters.talk_ms + stats.counters.hold_ms,
            stats.counters.answered_wait_ms,
        );
        assert_eq!(counted, (entered, answered, talk_ms, wait_ms), "queue {queue}");
    }
}

/// Asserts that the statistics equal the sum of the events recorded on CDRs and live calls.
///
/// Counters that cannot be derived from calls are excluded: agent times, and offers, because a callback that only rings
/// an agent produces no CDR.
fn assert_events_add_up(state: &State, cdrs: &[CdrRow]) {
    let call_counters = |counters: &StatsCounters| StatsCounters {
        offers: 0,
        missed: 0,
        ring_ms: 0,
        adverts: 0,
        estimated: 0,
        estimated_wait_ms: 0,
        estimate_error_ms: 0,
        staffed_ms: 0,
        paused_ms: 0,
        busy_ms: 0,
        pauses: BTreeMap::new(),
        ..counters.clone()
    };
    for ((_, subject), stats) in &state.stats {
        let live = state.calls.values().filter(|call| !call.is_cdr_written);
        let live = live.flat_map(|call| &call.counted);
        let counted = cdrs.iter().flat_map(|cdr| &cdr.counted).chain(live);
        let mut expected = StatsCounters::default();
        let matching = counted.filter(|event| event.has_subject(subject));
        matching.for_each(|event| expected.record(event.event));
        let entry = |cdr: &CdrRow| cdr.menus.first().map(|session| Subject::Ivr(session.script.to_string()));
        let entered = cdrs.iter().filter(|cdr| entry(cdr).as_ref() == Some(subject));
        let events = entered.flat_map(|cdr| &cdr.counted).map(|event| event.event);
        events.filter(|event| matches!(event, StatsEvent::Ivr { .. })).for_each(|event| expected.record(event));
        assert_eq!(call_counters(&expected), call_counters(&stats.counters), "{subject}");
    }
}

/// Each outcome counts once for the agent, and once for the queue if there was one, in the interval in which the call
/// ended.
fn outcomes_add_up(world: &World, cdrs: &[CdrRow]) {
    let mut expected: BTreeMap<Vec<u8>, OutcomeCounters> = BTreeMap::new();
    for cdr in cdrs {
        for outcome in cdr.counted_outcomes() {
            for subject in outcome.subjects() {
                let key = interval_key(&cdr.tenant, &subject, interval_start(cdr.ended_at));
                expected.entry(key).or_default().adjust(&outcome.name, 1);
            }
        }
    }
    let rows = &world.replica.rows;
    let rows = rows.scan(Table::IntervalOutcome, &[], None, usize::MAX);
    let read = |(key, value): (Vec<u8>, Vec<u8>)| Some((key, decode_row(&value)?));
    let counted: Option<BTreeMap<Vec<u8>, OutcomeCounters>> = rows.into_iter().map(read).collect();
    assert_eq!(counted, Some(expected));
}

/// Counts the matching answers of live and ended calls.
fn count_answers(state: &State, cdrs: &[CdrRow], is_match: fn(&CountedEvent) -> bool) -> u64 {
    let live = state.calls.values().filter(|call| !call.is_cdr_written);
    let live = live.flat_map(|call| &call.counted);
    let counted = cdrs.iter().flat_map(|cdr| &cdr.counted).chain(live);
    let matching = counted.filter(|event| is_match(event) && matches!(event.event, StatsEvent::Answered { .. }));
    matching.map(|_| 1).sum()
}

/// All handling periods of a CDR, including the last one, which the CDR's own fields describe.
fn handling_periods(cdr: &CdrRow) -> Vec<HandlingPeriod> {
    let mut periods: Vec<HandlingPeriod> = cdr.transferred_periods().cloned().collect();
    let last = HandlingPeriod {
        queue: cdr.queue.clone(),
        queued_at: cdr.queued_at,
        agent: cdr.agent.clone(),
        answered_at: cdr.answered_at,
        talk_ms: cdr.talk_ms - periods.iter().map(|period| period.talk_ms).sum::<u64>(),
    };
    let is_earlier = |period: &HandlingPeriod| period.queued_at != last.queued_at;
    if periods.iter().all(is_earlier) {
        periods.push(last);
    }
    periods
}

/// The intervals of each subject add up to its live statistics exactly, and agents' answers reconcile with the queues'.
fn intervals_add_up(world: &World, state: &State, cdrs: &[CdrRow]) {
    let (mut by_queues, mut by_agents) = (0, 0);
    for ((_, subject), row) in &state.stats {
        let live = &row.counters;
        let mut sum = StatsCounters::default();
        for (_, interval) in world.intervals(subject) {
            sum.add(&interval);
        }
        assert_eq!(sum, *live, "{subject}");
        match subject {
            Subject::Queue(_) => by_queues += live.answered,
            Subject::Agent(_) => by_agents += live.answered,
            Subject::Tier(_)
            | Subject::Ivr(_)
            | Subject::PerClient(_)
            | Subject::Client(_)
            | Subject::ChannelQueue(..)
            | Subject::ChannelAgent(..) => {}
        }
    }
    // An answer after a transfer to a colleague counts for an agent but no queue. A pickup at an extension without an
    // agent counts for a queue but no agent.
    let transferred = count_answers(state, cdrs, |event| event.queue.is_none());
    let picked_up = count_answers(state, cdrs, |event| event.agent.is_none());
    assert_eq!(by_queues + transferred, by_agents + picked_up, "each answer belongs to one agent");
}
