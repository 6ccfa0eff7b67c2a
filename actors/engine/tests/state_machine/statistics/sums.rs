//! Checks that CDRs, statistics and intervals agree after every entry of a random workload.

use std::collections::{BTreeMap, BTreeSet};

use strowger_model::call::cdr::CdrRow;
use strowger_model::call::segment::{Segment, SegmentKind};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CallId, NodeId};
use strowger_model::pbx::transfer::Talk;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::statistics::counted::{CountedFact, OutcomeCounters};
use strowger_model::statistics::tally::{Fact, StatsCounters, Subject, interval_key, quarter_of};
use strowger_state::State;

use crate::harness::World;

/// Invariants that hold after every entry, beyond those the state checks itself.
pub fn check(world: &World) {
    let cdrs = world.cdrs();
    let recorded: BTreeSet<CallId> = cdrs.iter().map(|cdr| cdr.call).collect();
    assert_eq!(cdrs.len(), recorded.len(), "duplicate CDR");
    cdrs.iter().for_each(segments_add_up);
    world.state(|state| {
        // Agents who answered too late still hear the late-answer notice.
        let too_late = state.calls.values().filter(|call| call.recorded);
        // A callback offer produces no CDR.
        let too_late = too_late.filter(|call| call.callback.is_none() || call.attempt > 0);
        let too_late: BTreeSet<CallId> = too_late.map(|call| call.id).collect();
        let live = state.calls.values();
        let live = live.filter(|call| call.callback.is_none() && !call.recorded);
        let all = world.arrived.len() + world.refused;
        // Callback attempts have no arrival.
        let own = cdrs.iter().filter(|cdr| cdr.callback.is_none());
        assert_eq!(own.count() + live.count(), all, "missing CDR");
        let mut live = state.calls.keys();
        assert!(live.all(|call| recorded.contains(call) == too_late.contains(call)));
        figures_match_records(state, &cdrs);
        facts_add_up(state, &cdrs);
        quarters_add_up(world, state, &cdrs);
        outcomes_add_up(world, &cdrs);
        for row in state.addresses.values() {
            let up = |node: NodeId| state.nodes.get(&node).is_some_and(|node| node.up);
            // An address is unassigned only if no running node can hold it.
            let mut running = state.nodes.values().filter(|node| node.up);
            let kept = match row.holder {
                Some(holder) => up(holder) && !row.barred.contains_key(&holder),
                None => running.all(|node| row.barred.contains_key(&node.id)),
            };
            assert!(kept, "{} has no valid holder", row.address);
        }
    });
}

/// A call's segments add up to its talk time, except after a transfer (ringing in between) or in a conference (one
/// segment per party).
fn segments_add_up(cdr: &CdrRow) {
    let ms = |one: &Segment| one.to.expect("all CDR segments are closed").since(one.from);
    let is_talk = |one: &&Segment| matches!(one.kind, SegmentKind::Talk | SegmentKind::Hold);
    let talked: u64 = cdr.segments.iter().filter(is_talk).map(ms).sum();
    let is_shared = |one: &Segment| one.kind == SegmentKind::Conference;
    if cdr.transfers.is_empty() && !cdr.segments.iter().any(is_shared) {
        assert_eq!(talked, cdr.talk_ms, "{:?}", cdr.segments);
    } else {
        assert!(talked <= cdr.talk_ms, "{:?}", cdr.segments);
    }
}

/// Queue statistics equal the sums over CDRs and live calls exactly.
fn figures_match_records(state: &State, cdrs: &[CdrRow]) {
    for ((_, subject), figure) in &state.figures {
        let Subject::Queue(queue) = subject else {
            continue;
        };
        let live = || state.calls.values().filter(|call| !call.recorded);
        let passed_on = live().flat_map(|call| &call.transfers);
        let talks = passed_on.filter_map(|transfer| transfer.talk.clone());
        let talks = cdrs.iter().flat_map(stays).chain(talks);
        let (mut answered, mut entered, mut talk_ms, mut wait_ms) = (0, 0, 0, 0);
        for talk in talks.filter(|talk| talk.queue.as_ref() == Some(queue)) {
            entered += 1;
            talk_ms += talk.talk_ms;
            if let Some((queued, answer)) = talk.queued_at.zip(talk.answered_at) {
                answered += 1;
                wait_ms += answer.since(queued);
            }
        }
        let exits = cdrs.iter().flat_map(|cdr| &cdr.exits).chain(live().flat_map(|call| &call.exits));
        entered += exits.map(|exit| u64::from(exit.queue == *queue)).sum::<u64>();
        for call in live() {
            let Some(visit) = call.visit.as_ref().filter(|visit| visit.queue == *queue) else {
                continue;
            };
            entered += 1;
            if let Some(at) = call.answered_at {
                answered += 1;
                wait_ms += at.since(visit.entered_at);
            }
        }
        let counted = (
            figure.tally.entered,
            figure.tally.answered,
            figure.tally.talk_ms + figure.tally.hold_ms,
            figure.tally.answered_wait_ms,
        );
        assert_eq!(counted, (entered, answered, talk_ms, wait_ms), "queue {queue}");
    }
}

/// The events on CDRs and live calls add up to the statistics exactly. Excludes counters that no call carries: agent
/// times, and offers, since a callback that only rings an agent produces no CDR.
fn facts_add_up(state: &State, cdrs: &[CdrRow]) {
    let of_calls = |tally: &StatsCounters| StatsCounters {
        offers: 0,
        missed: 0,
        ring_ms: 0,
        adverts: 0,
        foretold: 0,
        foretold_wait_ms: 0,
        foretold_off_ms: 0,
        staffed_ms: 0,
        paused_ms: 0,
        busy_ms: 0,
        pauses: BTreeMap::new(),
        ..tally.clone()
    };
    for ((_, subject), figure) in &state.figures {
        let live = state.calls.values().filter(|call| !call.recorded);
        let live = live.flat_map(|call| &call.counted);
        let noted = cdrs.iter().flat_map(|cdr| &cdr.counted).chain(live);
        let mut told = StatsCounters::default();
        let own = noted.filter(|one| one.has_subject(subject));
        own.for_each(|one| told.record(one.fact));
        let entry = |cdr: &CdrRow| cdr.menus.first().map(|visit| Subject::Ivr(visit.script.to_string()));
        let entered = cdrs.iter().filter(|cdr| entry(cdr).as_ref() == Some(subject));
        let facts = entered.flat_map(|cdr| &cdr.counted).map(|one| one.fact);
        facts.filter(|fact| matches!(fact, Fact::Ivr { .. })).for_each(|fact| told.record(fact));
        assert_eq!(of_calls(&told), of_calls(&figure.tally), "{subject}");
    }
}

/// Each outcome counts once for the agent, and once for the queue if there was one, in the interval in which the call
/// ended.
fn outcomes_add_up(world: &World, cdrs: &[CdrRow]) {
    let mut told: BTreeMap<Vec<u8>, OutcomeCounters> = BTreeMap::new();
    for cdr in cdrs {
        for outcome in cdr.counted_outcomes() {
            for subject in outcome.subjects() {
                let key = interval_key(&cdr.tenant, &subject, quarter_of(cdr.ended_at));
                told.entry(key).or_default().adjust(&outcome.name, 1);
            }
        }
    }
    let rows = &world.copy.rows;
    let rows = rows.scan(Table::IntervalOutcome, &[], None, usize::MAX);
    let read = |(key, value): (Vec<u8>, Vec<u8>)| Some((key, decode_row(&value)?));
    let counted: Option<BTreeMap<Vec<u8>, OutcomeCounters>> = rows.into_iter().map(read).collect();
    assert_eq!(counted, Some(told));
}

/// Counts the matching answers of live and ended calls.
fn count_answers(state: &State, cdrs: &[CdrRow], is_match: fn(&CountedFact) -> bool) -> u64 {
    let live = state.calls.values().filter(|call| !call.recorded);
    let live = live.flat_map(|call| &call.counted);
    let noted = cdrs.iter().flat_map(|cdr| &cdr.counted).chain(live);
    let own = noted.filter(|one| is_match(one) && matches!(one.fact, Fact::Answered { .. }));
    own.map(|_| 1).sum()
}

/// All handling periods of a CDR, including the last one, which the CDR's own fields describe.
fn stays(cdr: &CdrRow) -> Vec<Talk> {
    let mut talks: Vec<Talk> = cdr.transferred_talks().cloned().collect();
    let last = Talk {
        queue: cdr.queue.clone(),
        queued_at: cdr.queued_at,
        agent: cdr.agent.clone(),
        answered_at: cdr.answered_at,
        talk_ms: cdr.talk_ms - talks.iter().map(|talk| talk.talk_ms).sum::<u64>(),
    };
    let is_last = |talk: &Talk| talk.queued_at != last.queued_at;
    if talks.iter().all(is_last) {
        talks.push(last);
    }
    talks
}

/// The intervals of each subject add up to its live statistics exactly, and agents' answers reconcile with the queues'.
fn quarters_add_up(world: &World, state: &State, cdrs: &[CdrRow]) {
    let (mut by_queues, mut by_agents) = (0, 0);
    for ((_, subject), row) in &state.figures {
        let live = &row.tally;
        let mut sum = StatsCounters::default();
        for (_, quarter) in world.quarters(subject) {
            sum.add(&quarter);
        }
        assert_eq!(sum, *live, "{subject}");
        match subject {
            Subject::Queue(_) => by_queues += live.answered,
            Subject::Agent(_) => by_agents += live.answered,
            Subject::Tier(_)
            | Subject::Ivr(_)
            | Subject::QueueShare(_)
            | Subject::Client(_)
            | Subject::ChannelQueue(..)
            | Subject::ChannelAgent(..) => {}
        }
    }
    // A transfer to a colleague counts for no queue, and a pickup at a plain extension for no agent.
    let taken_over = count_answers(state, cdrs, |one| one.queue.is_none());
    let picked_up = count_answers(state, cdrs, |one| one.agent.is_none());
    assert_eq!(by_queues + taken_over, by_agents + picked_up, "each answer belongs to one agent");
}
