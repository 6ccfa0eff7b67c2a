//! Cases: things for which a customer waits, such as the answer to a complaint. Each has an owner and a date, and
//! stays open until somebody closes it.
//!
//! Four kinds are built in; the site may change them, and add others. Cases are rows like records, read by key and by
//! bounded scan: see [`CaseList`] for the lists in which they stand.

pub mod action;
pub mod appointment;
mod count;
mod index;
mod term;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::LazyLock;

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

pub use self::action::{ActionResult, ActionRun, CaseAction, CaseEffect, CaseTrigger};
pub use self::count::{CaseCount, CountBy, DayCount, count_cases};
pub use self::index::{
    CaseList, CaseMatches, CaseSearch, PLACE_BYTES, case_key, cases_of_call, due_cases, find_cases, first_due,
    index_rows, next_timer, read_case,
};
pub use self::term::{SlaDuration, SlaUnit};
use super::customer::{check_fields, check_single_line, check_total_bytes, text_of};
use super::field::{FieldSpec, FieldType};
use super::history::WrittenBy;
use crate::ids::{
    AgentId, CallId, CampaignName, CaseId, ClientName, CustomerId, HoursName, KindName, QueueName, TeamName, TenantId,
};
use crate::limits;
use crate::number::E164;
use crate::time::TimeMs;

/// Names that each case has without any word in the site. No field of a kind may have one of them.
pub const OWN_FIELDS: [&str; 13] = [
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

pub const NOBODY: &str = "nobody";

named_enum! {
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    pub enum CaseState {
        /// Its owner has something to do.
        #[default]
        Open = "open",
        /// Others have: the customer, or a supplier. Its dates stand all the same.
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
    /// Reads an owner such as `agent:anna`, `team:service` or `queue:main`.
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
    /// Its name, which tells it from the other steps.
    pub title: String,
    /// How long it may take; `None` = as long as the case.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub due: Option<SlaDuration>,
}

/// A kind of case.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CaseSpec {
    pub title: String,
    /// How long it may take; `None` = until the date that somebody gives.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub due: Option<SlaDuration>,
    /// So long before that the owner is reminded; `None` = not at all.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub remind: Option<SlaDuration>,
    /// Only the time counts in which these are open; `None` = all time does.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub hours: Option<HoursName>,
    /// Its steps in order.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub steps: Vec<CaseStep>,
    /// Its fields, in the order in which people read them.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub fields: Vec<FieldSpec>,
    /// The owner of a new one; `None` = the agent who took it.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub owner: Option<CaseOwner>,
    /// The campaign that has a task for each promised call back; `None` = its owner remembers it alone.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub campaign: Option<CampaignName>,
    /// Score that a caller with an open one has in queues, beside that of the tier.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub priority: i64,
    /// Its actions, in the order in which they start.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub actions: Vec<CaseAction>,
}

impl CaseSpec {
    pub fn step(&self, title: &str) -> Option<&CaseStep> {
        self.steps.iter().find(|step| step.title == title)
    }

    /// The step that follows one; the first one for a case that has none yet.
    pub fn next_step(&self, title: &str) -> Option<&CaseStep> {
        let place = self.steps.iter().position(|step| step.title == title);
        self.steps.get(place.map_or(0, |place| place + 1))
    }
}

/// The part of a case that people write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaseContent {
    pub kind: KindName,
    /// The matter in a line; may be empty.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub subject: String,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub state: CaseState,
    /// The owner; `None` = nobody yet.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub owner: Option<CaseOwner>,
    /// The step at which it is; empty if the kind has none.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub step: String,
    /// When it has to be closed.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub due: Option<TimeMs>,
    /// When somebody has promised to call back.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub call_back: Option<TimeMs>,
    /// The customer who waits.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub customer: Option<CustomerId>,
    /// The client company for which it is.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub client: Option<ClientName>,
    /// The number to call back, if the customer was not known.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub number: Option<E164>,
    /// The values of its fields, by name.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub fields: BTreeMap<String, String>,
}

impl CaseContent {
    /// Checks lengths and counts, whatever the kind is.
    pub fn check(&self) -> Result<(), String> {
        check_single_line("the subject", &self.subject, limits::CASE_SUBJECT_BYTES)?;
        check_total_bytes(check_fields(&self.fields)?)
    }

    /// The texts that are no fields of the kind, by the names in [`OWN_FIELDS`].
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
    /// The writer; `None` = the exchange itself.
    pub by: Option<String>,
    pub text: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Case {
    pub id: CaseId,
    pub tenant: TenantId,
    /// The part that people write.
    pub content: CaseContent,
    /// Rises by one with each change of the content, from 1.
    pub version: u64,
    /// When it was opened first.
    pub opened_at: TimeMs,
    /// When the content was last changed.
    pub updated_at: TimeMs,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub closed_at: Option<TimeMs>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub reopened: u32,
    /// The calls about it; the one from which it came is the first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub calls: Vec<CallId>,
    /// The queue of the first call.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub queue: Option<QueueName>,
    /// The number is surely that of the person who waits: the first call has proved it, or somebody has written it
    /// down.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_proven: bool,
    /// Its notes, oldest first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub notes: Vec<CaseNote>,
    /// Its appointments, oldest first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub appointments: Vec<appointment::Appointment>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub remind_at: Option<TimeMs>,
    /// When its present step has to be over.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub step_due: Option<TimeMs>,
    /// Its dates up to then have been told to its owner.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub told_to: TimeMs,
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

    /// True if it should have been closed already, and its owner was told so.
    pub fn is_overdue(&self) -> bool {
        let due = self.content.due;
        self.is_open() && due.is_some_and(|due| due <= self.told_to)
    }

    /// Its dates; none once it is closed.
    fn dates(&self) -> impl Iterator<Item = TimeMs> {
        let (due, call_back) = (self.content.due, self.content.call_back);
        let dates = [self.remind_at, self.step_due, call_back, due];
        let booking = self.booking().map(|one| [one.remind_at, one.no_show_at]);
        let dates = dates.into_iter().chain(booking.unwrap_or_default()).flatten();
        dates.filter(move |_| self.is_open())
    }

    /// The earliest of its dates, also if it has come already.
    pub fn first_date(&self) -> Option<TimeMs> {
        self.dates().min()
    }

    /// The next of its dates of which its owner is told.
    pub fn next_date(&self) -> Option<TimeMs> {
        self.dates().filter(|date| *date > self.told_to).min()
    }

    /// Notes a call about it. False if it is known.
    pub fn add_call(&mut self, call: CallId) -> bool {
        if self.calls.contains(&call) {
            return false;
        }
        if self.calls.len() >= limits::CASE_CALLS {
            self.calls.remove(1);
        }
        self.calls.push(call);
        true
    }

    /// The product that it is about: the first of its fields that names one.
    pub fn product(&self, spec: &CaseSpec) -> Option<&str> {
        let is_product = |field: &&FieldSpec| match &field.form {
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

/// A case that is to be opened. What is absent comes from its kind, or from the call.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewCase {
    pub kind: KindName,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub subject: String,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub fields: BTreeMap<String, String>,
    /// The customer who waits; `None` = that of the call.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub customer: Option<CustomerId>,
    /// The client company; `None` = that of the call, or of the customer.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub client: Option<ClientName>,
    /// The number to call back; `None` = that of the call.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub number: Option<E164>,
    /// The owner; `None` = as the kind says.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub owner: Option<CaseOwner>,
    /// When it has to be closed; `None` = as the kind says.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub due: Option<TimeMs>,
    /// When somebody has promised to call back.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub call_back: Option<TimeMs>,
    /// The first note; may be empty.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub note: String,
    /// The call from which it comes.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub call: Option<CallId>,
    /// The agent who takes it.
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

/// Changes of a case. What is absent stays.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaseEdit {
    pub case: CaseId,
    /// The version from which the change was made; `None` changes any.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub expected: Option<u64>,
    /// Another state. A closed case that gets one is opened again, with dates as a new one has them.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub state: Option<CaseState>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub step: Option<CaseStepTarget>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub owner: Option<CaseOwner>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub subject: Option<String>,
    /// Fields to set; an empty text removes one.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub fields: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub customer: Option<CustomerId>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub due: Option<TimeMs>,
    /// Another time for the call back; 0 = there is none to be made any more.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub call_back: Option<TimeMs>,
    /// A further note; empty = none.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub note: String,
    /// A call about it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub call: Option<CallId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "StepTo")]
pub enum CaseStepTarget {
    Next,
    Named(String),
}

/// The kinds that every site has, unless it names one of them itself.
pub fn built_in_kinds() -> &'static BTreeMap<KindName, CaseSpec> {
    static KINDS: LazyLock<BTreeMap<KindName, CaseSpec>> = LazyLock::new(make_built_in);
    &KINDS
}

fn make_built_in() -> BTreeMap<KindName, CaseSpec> {
    use FieldType::{Date, Link, Text};
    let product = || FieldSpec::new("product", "Product", Link(KindName::from("product")));
    let text = |name: &str, title: &str| FieldSpec::new(name, title, Text);
    let kind = |name: &str, title: &str, (due, remind), fields| {
        let spec = CaseSpec { title: title.to_owned(), due, remind, fields, ..CaseSpec::default() };
        (KindName::from(name), spec)
    };
    let (days, hours) = (|count| Some(SlaDuration::days(count)), |count| Some(SlaDuration::hours(count)));
    let (serial, place) = (text("serial", "Serial number"), text("place", "Place"));
    let day = FieldSpec::new("day", "Day", Date);
    BTreeMap::from([
        kind("complaint", "Complaint", (days(2), hours(4)), vec![product()]),
        kind("repair", "Repair", (days(5), days(1)), vec![product(), serial, text("fault", "Fault")]),
        kind("appointment", "Appointment", (None, hours(1)), vec![day, place]),
        kind("enquiry", "Enquiry", (days(1), hours(2)), vec![product()]),
    ])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn owners_are_written_as_they_are_read() {
        for text in ["agent:anna", "team:service", "queue:main"] {
            let owner = CaseOwner::parse(text).unwrap_or_else(|| panic!("{text} is an owner"));
            assert_eq!(owner.to_string(), text);
        }
        for text in ["anna", "agent:", "phone:101", "nobody", ""] {
            assert_eq!(CaseOwner::parse(text), None, "{text}");
        }
    }

    #[test]
    fn steps_follow_in_the_order_of_the_site() {
        let steps = ["check", "repair", "send"].map(|title| CaseStep { title: title.to_owned(), due: None });
        let spec = CaseSpec { steps: steps.into(), ..CaseSpec::default() };
        let next = |title: &str| spec.next_step(title).map(|step| step.title.as_str());
        for (from, to) in [("", Some("check")), ("check", Some("repair")), ("send", None)] {
            assert_eq!(next(from), to, "behind {from}");
        }
    }
}
