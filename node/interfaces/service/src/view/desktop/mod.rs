//! The agent desktop view, built in two steps: from the state, then from stored rows.
//!
//! The screen pop needs the rows, which are read after the state lock is released.

pub(crate) mod agent_scripts;
mod campaign_lead;
pub(crate) mod current_customer;
pub(crate) mod customer_card;
mod live_calls;
pub(crate) mod portal;
mod required_fields;
pub mod screen_pop;
pub(crate) mod secure_dtmf;

pub use self::current_customer::{desk_draft, records_of_customer, redact as redact_records};

use std::sync::Arc;

use strowger_analytics::statistics::{IntervalSelection, StatsGrouping, StatsInterval, StatsSource};
use strowger_api as api;
use strowger_dialplan::directory;
use strowger_model::acd::agent::{AgentActivity, AgentRow, AgentState};
use strowger_model::call::cdr::read_cdr;
use strowger_model::call::{CallRow, LegRole, LegRow};
use strowger_model::call_state::CallState;
use strowger_model::conversation::Medium;
use strowger_model::crm::customer::{customers_by_number, read_customer};
use strowger_model::desktop::notes::WrapUpSummary;
use strowger_model::desktop::session::LastCall;
use strowger_model::ids::{
    AgentId, CallId, ClientName, CrmName, CustomerId, Extension, QueueName, RecordingId, TaskId,
};
use strowger_model::number::E164;
use strowger_model::outbound::lead::Lead;
use strowger_model::outbound::task::CallTask;
use strowger_model::ports::RowsRead;
use strowger_model::security::ownership::{NameKind, OwnershipHistory};
use strowger_model::site::{OutcomeRule, QueueSpec, Site};
use strowger_model::time::TimeMs;
use strowger_platform::masking::{HIDDEN, Mask};
use strowger_site::screen_pop_url;
use strowger_state::State;

use self::agent_scripts::{script, script_paths};
use self::customer_card::customer_screen_pop;
use super::acd::{agent_activity, agent_name};
use super::call::data::call_data;
use super::call::is_encrypted;
use super::count;
use super::crm::cases::cases_of_agent;
use super::crm::leads;
use super::outbound::tasks;
use super::recording::reviewed;
use crate::clients::current_client;
use crate::desktop::cities::city_of;
use crate::desktop::colleagues;
use crate::security::access_scope::{AccessScope, CaseScope, agent_rows};
use crate::view::acd::oldest_entry;

/// Commands that place a call from the agent's phone.
const DIAL_COMMANDS: [&str; 2] = ["call_dial", "case_call"];

/// The lookups in stored rows that are needed to complete a desk.
pub struct DeskLookups {
    scope: AccessScope,
    cases: CaseScope,
    site: Arc<Site>,
    /// The desk's call if it has ended, so that its CDR is read.
    ended: Option<CallId>,
    customer: Option<CustomerId>,
    /// The external number, if it is verified.
    number: Option<E164>,
    /// The verified external number, if it matches no customer.
    unknown_number: Option<E164>,
    /// The remote party may be made a customer, even after the call, because the number is known and verified.
    can_create_customer: bool,
    /// The start of the call, unless it has ended.
    started_at: TimeMs,
    /// The client on whose behalf the call is answered.
    client: Option<ClientName>,
    /// The remote party's number, for the screen pop URL.
    remote_number: String,
    /// The segment whose offer is shown in this call's screen pop.
    offer: Option<String>,
    /// Today's interval, and the statistics sources for calls and conversations.
    today: (IntervalSelection, [StatsSource; 2]),
    /// The agent's own cases are shown.
    has_cases: bool,
    task: Option<TaskId>,
    /// The task for which the call was dialled, even if it has since been transferred.
    dialled_for: Option<CallTask>,
    /// For the leads of a call that no campaign placed.
    history: Arc<OwnershipHistory>,
    /// Recordings that a supervisor has marked.
    reviewed: Vec<RecordingId>,
    /// The agent is on a queue call, which counts as answered but has no talk time yet.
    is_on_queue_call: bool,
}

impl DeskLookups {
    pub fn site(&self) -> Arc<Site> {
        Arc::clone(&self.site)
    }
}

/// The part of an agent's desk that comes from the state; `None` if the agent does not exist.
pub fn desk(state: &State, scope: &AccessScope, now: TimeMs, name: &str) -> Option<(api::Desk, DeskLookups)> {
    let id = AgentId::from(name);
    let agent = agent_rows(state, &id).next()?;
    let site = state.site(&agent.tenant)?;
    let mut desk = desk_without_call(state, site, agent, now);
    let last = agent.desktop.last.as_ref();
    let last = last.filter(|_| matches!(agent.activity, AgentActivity::WrapUp(_)));
    let live = state.current_call_of(agent);
    let current = live.and_then(|call| Some((call, state.live_agent_leg(call, agent)?)));
    let mut lookups = DeskLookups {
        scope: scope.clone(),
        cases: scope.case_scope(state),
        site: Arc::clone(site),
        ended: None,
        customer: None,
        number: None,
        unknown_number: None,
        can_create_customer: false,
        started_at: now,
        client: None,
        remote_number: String::new(),
        offer: None,
        today: today(state, agent, now),
        has_cases: true,
        task: None,
        dialled_for: None,
        history: state.ownership_history(&agent.tenant),
        reviewed: agent.desktop.reviewed.clone(),
        is_on_queue_call: agent_activity::is_on_queue_call(state, agent),
    };
    redact_previous_ownership(state, agent, &mut desk, &mut lookups);
    let queue = if let Some((call, leg)) = current {
        lookups.customer.clone_from(&call.customer);
        lookups.number = known_number(site, call);
        lookups.unknown_number = unknown_caller(site, call);
        lookups.can_create_customer = lookups.unknown_number.is_some();
        lookups.started_at = call.started_at;
        lookups.client.clone_from(&call.client);
        lookups.remote_number = live_calls::remote_number(state, site, call, leg);
        lookups.offer.clone_from(&call.summary.offer_segment);
        lookups.dialled_for.clone_from(&call.task);
        let queue = call_queue(agent, call);
        let mut desk_call = live_call(site, (call, leg), queue, now);
        live_calls::show_transferred_party(&mut desk_call, call, leg, &lookups.remote_number);
        fill_party_names(&mut desk_call, (state, site), call, leg);
        add_notes(&mut desk_call, &call.summary, &id);
        desk_call.client = client(site, call.client.as_ref());
        desk.call = Some(desk_call);
        queue
    } else if let Some(last) = last {
        lookups.customer.clone_from(&last.customer);
        // The CDR is stored only after the state shows the wrap-up.
        lookups.dialled_for.clone_from(&last.task);
        lookups.remote_number.clone_from(&last.number);
        lookups.can_create_customer = last.is_number_verified && last.number.parse::<E164>().is_ok();
        desk.call = Some(ended_call(last));
        // The call may continue without the agent, for example after a transfer.
        match state.calls.get(&last.call).filter(|call| !call.is_cdr_written) {
            Some(call) => {
                complete_ended_call(&mut desk, (&call.to, call.callback), &call.summary);
                if let Some(desk_call) = &mut desk.call {
                    desk_call.call_data = call_data(&call.data.variables, &call.menus, &call.segments);
                }
                set_call_client(&mut desk, site, call.client.as_ref());
                lookups.started_at = call.started_at;
                lookups.offer.clone_from(&call.summary.offer_segment);
                lookups.dialled_for.clone_from(&call.task);
            }
            None => lookups.ended = Some(last.call),
        }
        last.queue.as_ref()
    } else {
        None
    };
    let spec = queue.and_then(|queue| site.queues.get(queue));
    desk.outcomes = outcomes(site, outcome_client(state, agent).as_ref(), spec);
    desk.script = spec.and_then(|spec| script(site, spec.agent_script.as_ref()?));
    // `complete_desk` fills in the placeholders.
    desk.pop_url = spec.and_then(|spec| spec.pop.clone());
    let ended = last.and_then(|last| last.task.as_ref());
    let task = current.map_or(ended, |(call, _)| state.task_handled_by(call, &id, queue));
    lookups.task = task.map(|task| task.id);
    tasks::add_to_desk(&mut desk, (state, site), &(agent.tenant.clone(), id), task);
    let active = current.map(|(call, leg)| (state, call, leg));
    desk.available_commands = available_commands(site, agent, state.agent_state(agent), active, &desk);
    secure_dtmf::add_to_desk(&mut desk, (state, site), current);
    let home = site.agents.get(&agent.id);
    let home = home.and_then(|spec| spec.extension.as_ref());
    if home != agent.extension.as_ref() {
        // An agent's token may place calls only from the agent's home extension.
        desk.available_commands.retain(|command| !DIAL_COMMANDS.contains(&command.as_str()));
    }
    Some((desk, lookups))
}

/// Hides the agent's work for a previous client, and that of a predecessor under the same ID.
fn redact_previous_ownership(state: &State, agent: &AgentRow, desk: &mut api::Desk, lookups: &mut DeskLookups) {
    let (scope, name) = (&lookups.scope, agent.id.as_str());
    for source in &mut lookups.today.1 {
        source.restrict(scope);
    }
    if !scope.can_view_last_call(state, agent) {
        desk.last_caller = None;
    }
    let unanswered = agent.desktop.unanswered.as_ref();
    if unanswered.is_some_and(|call| !scope.can_view_name_at_id(NameKind::Agent, name, call.call.0)) {
        desk.unanswered = None;
    }
    let mut messages = agent.desktop.messages.iter();
    desk.messages.retain(|_| {
        messages.next().is_some_and(|message| scope.can_view_name_at_time(NameKind::Agent, name, message.at))
    });
}

/// The desk without the details of its current call.
fn desk_without_call(state: &State, site: &Site, agent: &AgentRow, now: TimeMs) -> api::Desk {
    let display_state = agent_activity::display_state(state, agent);
    api::Desk {
        at: now.into(),
        timezone: site.timezone.clone(),
        agent: agent.id.to_string(),
        name: agent_display_name(site, agent),
        extension: agent.extension.as_ref().map(ToString::to_string),
        state: display_state.as_str().to_owned(),
        since_at: agent.since.into(),
        reason: match display_state {
            AgentState::Paused => state.not_ready_reason(agent),
            AgentState::NoPhone => Some(strowger_api::reword(&state.no_phone_reason(agent))),
            _ => None,
        },
        pending: pending_state_change(agent),
        calls: live_calls::list(state, site, agent),
        queues: queues(state, site, agent, now),
        pauses: site.pauses.iter().map(|pause| pause.reason.clone()).collect(),
        wrap_up: wrap_up(site, agent),
        has_stations: !site.records.stations.is_empty(),
        summaries: !site.summaries.is_empty(),
        voice_only: site.accounts.is_empty() && state.conversations.is_empty(),
        unanswered: agent_activity::unanswered(agent, now),
        last_caller: agent.desktop.last.as_ref().and_then(last_caller),
        messages: messages(agent),
        new_voicemail: new_voicemail(state, site, agent),
        draft: current_customer::desk_draft(agent),
        help: agent.desktop.help.as_ref().map(|help| api::DeskHelp { at: help.at.into(), text: help.text.clone() }),
        ..api::Desk::default()
    }
}

/// The name of the agent's extension in the site, or else the agent's id.
pub(super) fn agent_display_name(site: &Site, agent: &AgentRow) -> String {
    agent_name(site, &agent.id).unwrap_or_else(|| agent.id.to_string())
}

fn pending_state_change(agent: &AgentRow) -> Option<String> {
    let is_busy = matches!(agent.activity, AgentActivity::Offered(_) | AgentActivity::Talking(_));
    if is_busy && !agent.signed_in {
        return Some("sign-out".to_owned());
    }
    agent.next_pause().map(|reason| format!("pause: {reason}"))
}

fn queues(state: &State, site: &Site, agent: &AgentRow, now: TimeMs) -> Vec<api::DeskQueue> {
    let spec = site.agents.get(&agent.id);
    let joined = agent.joined_queues(spec);
    let queue = |name: &QueueName| {
        let key = (agent.tenant.clone(), name.clone());
        let oldest = oldest_entry(state, &key);
        api::DeskQueue {
            name: name.to_string(),
            title: name.to_string(),
            waiting: state.waiting_count(&key),
            conversations_waiting: Medium::ALL
                .into_iter()
                .map(|medium| count(state.conversations_waiting(&key, medium)))
                .sum(),
            longest_wait_ms: oldest.map_or(0, |entered| now.since(entered)),
        }
    };
    joined.map(queue).collect()
}

fn wrap_up(site: &Site, agent: &AgentRow) -> Option<api::DeskWrapUp> {
    let AgentActivity::WrapUp(until) = agent.activity else {
        return None;
    };
    let last = agent.desktop.last.as_ref();
    let incomplete = last.filter(|last| last.is_incomplete());
    Some(api::DeskWrapUp {
        call: last.map(|last| last.call.into()).unwrap_or_default(),
        ends_at: incomplete.map_or(until, |last| last.wrap_up_until).into(),
        awaits_outcome: agent.awaits_outcome(),
        missing_fields: required_fields::missing(site, last),
        outcome: last.and_then(|last| last.outcome.clone()),
        note: None,
    })
}

fn last_caller(last: &LastCall) -> Option<api::DeskParty> {
    let name = Some(&last.name).filter(|name| !name.is_empty());
    (!last.number.is_empty()).then(|| api::DeskParty { number: last.number.clone(), name: name.cloned() })
}

fn new_voicemail(state: &State, site: &Site, agent: &AgentRow) -> u64 {
    let home = site.agents.get(&agent.id).and_then(|spec| spec.extension.as_ref());
    home.map_or(0, |home| count(state.mwi_counts(&(site.tenant.clone(), home.clone())).new))
}

fn messages(agent: &AgentRow) -> Vec<api::DeskMessage> {
    let messages = agent.desktop.messages.iter();
    let rendered = messages.map(|message| api::DeskMessage {
        at: message.at.into(),
        from: message.from.clone(),
        text: message.text.clone(),
    });
    rendered.collect()
}

/// The state from which the agent's statistics for today are computed.
fn today(state: &State, agent: &AgentRow, now: TimeMs) -> (IntervalSelection, [StatsSource; 2]) {
    let selection = IntervalSelection {
        of: StatsGrouping::Agent,
        name: Some(agent.id.to_string()),
        by: StatsInterval::Day,
        from: now,
        to: now.plus(1),
    };
    (
        selection,
        [
            strowger_analytics::statistics::source_of_agent(state, agent, now),
            strowger_analytics::statistics::channels::source_of_agent(state, agent, now),
        ],
    )
}

/// The external party's number, unless it is withheld.
fn external_number(site: &Site, call: &CallRow) -> Option<E164> {
    let caller = call.from.e164.filter(|_| !call.from.hidden);
    caller.or_else(|| directory::called_e164(site, &call.from, &call.to))
}

/// The external party's number if it is verified, and so may be used to look up customers.
pub fn known_number(site: &Site, call: &CallRow) -> Option<E164> {
    external_number(site, call).filter(|_| call.from.is_authenticated())
}

/// The verified number of a live call's party who is not yet a customer. The agent may create the customer, unless an
/// external CRM was queried, which is then authoritative.
pub fn unknown_caller(site: &Site, call: &CallRow) -> Option<E164> {
    let is_unknown = call.customer.is_none() && call.screen_pop.is_none() && !call.is_cdr_written;
    known_number(site, call).filter(|_| is_unknown)
}

/// The queue of the agent's call. A callback has no queue entry until the customer answers.
fn call_queue<'r>(agent: &'r AgentRow, call: &'r CallRow) -> Option<&'r QueueName> {
    let serves = match &agent.activity {
        AgentActivity::Offered(id) | AgentActivity::Talking(id) => *id == call.id,
        AgentActivity::Idle | AgentActivity::WrapUp(_) => false,
    };
    let entry_queue = call.queue_entry.as_ref().map(|queue_entry| &queue_entry.queue);
    let receiver = call.receivers.iter().find(|receiver| receiver.agent == agent.id);
    entry_queue.or(agent.serving.as_ref().filter(|_| serves)).or_else(|| receiver?.queue.as_ref())
}

/// True if the agent placed the call, including a callback.
pub(super) fn is_outbound(call: &CallRow, leg: &LegRow) -> bool {
    leg.role == LegRole::Caller || call.is_originating() || call.is_connecting() || call.callback.is_some()
}

/// An extension's display name, or else the number itself.
pub fn party_label(site: &Site, number: &str) -> String {
    let spec = site.extensions.get(&Extension::from(number));
    let name = spec.and_then(|spec| spec.name.clone());
    name.unwrap_or_else(|| number.to_owned())
}

/// Names the other party, and the colleague in a consult or transfer.
fn fill_party_names(desk_call: &mut api::DeskCall, (state, site): (&State, &Site), call: &CallRow, agent_leg: &LegRow) {
    desk_call.consult = colleagues::consult(state, site, call, agent_leg);
    desk_call.transferred_by = colleagues::transferred_by(state, site, call, agent_leg);
    if call.conference().is_some() {
        let others = call
            .legs
            .iter()
            .filter(|leg| leg.id != agent_leg.id && leg.is_live() && !matches!(leg.role, LegRole::Supervisor(_)));
        let participant = |leg: &LegRow| api::DeskParticipant {
            with: party_name(state, call, leg),
            answered: leg.answered_at.is_some(),
        };
        if others.clone().count() > 1 {
            desk_call.conference = others.map(participant).collect();
        }
    }
    let held = call.caller().filter(|_| desk_call.consult.is_some());
    if let Some(peer) = held.or_else(|| agent_activity::peer_after_transfer(call, agent_leg)) {
        desk_call.with = party_name(state, call, peer);
    }
}

/// The name or else the number of a leg's party; `None` if withheld.
fn party_name(state: &State, call: &CallRow, leg: &LegRow) -> Option<String> {
    let end = state.endpoint_at(call, leg);
    let labels = [end.name, end.number].into_iter();
    let mut visible = labels.filter(|_| !state.party_at(call, leg).hidden);
    visible.find(|text| !text.is_empty())
}

fn live_call(site: &Site, (call, leg): (&CallRow, &LegRow), queue: Option<&QueueName>, now: TimeMs) -> api::DeskCall {
    let is_out = is_outbound(call, leg);
    let queue_entry = call.queue_entry.as_ref();
    let is_connected = call.answered_at.is_some() && leg.answered_at.is_some();
    let consult_started_at = call.transfers.last().map(|last| last.since);
    let (state, since) = if call.consulting_leg() == Some(leg.id) {
        ("consulting", call.held_since.or(consult_started_at))
    } else if call.is_training() && leg.answered_at.is_some() {
        (if leg.held { "held" } else { "talking" }, leg.answered_at)
    } else if is_connected && leg.held {
        ("held", call.held_since.or(call.answered_at))
    } else if is_connected {
        ("talking", call.answered_at)
    } else if call.state() == CallState::Offered {
        ("offered", Some(leg.started_at))
    } else {
        ("ringing", Some(leg.started_at))
    };
    let from = &call.from;
    let unless_withheld = |text: &str| {
        if from.hidden { String::new() } else { text.to_owned() }
    };
    let with = match (is_out, from.display.is_empty()) {
        (true, _) if call.callback.is_none() => party_label(site, &call.to),
        (_, false) => unless_withheld(&from.display),
        (_, true) => unless_withheld(&party_label(site, &from.number)),
    };
    let waited_until = call.answered_at.unwrap_or(now);
    let number = external_number(site, call);
    let (caller, dialled) = (unless_withheld(&from.number), call.to.clone());
    let (from, to) = match call.callback {
        Some(_) => (dialled, caller),
        None => (caller, dialled),
    };
    api::DeskCall {
        id: call.id.into(),
        state: state.to_owned(),
        since_at: since.unwrap_or(leg.started_at).into(),
        direction: if is_out { "out" } else { "in" }.to_owned(),
        from,
        to,
        queue: queue.map(ToString::to_string),
        call_data: call_data(&call.data.variables, &call.menus, &call.segments),
        waited_ms: queue_entry.map(|queue_entry| waited_until.since(queue_entry.entered_at)),
        city: number.and_then(|number| city_of(&site.desktop, number)),
        with: Some(with).filter(|with| !with.is_empty()),
        recording: call.recording.state().map(str::to_owned),
        encrypted: is_encrypted(call).filter(|_| site.uses_encryption()),
        outcome: call.summary.outcome().map(str::to_owned),
        ..api::DeskCall::default()
    }
}

/// The client on whose behalf a call is answered.
pub(super) fn client(site: &Site, name: Option<&ClientName>) -> Option<api::DeskClient> {
    let name = name?;
    let title = &site.clients.get(name)?.title;
    Some(api::DeskClient { name: name.to_string(), title: title.clone() })
}

fn set_call_client(desk: &mut api::Desk, site: &Site, name: Option<&ClientName>) {
    if let Some(call) = &mut desk.call {
        call.client = client(site, name);
    }
}

/// Adds the agent's own note, other agents' notes and the response to the offer.
fn add_notes(call: &mut api::DeskCall, summary: &WrapUpSummary, agent_id: &AgentId) {
    let answer = summary.answer.as_ref();
    call.offer = answer.map(|answer| answer.result.as_str().to_owned());
    call.note = summary.note_of(agent_id).map(str::to_owned);
    call.notes = notes(summary, |agent| agent != Some(agent_id));
    call.scripts = script_paths(summary, |agent| agent == Some(agent_id));
    call.secure_captures = secure_dtmf::capture_results(summary);
}

/// The notes of the selected agents, in creation order.
fn notes(summary: &WrapUpSummary, includes: impl Fn(Option<&AgentId>) -> bool) -> Vec<api::CallNote> {
    let unattributed = Some(&summary.note).filter(|note| !note.is_empty());
    let unattributed = unattributed.map(|text| api::CallNote { text: text.clone(), ..api::CallNote::default() });
    let others = summary.notes.iter();
    let others = others.filter(|note| includes(note.agent.as_ref()));
    let others = others.map(|note| api::CallNote {
        agent: note.agent.as_ref().map(ToString::to_string),
        by: note.by.clone(),
        at: note.at.into(),
        text: note.text.clone(),
    });
    unattributed.into_iter().chain(others).collect()
}

/// The call in wrap-up, from the agent's row. [`complete_ended_call`] adds the rest.
fn ended_call(last: &LastCall) -> api::DeskCall {
    let with = if last.name.is_empty() { &last.number } else { &last.name };
    api::DeskCall {
        id: last.call.into(),
        state: "wrap_up".to_owned(),
        since_at: last.ended_at.into(),
        direction: "in".to_owned(),
        from: last.number.clone(),
        queue: last.queue.as_ref().map(ToString::to_string),
        with: Some(with.clone()).filter(|with| !with.is_empty()),
        outcome: last.outcome.clone(),
        ..api::DeskCall::default()
    }
}

/// Adds the dialled number, the callback direction and the notes to a call in wrap-up.
fn complete_ended_call(desk: &mut api::Desk, (dialled, callback): (&str, Option<CallId>), summary: &WrapUpSummary) {
    let agent = AgentId::from(desk.agent.as_str());
    if let Some(wrap_up) = &mut desk.wrap_up {
        wrap_up.note = summary.note_of(&agent).map(str::to_owned);
    }
    let Some(call) = &mut desk.call else {
        return;
    };
    add_notes(call, summary, &agent);
    dialled.clone_into(&mut call.to);
    if callback.is_some() {
        call.direction = "out".to_owned();
        std::mem::swap(&mut call.from, &mut call.to);
    }
}

pub(super) fn summary(row: &WrapUpSummary) -> api::CallSummary {
    let outcomes = row.outcomes.iter().map(|outcome| api::SelectedOutcome {
        outcome: outcome.name.clone(),
        agent: outcome.agent.as_ref().map(ToString::to_string),
        by: outcome.by.clone(),
        at: outcome.at.into(),
    });
    let answer = row.answer.as_ref();
    api::CallSummary {
        offer: row.offer_segment.as_ref().map(|segment| api::CallOffer {
            segment: segment.clone(),
            result: answer.map(|answer| answer.result.as_str().to_owned()),
            agent: answer.and_then(|answer| answer.agent.as_ref().map(ToString::to_string)),
        }),
        outcome: row.outcome().map(str::to_owned),
        outcomes: outcomes.collect(),
        note: Some(row.joined_notes()).filter(|note| !note.is_empty()),
        notes: notes(row, |_| true),
        script: Some(row.joined_script_paths()).filter(|paths| !paths.is_empty()),
        scripts: script_paths(row, |_| true),
        skipped_fields: required_fields::skipped(row),
        secure_captures: secure_dtmf::capture_results(row),
    }
}

/// The client whose outcomes are offered. Between calls it is that of the previous call, whose outcome the agent can
/// still correct.
fn outcome_client(state: &State, agent: &AgentRow) -> Option<ClientName> {
    match agent.desktop.last.as_ref().filter(|_| state.current_call_of(agent).is_none()) {
        Some(last) => state.last_call_client(&agent.tenant, last),
        None => current_client(state, agent),
    }
}

/// The outcomes available for a client, as a tree.
fn outcomes(site: &Site, client: Option<&ClientName>, queue: Option<&QueueSpec>) -> api::DeskOutcomes {
    let mut tree: Vec<api::DeskOutcome> = Vec::new();
    for (index, outcome) in site.outcomes_for(client).enumerate() {
        let mut level = &mut tree;
        let mut names = outcome.split('/').peekable();
        while let Some(name) = names.next() {
            let existing = level.iter().position(|outcome| outcome.name == name);
            let at = existing.unwrap_or_else(|| {
                level.push(api::DeskOutcome { name: name.to_owned(), ..api::DeskOutcome::default() });
                level.len() - 1
            });
            let outcome = &mut level[at];
            if names.peek().is_none() {
                outcome.number = Some(count(index + 1));
            }
            level = &mut outcome.children;
        }
    }
    api::DeskOutcomes { required: queue.is_some_and(|queue| queue.outcome == OutcomeRule::Required), tree }
}

/// The types of the commands that are currently available.
fn available_commands(
    site: &Site,
    agent: &AgentRow,
    agent_state: AgentState,
    current: Option<(&State, &CallRow, &LegRow)>,
    desk: &api::Desk,
) -> Vec<String> {
    let mut commands = Vec::new();
    if !agent.signed_in {
        commands.push("agent_sign_in");
    } else {
        commands.extend(["agent_sign_out", "agent_pause", "help"]);
    }
    let wrap_up = desk.wrap_up.as_ref();
    if agent_state == AgentState::Paused || agent.next_pause().is_some() {
        commands.push("agent_ready");
    }
    let may_finish = wrap_up.is_some_and(|wrap_up| !wrap_up.awaits_outcome && wrap_up.missing_fields.is_empty());
    if wrap_up.is_some() {
        commands.push("wrap_up_more");
        commands.extend(may_finish.then_some("wrap_up_done"));
    }
    if let Some((state, call, leg)) = current {
        commands.extend(call_commands(state, call, leg));
        // If a supervisor signed the agent in at this phone, it must not be answered remotely, because that would open
        // its microphone.
        commands.retain(|command| *command != "answer" || !agent.signed_in_by_supervisor || call.is_preview());
    } else if agent.signed_in && agent.extension.is_some() {
        commands.extend(DIAL_COMMANDS);
        let mut has_tasks = desk.tasks.campaigns.iter();
        let has_tasks = has_tasks.any(|campaign| campaign.calling && campaign.open > 0);
        let is_free = agent_state == AgentState::Ready || may_finish;
        let may_call = has_tasks && is_free && desk.tasks.callers_first == 0;
        commands.extend(may_call.then_some("task_next"));
    }
    commands.extend(desk.tasks.task.as_ref().map(|_| "task_again"));
    // A training call has no CDR to hold a note or an outcome.
    if desk.call.is_some() && !current.is_some_and(|(_, call, _)| call.is_training()) {
        commands.push("note");
        commands.extend((!desk.outcomes.tree.is_empty()).then_some("outcome"));
        commands.push("end_talk");
        // A customer may opt out with any agent, not only in a campaign call.
        commands.extend((!site.records.campaigns.is_empty()).then_some("opt_out"));
    }
    commands.into_iter().map(str::to_owned).collect()
}

/// The commands available in a live call.
fn call_commands(state: &State, call: &CallRow, agent_leg: &LegRow) -> Vec<&'static str> {
    if call.is_preview() {
        return vec!["answer", "call_hangup"];
    }
    if agent_leg.answered_at.is_none() {
        // Click-to-dial rings the agent's own phone first, which may not auto-answer.
        let is_ringing = agent_leg.target.is_some() && !agent_leg.auto_answer && !call.requests_auto_answer();
        let answer = is_ringing.then_some("answer").into_iter();
        let is_caller = agent_leg.target.is_none() || call.is_originating();
        return answer.chain([if is_caller { "call_hangup" } else { "decline" }]).collect();
    }
    let mut commands = vec!["call_hangup"];
    if call.consulting_leg() == Some(agent_leg.id) {
        // The phone may still be dialling the number.
        if !call.is_dialling_consult(agent_leg.id) {
            commands.extend(["call_complete", "call_reconnect"]);
            commands.extend(call.consult_peer(agent_leg.id).map(|_| "call_join"));
        }
        return commands;
    }
    if call.connected_legs().any(|leg| leg.id == agent_leg.id) {
        commands.extend(match (agent_leg.held, agent_leg.held_by_command) {
            (false, _) => Some("hold"),
            (true, true) => Some("resume"),
            // A hold that the phone initiated must be resumed on the phone.
            (true, false) => None,
        });
        commands.push("call_join");
    }
    commands.extend(state.can_toggle_recording(call, agent_leg.id).then_some("call_record"));
    if state.can_transfer(call, agent_leg.id) {
        commands.push("call_transfer");
        let has_parking = state.site(&call.tenant).is_some_and(|site| !site.parking.is_empty());
        commands.extend(has_parking.then_some("call_park"));
    }
    commands
}

pub fn retain_visible_queues(desk: &mut api::Desk, lookups: &mut DeskLookups, can_view: impl Fn(&str) -> bool) {
    desk.queues.retain(|queue| can_view(&queue.name));
    desk.calls.retain(|call| call.queue.as_deref().is_some_and(&can_view));
    // Hide the items that have no queue to check against the scope. Cases remain available through the case list.
    (desk.last_caller, desk.unanswered) = (None, None);
    lookups.has_cases = false;
    lookups.reviewed.clear();
    // Tasks include other queues' campaigns and their customers.
    desk.tasks = api::DeskTasks::default();
    lookups.task = None;
    let queue = desk.call.as_ref().and_then(|call| call.queue.as_deref());
    if queue.is_some_and(&can_view) {
        return;
    }
    (desk.call, desk.script, desk.pop_url) = (None, None, None);
    desk.draft = None;
    if let Some(wrap_up) = &mut desk.wrap_up {
        (wrap_up.outcome, wrap_up.note) = (None, None);
    }
    (lookups.ended, lookups.customer, lookups.dialled_for) = (None, None, None);
    (lookups.number, lookups.unknown_number, lookups.can_create_customer) = (None, None, false);
}

/// Masks the customer's name and e-mail addresses. The response filter masks numbers.
pub fn mask_desk(desk: &mut api::Desk, site: &Site, mask: &Mask) {
    if let Some(pop) = &mut desk.screen_pop {
        pop.customer = pop.customer.take().map(|customer| mask.redact_customer(customer));
        mask.redact_profile(&mut pop.segmentation);
    }
    if mask.redacts_names() {
        hide_names(desk, site, mask);
    }
}

fn hide_names(desk: &mut api::Desk, site: &Site, mask: &Mask) {
    let is_internal = |name: &str| {
        let mut extensions = site.extensions.values();
        extensions.any(|spec| spec.name.as_deref() == Some(name))
            || site.extensions.contains_key(&Extension::from(name))
    };
    if let Some(call) = &mut desk.call {
        call.with = call.with.take().filter(|with| is_internal(with));
        for participant in &mut call.conference {
            participant.with = participant.with.take().filter(|with| is_internal(with));
        }
    }
    if let Some(last) = &mut desk.last_caller {
        last.name = last.name.take().filter(|name| is_internal(name));
    }
    if let Some(pop) = &mut desk.screen_pop {
        for candidate in &mut pop.candidates {
            HIDDEN.clone_into(&mut candidate.name);
        }
        current_customer::redact(&mut pop.records);
        if !pop.segmentation.unconfirmed.is_empty() {
            // An agent cannot confirm a value without seeing it.
            pop.segmentation.unconfirmed.clear();
            let has_missing = !pop.segmentation.missing.is_empty();
            let is_available = |command: &str| command != "confirm" && (has_missing || command != "key_field");
            desk.available_commands.retain(|command| is_available(command));
        }
    }
    leads::redact(desk);
    let task = desk.tasks.task.as_mut();
    if let Some(task) = task.filter(|task| !task.reason.is_empty()) {
        HIDDEN.clone_into(&mut task.reason);
    }
    let pop_cases = desk.screen_pop.iter_mut().flat_map(|pop| &mut pop.cases);
    let call_cases = desk.call.iter_mut().flat_map(|call| &mut call.cases);
    for case in pop_cases.chain(call_cases).chain(&mut desk.cases) {
        *case = mask.redact_case(std::mem::take(case));
    }
}

/// Adds the data from stored rows: the customer and recent contacts, the CDR of an ended call, and today's statistics.
pub fn complete_desk(rows: &dyn RowsRead, desk: &mut api::Desk, lookups: DeskLookups, mask: &Mask) {
    let record = lookups.ended.and_then(|call| read_cdr(rows, call));
    if let Some(record) = &record {
        complete_ended_call(desk, (&record.to, record.callback), &record.summary);
        if let Some(desk_call) = &mut desk.call {
            desk_call.call_data = call_data(&record.data, &record.menus, &record.segments);
        }
        set_call_client(desk, &lookups.site, record.client.as_ref());
        if let Some(call) = &mut desk.call {
            call.waited_ms = record.wait_ms();
        }
    }
    if let Some(task) = lookups.task {
        tasks::complete_desk(rows, desk, &lookups.site, task);
    }
    tasks::exclude_unavailable_tasks(rows, desk, (&lookups.site.tenant, lookups.today.0.from));
    let customer = record.as_ref().and_then(|record| record.customer.clone());
    // A manual call may have no client, and so match the customer of a client that this login does not work for.
    let is_visible = |id: &CustomerId| {
        let client = lookups.scope.login_client();
        client.is_none() || read_customer(rows, &lookups.site.tenant, id).is_none_or(|row| row.is_visible_to(client))
    };
    let customer = customer.or(lookups.customer).filter(is_visible);
    let started = record.as_ref().map_or(lookups.started_at, |record| record.started_at);
    let now = lookups.today.0.from;
    let dialled_for = lookups.dialled_for.or_else(|| record.as_ref()?.task.clone());
    if desk.call.is_some() {
        let tenant = &lookups.site.tenant;
        let matches = lookups.number.map(|number| customers_by_number(rows, tenant, number));
        let mut matches = matches.unwrap_or_default();
        matches.retain(|customer| customer.is_visible_to(lookups.client.as_ref().or(lookups.scope.login_client())));
        desk.screen_pop = customer_screen_pop(rows, &lookups.site, customer.as_ref(), &matches);
        let offer = record.map_or(lookups.offer, |record| record.summary.offer_segment);
        apply_offer(desk, &lookups.site, offer.as_deref());
        let client = desk.call.as_ref().and_then(|call| call.client.as_ref());
        let client = client.map(|client| ClientName::from(client.name.as_str()));
        let subject = (customer.as_ref(), lookups.unknown_number, client.as_ref());
        current_customer::complete_desk(rows, desk, &lookups.site, subject);
        if customer.is_some() || lookups.can_create_customer && external_crm(desk, &lookups.site).is_none() {
            leads::add_to_desk(rows, desk, &lookups.site, customer.as_ref(), (started, now));
        }
    }
    let agent = AgentId::from(desk.agent.as_str());
    if lookups.has_cases {
        desk.cases = cases_of_agent(rows, &lookups.site, &lookups.cases, &agent, now);
        leads::add_due_leads(rows, desk, &lookups.site, &lookups.scope, (&agent, now));
    }
    desk.agent_names = colleagues::names(&lookups.site, desk);
    desk.reviews = reviewed(rows, &lookups.scope, &agent, &lookups.reviewed, now);
    desk.unread_reviews = super::quality::unread(rows, &lookups.site, &lookups.scope, &agent);
    let external_id = customer.as_ref();
    let external_id = external_id.and_then(|id| lookups.site.external_id(external_crm(desk, &lookups.site), id));
    let viewer = (&lookups.scope, mask);
    let lead =
        dialled_for.as_ref().and_then(|task| campaign_lead::add_to_desk(rows, desk, &lookups.site, viewer, task));
    if dialled_for.is_none() {
        let last_number = || lookups.remote_number.parse().ok().filter(|_| lookups.can_create_customer);
        let person = (lookups.number.or_else(last_number), customer.as_ref());
        campaign_lead::add_open_lead(rows, desk, (&lookups.site, &lookups.history), viewer, person);
    }
    expand_pop_url(desk, external_id, lead.as_ref(), &lookups.remote_number, mask);
    desk.today = read_today(rows, lookups.today, lookups.is_on_queue_call);
}

fn read_today(
    rows: &dyn RowsRead,
    (selection, sources): (IntervalSelection, [StatsSource; 2]),
    is_talking: bool,
) -> api::DeskToday {
    let [calls, conversations] = sources.map(|source| {
        let days = strowger_analytics::statistics::intervals(rows, vec![source], &selection);
        days.unwrap_or_default().into_iter().next().unwrap_or_default()
    });
    let ended = calls.answered.saturating_sub(u64::from(is_talking));
    api::DeskToday {
        calls: calls.answered,
        conversations: conversations.answered,
        outbound: calls.outbound,
        talk_ms: calls.talk_ms,
        mean_talk_ms: calls.talk_ms.checked_div(ended),
    }
}

/// Shows the offer that applied when the call arrived. Its script replaces the queue's, but not a campaign's.
fn apply_offer(desk: &mut api::Desk, site: &Site, segment: Option<&str>) {
    let Some(pop) = &mut desk.screen_pop else {
        return;
    };
    pop.segmentation.offer = super::crm::segmentation::offer(site, segment);
    let Some(offer) = &pop.segmentation.offer else {
        return;
    };
    desk.available_commands.push("offer".to_owned());
    let client =
        desk.call.as_ref().and_then(|call| call.client.as_ref()).map(|client| ClientName::from(client.name.as_str()));
    let offer_script = offer
        .script
        .as_ref()
        .filter(|name| site.can_use_script(client.as_ref(), name))
        .and_then(|name| script(site, name));
    let current = desk.script.take();
    desk.script = match &desk.tasks.task {
        Some(_) => current.or(offer_script),
        None => offer_script.or(current),
    };
}

/// The external CRM that may hold the customer of the desk's call.
fn external_crm<'s>(desk: &api::Desk, site: &'s Site) -> Option<&'s CrmName> {
    let call = desk.call.as_ref()?;
    let queue = call.queue.as_deref().map(QueueName::from);
    let client = call.client.as_ref();
    let client = client.map(|client| ClientName::from(client.name.as_str()));
    let crm = site.crm_of(queue.as_ref(), client.as_ref());
    crm.map(|(name, _)| name)
}

/// Expands the queue's screen pop URL with the call's values. `customer` is the id in the external CRM.
fn expand_pop_url(desk: &mut api::Desk, customer: Option<&str>, lead: Option<&Lead>, remote_number: &str, mask: &Mask) {
    let (Some(template), Some(call)) = (&desk.pop_url, &desk.call) else {
        return;
    };
    let value = |name: &str| match name {
        "number" => Some(remote_number.to_owned()),
        "to" => Some(call.to.clone()),
        "call" => Some(call.id.to_string()),
        "queue" => call.queue.clone(),
        "agent" => Some(desk.agent.clone()),
        "customer" => customer.map(str::to_owned),
        // Response masking cannot recognise call data inside a URL.
        _ if mask.redacts_names() || mask.redacts_content() => None,
        _ => lead
            .and_then(|lead| lead.variable(name))
            .or_else(|| Some(mask.redact_text(call.call_data.get(name)?).into_owned())),
    };
    desk.pop_url = Some(screen_pop_url::expand(template, value));
}

#[cfg(test)]
mod tests {
    use strowger_model::site::PrivacyLevel;

    use super::*;

    #[test]
    fn screen_pop_url_masks_call_data() {
        let url = |level: PrivacyLevel, value: &str| {
            let mut desk = api::Desk {
                pop_url: Some("https://crm.example/{holder}".to_owned()),
                call: Some(api::DeskCall {
                    call_data: [("holder".to_owned(), value.to_owned())].into(),
                    ..api::DeskCall::default()
                }),
                ..api::Desk::default()
            };
            expand_pop_url(&mut desk, None, None, "", &Mask::new(level, None));
            desk.pop_url.expect("a URL")
        };
        assert_eq!(url(PrivacyLevel::Full, "Ann"), "https://crm.example/Ann");
        assert_eq!(url(PrivacyLevel::Hidden, "Ann"), "https://crm.example/");
        assert_eq!(url(PrivacyLevel::LastFour, "138 0013 8000"), url(PrivacyLevel::Full, "****8000"));
    }
}
