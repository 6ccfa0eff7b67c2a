//! Cases: customer issues, such as complaints. Each has an owner and a due date, and stays open until it is closed.
//!
//! Four case types are built in; the site may override them and add others. Like records, cases are stored rows that
//! are read by key and by bounded scan; see [`CaseList`] for their indexes.

pub mod action;
pub mod appointment;
mod count;
mod index;
mod sla;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::LazyLock;

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

pub use self::action::{ActionResult, ActionRun, CaseAction, CaseEffect, CaseTrigger};
pub use self::count::{CaseCount, CountBy, DayCount, count_cases};
pub use self::index::{
    CaseList, CaseMatches, CaseSearch, SORT_KEY_BYTES, case_key, cases_of_call, due_cases, find_cases, first_due,
    index_rows, next_timer, read_case,
};
pub use self::sla::{SlaDuration, SlaUnit};
use super::customer::{check_fields, check_single_line, check_total_bytes, text_of};
use super::field::{FieldSpec, FieldType};
use super::history::WrittenBy;
use crate::ids::{
    AgentId, CallId, CampaignName, CaseId, ClientName, CustomerId, HoursName, KindName, QueueName, TeamName, TenantId,
};
use crate::limits;
use crate::number::E164;
use crate::time::TimeMs;

/// The built-in fields of every case. A case type may not declare a field with one of these names.
pub const BUILT_IN_FIELDS: [&str; 13] = [
    "id",
    "kind",
    "subject",
    "state",
    "open",
    "owner",
    "due",
    "call_back",
    "step",
    "customer",
    "client",
    "number",
    "reopened",
];

pub const UNASSIGNED: &str = "nobody";

named_enum! {
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    pub enum CaseState {
        /// Waiting for action by its owner.
        #[default]
        Open = "open",
        /// Waiting for the customer or a supplier. Its deadlines still apply.
        Waiting = "waiting",
        Closed = "closed",
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum CaseOwner {
    Agent(AgentId),
    /// A team: any of its agents.
    Team(TeamName),
    /// A queue: any agent who serves it.
    Queue(QueueName),
}

impl fmt::Display for CaseOwner {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Agent(agent) => write!(out, "agent:{agent}"),
            Self::Team(team) => write!(out, "team:{team}"),
            Self::Queue(queue) => write!(out, "queue:{queue}"),
        }
    }
}

impl CaseOwner {
    /// Parses an owner such as `agent:anna`, `team:service` or `queue:main`.
    pub fn parse(text: &str) -> Option<Self> {
        let (kind, name) = text.split_once(':')?;
        let name = Some(name.trim()).filter(|name| !name.is_empty())?;
        match kind.trim() {
            "agent" => Some(Self::Agent(name.into())),
            "team" => Some(Self::Team(name.into())),
            "queue" => Some(Self::Queue(name.into())),
            _ => None,
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaseStep {
    /// Identifies the step within its case type.
    pub title: String,
    /// The step's SLA; `None` if only the case's due date applies.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub due: Option<SlaDuration>,
}

/// A case type.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CaseSpec {
    pub title: String,
    /// The resolution SLA; `None` if due dates are set manually.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub due: Option<SlaDuration>,
    /// How long before the due date the owner is reminded; `None` for no reminder.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub remind: Option<SlaDuration>,
    /// The business hours during which SLA time runs; `None` for wall-clock time.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub hours: Option<HoursName>,
    /// The workflow steps, in order.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub steps: Vec<CaseStep>,
    /// Custom fields, in display order.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub fields: Vec<FieldSpec>,
    /// The default owner; `None` for the agent who opens the case.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub owner: Option<CaseOwner>,
    /// The campaign that gets a task for each promised callback; `None` leaves callbacks to the owner.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub campaign: Option<CampaignName>,
    /// Queue priority of a caller with an open case of this type, added to the tier's weight.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub priority: i64,
    /// Actions, in start order.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub actions: Vec<CaseAction>,
}

impl CaseSpec {
    pub fn step(&self, title: &str) -> Option<&CaseStep> {
        self.steps.iter().find(|step| step.title == title)
    }

    /// The step after `title`, or the first step if the case has none yet.
    pub fn next_step(&self, title: &str) -> Option<&CaseStep> {
        let index = self.steps.iter().position(|step| step.title == title);
        self.steps.get(index.map_or(0, |index| index + 1))
    }
}

/// The user-editable part of a case.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaseContent {
    pub kind: KindName,
    /// A one-line summary; may be empty.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub subject: String,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub state: CaseState,
    /// `None` while unassigned.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub owner: Option<CaseOwner>,
    /// The current step; empty if the case type has none.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub step: String,
    /// The resolution deadline.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub due: Option<TimeMs>,
    /// The time of a promised callback.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub call_back: Option<TimeMs>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub customer: Option<CustomerId>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub client: Option<ClientName>,
    /// The callback number, if the customer is unknown.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub number: Option<E164>,
    /// Custom field values, by name.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub fields: BTreeMap<String, String>,
}

impl CaseContent {
    /// Checks the size limits, which do not depend on the case type.
    pub fn check(&self) -> Result<(), String> {
        check_single_line("the subject", &self.subject, limits::CASE_SUBJECT_BYTES)?;
        check_total_bytes(check_fields(&self.fields)?)
    }

    /// The values of the built-in fields, named as in [`BUILT_IN_FIELDS`].
    pub fn built_in_fields(&self) -> Vec<(&'static str, String)> {
        vec![
            ("kind", self.kind.to_string()),
            ("subject", self.subject.clone()),
            ("state", self.state.as_str().to_owned()),
            ("owner", text_of(self.owner.as_ref())),
            ("step", self.step.clone()),
            ("due", text_of(self.due.as_ref())),
            ("call_back", text_of(self.call_back.as_ref())),
            ("customer", text_of(self.customer.as_ref())),
            ("client", text_of(self.client.as_ref())),
            ("number", text_of(self.number.as_ref())),
        ]
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaseNote {
    pub at: TimeMs,
    /// The author; `None` for a system note.
    pub by: Option<String>,
    pub text: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Case {
    pub id: CaseId,
    pub tenant: TenantId,
    pub content: CaseContent,
    /// Incremented on each content change, from 1.
    pub version: u64,
    /// When it was first opened.
    pub opened_at: TimeMs,
    /// When the content was last changed.
    pub updated_at: TimeMs,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub closed_at: Option<TimeMs>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub reopened: u32,
    /// Related calls, starting with the originating call.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub calls: Vec<CallId>,
    /// The queue of the first call.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub queue: Option<QueueName>,
    /// The number is known to be the customer's: the first call authenticated it, or a user entered it.
    #[serde(rename = "is_proven", default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_number_verified: bool,
    /// Its notes, oldest first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub notes: Vec<CaseNote>,
    /// Its appointments, oldest first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub appointments: Vec<appointment::Appointment>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub remind_at: Option<TimeMs>,
    /// The deadline of the current step.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub step_due: Option<TimeMs>,
    /// The owner has been notified of all dates up to this time.
    #[serde(rename = "told_to", default, skip_serializing_if = "crate::encoding::is_default")]
    pub notified_until: TimeMs,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub written_by: WrittenBy,
    /// The latest runs of its actions, oldest first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub actions: Vec<ActionRun>,
    /// Its ID in the system or file that it came from, unique within its type and client.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub external_id: Option<String>,
}

impl Case {
    pub fn is_open(&self) -> bool {
        self.content.state != CaseState::Closed
    }

    /// True if it is open past its due date and the owner has been notified.
    pub fn is_overdue(&self) -> bool {
        let due = self.content.due;
        self.is_open() && due.is_some_and(|due| due <= self.notified_until)
    }

    /// Its reminders and deadlines; none once it is closed.
    fn dates(&self) -> impl Iterator<Item = TimeMs> {
        let (due, call_back) = (self.content.due, self.content.call_back);
        let dates = [self.remind_at, self.step_due, call_back, due];
        let booking = self.booking().map(|appointment| [appointment.remind_at, appointment.no_show_at]);
        let dates = dates.into_iter().chain(booking.unwrap_or_default()).flatten();
        dates.filter(move |_| self.is_open())
    }

    /// Its earliest date, even if that has passed.
    pub fn first_date(&self) -> Option<TimeMs> {
        self.dates().min()
    }

    /// The next date that is due a notification.
    pub fn next_date(&self) -> Option<TimeMs> {
        self.dates().filter(|date| *date > self.notified_until).min()
    }

    /// Links a call to the case. Returns false if it was already linked.
    pub fn add_call(&mut self, call: CallId) -> bool {
        if self.calls.contains(&call) {
            return false;
        }
        if self.calls.len() >= limits::CASE_CALLS {
            // Keep the originating call at index 0.
            self.calls.remove(1);
        }
        self.calls.push(call);
        true
    }

    /// The value of its first field that links to a product.
    pub fn product(&self, spec: &CaseSpec) -> Option<&str> {
        let is_product = |field: &&FieldSpec| match &field.field_type {
            FieldType::Link(kind) => kind.as_str() == "product",
            _ => false,
        };
        let field = spec.fields.iter().find(is_product)?;
        let text = self.content.fields.get(&field.name)?;
        Some(text.as_str()).filter(|text| !text.is_empty())
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CaseChange {
    Open(NewCase),
    Edit(CaseEdit),
}

/// A request to open a case. Unset values default from the case type or the call.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewCase {
    pub kind: KindName,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub subject: String,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub fields: BTreeMap<String, String>,
    /// Defaults to the call's customer.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub customer: Option<CustomerId>,
    /// Defaults to the client of the call or the customer.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub client: Option<ClientName>,
    /// The callback number; defaults to the call's.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub number: Option<E164>,
    /// Defaults to the case type's owner.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub owner: Option<CaseOwner>,
    /// The resolution deadline; defaults to the case type's SLA.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub due: Option<TimeMs>,
    /// The time of a promised callback.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub call_back: Option<TimeMs>,
    /// The first note; may be empty.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub note: String,
    /// The originating call.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub call: Option<CallId>,
    /// The agent who opens it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub agent: Option<AgentId>,
    /// Opening it triggers no actions, as in an import.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub skip_actions: bool,
    /// See [`Case::external_id`]. Such a case may already be overdue.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub external_id: Option<String>,
    /// Its progress in the system that it came from.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub progress: Option<Box<CaseProgress>>,
}

/// The progress of an imported case.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaseProgress {
    /// Defaults to closed with `closed_at`, and otherwise to open.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub state: Option<CaseState>,
    /// Defaults to the first step.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub step: Option<String>,
    /// Defaults to `closed_at`, or else to now.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub opened_at: Option<TimeMs>,
    /// Defaults to `opened_at`, if it is closed.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub closed_at: Option<TimeMs>,
}

impl NewCase {
    pub fn new(kind: KindName) -> Self {
        Self { kind, ..Self::default() }
    }
}

/// A partial update of a case. Unset fields are left unchanged.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaseEdit {
    pub case: CaseId,
    /// The expected version, for optimistic locking; `None` skips the check.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub expected: Option<u64>,
    /// The new state. Reopening a closed case resets its dates as for a new case.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub state: Option<CaseState>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub step: Option<CaseStepTarget>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub owner: Option<CaseOwner>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub subject: Option<String>,
    /// Fields to set; an empty value removes the field.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub fields: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub customer: Option<CustomerId>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub due: Option<TimeMs>,
    /// The new callback time; 0 cancels the callback.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub call_back: Option<TimeMs>,
    /// A note to append, unless empty.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub note: String,
    /// A call to link.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub call: Option<CallId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "StepTo")]
pub enum CaseStepTarget {
    Next,
    Named(String),
}

/// The built-in case types. A site overrides one by declaring a type of the same name.
pub fn built_in_kinds() -> &'static BTreeMap<KindName, CaseSpec> {
    static KINDS: LazyLock<BTreeMap<KindName, CaseSpec>> = LazyLock::new(default_kinds);
    &KINDS
}

fn default_kinds() -> BTreeMap<KindName, CaseSpec> {
    use FieldType::{Date, Link, Text};
    let product = || FieldSpec::new("product", "Product", Link(KindName::from("product")));
    let text = |name: &str, title: &str| FieldSpec::new(name, title, Text);
    let kind = |name: &str, title: &str, (due, remind), fields| {
        let spec = CaseSpec { title: title.to_owned(), due, remind, fields, ..CaseSpec::default() };
        (KindName::from(name), spec)
    };
    let (days, hours) = (|count| Some(SlaDuration::days(count)), |count| Some(SlaDuration::hours(count)));
    let (serial, location) = (text("serial", "Serial number"), text("place", "Place"));
    let day = FieldSpec::new("day", "Day", Date);
    BTreeMap::from([
        kind("complaint", "Complaint", (days(2), hours(4)), vec![product()]),
        kind("repair", "Repair", (days(5), days(1)), vec![product(), serial, text("fault", "Fault")]),
        kind("appointment", "Appointment", (None, hours(1)), vec![day, location]),
        kind("enquiry", "Enquiry", (days(1), hours(2)), vec![product()]),
    ])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn owner_round_trips_through_text() {
        for text in ["agent:anna", "team:service", "queue:main"] {
            let owner = CaseOwner::parse(text).unwrap_or_else(|| panic!("{text} should parse"));
            assert_eq!(owner.to_string(), text);
        }
        for text in ["anna", "agent:", "phone:101", "nobody", ""] {
            assert_eq!(CaseOwner::parse(text), None, "{text}");
        }
    }

    #[test]
    fn next_step_follows_configured_order() {
        let steps = ["check", "repair", "send"].map(|title| CaseStep { title: title.to_owned(), due: None });
        let spec = CaseSpec { steps: steps.into(), ..CaseSpec::default() };
        let next = |title: &str| spec.next_step(title).map(|step| step.title.as_str());
        for (from, to) in [("", Some("check")), ("check", Some("repair")), ("send", None)] {
            assert_eq!(next(from), to, "after {from}");
        }
    }
}
