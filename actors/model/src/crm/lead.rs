//! Sales leads that agents capture during calls.
//!
//! A lead is an ordinary record. One captured in a call has an id derived from the call's, so an agent can write it
//! incrementally, and retries are idempotent.
//!
//! A lead with an owner and a follow-up date appears on that agent's list from that day. These lists reuse the
//! records-by-customer index, under pseudo ids that no customer can have.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::field::{FieldSpec, FieldType};
use super::formula::Date;
use super::keys;
use super::record::{Record, read_record, records_of};
use crate::ids::{AgentId, CallId, ClientName, CustomerId, KindName, RecordId};
use crate::limits::{DAY_MS, LEADS_SCANNED};
use crate::ports::{RowsRead, Table};
use crate::site::Site;
use crate::time::TimeMs;

const KIND: &str = "lead";

/// The field that holds the agent who follows up.
pub const OWNER: &str = "owner";

/// The field that holds the follow-up date, which is not the lead's event date.
pub const NEXT: &str = "next";

/// The fields that agents fill in during a call. If all are empty, there is no lead.
pub const INPUT_FIELDS: [&str; 4] = ["interest", "product", "note", NEXT];

/// The pipeline stage field, and the values that close a lead.
const STAGE: (&str, [&str; 2]) = ("stage", ["won", "lost"]);

/// The prefix of the pseudo customer ids of agents' lists. Real ids cannot contain control characters.
const LIST_PREFIX: char = '\u{1}';

pub fn kind() -> KindName {
    KindName::from(KIND)
}

/// True for a field that can be a record's event date: any date except a lead's follow-up date.
pub fn is_event_date(kind: &KindName, field: &FieldSpec) -> bool {
    let is_follow_up = kind.as_str() == KIND && field.name == NEXT;
    field.field_type == FieldType::Date && !is_follow_up
}

pub fn id_for_call(call: CallId) -> RecordId {
    RecordId::minted(&kind(), call.0)
}

/// An update to the lead captured in a call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "TalkLead")]
pub struct LeadInput {
    pub call: CallId,
    /// The agent on the call; `None` if another user makes the update.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub agent: Option<AgentId>,
    /// The fields to set, from [`INPUT_FIELDS`] and [`OWNER`]. An empty value removes a field; unlisted fields are
    /// unchanged.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub fields: BTreeMap<String, String>,
}

/// A lead's follow-up day, in days since 1970-01-01; `None` if it has none or is closed.
fn follow_up_day(lead: &Record) -> Option<i32> {
    let fields = &lead.content.fields;
    let (stage, closed_stages) = STAGE;
    let is_closed = fields.get(stage).is_some_and(|value| closed_stages.contains(&value.as_str()));
    match Date::parse(fields.get(NEXT)?)? {
        Date::Day(day) if lead.content.kind.as_str() == KIND && !is_closed => Some(day),
        Date::Day(_) | Date::Time(_) => None,
    }
}

/// The pseudo customer id under which an agent's leads are indexed.
fn list_id(agent: &str) -> CustomerId {
    CustomerId::from(format!("{LIST_PREFIX}{agent}"))
}

/// The key of a lead in its owner's list; `None` if it is on no list.
pub fn owner_index_key(lead: &Record) -> Option<Vec<u8>> {
    let content = &lead.content;
    let owner = content.fields.get(OWNER)?;
    let day = u64::try_from(follow_up_day(lead)?).ok()?;
    if owner.is_empty() || owner.chars().any(char::is_control) {
        return None;
    }
    // This index inverts times, so invert once more to sort the earliest day first.
    let at = TimeMs(!day.saturating_mul(DAY_MS));
    let list = list_id(owner);
    Some(keys::customer_record(&lead.tenant, &list, &content.kind, at, &content.id))
}

/// Up to `max` of an agent's leads that are due for follow-up, earliest first.
pub fn leads_due(
    rows: &(impl RowsRead + ?Sized),
    site: &Site,
    agent: &AgentId,
    (now, max): (TimeMs, usize),
) -> Vec<Record> {
    let (tenant, kind) = (&site.tenant, kind());
    let today = site.clock(now).day(Date::Time(now));
    let prefix = keys::customer_records_of_kind(tenant, &list_id(agent.as_str()), &kind);
    let page = rows.scan(Table::RecordByCustomer, &prefix, None, max);
    let ids = page.iter().filter_map(|(key, _)| keys::parse_customer_record(key));
    let leads = ids.filter_map(|(_, id)| read_record(rows, tenant, &kind, &id));
    leads.take_while(|lead| follow_up_day(lead).is_some_and(|day| day <= today)).collect()
}

/// The lead that a call is about: the one captured in it, or else a lead of the customer that is due for follow-up or
/// was updated since the call `started`. Leads of a client other than the call's `client` are not disclosed.
pub fn lead_for_call(
    rows: &(impl RowsRead + ?Sized),
    site: &Site,
    (call, customer, client): (CallId, Option<&CustomerId>, Option<&ClientName>),
    (started, now): (TimeMs, TimeMs),
) -> Option<Record> {
    let (tenant, kind) = (&site.tenant, kind());
    if let Some(captured) = read_record(rows, tenant, &kind, &id_for_call(call)) {
        return Some(captured);
    }
    let today = site.clock(now).day(Date::Time(now));
    let is_relevant = |lead: &Record| {
        let is_due = follow_up_day(lead).is_some_and(|day| day <= today);
        let lead_client = lead.content.client.as_ref();
        let is_visible = lead_client.is_none() || client.is_none() || lead_client == client;
        is_visible && (is_due || lead.updated_at >= started)
    };
    let leads = records_of(rows, tenant, customer?, &kind, None, LEADS_SCANNED);
    leads.into_iter().find(is_relevant)
}
