//! The work of an agent on the customer at hand, beside the talk: writing down the answer to the question for a missing
//! key field, or who an unknown caller is, or a lead; confirming what is known; and calling back for a case or a lead.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::extract::{Path, State};
use strowger_api as api;
use strowger_core::crm::Profile;
use strowger_core::crm::rules::customers::read_customer;
use strowger_core::desktop::rules::outcomes::record_of;
use strowger_core::ids::{CallId, CustomerId, TenantId};
use strowger_core::ports::RowsRead;
use strowger_core::state::command::{Command, CrmChange, Reply};
use strowger_core::time::TimeMs;
use strowger_service::NodeContext;
use strowger_service::commit::{applied, commit, stored, unexpected};
use strowger_service::crm::customers::{desk, filled, reading};
use strowger_service::error::{Body, Refused};
use strowger_service::security::access_scope::AccessScope;
use strowger_service::security::principal::{Bearer, about};
use strowger_service::view::desktop::unknown_caller;

use super::faq;
use super::session::permit_talk;
use crate::api::commands::call_named;
use crate::api::crm::{cases, customers, leads};
use crate::limits;

/// The field of customers with which an unknown caller becomes one.
const NAME: &str = "name";

/// True for commands that are carried out here.
pub(crate) fn serves(action: &api::Action) -> bool {
    matches!(
        action,
        api::Action::KeyField { .. }
            | api::Action::CaseCall { .. }
            | api::Action::Confirm { .. }
            | api::Action::Lead { .. }
            | api::Action::LeadCall { .. }
            | api::Action::FaqOpened { .. }
    )
}

/// Carries out such a command. Returns the call that it has begun.
pub(crate) async fn serve(
    context: &Arc<NodeContext>,
    given: (String, TenantId),
    action: api::Action,
) -> Result<Option<CallId>, Refused> {
    match action {
        api::Action::KeyField { call, field, value } => {
            fill_in(context, given.0, call_named(call)?, (field, value)).await?;
            Ok(None)
        }
        api::Action::Confirm { call, field } => {
            confirm(context, given.0, call_named(call)?, field).await?;
            Ok(None)
        }
        api::Action::CaseCall { case } => call_back(context, given, &case).await.map(Some),
        api::Action::LeadCall { lead } => leads::call(context, given, lead).await,
        api::Action::Lead {
            call,
            interest,
            product,
            note,
            next,
            owner,
        } => {
            let texts = [interest, product, note, next, owner];
            leads::write(context, given.0, call_named(call)?, texts).await?;
            Ok(None)
        }
        api::Action::FaqOpened { question } => {
            faq::opened(context, given.0, question).await?;
            Ok(None)
        }
        _ => Ok(None),
    }
}

/// Writes a key field of the customer of a talk. The name of a customer who was made in this talk, or has none, is open
/// as well, and no other field is open to agents.
async fn fill_in(
    context: &Arc<NodeContext>,
    id: String,
    call: CallId,
    (field, value): (String, String),
) -> Result<(), Refused> {
    permit_talk(context, call).await?;
    let Some((customer, began)) = customer_of(context, call).await? else {
        return meet(context, id, call, (field.as_str(), value)).await;
    };
    let (tenant, site) = desk(context)?;
    let mut fields = site.records.customer_fields.iter();
    let is_key = fields.any(|one| one.key && one.name == field);
    let may_write = is_key || field == NAME && may_name(context, &customer, began).await?;
    if !may_write {
        let field: String = field.chars().take(40).collect();
        let what = format!("{field} is not a customer key field");
        return Err(Refused::bad_request(what, "see `missing` in /v1/desk"));
    }
    let mut change = api::CustomerPatch {
        command: Some(id),
        ..api::CustomerPatch::default()
    };
    change.set(&field, value.trim());
    let shared = (State(Arc::clone(context)), Path(customer.to_string()));
    let _ = customers::patch(shared.0, shared.1, Body(change)).await?;
    // The answer may be what was known already: nothing was written then, and the customer has confirmed it.
    let (own, name, now) = (customer.clone(), field.clone(), context.now());
    let is_old = reading(context, move |rows| {
        let known = read_customer(rows, &tenant, &own);
        let open = known.map(|known| known.unconfirmed(&site.records.customer_fields, now));
        open.is_some_and(|open| open.iter().any(|one| one.name == name))
    });
    match is_old.await? {
        true => note_confirmed(context, None, customer, field).await,
        false => Ok(()),
    }
}

/// Notes that the customer of a talk has confirmed the value of a key field.
async fn confirm(
    context: &NodeContext,
    id: String,
    call: CallId,
    field: String,
) -> Result<(), Refused> {
    permit_talk(context, call).await?;
    let known = customer_of(context, call).await?;
    let (customer, _) = known.ok_or_else(|| {
        let what = "no customer is linked to this call";
        Refused::bad_request(what, "select a customer or enter a name")
    })?;
    note_confirmed(context, Some(id), customer, field).await
}

/// Notes that a customer has confirmed the value of a key field, and waits until this node has it.
async fn note_confirmed(
    context: &NodeContext,
    id: Option<String>,
    customer: CustomerId,
    field: String,
) -> Result<(), Refused> {
    let (tenant, _) = desk(context)?;
    let (own, name, now) = (customer.clone(), field.clone(), context.now());
    let change = CrmChange::Confirm(customer, field);
    strowger_service::crm::customers::propose(context, id, change).await?;
    // The next look at the desk of this node is not to ask for it again.
    let is_there = move |rows: &dyn RowsRead| {
        let known = read_customer(rows, &tenant, &own)?;
        let last = known.confirmed.get(&name)?;
        (last.at >= now.before(limits::CONFIRMED_JUST_MS)).then_some(())
    };
    stored(context, is_there).await.map(drop)
}

/// Makes a customer of the unknown party of a talk, whose name an agent writes down.
async fn meet(
    context: &NodeContext,
    id: String,
    call: CallId,
    (field, value): (&str, String),
) -> Result<(), Refused> {
    let number = {
        let state = context.state.read();
        let row = state.calls.get(&call);
        row.and_then(|row| unknown_caller(state.site(&row.tenant)?, row))
    };
    let number = number.filter(|_| field == NAME).ok_or_else(|| {
        let what = "no customer is linked to this call";
        let next = "enter the name during the call, or select a customer";
        Refused::bad_request(what, next)
    })?;
    let Some(name) = filled(Some(value)) else {
        return Ok(());
    };
    let profile = Profile {
        id: CustomerId::from(""),
        name,
        tier: None,
        tags: BTreeSet::new(),
        fields: BTreeMap::new(),
        numbers: vec![number],
        owner: None,
        client: None,
    };
    let change = CrmChange::Meet { call, profile };
    strowger_service::crm::customers::propose(context, Some(id), change).await?;
    // The letters that follow are for the same customer.
    applied(context, |state| {
        let row = state.calls.get(&call);
        row.is_none_or(|row| row.customer.is_some())
    })
    .await;
    Ok(())
}

/// The customer of a call, which may be over, and when the call began.
pub(crate) async fn customer_of(
    context: &NodeContext,
    call: CallId,
) -> Result<Option<(CustomerId, TimeMs)>, Refused> {
    let live = {
        let state = context.state.read();
        let row = state.calls.get(&call).filter(|row| !row.recorded);
        row.map(|row| (row.customer.clone(), row.started_at))
    };
    if let Some((customer, began)) = live {
        return Ok(customer.map(|customer| (customer, began)));
    }
    let record = reading(context, move |rows| record_of(rows, call)).await?;
    Ok(record.and_then(|record| Some((record.customer?, record.started_at))))
}

/// True for a customer who was made then or later, or of whom there is no name yet.
async fn may_name(
    context: &NodeContext,
    customer: &CustomerId,
    began: TimeMs,
) -> Result<bool, Refused> {
    let (tenant, _) = desk(context)?;
    let customer = customer.clone();
    let found = reading(context, move |rows| read_customer(rows, &tenant, &customer));
    let found = found.await?;
    Ok(found.is_some_and(|found| found.created_at >= began || found.profile.name.is_empty()))
}

/// Calls the customer who waits for a case, from the phone of the agent whose token it is.
async fn call_back(
    context: &NodeContext,
    (id, tenant): (String, TenantId),
    case: &str,
) -> Result<CallId, Refused> {
    let bearer = Bearer::present()?;
    let AccessScope::Agent(agent, _) = &bearer.scope else {
        let what = "only an agent can place this call";
        return Err(Refused::bad_request(what, "use the agent's token"));
    };
    about(case);
    let case = cases::read(context, case).await?;
    let station = {
        let state = context.state.read();
        let mut rows = state.agents.values().filter(|row| row.id == *agent);
        rows.next().and_then(|row| row.extension.clone())
    };
    // An agent's token begins no calls at the phone of somebody else.
    let station = station
        .iter()
        .map(|station| ("extension", station.as_str()));
    context.permit_things(&bearer, station)?;
    let change = CrmChange::CallFor(agent.clone(), case.id);
    let command = Command::Crm { id, tenant, change };
    match commit(context, &command, limits::COMMIT_DEADLINE).await? {
        Reply::Call { call, .. } => Ok(call),
        other => Err(unexpected(&other)),
    }
}
