//! Cases: things for which customers wait, such as the answer to a complaint.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::KindField;

/// A case.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Case {
    /// `case_…`.
    pub id: String,
    /// Its kind, such as `complaint`.
    pub kind: String,
    /// The name of the kind as people read it.
    pub title: String,
    /// The matter in a line; may be empty.
    pub subject: String,
    /// `open`, `waiting` for somebody else than its owner, or `closed`.
    pub state: String,
    /// The owner: `agent:…`, `team:…` or `queue:…`; `null` if nobody owns it.
    pub owner: Option<String>,
    /// When it has to be closed.
    pub due_at: Option<String>,
    /// True if it should have been closed already.
    pub overdue: bool,
    /// When somebody has promised to call back.
    pub call_back_at: Option<String>,
    /// When that call can be made first, if its campaign calls nobody at the promised time. Lists do not say it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub call_possible_at: Option<String>,
    /// The step at which it is.
    pub step: Option<String>,
    /// When this step has to be over.
    pub step_due_at: Option<String>,
    /// The customer who waits.
    pub customer: Option<String>,
    /// The name of that customer.
    pub name: Option<String>,
    /// The number of a customer who was not known.
    pub number: Option<String>,
    /// The number at which the customer is called back: that one, or the main one of the customer.
    pub call_back_to: Option<String>,
    /// The client company for which it is.
    pub client: Option<String>,
    /// The queue of the first call.
    pub queue: Option<String>,
    /// The calls about it; the one from which it came is the first.
    pub calls: Vec<String>,
    /// The values of its fields, by name.
    pub fields: BTreeMap<String, String>,
    /// Its notes, oldest first. Lists have none.
    pub notes: Vec<CaseNote>,
    /// When it was opened first.
    pub opened_at: String,
    /// When it was last changed.
    pub updated_at: String,
    /// When it was closed.
    pub closed_at: Option<String>,
    /// How often it was opened again.
    pub reopened: u64,
    /// Rises by one with each change, from 1.
    pub version: u64,
    /// The token with which it was last changed.
    pub by: Option<String>,
}

/// A note on a case.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CaseNote {
    /// When it was written.
    pub at: String,
    /// The name of the token with which it was written.
    pub by: Option<String>,
    /// The note.
    pub text: String,
}

/// A part of a list of cases.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CasePage {
    /// Open cases come first, those with the earliest dates before the others. Closed ones follow, newest first.
    pub cases: Vec<Case>,
    /// Where the next part begins: give it as `after`. `null` if nothing follows.
    pub next: Option<String>,
}

/// Something to write about a case. What is absent stays, or comes from the kind and the call of a new one.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CaseWish {
    /// Chosen by the sender; comes back in the outcome event.
    pub command: Option<String>,
    /// Only with `end_talk`: the case that changes; `null` opens one.
    pub case: Option<String>,
    /// The kind of a new case.
    pub kind: Option<String>,
    /// The matter in a line.
    pub subject: Option<String>,
    /// `open`, `waiting` or `closed`. A closed case that gets another state is opened again.
    pub state: Option<String>,
    /// The title of another step; an empty text means the one that follows.
    pub step: Option<String>,
    /// `agent:…`, `team:…` or `queue:…`.
    pub owner: Option<String>,
    /// When it has to be closed: a time, a day such as `2026-11-22`, or from now on `3 days`.
    pub due: Option<String>,
    /// When somebody has promised to call back, written in the same way, or `now`; an empty text means that this is
    /// done.
    pub call_back: Option<String>,
    /// The customer who waits: the id, or a telephone number that only one customer has.
    pub customer: Option<String>,
    /// The client company of a new case.
    pub client: Option<String>,
    /// The number to call back, of a new case whose customer is not known.
    pub number: Option<String>,
    /// Fields to set; `null` removes one.
    pub fields: BTreeMap<String, Option<String>>,
    /// A further note.
    pub note: Option<String>,
    /// A call about it.
    pub call: Option<String>,
    /// The version from which this change was made; when absent, any is changed.
    pub version: Option<u64>,
}

/// A kind of case.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CaseKind {
    /// Its name.
    pub name: String,
    /// Its name as people read it.
    pub title: String,
    /// How long a case may take, such as `2 days`.
    pub due: Option<String>,
    /// How long before that its owner is reminded.
    pub remind: Option<String>,
    /// The opening hours in which time counts.
    pub hours: Option<String>,
    /// Its steps in order.
    pub steps: Vec<CaseStep>,
    /// Its fields, in the order in which people read them.
    pub fields: Vec<KindField>,
    /// The owner of a new case; `null` = the agent who takes it.
    pub owner: Option<String>,
    /// The campaign in which agents call back.
    pub campaign: Option<String>,
}

/// A step of a kind of case.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CaseStep {
    /// Its title.
    pub title: String,
    /// How long it may take.
    pub due: Option<String>,
}

/// How many cases there are.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CaseCounts {
    /// The thing by which they are counted.
    pub by: String,
    /// Beginning of the period.
    pub from_at: String,
    /// Its end.
    pub to_at: String,
    /// Those with the most cases opened in the period come first. Of more than 1,000 the others are left out.
    pub rows: Vec<CaseCount>,
}

/// The cases with one name.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CaseCount {
    /// The kind, the id of the product, the owner or the client company; empty for cases without one.
    pub name: String,
    /// The same as people read it.
    pub title: String,
    /// Open now.
    pub open: u64,
    /// Of these, those that should have been closed already.
    pub overdue: u64,
    /// Opened in the period.
    pub opened: u64,
    /// Closed in the period, and not opened again.
    pub closed: u64,
    /// The days of the period on which any were opened or closed.
    pub days: Vec<CaseDay>,
}

/// Cases of one day in the tenant's time zone.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CaseDay {
    /// Such as `2026-11-22`.
    pub day: String,
    /// Opened on it.
    pub opened: u64,
    /// Closed on it, and not opened again.
    pub closed: u64,
}
