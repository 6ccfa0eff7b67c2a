//! Personalisation: a task's variables, its A/B variant, and message templates.

use serde::{Deserialize, Serialize};

use crate::amd::AmdResult;
use crate::call::data::Variables;
use crate::conversation::Medium;
use crate::conversation::read::emails;
use crate::crm::Profile;
use crate::crm::customer::read_customer;
use crate::crm::ownership::own_emails;
use crate::ids::{CustomerId, TenantId};
use crate::limits;
use crate::number::E164;
use crate::outbound::task::{NewTask, Task};
use crate::ports::RowsRead;
use crate::site::{ContentSpec, VariantSpec};
use crate::time::TimeMs;
use crate::trunk::splitmix64;

pub const NAME: &str = "name";
pub const EMAIL: &str = "email";
/// The variable with the appointment, as `2026-12-24 15:30`.
pub const APPOINTMENT: &str = "appointment";
/// The variable with the result of answering-machine detection.
pub const AMD: &str = "amd";
const TASK: &str = "task";
pub const VARIANT: &str = "variant";
const OFFER: &str = "offer";
/// Variables that `fields` cannot redefine.
pub const BUILT_IN: [&str; 7] = [NAME, EMAIL, APPOINTMENT, AMD, TASK, VARIANT, OFFER];

/// A recipient's data from the call list.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TaskData {
    /// The appointment that a reminder is for.
    pub appointment: Option<TimeMs>,
    /// Variables for the flow or text.
    pub values: Variables,
}

impl TaskData {
    /// False for another appointment or e-mail address, which needs its own task even at the same number.
    pub fn has_same_purpose(&self, other: &Self) -> bool {
        self.appointment == other.appointment && self.values.get(EMAIL) == other.values.get(EMAIL)
    }
}

/// The key of an e-mail address in call lists and the DNC list: a hash prefixed with the unassigned country code 999.
/// `None` unless it is a plain address.
pub fn address_key(address: &str) -> Option<E164> {
    let address = address.trim().to_lowercase();
    let (user, domain) = address.split_once('@')?;
    let is_special = |c: char| c.is_whitespace() || c.is_control() || "@<>,;:()[]\"\\".contains(c);
    let is_plain = |part: &str| !part.contains(is_special) && !part.split('.').any(str::is_empty);
    let digits = format!("999{:012}", stable_hash(&address) % 1_000_000_000_000);
    E164::from_digits(&digits).filter(|_| is_plain(user) && is_plain(domain))
}

/// The customer's e-mail address for campaigns. From feature level 3, `email` wins over `dealer_email`.
pub fn campaign_email(profile: &Profile, level: u32) -> Option<String> {
    let personal = own_emails(profile).pop_first().filter(|_| level >= 3);
    personal.or_else(|| emails(profile).pop_first())
}

pub fn is_address_key(number: E164) -> bool {
    u64::from_be_bytes(number.to_be_bytes()) / 1_000_000_000_000 == 999
}

/// True for the variables of a call in which AMD found a machine.
pub fn is_machine(values: &Variables) -> bool {
    values.get(AMD).is_some_and(|result| result == AmdResult::Machine.as_str())
}

/// Stored keys depend on it, so it must never change.
pub fn stable_hash(text: &str) -> u64 {
    text.bytes().fold(0, |hash, byte| splitmix64(hash ^ u64::from(byte)))
}

/// Replaces each `{variable}`. Values are not expanded again.
///
/// # Errors
/// A variable has no value.
pub fn render_template(template: &str, values: &Variables) -> Result<String, String> {
    let mut pieces = template.split('{');
    let mut text = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let (name, rest) = piece.split_once('}').unwrap_or((piece, ""));
        text.push_str(values.get(name).ok_or_else(|| missing_value_error(name))?);
        text.push_str(rest);
    }
    Ok(text)
}

fn missing_value_error(name: &str) -> String {
    format!("no value for `{name}` in the call list or the customer")
}

impl ContentSpec {
    /// The variables that a call list may set.
    pub fn list_columns(&self) -> Vec<&str> {
        let built_in = [
            self.is_agentless().then_some(NAME),
            (self.medium() == Some(Medium::Email)).then_some(EMAIL),
            self.remind_ms.map(|_| APPOINTMENT),
        ];
        built_in.into_iter().flatten().chain(self.fields.iter().map(String::as_str)).collect()
    }

    /// The variables that its flows and texts may use.
    pub fn variable_names(&self) -> Vec<&str> {
        let is_split = !self.variants.is_empty();
        let has_offer = is_split && self.variants.iter().all(|variant| variant.offer.is_some());
        let mut names = self.list_columns();
        if self.is_agentless() {
            names.extend([Some(TASK), is_split.then_some(VARIANT), has_offer.then_some(OFFER)].into_iter().flatten());
        }
        names.extend(self.amd.then_some(AMD));
        names
    }

    /// A task's variant. It is drawn by hash, so neither list order nor agents can bias the split, and is kept from
    /// the first attempt on.
    pub fn variant_of(&self, task: &Task) -> Option<&VariantSpec> {
        let mut variants = self.variants.iter();
        if let Some(assigned) = variants.clone().find(|variant| Some(&variant.name) == task.response.variant.as_ref()) {
            return Some(assigned);
        }
        let total: u64 = variants.clone().map(|variant| u64::from(variant.weight)).sum();
        let ticket = stable_hash(&format!("{}{}", task.campaign, task.number)).checked_rem(total)?;
        let mut bound = 0;
        variants.find(|variant| {
            bound += u64::from(variant.weight);
            ticket < bound
        })
    }

    /// The values from the call list, with missing ones filled in from the customer's profile.
    fn list_values(
        &self,
        rows: &(impl RowsRead + ?Sized),
        (tenant, customer): (&TenantId, Option<&CustomerId>),
        data: &TaskData,
        level: u32,
    ) -> Variables {
        let profile = customer.and_then(|id| read_customer(rows, tenant, id)).map(|customer| customer.profile);
        let from_customer = |name: &str| match (name, profile.as_ref()?) {
            (NAME, profile) => Some(profile.name.clone()),
            (EMAIL, profile) => campaign_email(profile, level),
            (_, profile) => profile.fields.get(name).cloned(),
        };
        let values = self.list_columns().into_iter().filter_map(|name| {
            let value = data.values.get(name).cloned().or_else(|| from_customer(name))?;
            (!value.is_empty()).then(|| (name.to_owned(), value))
        });
        values.collect()
    }

    /// The variables for a task's flow or text.
    pub fn task_variables(&self, rows: &(impl RowsRead + ?Sized), task: &Task, level: u32) -> Variables {
        let mut values = self.list_values(rows, (&task.tenant, task.customer.as_ref()), &task.data, level);
        // `fields` may have grown since the import.
        for name in self.fields.iter().filter(|name| !task.data.values.contains_key(*name)) {
            let value = task.lead.variable(name).filter(|value| value.len() <= limits::TASK_VALUE_BYTES);
            values.extend(value.map(|value| (name.clone(), value)));
        }
        values.insert(TASK.to_owned(), task.id.to_string());
        if let Some(variant) = self.variant_of(task) {
            values.insert(VARIANT.to_owned(), variant.name.clone());
            values.extend(variant.offer.clone().map(|offer| (OFFER.to_owned(), offer)));
        }
        values
    }

    /// Validates a new task's variables. Returns its [`address_key`] in an e-mail campaign.
    pub fn check_recipient(
        &self,
        rows: &(impl RowsRead + ?Sized),
        tenant: &TenantId,
        new: &NewTask,
        now: TimeMs,
        level: u32,
    ) -> Result<Option<E164>, String> {
        let columns = self.list_columns();
        for (name, value) in &new.data.values {
            if !columns.contains(&name.as_str()) {
                return Err(format!("campaign {} has no variable `{name:.40}`; see its `fields`", new.campaign));
            }
            if value.len() > limits::TASK_VALUE_BYTES || value.contains(char::is_control) {
                return Err(format!("`{name}` must be one line of at most {} bytes", limits::TASK_VALUE_BYTES));
            }
        }
        if !self.is_agentless() {
            return Ok(None);
        }
        if new.agent.is_some() {
            return Err(format!("campaign {} is agentless; remove `agent`", new.campaign));
        }
        if self.remind_ms.is_some() && new.data.appointment.is_none_or(|at| at <= now) {
            return Err("a reminder needs an `appointment` in the future".to_owned());
        }
        let values = self.list_values(rows, (tenant, new.customer.as_ref()), &new.data, level);
        let is_needed = |name: &str| {
            let mut templates = self.creatives().flat_map(|creative| creative.text.iter().chain(&creative.subject));
            name == EMAIL || templates.any(|template| template.contains(&format!("{{{name}}}")))
        };
        if let Some(name) = columns.into_iter().find(|name| !values.contains_key(*name) && is_needed(name)) {
            return Err(missing_value_error(name));
        }
        let key =
            values.get(EMAIL).map(|address| address_key(address).ok_or_else(|| "invalid e-mail address".to_owned()));
        key.transpose()
    }
}
