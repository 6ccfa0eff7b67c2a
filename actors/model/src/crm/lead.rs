//! Leads that agents write down in talks: something that the customer may buy.
//!
//! A lead is a record like any other. One that comes from a talk has the id of the call, so an agent can write it piece
//! by piece, and the same piece again if no answer came.
//!
//! A lead with an owner and a next date comes onto that agent's list on that day. The rows that lead there stand among
//! those of customers, under a name that no customer can have.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::field::{FieldSpec, FieldType};
use super::formula::Date;
use super::keys;
use super::record::{Record, read_record, records_of};
use crate::ids::{AgentId, CallId, ClientName, CustomerId, KindName, RecordId};
use crate::limits::{DAY_MS, LEADS_LOOKED};
use crate::ports::{RowsRead, Table};
use crate::site::Site;
use crate::time::TimeMs;

const KIND: &str = "lead";

/// The field with the agent who goes on with a lead.
pub const OWNER: &str = "owner";

/// The field with the day on which somebody is to go on with a lead. It does not say when the lead was made.
pub const NEXT: &str = "next";

/// The fields that agents write in a talk. A lead in which all of them are empty is none.
pub const ASKED: [&str; 4] = ["interest", "product", "note", NEXT];

/// The field that says how far a lead has come, and the words for one that is over.
const STAGE: (&str, [&str; 2]) = ("stage", ["won", "lost"]);

/// Begins the names of lists. Ids of customers have no such letter.
const LIST: char = '\u{1}';

pub fn kind() -> KindName {
    KindName::from(KIND)
}

/// True for a field that says when a record of this kind happened: a date, but not the one on which a lead goes on.
pub fn is_event_date(kind: &KindName, field: &FieldSpec) -> bool {
    let is_ahead = kind.as_str() == KIND && field.name == NEXT;
    field.form == FieldType::Date && !is_ahead
}

pub fn id_for_call(call: CallId) -> RecordId {
    RecordId::minted(&kind(), call.0)
}

/// Something that an agent writes about the lead from a talk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "TalkLead")]
pub struct LeadInput {
    pub call: CallId,
    /// The agent whose talk it is; `None` = somebody else writes about the call.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub agent: Option<AgentId>,
    /// The fields to set, by the names in [`ASKED`], and [`OWNER`]. An empty text removes one; others stay.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub fields: BTreeMap<String, String>,
}

/// The day on which somebody is to go on with a lead, in days after 1970-01-01; `None` if nobody has to.
fn next_day(lead: &Record) -> Option<i32> {
    let fields = &lead.content.fields;
    let (stage, over) = STAGE;
    let is_over = fields.get(stage).is_some_and(|word| over.contains(&word.as_str()));
    match Date::parse(fields.get(NEXT)?)? {
        Date::Day(day) if lead.content.kind.as_str() == KIND && !is_over => Some(day),
        Date::Day(_) | Date::Time(_) => None,
    }
}

/// The name under which the leads of an agent are listed.
fn list_of(agent: &str) -> CustomerId {
    CustomerId::from(format!("{LIST}{agent}"))
}

/// The row that puts a lead on the list of its owner; `None` if it stands on none.
pub fn owner_index_key(lead: &Record) -> Option<Vec<u8>> {
    let content = &lead.content;
    let owner = content.fields.get(OWNER)?;
    let day = u64::try_from(next_day(lead)?).ok()?;
    if owner.is_empty() || owner.chars().any(char::is_control) {
        return None;
    }
    // Times count down in such rows, and the earliest day is to come first.
    let at = TimeMs(!day.saturating_mul(DAY_MS));
    let list = list_of(owner);
    Some(keys::customer_record(&lead.tenant, &list, &content.kind, at, &content.id))
}

/// The leads with which an agent is to go on now, those with the earliest days first, at most so many.
pub fn leads_due(
    rows: &(impl RowsRead + ?Sized),
    site: &Site,
    agent: &AgentId,
    (now, most): (TimeMs, usize),
) -> Vec<Record> {
    let (tenant, kind) = (&site.tenant, kind());
    let today = site.clock(now).day(Date::Time(now));
    let prefix = keys::customer_records_of_kind(tenant, &list_of(agent.as_str()), &kind);
    let page = rows.scan(Table::RecordByCustomer, &prefix, None, most);
    let ids = page.iter().filter_map(|(key, _)| keys::parse_customer_record(key));
    let leads = ids.filter_map(|(_, id)| read_record(rows, tenant, &kind, &id));
    leads.take_while(|lead| next_day(lead).is_some_and(|day| day <= today)).collect()
}

/// The lead about which a talk is: the one that was written down in it, or else one of the customer with which somebody
/// was to go on by now, or has done so since the call `began`. What one client company knows of a customer is not told to
/// those who answer for another: `client` is the one for which the call is.
pub fn lead_for_call(
    rows: &(impl RowsRead + ?Sized),
    site: &Site,
    (call, customer, client): (CallId, Option<&CustomerId>, Option<&ClientName>),
    (began, now): (TimeMs, TimeMs),
) -> Option<Record> {
    let (tenant, kind) = (&site.tenant, kind());
    if let Some(own) = read_record(rows, tenant, &kind, &id_for_call(call)) {
        return Some(own);
    }
    let today = site.clock(now).day(Date::Time(now));
    let is_meant = |lead: &Record| {
        let is_due = next_day(lead).is_some_and(|day| day <= today);
        let own = lead.content.client.as_ref();
        let is_known = own.is_none() || client.is_none() || own == client;
        is_known && (is_due || lead.updated_at >= began)
    };
    let of_customer = records_of(rows, tenant, customer?, &kind, None, LEADS_LOOKED);
    of_customer.into_iter().find(is_meant)
}
