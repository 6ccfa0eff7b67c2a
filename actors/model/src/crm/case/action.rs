//! Case actions: their triggers and effects, and the log of their runs on a case.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use strowger_types::named_enum;

use super::{Case, CaseOwner, CaseSpec, CaseState, SlaDuration};
use crate::call::data::Variables;
use crate::crm::customer::read_customer;
use crate::crm::field::FieldType;
use crate::crm::formula::Date;
use crate::crm::ownership::own_emails;
use crate::crm::record::read_record;
use crate::ids::{AccountId, CampaignName, LookupName, RecordId, WebhookName};
use crate::ivr::flow::lookup::placeholders;
use crate::operations::job::{Job, JobKind, QueueId};
use crate::outbound::personalisation::render_template;
use crate::ports::RowsRead;
use crate::site::Site;
use crate::time::TimeMs;

/// The job target of actions that need no other system.
pub const INTERNAL_TARGET: &str = "internal";
pub const WEBHOOK_TARGET: &str = "webhook:";
pub const LOOKUP_TARGET: &str = "look_up:";
/// The variables of every case type.
pub const VARIABLES: [&str; 13] = [
    "id",
    "subject",
    "state",
    "step",
    "owner",
    "due",
    "customer",
    "client",
    "name",
    "number",
    "email",
    "appointment",
    "station",
];

named_enum! {
    /// The event that starts an action.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum CaseTrigger {
        /// The case was created.
        Opened = "opened",
        /// It entered a step, including the first.
        Step = "step",
        /// Its owner changed.
        Assigned = "assigned",
        /// It began to wait for a third party.
        Waiting = "waiting",
        /// It went from waiting to open.
        Resumed = "resumed",
        Closed = "closed",
        Reopened = "reopened",
        /// Its deadline is near.
        Reminder = "reminder",
        /// The current step's deadline was missed.
        StepLate = "step_late",
        /// It missed its deadline.
        Overdue = "overdue",
        /// An appointment was booked or rescheduled.
        Booked = "appointment_booked",
        Cancelled = "appointment_cancelled",
        /// The appointment is near.
        AppointmentReminder = "appointment_reminder",
        /// The appointment took place.
        Attended = "appointment_completed",
        /// The customer missed the appointment.
        NoShow = "appointment_no_show",
    }
}

#[derive(Clone, Debug, SmartDefault, PartialEq, Eq, Serialize, Deserialize)]
pub enum CaseEffect {
    Assign(CaseOwner),
    Step(String),
    /// Changes its state, but never reopens it.
    #[default]
    State(CaseState),
    /// Queues an e-mail or SMS.
    Message(AccountId),
    /// Adds a campaign task.
    Task(CampaignName),
    Lookup(LookupName),
    Webhook(WebhookName),
}

impl CaseEffect {
    /// The queue of its jobs. Each remote system has its own circuit breaker.
    pub fn queue(&self) -> QueueId {
        let target = match self {
            Self::Lookup(name) => format!("{LOOKUP_TARGET}{name}"),
            Self::Webhook(name) => format!("{WEBHOOK_TARGET}{name}"),
            Self::Assign(_) | Self::Step(_) | Self::State(_) | Self::Message(_) | Self::Task(_) => {
                INTERNAL_TARGET.to_owned()
            }
        };
        QueueId::new(JobKind::Case, &target)
    }

    /// True if it needs a response from another system.
    pub fn is_remote(&self) -> bool {
        matches!(self, Self::Lookup(_) | Self::Webhook(_))
    }

    /// True if it changes nothing but the case.
    pub fn is_edit(&self) -> bool {
        matches!(self, Self::Assign(_) | Self::Step(_) | Self::State(_))
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaseAction {
    /// Unique within the case type.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub name: String,
    /// Its trigger, unless it follows another action.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub on: Option<CaseTrigger>,
    /// The action whose success starts it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub after: Option<String>,
    /// The values that the case must have at the trigger.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub when: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub effect: CaseEffect,
    /// The template of a message's recipient; `None` for the customer.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub to: Option<String>,
    /// The template of an e-mail's subject.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub subject: String,
    /// The template of a message's body.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub text: String,
    /// The template of a lookup's key.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub key: String,
    /// The time until a task is due.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub delay: Option<SlaDuration>,
    /// For each case field, the response field that fills it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub store: BTreeMap<String, String>,
    /// The webhook's receiver deduplicates, so a request with a lost response is repeated.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_idempotent: bool,
    /// A template; the action runs once per case for each of its values.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub once_per: Option<String>,
}

impl CaseAction {
    /// The hash of its `once_per` value. Unset counts as a value too.
    pub fn once_key(&self, rows: &dyn RowsRead, site: &Site, case: &Case) -> Option<u32> {
        let template = self.once_per.as_ref()?;
        let value = render_case_template(template, &case_variables(rows, site, case)).unwrap_or_default();
        let [a, b, c, d, ..] = *blake3::hash(value.as_bytes()).as_bytes();
        Some(u32::from_be_bytes([a, b, c, d]))
    }

    /// The reason why a delayed `once_per` webhook job has become obsolete and must not be sent; `None` if it is still
    /// valid.
    pub fn obsolete_reason(
        &self,
        rows: &dyn RowsRead,
        (site, case): (&Site, &Case),
        item: &str,
    ) -> Option<&'static str> {
        let key = self.once_key(rows, site, case)?;
        let trigger = site.case_kind(&case.content.kind)?.root_trigger(&self.name);
        if !case.is_open() && trigger != Some(CaseTrigger::Closed) {
            return Some("the case was closed first; discard the job, or reopen the case and retry");
        }
        let run = case.actions.iter().find(|run| run.item() == item)?;
        (run.once_key? != key)
            .then_some("its `once_per` value has changed; discard the job and trigger the action again")
    }

    /// True if the case meets its conditions. An empty value matches an unset field.
    pub fn applies_to(&self, case: &Case) -> bool {
        let built_in = case.content.built_in_fields();
        self.when.iter().all(|(name, expected)| {
            let field = built_in.iter().find(|(field, _)| *field == name.as_str());
            let value = field.map(|(_, value)| value).or_else(|| case.content.fields.get(name));
            value.map_or("", String::as_str) == expected.as_str()
        })
    }
}

impl CaseSpec {
    /// True if an action confirms or reminds of the booked appointment.
    pub fn announces_booking(&self, action: &str) -> bool {
        matches!(self.root_trigger(action), Some(CaseTrigger::Booked | CaseTrigger::AppointmentReminder))
    }

    /// The trigger at the head of an action's `after` chain.
    pub fn root_trigger(&self, action: &str) -> Option<CaseTrigger> {
        let find_action = |name: &str| self.actions.iter().find(|action| action.name == name);
        std::iter::successors(find_action(action), |action| find_action(action.after.as_deref()?))
            .take(self.actions.len())
            .find_map(|action| action.on)
    }

    /// The action that a job runs, unless the site has removed it or changed its target.
    pub fn action_of(&self, queue: &QueueId, job: &Job) -> Option<&CaseAction> {
        let (_, name) = job.item.split_once('.')?;
        self.actions.iter().find(|action| action.name == name && action.effect.queue() == *queue)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ActionResult {
    /// With the id of the message or task, if it created one.
    Done(String),
    Skipped(String),
}

/// An entry in a case's action log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActionRun {
    /// Minted at the trigger.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub id: u64,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub action: String,
    /// The target of its job queue.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub target: String,
    /// The time of the trigger.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub at: TimeMs,
    /// `None` while the job is outstanding; its job row then has the status.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub result: Option<ActionResult>,
    /// A hash of the action's `once_per` value.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub once_key: Option<u32>,
}

impl ActionRun {
    pub fn queue(&self) -> QueueId {
        QueueId::new(JobKind::Case, &self.target)
    }

    /// The item id of its job. The id includes the action's name, because the job may outlive this entry in the action
    /// log.
    pub fn item(&self) -> String {
        format!("{:016x}.{}", self.id, self.action)
    }
}

/// The values for a case's templates. Only `name` and `subject` may be empty; other unset values are missing.
pub fn case_variables(rows: &dyn RowsRead, site: &Site, case: &Case) -> Variables {
    let (content, mut values) = (&case.content, Variables::new());
    let customer = content.customer.as_ref().and_then(|id| read_customer(rows, &case.tenant, id));
    let profile = customer.as_ref().map(|customer| &customer.profile);
    let number = content.number.or_else(|| profile?.numbers.first().copied());
    let derived = [
        ("id", Some(case.id.to_string())),
        ("due", content.due.map(|due| site.clock(due).format_date(Date::Time(due)))),
        ("name", profile.map(|profile| profile.name.clone())),
        ("number", number.map(|number| number.to_string())),
        ("email", profile.and_then(|profile| own_emails(profile).pop_first())),
        ("appointment", case.appointment().map(|appointment| appointment.local_start.clone())),
        ("station", case.appointment().map(|appointment| appointment.station.to_string())),
    ];
    let derived = derived.map(|(name, value)| (name, value.unwrap_or_default()));
    for (name, value) in content.built_in_fields().into_iter().chain(derived) {
        if !value.is_empty() || matches!(name, "name" | "subject") {
            values.insert(name.to_owned(), value);
        }
    }
    values.extend(content.fields.clone());
    for field in site.case_kind(&content.kind).into_iter().flat_map(|spec| &spec.fields) {
        if let FieldType::Link(kind) = &field.field_type
            && let Some(id) = content.fields.get(&field.name)
            && let Some(record) = read_record(rows, &case.tenant, kind, &RecordId::from(id.as_str()))
        {
            for (name, value) in record.content.fields {
                values.insert(format!("{}.{name}", field.name), value);
            }
        }
    }
    values
}

/// Fills a template from [`case_variables`].
///
/// # Errors
/// A variable has no value.
pub fn render_case_template(template: &str, values: &Variables) -> Result<String, String> {
    match placeholders(template).flatten().find(|name| !values.contains_key(*name)) {
        Some(name) => Err(format!("the case has no value for `{name}`; set it and retry")),
        None => render_template(template, values),
    }
}
