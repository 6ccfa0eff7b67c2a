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
fn form<'s>(site: &'s Site, name: &str) -> Option<&'s FieldType> {
    let field = site.kind(&lead::kind())?.field(name)?;
    Some(&field.form)
}

/// The record kind that a lead's product links to; `None` if the field is free text.
fn product_kind(site: &Site) -> Option<&KindName> {
    match form(site, "product") {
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
    (began, now): (TimeMs, TimeMs),
) {
    let Some(call) = &mut desk.call else {
        return;
    };
    let client = call.client.as_ref();
    let client = client.map(|client| ClientName::from(client.name.as_str()));
    let Ok(id) = call.id.parse::<CallId>() else {
        return;
    };
    let interests = match form(site, "interest") {
        Some(FieldType::Choice(words)) => words.clone(),
        _ => Vec::new(),
    };
    let talk = (id, customer, client.as_ref());
    let known = lead_for_call(rows, site, talk, (began, now));
    let mut texts = known.map(|lead| lead.content.fields).unwrap_or_default();
    call.lead = Some(api::DeskLead {
        interests,
        interest: texts.remove("interest"),
        product: texts.remove("product").map(|id| product(rows, site, id)),
        note: texts.remove("note"),
        next: texts.remove(lead::NEXT),
        owner: texts.remove(lead::OWNER),
    });
    desk.can.push("lead".to_owned());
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
    let shown = due.into_iter().map(|lead| {
        let content = lead.content;
        let (mut texts, customer) = (content.fields, content.customer.as_ref());
        let known = customer.and_then(|id| read_customer(rows, &site.tenant, id));
        let name = known.and_then(|known| {
            let profile = known.profile;
            let number = profile.numbers.first().map(ToString::to_string);
            Some(profile.name).filter(|name| !name.is_empty()).or(number)
        });
        api::DueLead {
            id: content.id.to_string(),
            customer: customer.map(Into::into),
            name,
            interest: texts.remove("interest"),
            product: texts.remove("product").map(|id| product(rows, site, id).name),
            note: texts.remove("note"),
            next: texts.remove(lead::NEXT).unwrap_or_default(),
        }
    });
    desk.leads = shown.collect();
    // As with cases, the call is placed from the agent's phone.
    if !desk.leads.is_empty() && desk.can.iter().any(|word| word == "case_call") {
        desk.can.push("lead_call".to_owned());
    }
}

/// Masks lead names and notes for a principal who may not see names.
pub(crate) fn redact(desk: &mut api::Desk) {
    let own = desk.call.iter_mut().filter_map(|call| call.lead.as_mut());
    let own = own.filter_map(|lead| lead.note.as_mut());
    let due = desk.leads.iter_mut();
    let due = due.flat_map(|lead| [&mut lead.name, &mut lead.note]);
    for text in own.chain(due.flatten()) {
        HIDDEN.clone_into(text);
    }
}

/// A record's display name: its first non-empty field.
pub(crate) fn record_title(rows: &dyn RowsRead, site: &Site, kind: &KindName, id: &RecordId) -> Option<String> {
    name_of(site, &read_record(rows, &site.tenant, kind, id)?).cloned()
}

fn name_of<'r>(site: &Site, record: &'r Record) -> Option<&'r String> {
    let fields = &site.kind(&record.content.kind)?.fields;
    let mut texts = fields.iter().filter_map(|field| record.content.fields.get(&field.name));
    texts.find(|text| !text.is_empty())
}

/// Products that contain all search terms, ordered by id. Products of clients other than the call's are omitted.
pub fn products(
    rows: &dyn RowsRead,
    site: &Site,
    (words, client): (&str, Option<&ClientName>),
    most: usize,
) -> Vec<api::DeskProduct> {
    let words = words.to_lowercase();
    let words: Vec<&str> = words.split_whitespace().collect();
    let is_meant = |record: &Record| {
        let content = &record.content;
        let texts = content.fields.values().map(String::as_str);
        let texts: Vec<&str> = texts.chain([content.id.as_str()]).collect();
        let text = texts.join("\n").to_lowercase();
        is_visible_to_client(content.client.as_ref(), client) && words.iter().all(|word| text.contains(word))
    };
    let Some(kind) = product_kind(site) else {
        return Vec::new();
    };
    let (mut found, mut looked, mut after) = (Vec::new(), 0, None);
    while found.len() < most && looked < limits::PRODUCTS_LOOKED {
        let page = limits::PAGE_DEFAULT;
        let records = records_of_kind(rows, &site.tenant, kind, after.as_ref(), page);
        let meant = records.iter().filter(|record| is_meant(record));
        found.extend(meant.map(|record| {
            let id = record.content.id.to_string();
            let name = name_of(site, record).unwrap_or(&id).clone();
            api::DeskProduct { id, name }
        }));
        looked += records.len();
        after = records.last().map(|last| last.content.id.clone());
        if records.len() < page {
            break;
        }
    }
    found.truncate(most);
    found
}
