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

/// The customer name field. Filling it in for an unknown caller creates a customer.
const NAME: &str = "name";

/// Executes a desktop command for key fields, leads, cases or the FAQ. Returns the call that it originated.
pub(crate) async fn execute(
    reader: &Reader,
    origin: (String, TenantId),
    action: api::Action,
) -> Result<Option<CallId>, ApiError> {
    match action {
        api::Action::KeyField { call, field, value } => {
            set_key_field(reader, origin.0, parse_call_id(call)?, (field, value)).await?;
            Ok(None)
        }
        api::Action::Confirm { call, field } => {
            confirm(reader, Some(origin.0), reader.writable_call(parse_call_id(call)?)?, field).await?;
            Ok(None)
        }
        api::Action::CaseCall { case } => call_back(reader, origin, &case).await.map(Some),
        api::Action::LeadCall { lead } => leads::call_lead(reader, origin, lead).await,
        api::Action::Lead { call, interest, product, note, next, owner } => {
            let values = [interest, product, note, next, owner];
            leads::save_lead(reader, origin.0, parse_call_id(call)?, values).await?;
            Ok(None)
        }
        api::Action::FaqOpened { question } => {
            reader.count_faq_view(origin.0, question).await?;
            Ok(None)
        }
        _ => Ok(None),
    }
}

/// Sets a key field of the call's customer. Agents may also set the name if the customer was created during this call
/// or has none; all other fields are read-only to them.
async fn set_key_field(
    reader: &Reader,
    id: String,
    call: CallId,
    (field, value): (String, String),
) -> Result<(), ApiError> {
    let writable_call = reader.writable_call(call)?;
    let Some(customer) = &writable_call.customer else {
        return create_for_unknown_caller(reader, id, call, (field.as_str(), value)).await;
    };
    let site = reader.site()?;
    let mut fields = site.records.customer_fields.iter();
    let is_key = fields.any(|spec| spec.key && spec.name == field);
    let may_name = |row: Customer| row.created_at >= writable_call.started_at || row.profile.name.is_empty();
    let may_write = is_key || field == NAME && reader.customer_of(&writable_call).is_some_and(may_name);
    if !may_write {
        let what = format!("{field:.40} is not a customer key field");
        return Err(ApiError::bad_request(what, "see `missing` in /v1/desk"));
    }
    let mut change = api::CustomerPatch { command: Some(id), ..api::CustomerPatch::default() };
    change.set(&field, value.trim());
    let unscoped = Unscoped(Bypass::from_reader(reader));
    let _ = customers::patch(unscoped, Path(customer.to_string()), Body(change)).await?;
    // If the value was unchanged, nothing was written, so record it as confirmed instead.
    let unconfirmed = reader
        .customer_of(&writable_call)
        .map(|row| row.unconfirmed_fields(&site.records.customer_fields, reader.now()));
    match unconfirmed.is_some_and(|unconfirmed| unconfirmed.iter().any(|spec| spec.name == field)) {
        true => confirm(reader, None, writable_call, field).await,
        false => Ok(()),
    }
}

/// Records that the customer has confirmed a key field's value, and waits until this node has stored it.
async fn confirm(reader: &Reader, id: Option<String>, call: WritableCall, field: String) -> Result<(), ApiError> {
    let customer = call.customer.clone().ok_or_else(|| {
        let what = "no customer is linked to this call";
        ApiError::bad_request(what, "select a customer or enter a name")
    })?;
    let (name, now) = (field.clone(), reader.now());
    let change = CrmChange::Confirm(customer, field);
    reader.propose(id, change).await?;
    // Wait for the write, so that the next desktop poll on this node does not prompt again.
    let is_stored = move |reader: &Reader| {
        let stored = reader.customer_of(&call)?;
        let last = stored.confirmations.get(&name)?;
        (last.at >= now.before(limits::JUST_CONFIRMED_MS)).then_some(())
    };
    reader.wait_stored(is_stored).await.map(drop)
}

/// Creates a customer for a call's unknown party, from the name that the agent enters.
async fn create_for_unknown_caller(
    reader: &Reader,
    id: String,
    call: CallId,
    (field, value): (&str, String),
) -> Result<(), ApiError> {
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
    let change = CrmChange::CreateForCall { call, profile };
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
    let change = CrmChange::CallForCase(agent.clone(), case.id);
    originate(reader, &Command::Crm { id, tenant, change }).await
}
