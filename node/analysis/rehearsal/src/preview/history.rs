//! Reads the calls and agent states that a preview replays.

use std::collections::{BTreeMap, VecDeque};

use strowger_model::acd::agent::AgentState;
use strowger_model::acd::agent_span::AgentSpanRow;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{Disposition, LegRole};
use strowger_model::crm::customer::read_customer;
use strowger_model::encoding::decode_row;
use strowger_model::ids::AgentId;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::scan::{bisect, scan_all};
use strowger_model::time::TimeMs;
use strowger_state::site_preview::PreviewInput;

use crate::calls::{CallList, Profile, Record};
use crate::limits;
use crate::recorded_call::RecordedCall;

pub struct History {
    pub from: TimeMs,
    pub is_truncated: bool,
    pub list: CallList,
    /// One for each of the list's records.
    pub calls: Vec<RecordedCall>,
    /// When agents took calls.
    pub work: Vec<(AgentId, u64, u64)>,
    /// The mean time that agents took to answer.
    pub ring_ms: u64,
}

impl History {
    pub fn read(input: &PreviewInput<'_>, mut from: TimeMs) -> Result<Self, String> {
        let (mut list, mut profiles, mut calls) = (CallList::default(), BTreeMap::new(), VecDeque::new());
        let (mut ring_ms, mut answers, mut is_truncated) = (0, 0, false);
        let cdrs = since(input.rows, Table::Cdr, from, |row| Some(decode_row::<CdrRow>(row)?.ended_at));
        for (step, cdr) in (0..).zip(cdrs.filter_map(|row| decode_row::<CdrRow>(&row))) {
            if !(input.progress)(step, 0) {
                return Err("the preview was cancelled".to_owned());
            }
            if cdr.started_at < from || !is_inbound(&cdr) {
                continue;
            }
            for leg in cdr.legs.iter().filter(|leg| matches!(leg.role, LegRole::Agent(_))) {
                ring_ms += leg.answered_at.map_or(0, |at| at.since(leg.started_at));
                answers += u64::from(leg.answered_at.is_some());
            }
            let profile = *profiles.entry(profile(input.rows, &cdr)).or_insert_with_key(|profile: &Profile| {
                list.profiles.push(profile.clone());
                list.profiles.len() - 1
            });
            calls.push_back((record(&cdr, profile), RecordedCall::new(&cdr, &input.sites[0])));
            if calls.len() > limits::PREVIEW_CALLS {
                is_truncated = calls.pop_front().is_some();
            }
        }
        calls.make_contiguous().sort_by_key(|(record, _)| record.at);
        if let Some((first, _)) = calls.front().filter(|_| is_truncated) {
            from = TimeMs(first.at);
        }
        let (records, calls) = calls.into_iter().unzip();
        list.records = records;
        Ok(Self { from, is_truncated, list, calls, work: work(input, from), ring_ms: ring_ms / answers.max(1) })
    }
}

/// The rows of a table in log order, from the first whose time is not before `from`.
fn since(
    rows: &dyn RowsRead,
    table: Table,
    from: TimeMs,
    time: impl Fn(&[u8]) -> Option<TimeMs>,
) -> impl Iterator<Item = Vec<u8>> {
    let after = bisect(rows, table, |row| time(row).is_some_and(|at| at < from));
    scan_all(rows, table, Vec::new(), Some(after)).map(|(_, row)| row)
}

/// Calls from a trunk, and internal ones that reached the IVR, a queue or the closed announcement.
fn is_inbound(cdr: &CdrRow) -> bool {
    let is_routed = cdr.attribution().routed_queues().next().is_some()
        || cdr.menus.iter().any(|session| session.script.is_ivr())
        || cdr.cause == strowger_model::call::Cause::CLOSED;
    cdr.callback.is_none()
        && cdr.task.is_none()
        && cdr.campaign_call.is_none()
        && !cdr.is_outbound()
        && (cdr.trunk.is_some() || is_routed)
}

fn profile(rows: &dyn RowsRead, cdr: &CdrRow) -> Profile {
    let transferred_from = cdr.transferred_periods().find_map(|period| period.queue.as_ref());
    let queue = cdr.exits.first().map(|exit| &exit.queue).or(transferred_from).or(cdr.queue.as_ref());
    let transfer_to = cdr.queue.as_ref().filter(|last| transferred_from.is_some_and(|first| first != *last));
    let customer = cdr.customer.as_ref().and_then(|id| read_customer(rows, &cdr.tenant, id));
    Profile {
        number: cdr.to.clone(),
        queue: queue.map(ToString::to_string).unwrap_or_default(),
        dtmf: String::new(),
        priority: customer.and_then(|customer| customer.profile.tier).unwrap_or_default(),
        trunk: cdr.trunk.as_ref().map(ToString::to_string).unwrap_or_default(),
        transfer_to: transfer_to.map(ToString::to_string).unwrap_or_default(),
    }
}

fn record(cdr: &CdrRow, profile: usize) -> Record {
    let was_queued = cdr.attribution().routed_queues().next().is_some();
    let left_in_ivr = cdr.hangup_prompt.is_some()
        && cdr.menus.last().is_some_and(|last| last.script.is_ivr() && last.to == Some(cdr.ended_at));
    Record {
        at: cdr.started_at.0,
        profile,
        talk_ms: cdr.first_answered_at().map(|_| cdr.talk_ms),
        wait_ms: was_queued.then(|| cdr.total_wait_ms()),
        is_abandoned: was_queued && cdr.disposition == Disposition::Abandoned,
        unqueued_ms: left_in_ivr.then(|| cdr.ended_at.since(cdr.started_at)),
        ..Record::default()
    }
}

/// Joins each agent's consecutive states into periods.
fn work(input: &PreviewInput<'_>, from: TimeMs) -> Vec<(AgentId, u64, u64)> {
    let spans = since(input.rows, Table::AgentSpan, from, |row| Some(decode_row::<AgentSpanRow>(row)?.to));
    let spans = spans.filter_map(|row| decode_row::<AgentSpanRow>(&row));
    let spans =
        spans.filter(|span| !matches!(span.state, AgentState::Paused | AgentState::NoPhone | AgentState::SignedOut));
    let current = input.working.iter().map(|(agent, since)| (agent.clone(), since.0, u64::MAX));
    let mut periods = BTreeMap::<AgentId, Vec<(u64, u64)>>::new();
    for (agent, from, to) in spans.map(|span| (span.agent, span.from.0, span.to.0)).chain(current) {
        let periods = periods.entry(agent).or_default();
        match periods.last_mut() {
            Some(last) if from <= last.1 => *last = (last.0.min(from), last.1.max(to)),
            _ => periods.push((from, to)),
        }
    }
    let all = periods.iter().flat_map(|(agent, periods)| periods.iter().map(|(from, to)| (agent.clone(), *from, *to)));
    all.collect()
}
