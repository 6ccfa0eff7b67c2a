//! Leads on the agent desktop: the current call's lead, due follow-ups and product search.

use strowger_api as api;
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::lead::{self, lead_for_call};
use strowger_model::crm::record::{read_record, records_of_kind};
use strowger_model::crm::{FieldType, Record};
use strowger_model::ids::{AgentId, CallId, ClientName, CustomerId, KindName, RecordId};
use strowger_model::ports::RowsRead;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_platform::masking::HIDDEN;

use crate::limits;
use crate::security::access_scope::AccessScope;
use crate::view::desktop::current_customer::is_visible_to_client;

/// The configured type of a lead field.
fn field_type<'s>(site: &'s Site, name: &str) -> Option<&'s FieldType> {
    let field = site.kind(&lead::kind())?.field(name)?;
    Some(&field.field_type)
}

/// The record kind that a lead's product links to; `None` if the field is free text.
fn product_kind(site: &Site) -> Option<&KindName> {
    match field_type(site, "product") {
        Some(FieldType::Link(kind)) => Some(kind),
        _ => None,
    }
}

fn product(rows: &dyn RowsRead, site: &Site, id: String) -> api::DeskProduct {
    let name = product_kind(site)
        .and_then(|kind| record_title(rows, site, kind, &RecordId::from(id.as_str())))
        .unwrap_or_else(|| id.clone());
    api::DeskProduct { id, name }
}

/// Adds the current call's lead and its interest choices to a desk. `started` is the start of the call.
pub(crate) fn add_to_desk(
    rows: &dyn RowsRead,
    desk: &mut api::Desk,
    site: &Site,
    customer: Option<&CustomerId>,
    (started, now): (TimeMs, TimeMs),
) {
    let Some(call) = &mut desk.call else {
        return;
    };
    let client = call.client.as_ref();
    let client = client.map(|client| ClientName::from(client.name.as_str()));
    let Ok(id) = call.id.parse::<CallId>() else {
        return;
    };
    let interests = match field_type(site, "interest") {
        Some(FieldType::Choice(choices)) => choices.clone(),
        _ => Vec::new(),
    };
    let source = (id, customer, client.as_ref());
    let existing = lead_for_call(rows, site, source, (started, now));
    let mut fields = existing.map(|lead| lead.content.fields).unwrap_or_default();
    call.lead = Some(api::DeskLead {
        interests,
        interest: fields.remove("interest"),
        product: fields.remove("product").map(|id| product(rows, site, id)),
        note: fields.remove("note"),
        next: fields.remove(lead::NEXT),
        owner: fields.remove(lead::OWNER),
    });
    desk.available_commands.push("lead".to_owned());
}

/// Adds the agent's due leads to a desk.
pub(crate) fn add_due_leads(
    rows: &dyn RowsRead,
    desk: &mut api::Desk,
    site: &Site,
    scope: &AccessScope,
    (agent, now): (&AgentId, TimeMs),
) {
    let due = scope.due_leads(rows, site, agent, now);
    let rendered = due.into_iter().map(|lead| {
        let content = lead.content;
        let (mut fields, customer) = (content.fields, content.customer.as_ref());
        let customer_row = customer.and_then(|id| read_customer(rows, &site.tenant, id));
        let name = customer_row.and_then(|customer_row| {
            let profile = customer_row.profile;
            let number = profile.numbers.first().map(ToString::to_string);
            Some(profile.name).filter(|name| !name.is_empty()).or(number)
        });
        api::DueLead {
            id: content.id.to_string(),
            customer: customer.map(Into::into),
            name,
            interest: fields.remove("interest"),
            product: fields.remove("product").map(|id| product(rows, site, id).name),
            note: fields.remove("note"),
            next: fields.remove(lead::NEXT).unwrap_or_default(),
        }
    });
    desk.leads = rendered.collect();
    // As with cases, the call is placed from the agent's phone.
    if !desk.leads.is_empty() && desk.available_commands.iter().any(|command| command == "case_call") {
        desk.available_commands.push("lead_call".to_owned());
    }
}

/// Masks lead names and notes for a principal who may not see names.
pub(crate) fn redact(desk: &mut api::Desk) {
    let current = desk.call.iter_mut().filter_map(|call| call.lead.as_mut());
    let current = current.filter_map(|lead| lead.note.as_mut());
    let due = desk.leads.iter_mut();
    let due = due.flat_map(|lead| [&mut lead.name, &mut lead.note]);
    for text in current.chain(due.flatten()) {
        HIDDEN.clone_into(text);
    }
}

/// A record's display name: its first non-empty field.
pub(crate) fn record_title(rows: &dyn RowsRead, site: &Site, kind: &KindName, id: &RecordId) -> Option<String> {
    record_name(site, &read_record(rows, &site.tenant, kind, id)?).cloned()
}

fn record_name<'r>(site: &Site, record: &'r Record) -> Option<&'r String> {
    let fields = &site.kind(&record.content.kind)?.fields;
    let mut texts = fields.iter().filter_map(|field| record.content.fields.get(&field.name));
    texts.find(|text| !text.is_empty())
}

/// Products that contain all search terms, ordered by id. Products of clients other than the call's are omitted.
pub fn products(
    rows: &dyn RowsRead,
    site: &Site,
    (query, client): (&str, Option<&ClientName>),
    limit: usize,
) -> Vec<api::DeskProduct> {
    let query = query.to_lowercase();
    let terms: Vec<&str> = query.split_whitespace().collect();
    let is_match = |record: &Record| {
        let content = &record.content;
        let texts = content.fields.values().map(String::as_str);
        let texts: Vec<&str> = texts.chain([content.id.as_str()]).collect();
        let text = texts.join("\n").to_lowercase();
        is_visible_to_client(content.client.as_ref(), client) && terms.iter().all(|term| text.contains(term))
    };
    let Some(kind) = product_kind(site) else {
        return Vec::new();
    };
    let (mut found, mut scanned, mut after) = (Vec::new(), 0, None);
    while found.len() < limit && scanned < limits::PRODUCTS_SCAN_MAX {
        let page = limits::PAGE_DEFAULT;
        let records = records_of_kind(rows, &site.tenant, kind, after.as_ref(), page);
        let matches = records.iter().filter(|record| is_match(record));
        found.extend(matches.map(|record| {
            let id = record.content.id.to_string();
            let name = record_name(site, record).unwrap_or(&id).clone();
            api::DeskProduct { id, name }
        }));
        scanned += records.len();
        after = records.last().map(|last| last.content.id.clone());
        if records.len() < page {
            break;
        }
    }
    found.truncate(limit);
    found
}
