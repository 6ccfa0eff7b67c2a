//! Sales leads that agents capture during calls, and the product search used to fill them in.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::Query;
use jiff::tz::TimeZone;
use strowger_api as api;
use strowger_api::ops::ProductQuery;
use strowger_model::command::CrmChange;
use strowger_model::crm::case::CaseOwner;
use strowger_model::crm::lead::{self, INPUT_FIELDS, LeadInput, NEXT, OWNER};
use strowger_model::ids::{CallId, RecordId, TenantId};
use strowger_model::limits::DAY_MS;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_platform::masking::Mask;
use strowger_service::crm::customers::invalid_body;
use strowger_service::crm::fields;
use strowger_service::error::ApiError;
use strowger_service::reader::Reader;
use strowger_service::security::principal::set_audit_target;

use crate::api::call::dial;
use crate::api::commands::parse_call_id;
use crate::limits;

/// An integer up to this is a number of days from now, not a year.
const MAX_RELATIVE_DAYS: u64 = 999;

pub async fn products(
    reader: Reader,
    Query(query): Query<ProductQuery>,
) -> Result<Json<Vec<api::DeskProduct>>, ApiError> {
    let (call, site) = (reader.writable_call(parse_call_id(query.call)?)?, reader.site()?);
    let terms = query.q.unwrap_or_default();
    let limit = query.limit.unwrap_or(limits::PRODUCT_RESULTS_MAX);
    let limit = limit.min(limits::PRODUCT_RESULTS_MAX);
    let found = reader.blocking(move |reader| reader.products(&site, &call, &terms, limit));
    found.await.map(Json)
}

/// Resolves a number of days from now to a date; other text is returned unchanged.
fn resolve_date(text: &str, (now, zone): (TimeMs, &TimeZone)) -> String {
    let days = text.trim().parse::<u64>().ok();
    let days = days.filter(|days| *days <= MAX_RELATIVE_DAYS);
    days.map_or_else(
        || text.to_owned(),
        |days| strowger_analytics::statistics::format_time(now.plus(days * DAY_MS), zone, "%Y-%m-%d"),
    )
}

/// Normalises field values to their stored form. An empty value removes the field.
fn normalise_lead_fields(
    site: &Site,
    mask: &Mask,
    before: &BTreeMap<String, String>,
    mut input: BTreeMap<String, String>,
) -> Result<BTreeMap<String, String>, String> {
    fields::restore_masked(mask, before, &mut input);
    let names: Vec<String> = input.keys().cloned().collect();
    let spec = site.kind(&lead::kind());
    let spec = spec.map_or(&[][..], |spec| spec.fields.as_slice());
    let mut normalised = fields::normalise_fields(site, spec, before, input)?;
    for name in names {
        normalised.entry(name).or_default();
    }
    Ok(normalised)
}

/// Saves a lead captured during a call. `values` holds the fields in [`INPUT_FIELDS`], in that order, followed by the
/// owner.
pub(crate) async fn save_lead(
    reader: &Reader,
    id: String,
    call: CallId,
    values: [Option<String>; 5],
) -> Result<(), ApiError> {
    let (writable_call, site) = (reader.writable_call(call)?, reader.site()?);
    let (now, zone) = (reader.now(), reader.zone());
    let names = INPUT_FIELDS.into_iter().chain([OWNER]);
    let input = names.zip(values).filter_map(|(name, text)| {
        let text = text?;
        let text = match name {
            NEXT => resolve_date(&text, (now, &zone)),
            _ => text,
        };
        Some((name.to_owned(), text))
    });
    let input: BTreeMap<String, String> = input.collect();
    let (task_site, task_call) = (Arc::clone(&site), writable_call.clone());
    let normalised = reader.blocking(move |reader| {
        normalise_lead_fields(&task_site, &reader.mask, &reader.lead_fields(&task_site, &task_call), input)
    });
    let fields = normalised.await?.map_err(invalid_body)?;
    if let Some(owner) = fields.get(OWNER) {
        reader.permit_owner(&CaseOwner::Agent(owner.as_str().into()))?;
    }
    let lead = LeadInput { call, agent: reader.agent(), fields: fields.clone() };
    reader.propose(Some(id), CrmChange::Lead(Box::new(lead))).await?;
    // When all input fields are cleared, an older lead keeps its stored values and is only removed from the agent's
    // list.
    let is_cleared = INPUT_FIELDS.iter().all(|name| fields.get(*name).is_some_and(String::is_empty));
    // Wait for the write, so that the next desktop poll on this node sees it.
    let is_stored = move |reader: &Reader| {
        let current = reader.lead_fields(&site, &writable_call);
        let is_current =
            |(name, text): (&String, &String)| current.get(name).map_or("", String::as_str) == text.as_str();
        let is_done = fields.iter().all(is_current) || is_cleared && !current.contains_key(NEXT);
        is_done.then_some(())
    };
    reader.wait_stored(is_stored).await.map(drop)
}

/// Calls the customer of a lead on the agent's list, from the agent's phone.
pub(crate) async fn call_lead(
    reader: &Reader,
    (id, tenant): (String, TenantId),
    lead: String,
) -> Result<Option<CallId>, ApiError> {
    set_audit_target(&lead);
    let agent = reader.agent().ok_or_else(|| {
        let what = "only an agent can place this call";
        ApiError::bad_request(what, "use the agent's token")
    })?;
    let station = reader.agent_row(agent.as_str()).and_then(|row| row.extension);
    let station = station.ok_or_else(|| invalid_body("the agent is not signed in at an extension".to_owned()))?;
    let station = station.to_string();
    // An agent token may not originate calls from another user's phone.
    let resources = [("extension", station.as_str())].into_iter();
    reader.permit_resources(resources)?;
    let lead_id = RecordId::from(lead.as_str());
    let number = reader.blocking(move |reader| reader.lead_number(&lead_id));
    let number = number.await?.ok_or_else(|| {
        let what = format!("lead {lead} is not on your list, or its customer has no number");
        ApiError::bad_request(what, "see `leads` in /v1/desk")
    })?;
    let call = api::NewCall {
        from: station,
        to: number.to_string(),
        auto_answer: true,
        data: BTreeMap::new(),
        caller_id: None,
        customer_first: false,
        timeout_ms: None,
    };
    let (call, _warning) = dial::dial(reader, (id, tenant), call).await?;
    Ok(Some(call))
}
