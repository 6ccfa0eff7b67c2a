//! Agent actions on the current customer during a call: filling in a missing key field, naming an unknown caller,
//! capturing a lead, confirming stored values, and calling back for a case or lead.

use std::collections::{BTreeMap, BTreeSet};

use axum::extract::Path;
use strowger_api as api;
use strowger_model::call::CallRow;
use strowger_model::command::{Command, CrmChange};
use strowger_model::crm::{Case, Customer, Profile};
use strowger_model::ids::{CallId, CustomerId, TenantId};
use strowger_service::crm::customers::non_blank;
use strowger_service::error::{ApiError, Body};
use strowger_service::reader::{Bypass, Reader, Unscoped, WritableCall};
use strowger_service::security::access_scope::AccessScope;
use strowger_service::security::principal::set_audit_target;
use strowger_service::view::desktop::unknown_caller;

use crate::api::call::dial::originate;
use crate::api::commands::parse_call_id;
use crate::api::crm::{customers, leads};
use crate::limits;

/// The customer field whose entry creates a customer for an unknown caller.
const NAME: &str = "name";

/// Executes a desktop command for key fields, leads, cases or the FAQ. Returns the call that it originated.
pub(crate) async fn execute(
    reader: &Reader,
    given: (String, TenantId),
    action: api::Action,
) -> Result<Option<CallId>, ApiError> {
    match action {
        api::Action::KeyField { call, field, value } => {
            fill_in(reader, given.0, parse_call_id(call)?, (field, value)).await?;
            Ok(None)
        }
        api::Action::Confirm { call, field } => {
            confirm(reader, Some(given.0), reader.writable_call(parse_call_id(call)?)?, field).await?;
            Ok(None)
        }
        api::Action::CaseCall { case } => call_back(reader, given, &case).await.map(Some),
        api::Action::LeadCall { lead } => leads::call_lead(reader, given, lead).await,
        api::Action::Lead { call, interest, product, note, next, owner } => {
            let texts = [interest, product, note, next, owner];
            leads::save_lead(reader, given.0, parse_call_id(call)?, texts).await?;
            Ok(None)
        }
        api::Action::FaqOpened { question } => {
            reader.count_faq_view(given.0, question).await?;
            Ok(None)
        }
        _ => Ok(None),
    }
}

/// Sets a key field of the call's customer. Agents may also set the name if the customer was created during this call
/// or has none; all other fields are read-only to them.
async fn fill_in(reader: &Reader, id: String, call: CallId, (field, value): (String, String)) -> Result<(), ApiError> {
    let talk = reader.writable_call(call)?;
    let Some(customer) = &talk.customer else {
        return meet(reader, id, call, (field.as_str(), value)).await;
    };
    let site = reader.site()?;
    let mut fields = site.records.customer_fields.iter();
    let is_key = fields.any(|one| one.key && one.name == field);
    let may_name = |row: Customer| row.created_at >= talk.started_at || row.profile.name.is_empty();
    let may_write = is_key || field == NAME && reader.customer_of(&talk).is_some_and(may_name);
    if !may_write {
        let what = format!("{field:.40} is not a customer key field");
        return Err(ApiError::bad_request(what, "see `missing` in /v1/desk"));
    }
    let mut change = api::CustomerPatch { command: Some(id), ..api::CustomerPatch::default() };
    change.set(&field, value.trim());
    let all = Unscoped(Bypass::from_reader(reader));
    let _ = customers::patch(all, Path(customer.to_string()), Body(change)).await?;
    // If the value was unchanged, nothing was written, so record it as confirmed instead.
    let open = reader.customer_of(&talk).map(|row| row.unconfirmed_fields(&site.records.customer_fields, reader.now()));
    match open.is_some_and(|open| open.iter().any(|one| one.name == field)) {
        true => confirm(reader, None, talk, field).await,
        false => Ok(()),
    }
}

/// Records that the customer has confirmed a key field's value, and waits until this node has stored it.
async fn confirm(reader: &Reader, id: Option<String>, talk: WritableCall, field: String) -> Result<(), ApiError> {
    let customer = talk.customer.clone().ok_or_else(|| {
        let what = "no customer is linked to this call";
        ApiError::bad_request(what, "select a customer or enter a name")
    })?;
    let (name, now) = (field.clone(), reader.now());
    let change = CrmChange::Confirm(customer, field);
    reader.propose(id, change).await?;
    // Wait for the write, so that the next desktop poll on this node does not prompt again.
    let is_there = move |reader: &Reader| {
        let known = reader.customer_of(&talk)?;
        let last = known.confirmed.get(&name)?;
        (last.at >= now.before(limits::CONFIRMED_JUST_MS)).then_some(())
    };
    reader.wait_stored(is_there).await.map(drop)
}

/// Creates a customer for a call's unknown party, from the name that the agent enters.
async fn meet(reader: &Reader, id: String, call: CallId, (field, value): (&str, String)) -> Result<(), ApiError> {
    let (site, row) = (reader.site()?, reader.get::<CallRow>(&call));
    let number = row.and_then(|row| unknown_caller(&site, &row));
    let number = number.filter(|_| field == NAME).ok_or_else(|| {
        let what = "no customer is linked to this call";
        let next = "enter the name during the call, or select a customer";
        ApiError::bad_request(what, next)
    })?;
    let Some(name) = non_blank(Some(value)) else {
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
    reader.propose(Some(id), change).await?;
    // Wait for the link, so that further keystrokes update the same customer.
    let is_linked = |row: &CallRow| row.customer.is_some();
    reader.wait_applied(&call, |row| row.is_none_or(is_linked)).await;
    Ok(())
}

/// Calls back a case's customer from the phone of the token's agent.
async fn call_back(reader: &Reader, (id, tenant): (String, TenantId), case: &str) -> Result<CallId, ApiError> {
    let AccessScope::Agent(agent, _) = &reader.scope else {
        let what = "only an agent can place this call";
        return Err(ApiError::bad_request(what, "use the agent's token"));
    };
    set_audit_target(case);
    let case = reader.find::<Case>(case)?;
    let station = reader.own_agent().and_then(|row| row.extension);
    // An agent token may not originate calls from another user's phone.
    let station = station.iter().map(|station| ("extension", station.as_str()));
    reader.permit_resources(station)?;
    let change = CrmChange::CallFor(agent.clone(), case.id);
    originate(reader, &Command::Crm { id, tenant, change }).await
}
