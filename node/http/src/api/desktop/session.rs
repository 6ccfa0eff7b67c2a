//! The screens of agents: all that one shows in one answer, and the commands that agents give there.
//!
//! With an agent's token a command acts for that agent alone: it hangs up one phone and not the whole call,
//! and it writes only about own talks.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Query, State};
use strowger_api as api;
use strowger_api::ops::DeskQuery;
use strowger_core::crm::OfferResult;
use strowger_core::crm::rules::customers::customers_with;
use strowger_core::desktop::rules::outcomes::record_of;
use strowger_core::desktop::session::TalkDraft;
use strowger_core::ids::{AgentId, CallId, CustomerId, TenantId};
use strowger_core::state::command::{Action, Command, CrmChange, LegAction, TalkEnd};
use strowger_platform::masking::HIDDEN;
use strowger_service::commit::commit;
use strowger_service::crm::customers::reading;
use strowger_service::desktop::notes::{self, Typed};
use strowger_service::error::Refused;
use strowger_service::security::access_scope::{AccessScope, Thing};
use strowger_service::security::principal::{Bearer, scope};
use strowger_service::{NodeContext, tenant, view};

use super::lists;
use crate::api::commands::call_named;
use crate::api::crm::cases;
use crate::api::outbound::tasks;
use crate::limits;

type Shared = State<Arc<NodeContext>>;

pub async fn desk(
    State(context): Shared,
    Query(wanted): Query<DeskQuery>,
) -> Result<Json<api::Desk>, Refused> {
    let bearer = Bearer::present()?;
    context.desktop_seen(&bearer.scope);
    let named = wanted.agent.filter(|agent| !agent.is_empty());
    let agent = match (named, &bearer.scope) {
        (Some(agent), _) => agent,
        (None, AccessScope::Agent(own, _)) => own.to_string(),
        (None, AccessScope::Everything | AccessScope::Queues(..) | AccessScope::Client(_)) => {
            let next = "write /v1/desk?agent=ID";
            return Err(Refused::bad_request("no agent specified", next));
        }
    };
    context.permit_things(&bearer, [("agent", agent.as_str())].into_iter())?;
    let now = context.now();
    let found = {
        let state = context.state.read();
        let mut found = view::desktop::desk(&state, &bearer.scope, now, &agent);
        if let (Some((desk, rest)), AccessScope::Queues(..)) = (&mut found, &bearer.scope) {
            let sees = |queue: &str| bearer.scope.sees(&state, Thing::Queue(queue));
            view::desktop::narrow(desk, rest, sees);
        }
        found
    };
    let (mut desk, rest) = found.ok_or_else(|| Refused::not_found(format!("agent {agent}")))?;
    let (site, mask) = (rest.site(), bearer.mask);
    let completing = reading(&context, move |rows| {
        view::desktop::complete(rows, &mut desk, rest, &mask);
        if mask.hides_names() {
            view::desktop::hide_names(&mut desk, &site, &mask);
        }
        desk
    });
    let mut desk = completing.await?;
    desk.no_new_calls = context.is_cut_off();
    Ok(Json(desk))
}

/// The agent whose token the present request carries.
pub(crate) fn own_agent() -> Option<AgentId> {
    match scope() {
        AccessScope::Agent(own, _) => Some(own),
        AccessScope::Everything | AccessScope::Queues(..) | AccessScope::Client(_) => None,
    }
}

/// The change that a command of an agent's screen asks for.
pub(crate) fn wanted(action: api::Action) -> Result<Action, Refused> {
    let text = |text: String| text.replace('\r', "");
    Ok(match action {
        api::Action::CallHangup { call } => {
            let call = call_named(call)?;
            match own_agent() {
                Some(agent) => Action::Leave { call, agent },
                None => Action::Hangup { call },
            }
        }
        api::Action::Answer { call } => Action::Answer {
            call: call_named(call)?,
            agent: own_agent(),
        },
        api::Action::Decline { call } => Action::Decline {
            call: call_named(call)?,
            agent: own_agent(),
        },
        api::Action::Hold { call } => Action::Hold {
            call: call_named(call)?,
            on: true,
            agent: own_agent(),
        },
        api::Action::Resume { call } => Action::Hold {
            call: call_named(call)?,
            on: false,
            agent: own_agent(),
        },
        api::Action::CallLeg { call, leg, action } => Action::Leg {
            call: call_named(call)?,
            leg: leg
                .parse()
                .map_err(|_| Refused::not_found(format!("leg {leg}")))?,
            action: match action {
                api::LegAction::Answer => LegAction::Answer,
                api::LegAction::Hold => LegAction::Hold,
                api::LegAction::Resume => LegAction::Resume,
                api::LegAction::Hangup => LegAction::Hangup,
            },
            agent: own_agent(),
        },
        api::Action::CallSecret { call, secret } => Action::AskForSecret {
            call: call_named(call)?,
            secret,
            agent: own_agent(),
        },
        api::Action::WrapUpMore { agent, ms } => Action::ExtendWrapUp {
            agent: AgentId::from(agent),
            by_ms: ms,
        },
        api::Action::WrapUpDone { agent } => Action::EndWrapUp {
            agent: AgentId::from(agent),
        },
        api::Action::Help { agent, text: words } => Action::Help {
            agent: AgentId::from(agent),
            text: text(words.unwrap_or_default()),
        },
        api::Action::HelpSeen { agent } => Action::HelpSeen {
            agent: AgentId::from(agent),
        },
        api::Action::Message { agent, text: words } => Action::Message {
            agent: AgentId::from(agent),
            text: text(words),
        },
        _ => {
            let next = "see /v1/openapi.json";
            return Err(Refused::bad_request("not an agent desktop command", next));
        }
    })
}

/// True for commands that write about a talk, which may be over.
pub(crate) fn writes(action: &api::Action) -> bool {
    matches!(
        action,
        api::Action::Note { .. }
            | api::Action::Outcome { .. }
            | api::Action::Offer { .. }
            | api::Action::Script { .. }
            | api::Action::EndTalk { .. }
    )
}

/// Carries out a command that writes about a talk.
pub(crate) async fn write(
    context: &Arc<NodeContext>,
    (id, tenant): (String, TenantId),
    action: api::Action,
) -> Result<(), Refused> {
    let (call, outcome, note) = match action {
        api::Action::EndTalk { .. } => return end_talk(context, (id, tenant), action).await,
        api::Action::Offer { call, result } => {
            return answer(context, (id, tenant), call, &result).await;
        }
        api::Action::Script {
            call,
            script,
            answers,
        } => return follow(context, (id, tenant), call, (script, answers)).await,
        api::Action::Note { call, text } => (call, None, Some(text)),
        api::Action::Outcome {
            call,
            outcome,
            note,
        } => (call, Some(outcome), note),
        _ => return Ok(()),
    };
    let call = call_named(call)?;
    permit_talk(context, call).await?;
    let agent = own_agent();
    let note = note_on(context, call, note).await?;
    let has_note = note.is_some();
    let is_outcome = outcome.is_some();
    let action = match outcome {
        Some(outcome) => Action::Outcome {
            call,
            agent,
            outcome,
            note,
        },
        None => Action::Note {
            call,
            agent,
            text: note.unwrap_or_default(),
        },
    };
    let command = Command::Act { id, tenant, action };
    match (is_outcome, has_note) {
        (false, _) => notes::typed(context, (call, Typed::Note), command).await,
        (true, true) => notes::whole(context, (call, &[Typed::Note]), &command).await,
        (true, false) => {
            let given = commit(context, &command, limits::COMMIT_DEADLINE).await;
            given.map(drop)
        }
    }
}

/// The note on a call as it is to be kept.
async fn note_on(
    context: &NodeContext,
    call: CallId,
    note: Option<String>,
) -> Result<Option<String>, Refused> {
    let note = note.map(|text| notes::cleaned(&text)).transpose()?;
    match note {
        Some(text) if text.contains(HIDDEN) => whole_note(context, call, text).await.map(Some),
        note => Ok(note),
    }
}

/// Writes all that there is to say when a talk is over.
async fn end_talk(
    context: &Arc<NodeContext>,
    (id, tenant): (String, TenantId),
    action: api::Action,
) -> Result<(), Refused> {
    let api::Action::EndTalk {
        call,
        outcome,
        note,
        offer,
        case,
        next,
        done,
        draft,
    } = action
    else {
        return Ok(());
    };
    let call = call_named(call)?;
    let offer = offer.map(|result| answer_named(&result)).transpose()?;
    permit_talk(context, call).await?;
    let agent = own_agent();
    let case = match case {
        Some(wish) => {
            let wish = whole_wish(context, call, *wish)?;
            Some(cases::of_talk(context, wish).await?)
        }
        None => None,
    };
    let next = match next {
        Some(wish) => Some(tasks::next_call(context, call, *wish).await?),
        None => None,
    };
    if draft == Some(true) {
        if outcome.is_some() || note.is_some() || offer.is_some() || done.is_some() {
            let what = "a draft can only contain a case and a follow-up call";
            return Err(Refused::bad_request(
                what,
                "omit the other fields, or omit `draft`",
            ));
        }
        let draft = TalkDraft { call, case, next };
        return keep(context, (id, tenant), draft).await;
    }
    let note = note_on(context, call, note).await?;
    let has_draft = case.is_some() || next.is_some();
    let texts = [(Typed::Note, note.is_some()), (Typed::Draft, has_draft)];
    let replaced = texts.into_iter().filter(|(_, is_there)| *is_there);
    let replaced: Vec<Typed> = replaced.map(|(typed, _)| typed).collect();
    let change = CrmChange::EndTalk(Box::new(TalkEnd {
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
    notes::whole(context, (call, &replaced), &command).await
}

/// Keeps what an agent has begun to write about a talk.
async fn keep(
    context: &Arc<NodeContext>,
    (id, tenant): (String, TenantId),
    draft: TalkDraft,
) -> Result<(), Refused> {
    let agent = own_agent().ok_or_else(|| {
        let what = "only agents can save drafts";
        Refused::bad_request(what, "omit `draft`")
    })?;
    let about = (draft.call, Typed::Draft);
    let change = CrmChange::Draft(agent, Box::new(draft));
    notes::typed(context, about, Command::Crm { id, tenant, change }).await
}

/// The wish for a case as its writer means it, who may have been shown only the ends of the numbers in it.
fn whole_wish(
    context: &NodeContext,
    call: CallId,
    mut wish: api::CaseWish,
) -> Result<api::CaseWish, Refused> {
    let mask = Bearer::present()?.mask;
    let Some(own) = own_agent().filter(|_| !mask.is_open()) else {
        return Ok(wish);
    };
    let draft = {
        let state = context.state.read();
        let mut rows = state.agents.values().filter(|row| row.id == own);
        rows.find_map(view::desktop::draft_of)
    };
    let before = draft.filter(|draft| draft.call == call.to_string());
    let before = before.and_then(|draft| draft.case);
    // The texts of another case are none of this one.
    let Some(before) = before.filter(|before| before.case == wish.case) else {
        return Ok(wish);
    };
    // A text that the draft lacks was shown as the case has it, and is put back from there.
    let restore = |text: &mut Option<String>, before: Option<&String>| {
        if let (Some(text), Some(before)) = (text, before) {
            *text = mask.restored(text, before);
        }
    };
    restore(&mut wish.subject, before.subject.as_ref());
    restore(&mut wish.note, before.note.as_ref());
    for (name, text) in &mut wish.fields {
        let before = before.fields.get(name);
        restore(text, before.and_then(Option::as_ref));
    }
    Ok(wish)
}

/// The answer to an offer that a word means.
fn answer_named(result: &str) -> Result<OfferResult, Refused> {
    OfferResult::named(result).ok_or_else(|| {
        let what = "invalid offer response";
        Refused::bad_request(what, "use taken or declined")
    })
}

/// Notes how a customer has answered the offer on the card.
async fn answer(
    context: &Arc<NodeContext>,
    (id, tenant): (String, TenantId),
    call: String,
    result: &str,
) -> Result<(), Refused> {
    let call = call_named(call)?;
    let result = answer_named(result)?;
    permit_talk(context, call).await?;
    let agent = own_agent();
    let action = Action::Offer {
        call,
        agent,
        result,
    };
    let command = Command::Act { id, tenant, action };
    let given = commit(context, &command, limits::COMMIT_DEADLINE).await;
    given.map(drop)
}

/// Notes which way a talk took through a script.
async fn follow(
    context: &Arc<NodeContext>,
    (id, tenant): (String, TenantId),
    call: String,
    (guide, answers): (String, Vec<String>),
) -> Result<(), Refused> {
    let call = call_named(call)?;
    permit_talk(context, call).await?;
    let mask = Bearer::present()?.mask;
    let site = context.state.read().site(&tenant).map(Arc::clone);
    let spec = site.as_ref().filter(|_| !mask.is_open());
    let spec = spec.and_then(|site| site.workplace.guides.get(&guide));
    // Somebody may have been shown only the ends of the numbers in an answer.
    let whole = |answer: String| {
        let steps = spec.into_iter().flat_map(|spec| &spec.steps);
        let mut labels = steps.flat_map(|step| &step.choices).map(|one| &one.label);
        let meant = labels.find(|label| mask.text(label) == answer);
        meant.cloned().unwrap_or(answer)
    };
    let action = Action::Guide {
        call,
        agent: own_agent(),
        answers: answers.into_iter().map(whole).collect(),
        guide,
    };
    let command = Command::Act { id, tenant, action };
    let given = commit(context, &command, limits::COMMIT_DEADLINE).await;
    given.map(drop)
}

/// A note as its writer means it, who may have been shown only the ends of the numbers in it.
async fn whole_note(context: &NodeContext, call: CallId, text: String) -> Result<String, Refused> {
    let bearer = Bearer::present()?;
    if bearer.mask.is_open() {
        return Ok(text);
    }
    let live = {
        let state = context.state.read();
        let row = state.calls.get(&call).filter(|row| !row.recorded);
        row.map(|row| row.summary.clone())
    };
    let summary = match live {
        Some(summary) => Some(summary),
        None => {
            let record = reading(context, move |rows| record_of(rows, call)).await?;
            record.map(|record| record.summary)
        }
    };
    let (own, by) = (own_agent(), bearer.name.as_str());
    let before = summary.as_ref();
    let before = before.and_then(|summary| summary.note_by(own.as_ref(), by));
    Ok(bearer.mask.restored(&text, before.unwrap_or_default()))
}

/// Refuses somebody who would write about a talk that the own token does not show.
pub(crate) async fn permit_talk(context: &NodeContext, call: CallId) -> Result<(), Refused> {
    let bearer = Bearer::present()?;
    let is_seen = {
        let state = context.state.read();
        match &bearer.scope {
            AccessScope::Everything => true,
            AccessScope::Agent(own, _) => {
                let key = tenant(&state).map(|tenant| (tenant, own.clone()));
                let agent = key.as_ref().and_then(|key| state.agents.get(key));
                let is_hidden = agent.is_some_and(|agent| {
                    agent
                        .workplace
                        .last
                        .as_ref()
                        .is_some_and(|last| last.call == call)
                        && !bearer.scope.sees_last_call(&state, agent)
                });
                !is_hidden && key.is_some_and(|key| state.has_talk(&key, call))
            }
            AccessScope::Queues(..) | AccessScope::Client(_) => {
                let name = call.to_string();
                state.calls.contains_key(&call) && bearer.scope.sees(&state, Thing::Call(&name))
            }
        }
    };
    if is_seen {
        return Ok(());
    }
    if let AccessScope::Agent(..) = bearer.scope {
        let why = format!("may only update the current or previous call, not {call}");
        return Err(context.forbid(&bearer, &why));
    }
    let record = reading(context, move |rows| record_of(rows, call)).await?;
    if record.is_some_and(|record| bearer.scope.sees_record(&record)) {
        return Ok(());
    }
    Err(context.forbid(&bearer, &format!("has no access to {call}")))
}

/// Says which customer a call is with.
pub(crate) async fn attach(
    context: &NodeContext,
    (id, tenant): (String, TenantId),
    (call, customer): (CallId, Option<CustomerId>),
) -> Result<(), Refused> {
    permit_customer(context, call, customer.as_ref()).await?;
    let change = CrmChange::Attach { call, customer };
    let command = Command::Crm { id, tenant, change };
    let given = commit(context, &command, limits::COMMIT_DEADLINE).await;
    given.map(drop)
}

/// Limits the customers that an agent may attach to a call, because attaching reveals the screen pop.
async fn permit_customer(
    context: &NodeContext,
    call: CallId,
    customer: Option<&CustomerId>,
) -> Result<(), Refused> {
    let bearer = Bearer::present()?;
    let AccessScope::Agent(..) = &bearer.scope else {
        return Ok(());
    };
    let number = {
        let state = context.state.read();
        // Nobody judges again at the commit, so a call that is not known here yet is refused.
        let row = state.calls.get(&call);
        let row = row.ok_or_else(|| Refused::not_found(format!("live call {call}")))?;
        let site = state.site(&row.tenant);
        let number = site.and_then(|site| view::desktop::known_number(site, row));
        number.map(|number| (row.tenant.clone(), number, row.client.clone()))
    };
    let Some(customer) = customer else {
        return Ok(());
    };
    let same = match number {
        Some((tenant, number, client)) => {
            let same = reading(context, move |rows| customers_with(rows, &tenant, number));
            let mut same = same.await?;
            same.retain(|one| one.is_known_to(client.as_ref()));
            same
        }
        None => Vec::new(),
    };
    if same.iter().any(|one| one.profile.id == *customer)
        || lists::may_attach(context, call, customer).await?
    {
        return Ok(());
    }
    let why = format!(
        "may only select customers matching the number of {call} or, once connected, its client"
    );
    Err(context.forbid(&bearer, &why))
}
