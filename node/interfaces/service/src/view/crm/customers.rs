//! API views of customers and their contacts, records, history and imports.

use std::collections::{BTreeMap, BTreeSet};

use strowger_api as api;
use strowger_model::crm::history::previous_versions;
use strowger_model::crm::merge::merged_into;
use strowger_model::crm::{Customer, FieldConfirmation, HistorySubject, ImportRow, Interaction, Record, Version};
use strowger_model::ids::{CustomerId, TenantId};
use strowger_model::ports::RowsRead;

pub fn customer(row: &Customer) -> api::Customer {
    let profile = &row.profile;
    api::Customer {
        id: profile.id.as_str().into(),
        name: profile.name.clone(),
        tier: profile.tier.clone(),
        tier_by_rule: row.derived.tier.clone(),
        tags: profile.tags.iter().cloned().collect(),
        fields: profile.fields.clone(),
        numbers: profile.numbers.iter().map(ToString::to_string).collect(),
        owner: profile.owner.as_ref().map(ToString::to_string),
        client: profile.client.as_ref().map(ToString::to_string),
        version: row.version,
        created_at: row.created_at.into(),
        updated_at: row.updated_at.into(),
        last_contact_at: row.last_contact_at.map(Into::into),
        last_agent: row.last_agent.as_ref().map(ToString::to_string),
        fetched_from: row.fetch_origin.as_ref().map(|copy| copy.from.to_string()),
        fetched_at: row.fetch_origin.as_ref().map(|copy| copy.at.into()),
        by: row.written_by.label(),
        confirmed: row.confirmations.iter().map(confirmed).collect(),
    }
}

fn confirmed((field, last): (&String, &FieldConfirmation)) -> (String, api::ConfirmedField) {
    let (at, by) = (last.at.into(), last.by.clone());
    (field.clone(), api::ConfirmedField { at, by })
}

pub fn record(row: &Record) -> api::Record {
    let content = &row.content;
    api::Record {
        kind: content.kind.to_string(),
        id: content.id.to_string(),
        customer: content.customer.as_ref().map(Into::into),
        client: content.client.as_ref().map(ToString::to_string),
        fields: content.fields.clone(),
        version: row.version,
        created_at: row.created_at.into(),
        updated_at: row.updated_at.into(),
        by: row.written_by.label(),
    }
}

/// The versions of a customer or record, newest first, each with its differences from the one before.
pub fn history(versions: &[Version]) -> Vec<api::HistoricalVersion> {
    let texts = versions.iter().map(|version| version.content.field_values());
    let texts: Vec<BTreeMap<String, String>> = texts.collect();
    let entries = versions.iter().enumerate().map(|(index, version)| {
        let (values, before) = (&texts[index], texts.get(index + 1));
        api::HistoricalVersion {
            version: version.number,
            from_at: version.from.into(),
            until_at: version.until.map(Into::into),
            by: version.by.label(),
            values: values.clone(),
            changes: before.map_or_else(Vec::new, |before| changes(before, values)),
            merged: Vec::new(),
            merged_customer: None,
        }
    });
    entries.collect()
}

/// The rest of a customer's history: expired changes of `keep_history` fields, and the versions of merged duplicates.
pub fn merged_history(
    rows: &(impl RowsRead + ?Sized),
    tenant: &TenantId,
    customer: &CustomerId,
) -> Vec<api::HistoricalVersion> {
    let merged = merged_into(rows, tenant, customer).into_iter();
    let versions = merged.flat_map(|merged| {
        let subject = HistorySubject::Customer(merged.from.clone());
        let former = history(&previous_versions(rows, tenant, &subject)).into_iter();
        former.map(move |version| api::HistoricalVersion { merged_customer: Some(merged.from.to_string()), ..version })
    });
    expired_history(rows, tenant, customer).into_iter().chain(versions).collect()
}

/// The changes of `keep_history` fields whose versions have expired, newest first. They show only those fields.
fn expired_history(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, id: &CustomerId) -> Vec<api::HistoricalVersion> {
    let Some(customer) = strowger_model::crm::customer::read_customer(rows, tenant, id) else {
        return Vec::new();
    };
    let history = &customer.field_history;
    let entries = history.iter().enumerate().rev().filter_map(|(index, kept)| {
        let subject = HistorySubject::Customer(kept.merged_from.as_ref().unwrap_or(id).clone());
        let key = strowger_model::crm::keys::version(tenant, &subject, kept.number);
        let is_current = kept.merged_from.is_none() && kept.number == customer.version;
        let before = history[..index].iter().rfind(|other| other.merged_from == kept.merged_from);
        let next = history[index + 1..].iter().find(|other| other.merged_from == kept.merged_from);
        (!is_current && rows.get(strowger_model::ports::Table::History, &key).is_none()).then(|| {
            api::HistoricalVersion {
                version: kept.number,
                from_at: kept.from.into(),
                until_at: Some(next.map_or(customer.updated_at, |next| next.from).into()),
                by: kept.by.label(),
                values: kept.values.clone(),
                changes: changes(before.map_or(&BTreeMap::new(), |before| &before.values), &kept.values),
                merged: Vec::new(),
                merged_customer: kept.merged_from.as_ref().map(ToString::to_string),
            }
        })
    });
    entries.collect()
}

fn changes(before: &BTreeMap<String, String>, after: &BTreeMap<String, String>) -> Vec<api::HistoricalChange> {
    let names: BTreeSet<&String> = before.keys().chain(after.keys()).collect();
    let changed = names.into_iter().filter(|name| before.get(*name) != after.get(*name));
    let changed = changed.map(|name| api::HistoricalChange {
        name: name.clone(),
        before: before.get(name).cloned(),
        after: after.get(name).cloned(),
    });
    changed.collect()
}

/// A contact, stored under `key` in its customer's timeline.
pub fn interaction(key: &[u8], row: &Interaction) -> api::Interaction {
    api::Interaction {
        id: row.id.into(),
        cursor: hex::encode(key),
        at: row.at.into(),
        channel: row.channel.as_str().to_owned(),
        direction: row.direction.as_str().to_owned(),
        call: row.call.map(Into::into),
        queue: row.queue.as_ref().map(ToString::to_string),
        agent: row.agent.as_ref().map(ToString::to_string),
        disposition: row.disposition.as_str().to_owned(),
        wait_ms: row.wait_ms,
        talk_ms: row.talk_ms,
        survey: row.survey.clone(),
        outcome: row.outcome.clone(),
        note: Some(row.note.clone()).filter(|note| !note.is_empty()),
        summary: None,
        offer: row.offer.map(|result| result.as_str().to_owned()),
        script: Some(row.script_paths.clone()).filter(|paths| !paths.is_empty()),
        message: row.voicemail.map(|message| message.to_string()),
        campaign: row.campaign.as_ref().map(ToString::to_string),
    }
}

pub fn import(row: &ImportRow) -> api::CustomerImport {
    let state = match row.ended_at {
        Some(_) => "ended",
        None => "running",
    };
    api::CustomerImport {
        rejects: Vec::new(),
        id: row.id.clone(),
        state: state.to_owned(),
        rows: row.next_offset,
        created: row.created,
        updated: row.updated,
        unchanged: row.unchanged,
        rejected: row.rejected,
        began_at: row.started_at.into(),
        updated_at: row.updated_at.into(),
        ended_at: row.ended_at.map(Into::into),
        warnings: Vec::new(),
        run: row.run.map(|run| run.to_string()),
    }
}
