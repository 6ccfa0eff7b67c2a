//! Leads: the lead file data stored with a task, and duplicate detection.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::conversation::MessageStatus;
use crate::ids::{ListId, TaskId};
use crate::limits;
use crate::number::E164;
use crate::outbound::dial_result::DialResult;
use crate::outbound::lead_id::full_name_hash;
use crate::outbound::membership::Membership;
use crate::outbound::personalisation::{EMAIL, stable_hash};
use crate::outbound::task::{Task, TaskState, keys, read_task};
use crate::ports::{RowsRead, Table};
use crate::time::TimeMs;

/// The result of a lead that is on the DNC list.
pub const DNC: &str = "dnc";
const NEW: &str = "new";
const SENT: &str = "sent";
const DROPPED: &str = "dropped";

named_enum! {
    /// Why a lead was closed, if not by a call.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum LeadClosure {
        /// Its status in an imported file means finished.
        FileStatus = "finished",
        /// It was still open when its list expired or was deleted.
        ListEnded = "expired",
        /// By the outcome of a returned call, a manual call or a conversation.
        OtherContact = "other_contact",
    }
}

/// The lead data of a task. It is empty for tasks from rules, cases and plain requests.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lead {
    /// The list that dials it; `None` once that is deleted.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub list: Option<ListId>,
    /// Its line in the file, which orders the export.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub line: u64,
    /// The client's own ID.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub external_id: String,
    /// The [`id_hash`] by which it is indexed. It is stored because an erasure may redact the ID.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub id_hash: Option<u64>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub name: String,
    /// Its status in the file.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub status: String,
    /// The person's e-mail addresses, in lower case.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub emails: Vec<String>,
    /// The numbers to dial besides the primary one.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub alternates: Vec<E164>,
    /// Surplus and replaced numbers, which identify the person but are not dialled.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub other_numbers: Vec<E164>,
    /// The non-empty cells with their headings, in file order.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub columns: Vec<(String, String)>,
    /// Its next attempt comes before those of all lists.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_priority: bool,
    /// POSIX TZ rules of the zones that its file gives, sorted. Local hours apply in these as well as in its number's.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub time_zones: Vec<String>,
    /// Equal for leads with the same calling hours.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub zone: u32,
    /// Why it was closed, if not by a call.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub closed: Option<LeadClosure>,
    /// A recycle has overridden `status`, so the same status in a later file does not finish it again.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_status_recycled: bool,
    /// Leading attempts whose `invalid_number` results were lifted by a recycle.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub recycled_attempts: usize,
    /// Its rows on other lists.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub memberships: Vec<Membership>,
    /// The hash of its full name, once that is deleted.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub name_hash: Option<u64>,
    /// When an import last renewed the suppression of this finished lead.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub renewed_at: Option<TimeMs>,
}

/// The index key of an ID. Case, leading zeros and a final `.0` are ignored, since spreadsheets change them.
pub fn id_hash(id: &str) -> u64 {
    stable_hash(&id.trim().trim_end_matches(".0").trim_start_matches('0').to_lowercase())
}

pub fn recyclable_results() -> Vec<&'static str> {
    let dialled = DialResult::ALL.iter().map(|result| result.as_str());
    let closed = LeadClosure::ALL.iter().map(|closure| closure.as_str());
    dialled.chain(closed).chain([SENT, DROPPED]).collect()
}

/// True if a variable names the column with this heading. Case, spaces and punctuation are ignored.
pub fn is_heading(heading: &str, variable: &str) -> bool {
    let fold = |text: &str| {
        let chars = text.chars().filter(|c| *c != ' ' && !c.is_ascii_punctuation());
        chars.collect::<String>().to_ascii_lowercase()
    };
    fold(heading) == fold(variable)
}

impl Lead {
    /// The value of a column, `name` or `external_id`, on one line.
    pub fn variable(&self, name: &str) -> Option<String> {
        let exact = self.columns.iter().find(|(heading, _)| heading == name);
        let column = exact.or_else(|| self.columns.iter().find(|(heading, _)| is_heading(heading, name)));
        let value = match name {
            "name" => &self.name,
            "external_id" => &self.external_id,
            _ => &column?.1,
        };
        let lines = value.split(char::is_control).filter(|line| !line.is_empty());
        Some(lines.collect::<Vec<_>>().join(" ")).filter(|value| !value.is_empty())
    }

    /// The hash of its full name, even if that has been deleted.
    pub fn full_name_hash(&self) -> Option<u64> {
        full_name_hash(&self.name).or(self.name_hash)
    }

    pub fn text_bytes(&self) -> usize {
        let cells = self.columns.iter().flat_map(|(name, value)| [name, value]);
        let fields = [&self.external_id, &self.name, &self.status];
        cells.chain(fields).chain(&self.emails).map(String::len).sum()
    }

    /// Strips everything except what identifies the person in a later import or erasure.
    #[must_use]
    pub fn without_details(self) -> Self {
        Self {
            name_hash: self.full_name_hash(),
            external_id: String::new(),
            name: String::new(),
            status: String::new(),
            columns: Vec::new(),
            ..self
        }
    }
}

impl Task {
    /// The numbers to dial, the primary first.
    pub fn numbers(&self) -> Vec<E164> {
        let alternates = self.lead.alternates.iter().copied();
        std::iter::once(self.number).chain(alternates).collect()
    }

    /// All numbers under which it is indexed.
    pub fn known_numbers(&self) -> Vec<E164> {
        let mut numbers = self.numbers();
        let shared = self.lead.memberships.iter().flat_map(|membership| &membership.numbers);
        for number in self.lead.other_numbers.iter().chain(shared) {
            if !numbers.contains(number) {
                numbers.push(*number);
            }
        }
        numbers
    }

    /// Keeps these numbers to recognise the person.
    pub fn remember_numbers(&mut self, numbers: Vec<E164>) {
        let known = self.known_numbers();
        let other = &mut self.lead.other_numbers;
        other.extend(numbers.into_iter().filter(|number| !known.contains(number)));
        other.truncate(limits::LEAD_OTHER_NUMBERS);
    }

    /// Reduces the task to a suppression entry for reimports: no lists, columns, calls or answers.
    pub fn to_suppression(&self, changed_at: TimeMs) -> Self {
        let mut task = Self {
            changed_at,
            is_last: true,
            agent: None,
            agreed_callback: None,
            disputed: None,
            tries: 0,
            attempts: Vec::new(),
            reason: String::new(),
            note: "kept to suppress reimports".to_owned(),
            response: Default::default(),
            refunds: Default::default(),
            import: None,
            agreed_at: None,
            lead: Lead {
                list: None,
                memberships: Vec::new(),
                recycled_attempts: 0,
                renewed_at: None,
                ..self.lead.clone().without_details()
            },
            ..self.clone()
        };
        task.data.values.retain(|name, _| name == EMAIL);
        task.remember_numbers(self.known_numbers());
        task
    }

    /// True while it waits for its next attempt.
    pub fn is_waiting(&self) -> bool {
        matches!(self.state, TaskState::Due | TaskState::Retry)
    }

    /// The lead's result: `new`, [`DNC`] or one of [`recyclable_results`].
    pub fn lead_result(&self) -> &'static str {
        let message = self.response.message.as_ref().map(|message| message.status);
        match (self.dial_result(), self.lead.closed, message) {
            _ if self.state == TaskState::DoNotCall => DNC,
            (Some(DialResult::Answered), ..) => DialResult::Answered.as_str(),
            (_, Some(closure @ (LeadClosure::FileStatus | LeadClosure::OtherContact)), _)
            | (None, Some(closure), _) => closure.as_str(),
            (_, None, _) if self.is_last && self.lead.list.is_some() => DROPPED,
            (Some(result), ..) => result.as_str(),
            (None, None, Some(MessageStatus::Failed)) => DialResult::Failed.as_str(),
            _ if self.state.is_open() => NEW,
            (None, None, Some(_)) => SENT,
            (None, None, None) => DROPPED,
        }
    }

    /// True if it has had a call or a message.
    pub fn is_attempted(&self) -> bool {
        !self.attempts.is_empty() || self.response.message.is_some()
    }

    /// True if only a recycle can reopen the lead.
    pub fn is_finished(&self) -> bool {
        let was_cut_short =
            self.lead.closed == Some(LeadClosure::ListEnded) && self.state != TaskState::DoNotCall && !self.is_reached;
        !self.state.is_open() && !was_cut_short
    }

    /// True if both are about the same person and purpose. Leads with different IDs may share an alternate number,
    /// such as a switchboard.
    pub fn is_same_lead(&self, other: &Self, level: u32) -> bool {
        if self.has_same_id(other) {
            return self.data.appointment == other.data.appointment;
        }
        let (numbers, other_numbers) = (self.known_numbers(), other.known_numbers());
        let shares_number = if self.lead.id_hash.and(other.lead.id_hash).is_some() {
            numbers.contains(&other.number) || other_numbers.contains(&self.number)
        } else {
            numbers.iter().any(|number| other_numbers.contains(number))
        };
        (shares_number || self.customer.is_some() && self.customer == other.customer)
            && self.data.has_same_purpose(&other.data)
            && !self.is_other_account(other, level)
    }

    /// The other tasks of its campaign that share a number, the ID or the customer, newest first.
    pub fn related_tasks(&self, rows: &(impl RowsRead + ?Sized)) -> Vec<Self> {
        let tenant = &self.tenant;
        let by_person = self
            .known_numbers()
            .into_iter()
            .map(|number| keys::by_number(tenant, number))
            .chain(self.customer.as_ref().map(|id| keys::by_customer(tenant, id)))
            .map(|prefix| (prefix, limits::LEAD_HISTORY));
        let by_id = self
            .lead
            .id_hash
            .map(|hash| (keys::by_external_id(tenant, &self.campaign, hash), limits::TASKS_SCANNED_PER_CONTACT));
        let ids: BTreeSet<TaskId> = by_person
            .chain(by_id)
            .flat_map(|(prefix, limit)| rows.scan(Table::TaskIndex, &prefix, None, limit))
            .filter_map(|(key, _)| keys::id_of(&key))
            .collect();
        ids.into_iter()
            .rev()
            .filter(|id| *id != self.id)
            .filter_map(|id| read_task(rows, tenant, id))
            .filter(|task| task.campaign == self.campaign)
            .collect()
    }
}
