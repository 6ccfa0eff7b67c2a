//! Views of live calls and CDRs.

pub(crate) mod data;
pub(crate) mod quality;
pub(crate) mod segments;
pub mod summary;

pub use self::quality::{cdr_quality, live_quality};
pub use self::segments::hide_monitors;

use std::collections::{BTreeMap, HashMap};

use strowger_api as api;
use strowger_dialplan::party::party;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::quality::LiveQuality;
use strowger_model::call::{CallRow, DesiredLegState, LegRole, LegRow, ObservedLegState, QueueEntry, QueueExit};
use strowger_model::ids::LegId;
use strowger_model::pbx::transfer::Transfer;
use strowger_model::srtp::MediaKind;
use strowger_model::statistics::counted_event::{CountedEvent, DrillDownStat};
use strowger_model::statistics::counters::StatsEvent;
use strowger_model::time::TimeMs;
use strowger_state::State;

use super::acd::agent_activity;
use super::trunk::failure;
use super::{count, desktop};

/// Live calls, oldest first. `quality` is the audio quality of their legs, where known.
pub fn calls(state: &State, now: TimeMs, quality: &HashMap<LegId, LiveQuality>) -> Vec<api::Call> {
    render_calls(state, state.calls.values(), now, quality)
}

pub fn render_calls<'s>(
    state: &State,
    rows: impl IntoIterator<Item = &'s CallRow>,
    now: TimeMs,
    quality: &HashMap<LegId, LiveQuality>,
) -> Vec<api::Call> {
    // Cached per tenant, because the check scans all of a site's extensions.
    let mut encrypts = BTreeMap::new();
    let calls = rows.into_iter().map(|row| {
        let entry = encrypts.entry(&row.tenant);
        let encrypts = *entry.or_insert_with(|| uses_encryption(state, row));
        api::Call { encrypted: is_encrypted(row).filter(|_| encrypts), ..plain_call(state, row, now, quality) }
    });
    calls.collect()
}

pub fn call(state: &State, row: &CallRow, now: TimeMs, quality: &HashMap<LegId, LiveQuality>) -> api::Call {
    api::Call {
        encrypted: is_encrypted(row).filter(|_| uses_encryption(state, row)),
        ..plain_call(state, row, now, quality)
    }
}

fn uses_encryption(state: &State, row: &CallRow) -> bool {
    let site = state.site(&row.tenant);
    site.is_some_and(|site| site.uses_encryption())
}

/// Whether the media of all answered legs is encrypted; `None` while no leg is answered.
pub(super) fn is_encrypted(row: &CallRow) -> Option<bool> {
    let answered = row.legs.iter().filter(|leg| leg.observed == ObservedLegState::Answered);
    let is_srtp = answered.map(|leg| leg.media == MediaKind::Srtp);
    is_srtp.reduce(|all, next| all && next)
}

/// Renders a live call, leaving `encrypted` unset.
fn plain_call(state: &State, row: &CallRow, now: TimeMs, quality: &HashMap<LegId, LiveQuality>) -> api::Call {
    let queue_entry = row.queue_entry.as_ref();
    let offered = queue_entry.and_then(|queue_entry| queue_entry.offers.first()).map(|offer| &offer.agent);
    let origin = row.callback.and_then(|origin| state.callbacks.get(&origin));
    let active_callback = origin.filter(|origin| origin.state.call() == Some(row.id));
    let reserved = active_callback.and_then(|origin| origin.state.agent());
    let wait_end = row.answered_at.or_else(|| row.ending.is_some().then_some(now));
    let (from, to) = row.calling_and_called();
    let is_called_back = row.callback.is_some();
    let caller_name = agent_activity::caller_name(state, row);
    let to_name = match is_called_back {
        true => caller_name.clone(),
        false => agent_activity::extension_name(state, row, &row.to),
    };
    let changed = state.changed_endpoints(row);
    api::Call {
        id: row.id.into(),
        state: row.state().as_str().to_owned(),
        from: from.to_owned(),
        call_data: data::call_data(&row.data.variables, &row.menus, &row.segments),
        from_name: caller_name.filter(|_| !is_called_back),
        to: to.to_owned(),
        to_name,
        current_from: changed.from.map(|end| agent_activity::party_at(row, end)),
        current_to: changed.to.map(|end| agent_activity::party_at(row, end)),
        is_outbound: is_called_back || agent_activity::is_outbound_call(row),
        started_at: row.started_at.into(),
        queue: row.current_queue().map(ToString::to_string),
        agent: agent_activity::handling_agent(state, row).or(offered).or(reserved).map(ToString::to_string),
        customer: row.customer.as_ref().map(Into::into),
        tier: None,
        position: state.queue_position(row),
        priority: queue_entry.map(QueueEntry::base_priority),
        relax_step: queue_entry.map(|queue_entry| count(queue_entry.step)),
        wait_ms: queue_entry.map(|queue_entry| wait_end.unwrap_or(now).since(queue_entry.entered_at)),
        node: Some(row.owner.into()),
        address: row.address.to_string(),
        epoch: row.epoch,
        parked_at: row.parked_slot().map(str::to_owned),
        menu: row.ivr().map(|ivr| ivr.run.script.to_string()),
        parties: segments::parties(row),
        monitors: segments::monitors(row),
        recording: row.recording.state().map(str::to_owned),
        encrypted: None,
        client: row.client.as_ref().map(ToString::to_string),
        audio_quality: live_quality(row, quality),
        legs: row.legs.iter().map(|leg_row| leg(row.from.number.as_str(), leg_row)).collect(),
    }
}

fn leg(caller: &str, row: &LegRow) -> api::Leg {
    // A pickup leg is inbound too.
    let is_incoming = row.role == LegRole::Caller || row.target.is_none();
    let direction = if is_incoming { "in" } else { "out" };
    api::Leg {
        id: row.id.into(),
        sip_call_id: row.sip_call_id.clone(),
        direction: direction.to_owned(),
        party: party(caller, &row.role),
        remote: row.remote.clone(),
        codec: row.codec.map(|codec| codec.as_str().to_owned()),
        media: row.codec.map(|_| row.media.as_str().to_owned()),
        secure_signalling: row.is_secure_signalling(),
        state: leg_state(row).to_owned(),
        carrier_error: row.carrier_error.clone(),
        started_at: row.started_at.into(),
        answered_at: row.answered_at.map(Into::into),
        ended_at: row.ended_at.map(Into::into),
    }
}

fn leg_state(row: &LegRow) -> &'static str {
    match (row.observed, row.desired) {
        (ObservedLegState::Ended, _) => "ended",
        (ObservedLegState::Answered, _) if row.held => "held",
        (ObservedLegState::Answered, _) => "answered",
        (ObservedLegState::Fresh, DesiredLegState::Alert) if row.role != LegRole::Caller => "ringing",
        (ObservedLegState::Fresh, _) => "proceeding",
    }
}

fn exit(exit: &QueueExit) -> api::Exit {
    api::Exit {
        queue: exit.queue.to_string(),
        cause: exit.cause.as_str().to_owned(),
        at: exit.at.into(),
        waited_ms: exit.waited_ms,
    }
}

fn transfer(transfer: &Transfer) -> api::Transfer {
    let period = transfer.period.as_ref();
    api::Transfer {
        by: transfer.by.clone(),
        to: transfer.to.clone(),
        at: transfer.at.into(),
        status: transfer.report().status,
        talk_ms: period.map_or(0, |period| period.talk_ms),
        queue: period.and_then(|period| Some(period.queue.as_ref()?.to_string())),
        agent: period.and_then(|period| Some(period.agent.as_ref()?.to_string())),
        consult: transfer.consult.map(|call| call.to_string()),
        automatic: transfer.is_automatic,
    }
}

pub fn cdr(key: &[u8], row: &CdrRow) -> api::Cdr {
    let (from, to) = row.calling_and_called();
    api::Cdr {
        id: row.id.into(),
        cursor: hex::encode(key),
        call: row.call.into(),
        from: from.to_owned(),
        to: to.to_owned(),
        direction: row.direction().as_str().to_owned(),
        answered_by: row.answered_by().map(|by| by.as_str().to_owned()),
        started_at: row.started_at.into(),
        queued_at: row.first_wait().map(|wait| wait.since.into()),
        answered_at: row.first_answered_at().map(Into::into),
        ended_at: row.ended_at.into(),
        wait_ms: row.first_wait().map(|wait| wait.ms),
        total_wait_ms: row.total_wait_ms(),
        talk_ms: row.talk_ms,
        wrap_ms: row.counted.iter().map(wrap_up_ms).sum(),
        trunk_ms: row.trunk_ms(),
        queue: row.attribution().queue().map(ToString::to_string),
        agent: row.agent.as_ref().map(ToString::to_string),
        trunk: row.outbound_trunk().or(row.trunk.as_ref()).map(ToString::to_string),
        customer: row.customer.as_ref().map(Into::into),
        name: None,
        callback: row.callback.map(Into::into),
        node: Some(row.node.into()),
        disposition: row.disposition.as_str().to_owned(),
        dial_result: row.dial_result().map(|result| result.as_str().to_owned()),
        sip_status: Some(row.sip_status()),
        trunk_failure: failure::describe(row),
        q850: Some(row.cause.q850),
        exits: row.exits.iter().map(exit).collect(),
        transfers: row.transfers.iter().map(transfer).collect(),
        failed_forwards: segments::failed_forwards(row),
        segments: segments::segments(row),
        joined: row.joined.map(|call| call.to_string()),
        recordings: row.recording.iter().map(|&id| id.into()).collect(),
        recording_refused: row.recording_refused,
        call_data: data::call_data(&row.data, &row.menus, &row.segments),
        survey: row.survey.iter().flat_map(|survey| survey.answers.clone()).collect(),
        summary: desktop::summary(&row.summary),
        client: row.client.as_ref().map(ToString::to_string),
        counted: {
            let events = row.counted.iter().filter_map(counted);
            events.chain(counted_outcomes(row)).collect()
        },
        audio_quality: cdr_quality(row),
        legs: row.legs.iter().map(|leg_row| leg(&row.from, leg_row)).collect(),
    }
}

fn wrap_up_ms(event: &CountedEvent) -> u64 {
    match event.event {
        StatsEvent::WrapUpTime(ms) | StatsEvent::OutboundWrapUpTime(ms) => ms,
        _ => 0,
    }
}

/// Renders a counted event, unless no drill-down statistic uses it, as with talk time.
fn counted(event: &CountedEvent) -> Option<api::CountedEvent> {
    let stats = DrillDownStat::ALL.into_iter();
    let stats = stats.filter(|stat| stat.counts(event.event));
    let metrics: Vec<String> = stats.map(|stat| stat.as_str().to_owned()).collect();
    (!metrics.is_empty()).then(|| api::CountedEvent {
        at: event.at.into(),
        metrics,
        queue: event.queue.as_ref().map(ToString::to_string),
        agent: event.agent.as_ref().map(ToString::to_string),
    })
}

/// The outcomes of a call, as the statistics count them.
fn counted_outcomes(row: &CdrRow) -> impl Iterator<Item = api::CountedEvent> {
    row.counted_outcomes().into_iter().map(|outcome| api::CountedEvent {
        at: row.ended_at.into(),
        metrics: vec![DrillDownStat::Outcomes.as_str().to_owned()],
        queue: outcome.queue.map(|queue| queue.to_string()),
        agent: Some(outcome.agent.to_string()),
    })
}
