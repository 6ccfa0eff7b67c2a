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
use strowger_site::record_kind::kind;

use crate::limits;
use crate::view::crm::cases::{listed_case, open_cases};
use crate::view::crm::leads::record_title as called_there;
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
    call.cases = cases.map(|one| listed_case(rows, site, one)).collect();
    let kinds = site.case_kinds().into_iter();
    let kinds = kinds.map(|(name, spec)| kind(name.as_str(), &spec.title, &spec.fields));
    desk.case_kinds = kinds.collect();
    if let Some(number) = unknown {
        let card = desk.card.get_or_insert_default();
        card.standing = unknown_caller_profile(site);
        card.cases = open_cases(rows, site, CaseList::Number(number), client);
    }
    if let Some(card) = &mut desk.card {
        if let Some(customer) = customer {
            let list = CaseList::Customer(customer.clone());
            card.cases = open_cases(rows, site, list, client);
            card.records = records_of_customer(rows, site, customer, client);
            ask_for_name(card, site);
        }
        let (missing, known) = (&card.standing.missing, &card.standing.unconfirmed);
        if !missing.is_empty() || !known.is_empty() {
            desk.can.push("key_field".to_owned());
        }
        if !known.is_empty() {
            desk.can.push("confirm".to_owned());
        }
    }
}

/// Prompts for the name of a customer who has none yet, such as one created from a lead. Customers from an external CRM
/// are named there.
fn ask_for_name(card: &mut api::DeskCard, site: &Site) {
    let customer = card.customer.as_ref();
    let is_nameless = customer.is_some_and(|one| one.name.is_empty() && one.fetched_from.is_none());
    let missing = &mut card.standing.missing;
    if is_nameless && missing.iter().all(|field| field.name != "name") {
        for name in unknown_caller_profile(site).missing {
            missing.insert(0, name);
        }
    }
}

/// True unless an item belongs to a client other than the one the call is answered for.
pub(crate) fn is_visible_to_client(own: Option<&ClientName>, client: Option<&ClientName>) -> bool {
    own.is_none() || client.is_none() || own == client
}

/// A customer's newest records, of any kind.
pub fn records_of_customer(
    rows: &dyn RowsRead,
    site: &Site,
    customer: &CustomerId,
    client: Option<&ClientName>,
) -> Vec<api::DeskRecord> {
    let zone = TimeZone::get(&site.timezone).unwrap_or(TimeZone::UTC);
    let mut shown = Vec::new();
    for (name, spec) in site.kinds() {
        let most = limits::DESK_RECORDS;
        let mut found = records_of(rows, &site.tenant, customer, name, None, most);
        found.retain(|one| is_visible_to_client(one.content.client.as_ref(), client));
        shown.extend(found.iter().map(|one| api::DeskRecord {
            kind: name.to_string(),
            title: spec.title.clone(),
            id: one.content.id.to_string(),
            day: day_of(one, spec, &zone),
            fields: fields_of(rows, site, (one, spec)),
        }));
    }
    // The sort is stable, so records of one day stay ordered by kind.
    shown.sort_by_cached_key(|one| Reverse(one.day.clone()));
    shown.truncate(limits::DESK_RECORDS);
    shown
}

/// A record's date: its first event date field, or else its creation date.
fn day_of(record: &Record, spec: &KindSpec, zone: &TimeZone) -> String {
    let dates = spec.fields.iter();
    let mut dates = dates.filter(|field| is_event_date(&record.content.kind, field));
    let written = &record.content.fields;
    let day = dates.find_map(|field| written.get(&field.name).filter(|day| !day.is_empty()));
    let made = || strowger_analytics::statistics::format_time(record.created_at, zone, "%Y-%m-%d");
    day.cloned().unwrap_or_else(made)
}

/// A record's non-empty fields.
fn fields_of(rows: &dyn RowsRead, site: &Site, (record, spec): (&Record, &KindSpec)) -> Vec<api::DeskField> {
    let fields = spec.fields.iter().filter_map(|field: &FieldSpec| {
        let text = record.content.fields.get(&field.name)?;
        let link = record.link(spec, &field.name);
        let called = link.as_ref();
        let called = called.and_then(|(kind, id)| called_there(rows, site, kind, id));
        (!text.is_empty()).then(|| api::DeskField {
            title: field.title.clone(),
            value: called.unwrap_or_else(|| text.clone()),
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
    let bought: Date = record.content.fields.get("date")?.parse().ok()?;
    bought.checked_add(Span::new().try_months(months).ok()?).ok()
}

/// Masks record fields for a principal who may not see names.
pub fn redact(records: &mut [api::DeskRecord]) {
    for field in records.iter_mut().flat_map(|record| &mut record.fields) {
        HIDDEN.clone_into(&mut field.value);
        field.link = None;
    }
}

pub fn draft_of(agent: &AgentRow) -> Option<api::DeskDraft> {
    let draft = agent.workplace.draft.as_ref()?;
    Some(api::DeskDraft {
        call: draft.call.into(),
        case: draft.case.as_ref().map(wish_of),
        next: draft.next.as_ref().map(next_call),
    })
}

fn wish_of(change: &CaseChange) -> api::CaseRequest {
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
                fields: wishes_of(fields),
                customer: customer.as_ref().map(ToString::to_string),
                client: client.as_ref().map(ToString::to_string),
                owner: owner.as_ref().map(ToString::to_string),
                due: due.map(TimeMs::rfc3339),
                call_back: call_back.map(TimeMs::rfc3339),
                note: text(note),
                ..api::CaseRequest::default()
            }
        }
        CaseChange::Edit(edit) => wish_of_edit(edit),
    }
}

/// Converts fields to a merge patch, in which an empty value removes the field.
fn wishes_of(fields: &BTreeMap<String, String>) -> BTreeMap<String, Option<String>> {
    let wishes = fields.iter().map(|(name, text)| {
        let text = Some(text.clone()).filter(|text| !text.is_empty());
        (name.clone(), text)
    });
    wishes.collect()
}

fn wish_of_edit(edit: &CaseEdit) -> api::CaseRequest {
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
        fields: wishes_of(&edit.fields),
        call_back,
        step,
        ..api::CaseRequest::default()
    }
}

fn next_call(wish: &NewTask) -> api::NextCall {
    api::NextCall {
        campaign: Some(wish.campaign.to_string()),
        at: wish.due.map(TimeMs::rfc3339).unwrap_or_default(),
        anybody: wish.agent.is_none(),
        why: Some(wish.why.clone()).filter(|why| !why.is_empty()),
    }
}
