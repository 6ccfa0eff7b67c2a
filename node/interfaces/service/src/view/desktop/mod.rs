//! The agent desktop view, built in two steps: from the state, then from stored rows.
//!
//! The screen pop needs the rows, which are read after the state lock is released.

pub(crate) mod agent_scripts;
mod campaign_lead;
pub(crate) mod card;
pub(crate) mod current_customer;
mod live_calls;
pub(crate) mod portal;
mod required_fields;
pub mod screen_pop;
pub(crate) mod secure_dtmf;

pub use self::current_customer::{draft_of, records_of_customer, redact as hide_records};

use std::sync::Arc;

use strowger_analytics::statistics::{IntervalSelection, StatsGrouping, StatsInterval, StatsSource};
use strowger_api as api;
use strowger_dialplan::directory;
use strowger_model::acd::agent::{AgentActivity, AgentRow, AgentState};
use strowger_model::call::cdr::read_cdr;
use strowger_model::call::{CallRow, LegRole, LegRow};
use strowger_model::call_state::CallState;
use strowger_model::conversation::Medium;
use strowger_model::crm::customer::customers_by_number;
use strowger_model::desktop::notes::WrapUpSummary;
use strowger_model::desktop::session::LastTalk;
use strowger_model::ids::{
    AgentId, CallId, ClientName, CrmName, CustomerId, Extension, QueueName, RecordingId, TaskId,
};
use strowger_model::number::E164;
use strowger_model::outbound::lead::Lead;
use strowger_model::outbound::task::CallTask;
use strowger_model::ports::RowsRead;
use strowger_model::security::tenure::NameKind;
use strowger_model::site::{OutcomeRule, QueueSpec, Site};
use strowger_model::time::TimeMs;
use strowger_platform::masking::{HIDDEN, Mask};
use strowger_site::screen_pop_url;
use strowger_state::State;

use self::agent_scripts::{script, script_paths};
use self::card::customer_card;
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
const CALLS_OUT: [&str; 2] = ["call_dial", "case_call"];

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
    unknown: Option<E164>,
    /// The remote party may be made a customer, even after the call, because the number is known and verified.
    may_meet: bool,
    /// The start of the call, unless it has ended.
    began: TimeMs,
    /// The client on whose behalf the call is answered.
    client: Option<ClientName>,
    /// The remote party's number, for the screen pop URL.
    other: String,
    /// The segment whose offer is shown in this call's screen pop.
    offer: Option<String>,
    /// Today's interval, and the statistics sources for calls and conversations.
    today: (IntervalSelection, [StatsSource; 2]),
    /// The agent's own cases are shown.
    has_cases: bool,
    task: Option<TaskId>,
    /// The task for which the call was dialled, even if it has since been transferred.
    dialled_for: Option<CallTask>,
    /// Recordings that a supervisor has marked.
    reviewed: Vec<RecordingId>,
    /// The agent is on a queue call, which counts as answered but has no talk time yet.
    talks: bool,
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
    let mut desk = without_call(state, site, agent, now);
    let last = agent.workplace.last.as_ref();
    let last = last.filter(|_| matches!(agent.activity, AgentActivity::WrapUp(_)));
    let live = state.current_call_of(agent);
    let own = live.and_then(|call| Some((call, state.live_agent_leg(call, agent)?)));
    let mut rest = DeskLookups {
        scope: scope.clone(),
        cases: scope.case_scope(state),
        site: Arc::clone(site),
        ended: None,
        customer: None,
        number: None,
        unknown: None,
        may_meet: false,
        began: now,
        client: None,
        other: String::new(),
        offer: None,
        today: today(state, agent, now),
        has_cases: true,
        task: None,
        dialled_for: None,
        reviewed: agent.workplace.reviewed.clone(),
        talks: agent_activity::is_on_queue_call(state, agent),
    };
    hide_earlier_terms(state, agent, &mut desk, &mut rest);
    let queue = if let Some((call, leg)) = own {
        rest.customer.clone_from(&call.customer);
        rest.number = known_number(site, call);
        rest.unknown = unknown_caller(site, call);
        rest.may_meet = rest.unknown.is_some();
        rest.began = call.started_at;
        rest.client.clone_from(&call.client);
        rest.other = live_calls::remote_number(state, site, call, leg);
        rest.offer.clone_from(&call.summary.strategy);
        rest.dialled_for.clone_from(&call.task);
        let queue = queue_of(agent, call);
        let mut shown = live_call(site, (call, leg), queue, now);
        live_calls::show_handed_party(&mut shown, call, leg, &rest.other);
        name_parties(&mut shown, (state, site), call, leg);
        take_notes(&mut shown, &call.summary, &id);
        shown.client = client(site, call.client.as_ref());
        desk.call = Some(shown);
        queue
    } else if let Some(last) = last {
        rest.customer.clone_from(&last.customer);
        // The CDR is stored only after the state shows the wrap-up.
        rest.dialled_for.clone_from(&last.task);
        rest.other.clone_from(&last.number);
        rest.may_meet = last.is_proven && last.number.parse::<E164>().is_ok();
        desk.call = Some(ended_call(last));
        // The call may continue without the agent, for example after a transfer.
        match state.calls.get(&last.call).filter(|call| !call.recorded) {
            Some(call) => {
                finish(&mut desk, (&call.to, call.callback), &call.summary);
                if let Some(shown) = &mut desk.call {
                    shown.call_data = call_data(&call.data.variables, &call.menus, &call.segments);
                }
                name_client(&mut desk, site, call.client.as_ref());
                rest.began = call.started_at;
                rest.offer.clone_from(&call.summary.strategy);
                rest.dialled_for.clone_from(&call.task);
            }
            None => rest.ended = Some(last.call),
        }
        last.queue.as_ref()
    } else {
        None
    };
    let spec = queue.and_then(|queue| site.queues.get(queue));
    desk.outcomes = outcomes(site, outcome_client(state, agent).as_ref(), spec);
    desk.script = spec.and_then(|spec| script(site, spec.guide.as_ref()?));
    // `complete_desk` fills in the placeholders.
    desk.pop = spec.and_then(|spec| spec.pop.clone());
    let ended = last.and_then(|last| last.task.as_ref());
    let task = own.map_or(ended, |(call, _)| state.task_handled_by(call, &id, queue));
    rest.task = task.map(|task| task.id);
    tasks::add_to_desk(&mut desk, (state, site), &(agent.tenant.clone(), id), task);
    let at = own.map(|(call, leg)| (state, call, leg));
    desk.can = can(site, agent, state.agent_state(agent), at, &desk);
    secure_dtmf::add_to_desk(&mut desk, (state, site), own);
    let home = site.agents.get(&agent.id);
    let home = home.and_then(|spec| spec.extension.as_ref());
    if home != agent.extension.as_ref() {
        // An agent's token may place calls only from the agent's home extension.
        desk.can.retain(|word| !CALLS_OUT.contains(&word.as_str()));
    }
    Some((desk, rest))
}

/// Hides the agent's work for a previous client, and that of a predecessor under the same ID.
fn hide_earlier_terms(state: &State, agent: &AgentRow, desk: &mut api::Desk, rest: &mut DeskLookups) {
    let (scope, name) = (&rest.scope, agent.id.as_str());
    for source in &mut rest.today.1 {
        source.restrict(scope);
    }
    if !scope.sees_last_call(state, agent) {
        desk.last_caller = None;
    }
    let unanswered = agent.workplace.unanswered.as_ref();
    if unanswered.is_some_and(|one| !scope.sees_name_at(NameKind::Agent, name, one.call.0)) {
        desk.unanswered = None;
    }
    let mut memos = agent.workplace.messages.iter();
    desk.messages.retain(|_| memos.next().is_some_and(|memo| scope.sees_name_on(NameKind::Agent, name, memo.at)));
}

/// The desk without the details of its current call.
fn without_call(state: &State, site: &Site, agent: &AgentRow, now: TimeMs) -> api::Desk {
    let shown = agent_activity::display_state(state, agent);
    api::Desk {
        at: now.into(),
        timezone: site.timezone.clone(),
        agent: agent.id.to_string(),
        name: agent_display_name(site, agent),
        extension: agent.extension.as_ref().map(ToString::to_string),
        state: shown.as_str().to_owned(),
        since_at: agent.since.into(),
        reason: match shown {
            AgentState::Paused => state.not_ready_reason(agent),
            AgentState::NoPhone => Some(strowger_api::reword(&state.no_phone_reason(agent))),
            _ => None,
        },
        pending: pending(agent),
        calls: live_calls::list(state, site, agent),
        queues: queues(state, site, agent, now),
        pauses: site.pauses.iter().map(|pause| pause.reason.clone()).collect(),
        wrap_up: wrap_up(site, agent),
        has_stations: !site.records.stations.is_empty(),
        voice_only: site.accounts.is_empty() && state.conversations.is_empty(),
        unanswered: agent_activity::unanswered(agent, now),
        last_caller: agent.workplace.last.as_ref().and_then(last_caller),
        messages: messages(agent),
        new_voicemail: new_voicemail(state, site, agent),
        draft: current_customer::draft_of(agent),
        help: agent.workplace.help.as_ref().map(|help| api::DeskHelp { at: help.at.into(), text: help.text.clone() }),
        ..api::Desk::default()
    }
}

/// The name of the agent's extension in the site, or else the agent's id.
pub(super) fn agent_display_name(site: &Site, agent: &AgentRow) -> String {
    agent_name(site, &agent.id).unwrap_or_else(|| agent.id.to_string())
}

fn pending(agent: &AgentRow) -> Option<String> {
    let is_busy = matches!(agent.activity, AgentActivity::Offered(_) | AgentActivity::Talking(_));
    if is_busy && !agent.signed_in {
        return Some("sign-out".to_owned());
    }
    agent.next_pause().map(|reason| format!("pause: {reason}"))
}

fn queues(state: &State, site: &Site, agent: &AgentRow, now: TimeMs) -> Vec<api::DeskQueue> {
    let spec = site.agents.get(&agent.id);
    let own = agent.joined_queues(spec);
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
    own.map(queue).collect()
}

fn wrap_up(site: &Site, agent: &AgentRow) -> Option<api::DeskWrapUp> {
    let AgentActivity::WrapUp(until) = agent.activity else {
        return None;
    };
    let last = agent.workplace.last.as_ref();
    let awaits = last.filter(|last| last.is_incomplete());
    Some(api::DeskWrapUp {
        call: last.map(|last| last.call.into()).unwrap_or_default(),
        ends_at: awaits.map_or(until, |last| last.wraps_until).into(),
        awaits_outcome: agent.awaits_outcome(),
        missing_fields: required_fields::missing(site, last),
        outcome: last.and_then(|last| last.outcome.clone()),
        note: None,
    })
}

fn last_caller(last: &LastTalk) -> Option<api::DeskParty> {
    let name = Some(&last.name).filter(|name| !name.is_empty());
    (!last.number.is_empty()).then(|| api::DeskParty { number: last.number.clone(), name: name.cloned() })
}

fn new_voicemail(state: &State, site: &Site, agent: &AgentRow) -> u64 {
    let home = site.agents.get(&agent.id).and_then(|spec| spec.extension.as_ref());
    home.map_or(0, |home| count(state.mwi_counts(&(site.tenant.clone(), home.clone())).new))
}

fn messages(agent: &AgentRow) -> Vec<api::DeskMessage> {
    let messages = agent.workplace.messages.iter();
    let message =
        messages.map(|memo| api::DeskMessage { at: memo.at.into(), from: memo.from.clone(), text: memo.text.clone() });
    message.collect()
}

/// The state from which the agent's statistics for today are computed.
fn today(state: &State, agent: &AgentRow, now: TimeMs) -> (IntervalSelection, [StatsSource; 2]) {
    let wanted = IntervalSelection {
        of: StatsGrouping::Agent,
        name: Some(agent.id.to_string()),
        by: StatsInterval::Day,
        from: now,
        to: now.plus(1),
    };
    (
        wanted,
        [
            strowger_analytics::statistics::source_of_agent(state, agent, now),
            strowger_analytics::statistics::channels::source_of_agent(state, agent, now),
        ],
    )
}

/// The external party's number, unless it is withheld.
fn outside(site: &Site, call: &CallRow) -> Option<E164> {
    let caller = call.from.e164.filter(|_| !call.from.hidden);
    caller.or_else(|| directory::called_e164(site, &call.from, &call.to))
}

/// The external party's number if it is verified, and so may be used to look up customers.
pub fn known_number(site: &Site, call: &CallRow) -> Option<E164> {
    outside(site, call).filter(|_| call.from.is_authenticated())
}

/// The verified number of a live call's party who is not yet a customer. The agent may create the customer, unless an
/// external CRM was queried, which is then authoritative.
pub fn unknown_caller(site: &Site, call: &CallRow) -> Option<E164> {
    let is_unknown = call.customer.is_none() && call.card.is_none() && !call.recorded;
    known_number(site, call).filter(|_| is_unknown)
}

/// The queue of the agent's call. A callback has no queue entry until the customer answers.
fn queue_of<'r>(agent: &'r AgentRow, call: &'r CallRow) -> Option<&'r QueueName> {
    let serves = match &agent.activity {
        AgentActivity::Offered(own) | AgentActivity::Talking(own) => *own == call.id,
        AgentActivity::Idle | AgentActivity::WrapUp(_) => false,
    };
    let visit = call.visit.as_ref().map(|visit| &visit.queue);
    let receiver = call.receivers.iter().find(|receiver| receiver.agent == agent.id);
    visit.or(agent.serving.as_ref().filter(|_| serves)).or_else(|| receiver?.queue.as_ref())
}

/// True if the agent placed the call, including a callback.
pub(super) fn is_outbound(call: &CallRow, own: &LegRow) -> bool {
    own.role == LegRole::Caller || call.is_originating() || call.is_connecting() || call.callback.is_some()
}

/// An extension's display name, or else the number itself.
pub fn party_label(site: &Site, number: &str) -> String {
    let spec = site.extensions.get(&Extension::from(number));
    let name = spec.and_then(|spec| spec.name.clone());
    name.unwrap_or_else(|| number.to_owned())
}

/// Names the other party, and the colleague in a consult or transfer.
fn name_parties(shown: &mut api::DeskCall, (state, site): (&State, &Site), call: &CallRow, own: &LegRow) {
    shown.consult = colleagues::consult(state, site, call, own);
    shown.transferred_by = colleagues::transferred_by(state, site, call, own);
    if call.conference().is_some() {
        let others = call
            .legs
            .iter()
            .filter(|leg| leg.id != own.id && leg.is_live() && !matches!(leg.role, LegRole::Supervisor(_)));
        let participant = |leg: &LegRow| api::DeskParticipant {
            with: name_at(state, call, leg),
            answered: leg.answered_at.is_some(),
        };
        if others.clone().count() > 1 {
            shown.conference = others.map(participant).collect();
        }
    }
    let held = call.caller().filter(|_| shown.consult.is_some());
    if let Some(peer) = held.or_else(|| agent_activity::peer_after_transfer(call, own)) {
        shown.with = name_at(state, call, peer);
    }
}

/// The name or else the number of a leg's party; `None` if withheld.
fn name_at(state: &State, call: &CallRow, leg: &LegRow) -> Option<String> {
    let end = state.endpoint_at(call, leg);
    let known = [end.name, end.number].into_iter();
    let mut shown = known.filter(|_| !state.party_at(call, leg).hidden);
    shown.find(|text| !text.is_empty())
}

fn live_call(site: &Site, (call, own): (&CallRow, &LegRow), queue: Option<&QueueName>, now: TimeMs) -> api::DeskCall {
    let is_out = is_outbound(call, own);
    let visit = call.visit.as_ref();
    let talks = call.answered_at.is_some() && own.answered_at.is_some();
    let asked_at = call.transfers.last().map(|last| last.since);
    let (state, since) = if call.consulting_leg() == Some(own.id) {
        ("consulting", call.held_since.or(asked_at))
    } else if call.is_training() && own.answered_at.is_some() {
        (if own.held { "held" } else { "talking" }, own.answered_at)
    } else if talks && own.held {
        ("held", call.held_since.or(call.answered_at))
    } else if talks {
        ("talking", call.answered_at)
    } else if call.state() == CallState::Offered {
        ("offered", Some(own.started_at))
    } else {
        ("ringing", Some(own.started_at))
    };
    let from = &call.from;
    let shown = |text: &str| {
        if from.hidden { String::new() } else { text.to_owned() }
    };
    let with = match (is_out, from.display.is_empty()) {
        (true, _) if call.callback.is_none() => party_label(site, &call.to),
        (_, false) => shown(&from.display),
        (_, true) => shown(&party_label(site, &from.number)),
    };
    let waited_until = call.answered_at.unwrap_or(now);
    let number = outside(site, call);
    let (caller, dialled) = (shown(&from.number), call.to.clone());
    let (from, to) = match call.callback {
        Some(_) => (dialled, caller),
        None => (caller, dialled),
    };
    api::DeskCall {
        id: call.id.into(),
        state: state.to_owned(),
        since_at: since.unwrap_or(own.started_at).into(),
        direction: if is_out { "out" } else { "in" }.to_owned(),
        from,
        to,
        queue: queue.map(ToString::to_string),
        call_data: call_data(&call.data.variables, &call.menus, &call.segments),
        waited_ms: visit.map(|visit| waited_until.since(visit.entered_at)),
        city: number.and_then(|number| city_of(&site.workplace, number)),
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

fn name_client(desk: &mut api::Desk, site: &Site, name: Option<&ClientName>) {
    if let Some(call) = &mut desk.call {
        call.client = client(site, name);
    }
}

/// Adds the agent's own note, other agents' notes and the response to the offer.
fn take_notes(call: &mut api::DeskCall, summary: &WrapUpSummary, own: &AgentId) {
    let answer = summary.answer.as_ref();
    call.offer = answer.map(|answer| answer.result.as_str().to_owned());
    call.note = summary.note_of(own).map(str::to_owned);
    call.notes = notes(summary, |agent| agent != Some(own));
    call.scripts = script_paths(summary, |agent| agent == Some(own));
    call.secrets = secure_dtmf::capture_results(summary);
}

/// The notes of the selected agents, in creation order.
fn notes(summary: &WrapUpSummary, is_wanted: impl Fn(Option<&AgentId>) -> bool) -> Vec<api::CallNote> {
    let without_writer = Some(&summary.note).filter(|note| !note.is_empty());
    let without_writer = without_writer.map(|text| api::CallNote { text: text.clone(), ..api::CallNote::default() });
    let others = summary.notes.iter();
    let others = others.filter(|note| is_wanted(note.agent.as_ref()));
    let others = others.map(|note| api::CallNote {
        agent: note.agent.as_ref().map(ToString::to_string),
        by: note.by.clone(),
        at: note.at.into(),
        text: note.text.clone(),
    });
    without_writer.into_iter().chain(others).collect()
}

/// The call in wrap-up, from the agent's row. [`complete_ended_call`] adds the rest.
fn ended_call(last: &LastTalk) -> api::DeskCall {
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
fn finish(desk: &mut api::Desk, (dialled, callback): (&str, Option<CallId>), summary: &WrapUpSummary) {
    let own = AgentId::from(desk.agent.as_str());
    if let Some(wrap_up) = &mut desk.wrap_up {
        wrap_up.note = summary.note_of(&own).map(str::to_owned);
    }
    let Some(call) = &mut desk.call else {
        return;
    };
    take_notes(call, summary, &own);
    dialled.clone_into(&mut call.to);
    if callback.is_some() {
        call.direction = "out".to_owned();
        std::mem::swap(&mut call.from, &mut call.to);
    }
}

pub(super) fn summary(row: &WrapUpSummary) -> api::CallSummary {
    let outcomes = row.outcomes.iter().map(|one| api::SelectedOutcome {
        outcome: one.name.clone(),
        agent: one.agent.as_ref().map(ToString::to_string),
        by: one.by.clone(),
        at: one.at.into(),
    });
    let answer = row.answer.as_ref();
    api::CallSummary {
        offer: row.strategy.as_ref().map(|segment| api::CallOffer {
            segment: segment.clone(),
            result: answer.map(|answer| answer.result.as_str().to_owned()),
            agent: answer.and_then(|answer| answer.agent.as_ref().map(ToString::to_string)),
        }),
        outcome: row.outcome().map(str::to_owned),
        outcomes: outcomes.collect(),
        note: Some(row.joined_notes()).filter(|note| !note.is_empty()),
        notes: notes(row, |_| true),
        script: Some(row.joined_script_paths()).filter(|ways| !ways.is_empty()),
        scripts: script_paths(row, |_| true),
        skipped_fields: required_fields::skipped(row),
        secrets: secure_dtmf::capture_results(row),
    }
}

/// Between calls, an agent can still correct the outcome of the previous one.
fn outcome_client(state: &State, agent: &AgentRow) -> Option<ClientName> {
    match agent.workplace.last.as_ref().filter(|_| state.current_call_of(agent).is_none()) {
        Some(last) => state.last_client(&agent.tenant, last),
        None => current_client(state, agent),
    }
}

/// The outcomes available for a client, as a tree.
fn outcomes(site: &Site, client: Option<&ClientName>, queue: Option<&QueueSpec>) -> api::DeskOutcomes {
    let mut tree: Vec<api::DeskOutcome> = Vec::new();
    for (place, outcome) in site.outcomes_for(client).enumerate() {
        let mut level = &mut tree;
        let mut names = outcome.split('/').peekable();
        while let Some(name) = names.next() {
            let known = level.iter().position(|one| one.name == name);
            let at = known.unwrap_or_else(|| {
                level.push(api::DeskOutcome { name: name.to_owned(), ..api::DeskOutcome::default() });
                level.len() - 1
            });
            let one = &mut level[at];
            if names.peek().is_none() {
                one.number = Some(count(place + 1));
            }
            level = &mut one.children;
        }
    }
    api::DeskOutcomes { forced: queue.is_some_and(|queue| queue.outcome == OutcomeRule::Forced), tree }
}

/// The types of the commands that are currently available.
fn can(
    site: &Site,
    agent: &AgentRow,
    shown: AgentState,
    own: Option<(&State, &CallRow, &LegRow)>,
    desk: &api::Desk,
) -> Vec<String> {
    let mut can = Vec::new();
    if !agent.signed_in {
        can.push("agent_sign_in");
    } else {
        can.extend(["agent_sign_out", "agent_pause", "help"]);
    }
    let wrap_up = desk.wrap_up.as_ref();
    if shown == AgentState::Paused || agent.next_pause().is_some() {
        can.push("agent_ready");
    }
    let may_finish = wrap_up.is_some_and(|one| !one.awaits_outcome && one.missing_fields.is_empty());
    if wrap_up.is_some() {
        can.push("wrap_up_more");
        can.extend(may_finish.then_some("wrap_up_done"));
    }
    if let Some((state, call, leg)) = own {
        can.extend(in_call(state, call, leg));
        // A supervisor chose this phone, so it must not be answered remotely, which opens its microphone.
        can.retain(|word| *word != "answer" || !agent.seated_by_other || call.is_preview());
    } else if agent.signed_in && agent.extension.is_some() {
        can.extend(CALLS_OUT);
        let mut has_tasks = desk.tasks.campaigns.iter();
        let has_tasks = has_tasks.any(|one| one.calling && one.left > 0);
        let is_free = shown == AgentState::Ready || may_finish;
        let may_call = has_tasks && is_free && desk.tasks.callers_first == 0;
        can.extend(may_call.then_some("task_next"));
    }
    can.extend(desk.tasks.task.as_ref().map(|_| "task_again"));
    // A training call has no CDR to hold a note or an outcome.
    if desk.call.is_some() && !own.is_some_and(|(_, call, _)| call.is_training()) {
        can.push("note");
        can.extend((!desk.outcomes.tree.is_empty()).then_some("outcome"));
        can.push("end_talk");
        // A customer may opt out with any agent, not only in a campaign call.
        can.extend((!site.records.campaigns.is_empty()).then_some("opt_out"));
    }
    can.into_iter().map(str::to_owned).collect()
}

/// The commands available in a live call.
fn in_call(state: &State, call: &CallRow, own: &LegRow) -> Vec<&'static str> {
    if call.is_preview() {
        return vec!["answer", "call_hangup"];
    }
    if own.answered_at.is_none() {
        // Click-to-dial rings the agent's own phone first, which may not auto-answer.
        let rings = own.target.is_some() && !own.answers && !call.requests_auto_answer();
        let answer = rings.then_some("answer").into_iter();
        let calls = own.target.is_none() || call.is_originating();
        return answer.chain([if calls { "call_hangup" } else { "decline" }]).collect();
    }
    let mut can = vec!["call_hangup"];
    if call.consulting_leg() == Some(own.id) {
        // The phone may still be dialling the number.
        if !call.is_dialling_consult(own.id) {
            can.extend(["call_complete", "call_reconnect"]);
            can.extend(call.consult_peer(own.id).map(|_| "call_join"));
        }
        return can;
    }
    if call.connected_legs().any(|leg| leg.id == own.id) {
        can.extend(match (own.held, own.held_here) {
            (false, _) => Some("hold"),
            (true, true) => Some("resume"),
            // A hold that the phone initiated must be resumed on the phone.
            (true, false) => None,
        });
        can.push("call_join");
    }
    can.extend(state.can_toggle_recording(call, own.id).then_some("call_record"));
    if state.can_transfer(call, own.id) {
        can.push("call_transfer");
        let has_places = state.site(&call.tenant).is_some_and(|site| !site.parking.is_empty());
        can.extend(has_places.then_some("call_park"));
    }
    can
}

pub fn retain_visible_queues(desk: &mut api::Desk, rest: &mut DeskLookups, sees: impl Fn(&str) -> bool) {
    desk.queues.retain(|queue| sees(&queue.name));
    desk.calls.retain(|call| call.queue.as_deref().is_some_and(&sees));
    // These have no queue to check against. Cases have their own list.
    (desk.last_caller, desk.unanswered) = (None, None);
    rest.has_cases = false;
    rest.reviewed.clear();
    // Tasks include other queues' campaigns and their customers.
    desk.tasks = api::DeskTasks::default();
    rest.task = None;
    let queue = desk.call.as_ref().and_then(|call| call.queue.as_deref());
    if queue.is_some_and(&sees) {
        return;
    }
    (desk.call, desk.script, desk.pop) = (None, None, None);
    desk.draft = None;
    if let Some(wrap_up) = &mut desk.wrap_up {
        (wrap_up.outcome, wrap_up.note) = (None, None);
    }
    (rest.ended, rest.customer, rest.dialled_for) = (None, None, None);
    (rest.number, rest.unknown, rest.may_meet) = (None, None, false);
}

/// Masks the customer's name and e-mail addresses. The response filter masks numbers.
pub fn mask_desk(desk: &mut api::Desk, site: &Site, mask: &Mask) {
    if let Some(card) = &mut desk.card {
        card.customer = card.customer.take().map(|one| mask.redact_customer(one));
        mask.redact_profile(&mut card.standing);
    }
    if mask.hides_names() {
        hide_names(desk, site, mask);
    }
}

fn hide_names(desk: &mut api::Desk, site: &Site, mask: &Mask) {
    let own = |name: &str| {
        let mut all = site.extensions.values();
        all.any(|spec| spec.name.as_deref() == Some(name)) || site.extensions.contains_key(&Extension::from(name))
    };
    if let Some(call) = &mut desk.call {
        call.with = call.with.take().filter(|with| own(with));
        for participant in &mut call.conference {
            participant.with = participant.with.take().filter(|with| own(with));
        }
    }
    if let Some(last) = &mut desk.last_caller {
        last.name = last.name.take().filter(|name| own(name));
    }
    if let Some(card) = &mut desk.card {
        for one in &mut card.candidates {
            HIDDEN.clone_into(&mut one.name);
        }
        current_customer::redact(&mut card.records);
        if !card.standing.unconfirmed.is_empty() {
            // An agent cannot confirm a value without seeing it.
            card.standing.unconfirmed.clear();
            let is_asked = !card.standing.missing.is_empty();
            let stays = |word: &str| word != "confirm" && (is_asked || word != "key_field");
            desk.can.retain(|word| stays(word));
        }
    }
    leads::redact(desk);
    let task = desk.tasks.task.as_mut();
    if let Some(task) = task.filter(|task| !task.why.is_empty()) {
        HIDDEN.clone_into(&mut task.why);
    }
    let of_card = desk.card.iter_mut().flat_map(|card| &mut card.cases);
    let of_call = desk.call.iter_mut().flat_map(|call| &mut call.cases);
    for case in of_card.chain(of_call).chain(&mut desk.cases) {
        *case = mask.redact_case(std::mem::take(case));
    }
}

/// Adds the data from stored rows: the customer and recent contacts, the CDR of an ended call, and today's statistics.
pub fn complete_desk(rows: &dyn RowsRead, desk: &mut api::Desk, rest: DeskLookups, mask: &Mask) {
    let record = rest.ended.and_then(|call| read_cdr(rows, call));
    if let Some(record) = &record {
        finish(desk, (&record.to, record.callback), &record.summary);
        if let Some(shown) = &mut desk.call {
            shown.call_data = call_data(&record.data, &record.menus, &record.segments);
        }
        name_client(desk, &rest.site, record.client.as_ref());
        if let Some(call) = &mut desk.call {
            call.waited_ms = record.wait_ms();
        }
    }
    if let Some(task) = rest.task {
        tasks::complete_desk(rows, desk, &rest.site, task);
    }
    tasks::exclude_unavailable_tasks(rows, desk, (&rest.site.tenant, rest.today.0.from));
    let customer = record.as_ref().and_then(|record| record.customer.clone());
    let customer = customer.or(rest.customer);
    let began = record.as_ref().map_or(rest.began, |record| record.started_at);
    let now = rest.today.0.from;
    let dialled_for = rest.dialled_for.or_else(|| record.as_ref()?.task.clone());
    if desk.call.is_some() {
        let tenant = &rest.site.tenant;
        let same = rest.number.map(|number| customers_by_number(rows, tenant, number));
        let mut same = same.unwrap_or_default();
        same.retain(|one| one.is_visible_to(rest.client.as_ref()));
        desk.card = customer_card(rows, &rest.site, customer.as_ref(), &same);
        let offer = record.map_or(rest.offer, |record| record.summary.strategy);
        take_offer(desk, &rest.site, offer.as_deref());
        let client = desk.call.as_ref().and_then(|call| call.client.as_ref());
        let client = client.map(|client| ClientName::from(client.name.as_str()));
        let of = (customer.as_ref(), rest.unknown, client.as_ref());
        current_customer::complete_desk(rows, desk, &rest.site, of);
        if customer.is_some() || rest.may_meet && own_crm(desk, &rest.site).is_none() {
            leads::add_to_desk(rows, desk, &rest.site, customer.as_ref(), (began, now));
        }
    }
    let agent = AgentId::from(desk.agent.as_str());
    if rest.has_cases {
        desk.cases = cases_of_agent(rows, &rest.site, &rest.cases, &agent, now);
        leads::add_due_leads(rows, desk, &rest.site, &rest.scope, (&agent, now));
    }
    desk.agent_names = colleagues::names(&rest.site, desk);
    desk.reviews = reviewed(rows, &rest.scope, &agent, &rest.reviewed, now);
    desk.unread_reviews = super::quality::unread(rows, &rest.site, &rest.scope, &agent);
    let own = customer.as_ref();
    let own = own.and_then(|id| rest.site.external_id(own_crm(desk, &rest.site), id));
    let lead =
        dialled_for.and_then(|task| campaign_lead::add_to_desk(rows, desk, &rest.site, (&rest.scope, mask), &task));
    fill_page(desk, own, lead.as_ref(), &rest.other, mask);
    desk.today = read_today(rows, rest.today, rest.talks);
}

fn read_today(
    rows: &dyn RowsRead,
    (wanted, sources): (IntervalSelection, [StatsSource; 2]),
    is_talking: bool,
) -> api::DeskToday {
    let [calls, conversations] = sources.map(|source| {
        let days = strowger_analytics::statistics::intervals(rows, vec![source], &wanted);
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
fn take_offer(desk: &mut api::Desk, site: &Site, segment: Option<&str>) {
    let Some(card) = &mut desk.card else {
        return;
    };
    card.standing.offer = super::crm::segmentation::offer(site, segment);
    let Some(offer) = &card.standing.offer else {
        return;
    };
    desk.can.push("offer".to_owned());
    let client =
        desk.call.as_ref().and_then(|call| call.client.as_ref()).map(|client| ClientName::from(client.name.as_str()));
    let own = offer
        .script
        .as_ref()
        .filter(|name| site.can_use_script(client.as_ref(), name))
        .and_then(|name| script(site, name));
    let before = desk.script.take();
    desk.script = match &desk.tasks.task {
        Some(_) => before.or(own),
        None => own.or(before),
    };
}

/// The external CRM that may hold the customer of the desk's call.
fn own_crm<'s>(desk: &api::Desk, site: &'s Site) -> Option<&'s CrmName> {
    let call = desk.call.as_ref()?;
    let queue = call.queue.as_deref().map(QueueName::from);
    let client = call.client.as_ref();
    let client = client.map(|client| ClientName::from(client.name.as_str()));
    let crm = site.crm_of(queue.as_ref(), client.as_ref());
    crm.map(|(name, _)| name)
}

/// Expands the queue's screen pop URL with the call's values. `customer` is the id in the external CRM.
fn fill_page(desk: &mut api::Desk, customer: Option<&str>, lead: Option<&Lead>, other: &str, mask: &Mask) {
    let (Some(address), Some(call)) = (&desk.pop, &desk.call) else {
        return;
    };
    let value = |name: &str| match name {
        "number" => Some(other.to_owned()),
        "to" => Some(call.to.clone()),
        "call" => Some(call.id.to_string()),
        "queue" => call.queue.clone(),
        "agent" => Some(desk.agent.clone()),
        "customer" => customer.map(str::to_owned),
        // Response masking cannot recognise call data inside a URL.
        _ if mask.hides_names() || mask.hides_content() => None,
        _ => lead
            .and_then(|lead| lead.variable(name))
            .or_else(|| Some(mask.redact_text(call.call_data.get(name)?).into_owned())),
    };
    desk.pop = Some(screen_pop_url::expand(address, value));
}

#[cfg(test)]
mod tests {
    use strowger_model::site::PrivacyLevel;

    use super::*;

    #[test]
    fn screen_pop_url_masks_call_data() {
        let url = |shows: PrivacyLevel, value: &str| {
            let mut desk = api::Desk {
                pop: Some("https://crm.example/{holder}".to_owned()),
                call: Some(api::DeskCall {
                    call_data: [("holder".to_owned(), value.to_owned())].into(),
                    ..api::DeskCall::default()
                }),
                ..api::Desk::default()
            };
            fill_page(&mut desk, None, None, "", &Mask::new(shows, None));
            desk.pop.expect("a URL")
        };
        assert_eq!(url(PrivacyLevel::Full, "Ann"), "https://crm.example/Ann");
        assert_eq!(url(PrivacyLevel::Nothing, "Ann"), "https://crm.example/");
        assert_eq!(url(PrivacyLevel::LastFour, "138 0013 8000"), url(PrivacyLevel::Full, "****8000"));
    }
}
