//! The agent desktop: its full state in one response, and the commands that agents issue from it.
//!
//! With an agent token, a command may only write to that agent's own calls.

use axum::Json;
use axum::extract::Query;
use strowger_api as api;
use strowger_api::ops::DeskQuery;
use strowger_model::command::{Action, Command, CrmChange, WrapUpSubmission};
use strowger_model::crm::OfferResult;
use strowger_model::desktop::session::WrapUpDraft;
use strowger_model::ids::{CallId, CustomerId, TenantId};
use strowger_platform::masking::HIDDEN;
use strowger_service::desktop::notes::{self, DraftKind};
use strowger_service::error::ApiError;
use strowger_service::reader::Reader;
use strowger_service::view;

use crate::api::commands::parse_call_id;
use crate::api::crm::cases;
use crate::api::outbound::tasks;

pub async fn desk(reader: Reader, Query(query): Query<DeskQuery>) -> Result<Json<api::Desk>, ApiError> {
    reader.desk(query.agent).await.map(Json)
}

/// Executes a command that annotates a call, which may have ended.
pub(crate) async fn annotate_call(
    reader: &Reader,
    (id, tenant): (String, TenantId),
    action: api::Action,
) -> Result<(), ApiError> {
    let (call, outcome, note) = match action {
        api::Action::SubmitWrapUp { .. } => return submit_wrap_up(reader, (id, tenant), action).await,
        api::Action::Offer { call, result } => {
            return record_offer_result(reader, (id, tenant), call, &result).await;
        }
        api::Action::Script { call, script, answers } => {
            return record_script_answers(reader, (id, tenant), call, (script, answers)).await;
        }
        api::Action::Note { call, text } => (call, None, Some(text)),
        api::Action::Outcome { call, outcome, note } => (call, Some(outcome), note),
        _ => return Ok(()),
    };
    let call = parse_call_id(call)?;
    reader.permit_call_write(call)?;
    let agent = reader.agent();
    let note = prepare_note(reader, call, note)?;
    let has_note = note.is_some();
    let is_outcome = outcome.is_some();
    let action = match outcome {
        Some(outcome) => Action::Outcome { call, agent, outcome, note },
        None => Action::Note { call, agent, text: note.unwrap_or_default() },
    };
    let command = Command::Act { id, tenant, action };
    match (is_outcome, has_note) {
        (false, _) => notes::commit_debounced(reader, (call, DraftKind::Note), command).await,
        (true, true) => notes::commit_final(reader, (call, &[DraftKind::Note]), &command).await,
        (true, false) => reader.commit(&command).await.map(drop),
    }
}

/// Sanitises a call note, and restores any masked numbers in it.
fn prepare_note(reader: &Reader, call: CallId, note: Option<String>) -> Result<Option<String>, ApiError> {
    let note = note.map(|text| notes::sanitise(&text)).transpose()?;
    match note {
        Some(text) if text.contains(HIDDEN) => unmask_note(reader, call, text).map(Some),
        note => Ok(note),
    }
}

async fn submit_wrap_up(
    reader: &Reader,
    (id, tenant): (String, TenantId),
    action: api::Action,
) -> Result<(), ApiError> {
    let api::Action::SubmitWrapUp { call, outcome, note, offer, case, next, done, draft } = action else {
        return Ok(());
    };
    let call = parse_call_id(call)?;
    let offer = offer.map(|result| parse_offer_result(&result)).transpose()?;
    reader.permit_call_write(call)?;
    let agent = reader.agent();
    let case = match case {
        Some(request) => {
            let request = unmask_case_request(reader, call, *request)?;
            Some(cases::wrap_up_change(reader, request).await?)
        }
        None => None,
    };
    let next = match next {
        Some(request) => Some(tasks::follow_up_task(reader, call, *request)?),
        None => None,
    };
    if draft == Some(true) {
        if outcome.is_some() || note.is_some() || offer.is_some() || done.is_some() {
            let what = "a draft can only contain a case and a follow-up call";
            return Err(ApiError::bad_request(what, "omit the other fields, or omit `draft`"));
        }
        let draft = WrapUpDraft { call, case, next };
        return save_draft(reader, (id, tenant), draft).await;
    }
    let note = prepare_note(reader, call, note)?;
    let has_draft = case.is_some() || next.is_some();
    let drafts = [(DraftKind::Note, note.is_some()), (DraftKind::Draft, has_draft)];
    let replaced = drafts.into_iter().filter(|(_, is_submitted)| *is_submitted);
    let replaced: Vec<DraftKind> = replaced.map(|(kind, _)| kind).collect();
    let change = CrmChange::SubmitWrapUp(Box::new(WrapUpSubmission {
        call,
        outcome: outcome.filter(|outcome| !outcome.is_empty()),
        note,
        offer,
        case,
        next,
        is_done: done.unwrap_or(agent.is_some()),
        agent,
    }));
    let command = Command::Crm { id, tenant, change };
    notes::commit_final(reader, (call, &replaced), &command).await
}

/// Saves an agent's wrap-up draft.
async fn save_draft(reader: &Reader, (id, tenant): (String, TenantId), draft: WrapUpDraft) -> Result<(), ApiError> {
    let agent = reader.agent().ok_or_else(|| {
        let what = "only agents can save drafts";
        ApiError::bad_request(what, "omit `draft`")
    })?;
    let draft_key = (draft.call, DraftKind::Draft);
    let change = CrmChange::Draft(agent, Box::new(draft));
    notes::commit_debounced(reader, draft_key, Command::Crm { id, tenant, change }).await
}

/// Restores masked numbers in a case request from the agent's saved draft.
fn unmask_case_request(
    reader: &Reader,
    call: CallId,
    mut request: api::CaseRequest,
) -> Result<api::CaseRequest, ApiError> {
    let mask = &reader.mask;
    let agent = reader.own_agent().filter(|_| !mask.shows_numbers());
    let draft = agent.and_then(|row| view::desktop::desk_draft(&row));
    let before = draft.filter(|draft| draft.call == call.to_string());
    let before = before.and_then(|draft| draft.case);
    // A draft for a different case does not apply.
    let Some(before) = before.filter(|before| before.case == request.case) else {
        return Ok(request);
    };
    // If a value is missing from the draft, the agent saw the one in the stored case, so it is restored from the case
    // instead.
    let restore = |text: &mut Option<String>, before: Option<&String>| {
        if let (Some(text), Some(before)) = (text, before) {
            *text = mask.restore_masked(text, before);
        }
    };
    restore(&mut request.subject, before.subject.as_ref());
    restore(&mut request.note, before.note.as_ref());
    for (name, text) in &mut request.fields {
        let before = before.fields.get(name);
        restore(text, before.and_then(Option::as_ref));
    }
    Ok(request)
}

fn parse_offer_result(result: &str) -> Result<OfferResult, ApiError> {
    OfferResult::from_name(result).ok_or_else(|| {
        let what = "invalid offer response";
        ApiError::bad_request(what, "use taken or declined")
    })
}

/// Records the customer's response to the offer in the screen pop.
async fn record_offer_result(
    reader: &Reader,
    (id, tenant): (String, TenantId),
    call: String,
    result: &str,
) -> Result<(), ApiError> {
    let call = parse_call_id(call)?;
    let result = parse_offer_result(result)?;
    reader.permit_call_write(call)?;
    let agent = reader.agent();
    let action = Action::Offer { call, agent, result };
    let command = Command::Act { id, tenant, action };
    reader.commit(&command).await.map(drop)
}

async fn record_script_answers(
    reader: &Reader,
    (id, tenant): (String, TenantId),
    call: String,
    (script, answers): (String, Vec<String>),
) -> Result<(), ApiError> {
    let call = parse_call_id(call)?;
    reader.permit_call_write(call)?;
    let action =
        Action::AgentScript { call, agent: reader.agent(), answers: reader.unmask_answers(&script, answers), script };
    let command = Command::Act { id, tenant, action };
    reader.commit(&command).await.map(drop)
}

/// Restores masked numbers in a note from its previously stored text.
fn unmask_note(reader: &Reader, call: CallId, text: String) -> Result<String, ApiError> {
    if reader.mask.shows_numbers() {
        return Ok(text);
    }
    let (summary, agent) = (reader.writable_call(call)?.summary, reader.agent());
    let before = summary.note_by(agent.as_ref(), &reader.name);
    Ok(reader.mask.restore_masked(&text, before.unwrap_or_default()))
}

pub(crate) async fn attach_customer(
    reader: &Reader,
    (id, tenant): (String, TenantId),
    (call, customer): (CallId, Option<CustomerId>),
) -> Result<(), ApiError> {
    reader.permit_customer(call, customer.as_ref()).await?;
    let change = CrmChange::Attach { call, customer };
    let command = Command::Crm { id, tenant, change };
    reader.commit(&command).await.map(drop)
}
