//! CRM cases, such as complaints.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::KindField;
use crate::{CallId, CaseId, CustomerId, Timestamp};

/// A case.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Case {
    /// `case_…`.
    pub id: CaseId,
    /// Its ID in the system or file that it came from.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub external_id: Option<String>,
    /// Case type, such as `complaint`.
    pub kind: String,
    /// Display name of the type.
    pub title: String,
    /// One-line subject; may be empty.
    pub subject: String,
    /// `open`, `waiting` (on someone other than the owner) or `closed`.
    pub state: String,
    /// Owner: `agent:…`, `team:…` or `queue:…`; `null` if unassigned.
    pub owner: Option<String>,
    /// Due time.
    pub due_at: Option<Timestamp>,
    /// True if past its due time.
    pub overdue: bool,
    /// Promised callback time.
    pub call_back_at: Option<Timestamp>,
    /// Earliest possible callback, if the campaign is not calling at the promised time. Not included in lists.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub call_possible_at: Option<Timestamp>,
    /// Current step.
    pub step: Option<String>,
    /// Due time of the current step.
    pub step_due_at: Option<Timestamp>,
    /// Customer id.
    pub customer: Option<CustomerId>,
    /// Customer name.
    pub name: Option<String>,
    /// Phone number of an unidentified customer.
    pub number: Option<String>,
    /// Callback number: `number`, or the customer's primary number.
    pub call_back_to: Option<String>,
    /// Client.
    pub client: Option<String>,
    /// The queue of the first call.
    pub queue: Option<String>,
    /// Related calls, starting with the originating call.
    pub calls: Vec<CallId>,
    /// Appointments, oldest first. Only the last can be `booked`.
    pub appointments: Vec<super::Appointment>,
    /// Field values, by name.
    pub fields: BTreeMap<String, String>,
    /// Notes, oldest first. Not included in lists.
    pub notes: Vec<CaseNote>,
    /// The latest 100 runs of its actions, oldest first. Not included in lists.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub actions: Vec<CaseActionRun>,
    /// When it was first opened.
    pub opened_at: Timestamp,
    /// When it was last changed.
    pub updated_at: Timestamp,
    /// When it was closed.
    pub closed_at: Option<Timestamp>,
    /// Number of times reopened.
    pub reopened: u64,
    /// Incremented on each change, starting at 1.
    pub version: u64,
    /// The token that last changed it.
    pub by: Option<String>,
}

/// A note on a case.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CaseNote {
    /// When it was written.
    pub at: Timestamp,
    /// Name of the author's token.
    pub by: Option<String>,
    /// The note.
    pub text: String,
}

/// A run of a case action.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CaseActionRun {
    /// The action's name.
    pub action: String,
    /// When it was triggered.
    pub at: Timestamp,
    /// `done`, `skipped`, or the state of its job.
    pub state: String,
    /// The error, the reason for skipping, or the id of the message or task.
    pub detail: Option<String>,
    /// The id of its unfinished job, for a retry.
    pub job: Option<String>,
}

/// A page of cases.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CasePage {
    /// Open cases, earliest due first, then closed cases, newest first.
    pub cases: Vec<Case>,
    /// Cursor for the next page; pass it as `after`. `null` on the last page.
    pub next: Option<String>,
}

/// A request to create or update a case. Omitted fields are unchanged, or default from the type and call of a new
/// case.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = CaseWish)]
pub struct CaseRequest {
    /// Client-chosen correlation id, returned in the outcome event.
    pub command: Option<String>,
    /// Only with `end_talk`: the case to update; `null` creates one.
    pub case: Option<String>,
    /// Type of a new case.
    pub kind: Option<String>,
    /// One-line subject.
    pub subject: Option<String>,
    /// `open`, `waiting` or `closed`. Changing the state of a closed case reopens it.
    pub state: Option<String>,
    /// Title of the step to move to; an empty string selects the next step.
    pub step: Option<String>,
    /// `agent:…`, `team:…` or `queue:…`.
    pub owner: Option<String>,
    /// Due time: a timestamp, a date such as `2026-11-22`, or a duration from now such as `3 days`.
    pub due: Option<String>,
    /// Promised callback time, in the same format or `now`; an empty string marks it done.
    pub call_back: Option<String>,
    /// Customer id, or a phone number unique to one customer.
    pub customer: Option<String>,
    /// The client of a new case.
    pub client: Option<String>,
    /// Callback number for a new case with an unidentified customer.
    pub number: Option<String>,
    /// Fields to set; `null` removes one.
    pub fields: BTreeMap<String, Option<String>>,
    /// A note to append.
    pub note: Option<String>,
    /// A call to link.
    pub call: Option<String>,
    /// Expected version, for optimistic locking; not checked if omitted.
    pub version: Option<u64>,
    /// Creates the case without running its opening actions, as an import does. Ignored for agents and in updates.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub skip_actions: Option<bool>,
    /// Its ID in another system, unique within the type and client. With it, a new case may have a `state`, a `step`
    /// and a past `due`. Ignored for agents and in updates.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub external_id: Option<String>,
    /// When a new case with an `external_id` was opened.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub opened: Option<String>,
    /// When a new case with an `external_id` was closed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub closed: Option<String>,
}

/// A case type.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CaseKind {
    /// Name.
    pub name: String,
    /// Display name.
    pub title: String,
    /// Resolution target, such as `2 days`.
    pub due: Option<String>,
    /// How long before the due time the owner is reminded.
    pub remind: Option<String>,
    /// Business hours that count towards the target.
    pub hours: Option<String>,
    /// Its steps in order.
    pub steps: Vec<CaseStep>,
    /// Fields, in display order.
    pub fields: Vec<KindField>,
    /// Default owner; `null` for the agent who opens the case.
    pub owner: Option<String>,
    /// Campaign used for callbacks.
    pub campaign: Option<String>,
}

/// A workflow step of a case type.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CaseStep {
    /// Title.
    pub title: String,
    /// Time allowed for the step.
    pub due: Option<String>,
}

/// Case counts.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CaseCounts {
    /// Grouping dimension.
    pub by: String,
    /// Start of the period.
    pub from_at: Timestamp,
    /// End of the period.
    pub to_at: Timestamp,
    /// Groups, most cases opened in the period first; at most 1,000.
    pub rows: Vec<CaseCount>,
}

/// Case counts for one group.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CaseCount {
    /// Case type, product id, owner or client; empty for cases without one.
    pub name: String,
    /// Display name.
    pub title: String,
    /// Open now.
    pub open: u64,
    /// Open and overdue.
    pub overdue: u64,
    /// Opened in the period.
    pub opened: u64,
    /// Closed in the period and not reopened.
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
    /// Opened that day.
    pub opened: u64,
    /// Closed that day and not reopened.
    pub closed: u64,
}
