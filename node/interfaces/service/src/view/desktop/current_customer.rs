//! Desktop data for working on the current customer: purchases and other records, the call's cases, the available case
//! kinds and the agent's draft.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use jiff::Span;
use jiff::civil::Date;
use jiff::tz::TimeZone;
use strowger_api as api;
use strowger_model::acd::agent::AgentRow;
use strowger_model::crm::case::{CaseChange, CaseEdit, CaseList, CaseStepTarget, NewCase, cases_of_call};
use strowger_model::crm::lead::is_event_date;
use strowger_model::crm::record::{read_record, records_of};
use strowger_model::crm::{FieldSpec, KindSpec, Record};
use strowger_model::ids::{CallId, ClientName, CustomerId};
use strowger_model::number::E164;
use strowger_model::outbound::task::NewTask;
use strowger_model::ports::RowsRead;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_platform::masking::HIDDEN;
use strowger_site::record_kind::to_api_kind;

use crate::limits;
use crate::view::crm::cases::{listed_case, open_cases};
use crate::view::crm::leads::record_title;
use crate::view::crm::segmentation::unknown_caller_profile;

/// Adds cases, case kinds and records to a desk with a call. For an unidentified caller, the screen pop asks for the
/// name and lists the cases for the number.
pub(crate) fn complete_desk(
    rows: &dyn RowsRead,
    desk: &mut api::Desk,
    site: &Site,
    (customer, unknown, client): (Option<&CustomerId>, Option<E164>, Option<&ClientName>),
) {
    let Some(call) = &mut desk.call else {
        return;
    };
    let id = call.id.parse::<CallId>().ok();
    let cases = id.map(|id| cases_of_call(rows, &site.tenant, id));
    let mut cases = cases.unwrap_or_default();
    cases.retain(|case| case.is_open() && is_visible_to_client(case.content.client.as_ref(), client));
    let cases = cases.iter().take(limits::DESK_CASES);
    call.cases = cases.map(|case| listed_case(rows, site, case)).collect();
    let kinds = site.case_kinds().into_iter();
    let kinds = kinds.map(|(name, spec)| to_api_kind(name.as_str(), &spec.title, &spec.fields));
    desk.case_kinds = kinds.collect();
    if let Some(number) = unknown {
        let pop = desk.screen_pop.get_or_insert_default();
        pop.segmentation = unknown_caller_profile(site);
        pop.cases = open_cases(rows, site, CaseList::Number(number), client);
    }
    if let Some(pop) = &mut desk.screen_pop {
        if let Some(customer) = customer {
            let list = CaseList::Customer(customer.clone());
            pop.cases = open_cases(rows, site, list, client);
            pop.records = records_of_customer(rows, site, customer, client);
            prompt_for_name(pop, site);
        }
        let (missing, unconfirmed) = (&pop.segmentation.missing, &pop.segmentation.unconfirmed);
        if !missing.is_empty() || !unconfirmed.is_empty() {
            desk.available_commands.push("key_field".to_owned());
        }
        if !unconfirmed.is_empty() {
            desk.available_commands.push("confirm".to_owned());
        }
    }
}

/// Prompts for the name of a customer who has none yet, such as one created from a lead. Customers from an external CRM
/// are named there.
fn prompt_for_name(pop: &mut api::DeskScreenPop, site: &Site) {
    let customer = pop.customer.as_ref();
    let is_nameless = customer.is_some_and(|customer| customer.name.is_empty() && customer.fetched_from.is_none());
    let missing = &mut pop.segmentation.missing;
    if is_nameless && missing.iter().all(|field| field.name != "name") {
        for name in unknown_caller_profile(site).missing {
            missing.insert(0, name);
        }
    }
}

/// True unless an item belongs to a client other than the one the call is answered for.
pub(crate) fn is_visible_to_client(owner: Option<&ClientName>, client: Option<&ClientName>) -> bool {
    owner.is_none() || client.is_none() || owner == client
}

/// A customer's newest records, of any kind.
pub fn records_of_customer(
    rows: &dyn RowsRead,
    site: &Site,
    customer: &CustomerId,
    client: Option<&ClientName>,
) -> Vec<api::DeskRecord> {
    let zone = TimeZone::get(&site.timezone).unwrap_or(TimeZone::UTC);
    let mut records = Vec::new();
    for (name, spec) in site.kinds() {
        let limit = limits::DESK_RECORDS;
        let mut found = records_of(rows, &site.tenant, customer, name, None, limit);
        found.retain(|record| is_visible_to_client(record.content.client.as_ref(), client));
        records.extend(found.iter().map(|record| api::DeskRecord {
            kind: name.to_string(),
            title: spec.title.clone(),
            id: record.content.id.to_string(),
            day: record_date(record, spec, &zone),
            fields: record_fields(rows, site, (record, spec)),
        }));
    }
    // The sort is stable, so records of one day stay ordered by kind.
    records.sort_by_cached_key(|record| Reverse(record.day.clone()));
    records.truncate(limits::DESK_RECORDS);
    records
}

/// A record's date: its first event date field, or else its creation date.
fn record_date(record: &Record, spec: &KindSpec, zone: &TimeZone) -> String {
    let dates = spec.fields.iter();
    let mut dates = dates.filter(|field| is_event_date(&record.content.kind, field));
    let values = &record.content.fields;
    let day = dates.find_map(|field| values.get(&field.name).filter(|day| !day.is_empty()));
    let created = || strowger_analytics::statistics::format_time(record.created_at, zone, "%Y-%m-%d");
    day.cloned().unwrap_or_else(created)
}

/// A record's non-empty fields.
fn record_fields(rows: &dyn RowsRead, site: &Site, (record, spec): (&Record, &KindSpec)) -> Vec<api::DeskField> {
    let fields = spec.fields.iter().filter_map(|field: &FieldSpec| {
        let text = record.content.fields.get(&field.name)?;
        let link = record.link(spec, &field.name);
        let link_title = link.as_ref();
        let link_title = link_title.and_then(|(kind, id)| record_title(rows, site, kind, id));
        (!text.is_empty()).then(|| api::DeskField {
            title: field.title.clone(),
            value: link_title.unwrap_or_else(|| text.clone()),
            link: link.map(|(_, id)| id.to_string()),
        })
    });
    let warranty = warranty_end(rows, site, (record, spec)).map(|day| api::DeskField {
        title: "Warranty until".to_owned(),
        value: day.to_string(),
        link: None,
    });
    fields.chain(warranty).collect()
}

/// The date of a purchase plus its product's `warranty_months`.
fn warranty_end(rows: &dyn RowsRead, site: &Site, (record, spec): (&Record, &KindSpec)) -> Option<Date> {
    let product = record.link(spec, "product");
    let (kind, id) = product.filter(|_| record.content.kind.as_str() == "purchase")?;
    let product = read_record(rows, &site.tenant, &kind, &id)?;
    let months: u16 = product.content.fields.get("warranty_months")?.parse().ok()?;
    let purchased: Date = record.content.fields.get("date")?.parse().ok()?;
    purchased.checked_add(Span::new().try_months(months).ok()?).ok()
}

/// Masks record fields for a principal who may not see names.
pub fn redact(records: &mut [api::DeskRecord]) {
    for field in records.iter_mut().flat_map(|record| &mut record.fields) {
        HIDDEN.clone_into(&mut field.value);
        field.link = None;
    }
}

pub fn desk_draft(agent: &AgentRow) -> Option<api::DeskDraft> {
    let draft = agent.desktop.draft.as_ref()?;
    Some(api::DeskDraft {
        call: draft.call.into(),
        case: draft.case.as_ref().map(case_request),
        next: draft.next.as_ref().map(next_call),
    })
}

fn case_request(change: &CaseChange) -> api::CaseRequest {
    let text = |text: &String| Some(text.clone()).filter(|text| !text.is_empty());
    match change {
        CaseChange::Open(new) => {
            let NewCase {
                kind,
                subject,
                fields,
                customer,
                client,
                owner,
                due,
                call_back,
                note,
                // These are derived from the call again on submit.
                number: _,
                call: _,
                agent: _,
                skip_actions: _,
                external_id: _,
                progress: _,
            } = new;
            api::CaseRequest {
                kind: Some(kind.to_string()),
                subject: text(subject),
                fields: fields_patch(fields),
                customer: customer.as_ref().map(ToString::to_string),
                client: client.as_ref().map(ToString::to_string),
                owner: owner.as_ref().map(ToString::to_string),
                due: due.map(TimeMs::rfc3339),
                call_back: call_back.map(TimeMs::rfc3339),
                note: text(note),
                ..api::CaseRequest::default()
            }
        }
        CaseChange::Edit(edit) => edit_request(edit),
    }
}

/// Converts fields to a merge patch, in which an empty value removes the field.
fn fields_patch(fields: &BTreeMap<String, String>) -> BTreeMap<String, Option<String>> {
    let patch = fields.iter().map(|(name, text)| {
        let text = Some(text.clone()).filter(|text| !text.is_empty());
        (name.clone(), text)
    });
    patch.collect()
}

fn edit_request(edit: &CaseEdit) -> api::CaseRequest {
    let call_back = edit.call_back.map(|at| match at {
        TimeMs(0) => String::new(),
        at => at.rfc3339(),
    });
    let step = edit.step.as_ref().map(|step| match step {
        CaseStepTarget::Next => String::new(),
        CaseStepTarget::Named(title) => title.clone(),
    });
    api::CaseRequest {
        case: Some(edit.case.to_string()),
        state: edit.state.map(|state| state.as_str().to_owned()),
        subject: edit.subject.clone(),
        owner: edit.owner.as_ref().map(ToString::to_string),
        customer: edit.customer.as_ref().map(ToString::to_string),
        due: edit.due.map(TimeMs::rfc3339),
        note: Some(edit.note.clone()).filter(|note| !note.is_empty()),
        version: edit.expected,
        fields: fields_patch(&edit.fields),
        call_back,
        step,
        ..api::CaseRequest::default()
    }
}

fn next_call(request: &NewTask) -> api::NextCall {
    api::NextCall {
        campaign: Some(request.campaign.to_string()),
        at: request.due.map(TimeMs::rfc3339).unwrap_or_default(),
        any_agent: request.agent.is_none(),
        reason: Some(request.reason.clone()).filter(|reason| !reason.is_empty()),
    }
}
