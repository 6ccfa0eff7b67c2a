//! Campaign tasks and the do-not-call (DNC) list.
//!
//! A task stores each attempt with its number, time, agent and call. Together with the CDRs and recordings, that is the
//! compliance evidence of who was called and under which consent. Like customers, tasks are stored on disk only.

pub mod keys;

use serde::{Deserialize, Serialize};

use crate::breaker::dial::{Dispute, Refunds};
use crate::call::Disposition;
use crate::call::cdr::{CdrRow, read_cdr};
use crate::conversation::MessageStatus;
use crate::crm::history::WrittenBy;
use crate::encoding::decode_row;
use crate::ids::{AgentId, CallId, CampaignName, CaseId, ClientName, CustomerId, QueueName, TaskId, TenantId};
use crate::limits;
use crate::number::E164;
use crate::outbound::compliance::PredictiveCallStatus;
use crate::outbound::contact::ContactOutcome;
use crate::outbound::dial_result::DialResult;
use crate::outbound::lead::Lead;
use crate::outbound::personalisation::TaskData;
use crate::outbound::response::TaskResponse;
use crate::ports::{Rows, RowsRead, Table};
use crate::site::Site;
use crate::time::TimeMs;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum TaskState {
    /// Not attempted yet.
    #[default]
    Due,
    /// Call in progress.
    Dialling { call: CallId, agent: AgentId },
    /// Attempted, and waiting for a retry.
    #[serde(rename = "Again")]
    Retry,
    /// Finished; no further attempts.
    Done,
    /// The customer has opted out.
    #[serde(rename = "Never")]
    DoNotCall,
    /// Its SMS or e-mail is in the outbox. It counts as due, but is off the call list.
    Sending,
}

impl TaskState {
    /// All state names, in lifecycle order.
    pub const NAMES: [&str; 5] = ["due", "dialling", "again", "done", "never"];

    pub fn as_str(&self) -> &'static str {
        match self {
            Self::Due | Self::Sending => "due",
            Self::Dialling { .. } => "dialling",
            Self::Retry => "again",
            Self::Done => "done",
            Self::DoNotCall => "never",
        }
    }

    /// True while an attempt is pending or in progress.
    pub fn is_open(&self) -> bool {
        match self {
            Self::Due | Self::Dialling { .. } | Self::Retry | Self::Sending => true,
            Self::Done | Self::DoNotCall => false,
        }
    }
}

/// One call made for a task.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attempt {
    pub call: CallId,
    /// When the agent took the task.
    pub at: TimeMs,
    pub number: E164,
    /// The agent; empty if the call had none.
    pub agent: AgentId,
    /// The predictive dialler abandoned it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_abandoned: bool,
    /// How the call ended; `None` while it is in progress.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub disposition: Option<Disposition>,
    /// Stored from feature level 3; read it through [`Attempt::dial_result`].
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub result: Option<DialResult>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub outcome: Option<String>,
}

/// An entry in a campaign's call list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Task {
    pub id: TaskId,
    pub tenant: TenantId,
    pub campaign: CampaignName,
    pub customer: Option<CustomerId>,
    pub number: E164,
    /// `number` is the customer's primary number, and follows changes to it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_main_number: bool,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub state: TaskState,
    /// The earliest time for the next attempt.
    pub due: TimeMs,
    /// The agent who promised to call, for whom the task is reserved for a while.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub agent: Option<AgentId>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub case: Option<CaseId>,
    /// The reason for the call, shown to the agent; may be empty.
    #[serde(rename = "why", default, skip_serializing_if = "crate::encoding::is_default")]
    pub reason: String,
    /// The consent that the campaign relied on when the task was created; may be empty.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub consent: String,
    #[serde(rename = "made_at")]
    pub created_at: TimeMs,
    #[serde(rename = "made_by", default, skip_serializing_if = "crate::encoding::is_default")]
    pub created_by: WrittenBy,
    pub changed_at: TimeMs,
    /// Attempts since the last agreed callback time, capped by the campaign.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub tries: u32,
    /// All attempts, oldest first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub attempts: Vec<Attempt>,
    /// The callback time agreed in the current or last call.
    #[serde(rename = "agreed", default, skip_serializing_if = "crate::encoding::is_default")]
    pub agreed_callback: Option<TimeMs>,
    /// The current call is the final attempt, whatever its result.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_last: bool,
    /// An agent has spoken to the customer.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_reached: bool,
    /// Why the task is waiting or closed, if its attempts do not explain that; may be empty.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub note: String,
    /// Its appointment and variables.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub data: TaskData,
    /// Its variant, answers and message.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub response: TaskResponse,
    /// Calls that did not count as an attempt.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub refunds: Refunds,
    /// The last call, if it counted as an attempt but may have failed because of a provider fault.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub disputed: Option<Dispute>,
    /// Its list, columns and alternate numbers.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub lead: Lead,
    /// The outcome of the latest returned call, manual call or conversation that acted on it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub contact_outcome: Option<Box<ContactOutcome>>,
    /// The last import that changed or confirmed it, if that can be undone.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub import: Option<u64>,
    /// When `agreed_callback` was agreed.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub agreed_at: Option<TimeMs>,
}

impl Task {
    pub fn call(&self) -> Option<CallId> {
        match &self.state {
            TaskState::Dialling { call, .. } => Some(*call),
            TaskState::Due | TaskState::Retry | TaskState::Done | TaskState::DoNotCall | TaskState::Sending => None,
        }
    }

    /// True during its call, or while its message is in the outbox.
    pub fn is_in_progress(&self) -> bool {
        self.call().is_some() || self.state == TaskState::Sending
    }

    /// True if the person was reached, was left a voicemail, or may have received its message.
    pub fn has_made_contact(&self) -> bool {
        let message = self.response.message.as_ref();
        self.is_reached
            || message.is_some_and(|message| message.status == MessageStatus::Unknown)
            || self.attempts.iter().any(|attempt| attempt.disposition == Some(Disposition::Answered))
    }

    /// True if another task for the same person and purpose was added at or after `since`.
    pub fn is_superseded(&self, rows: &(impl RowsRead + ?Sized), since: TimeMs, level: u32) -> bool {
        let tasks = tasks_of_person(rows, &self.tenant, self.number, self.customer.as_ref());
        tasks.iter().any(|other| {
            other.id > self.id
                && other.created_at >= since
                && other.campaign == self.campaign
                && other.case == self.case
                && other.data.has_same_purpose(&self.data)
                && !other.is_other_account(self, level)
        })
    }

    /// When any agent may take the task: its due time, plus the reservation period if it is reserved.
    pub fn claimable_at(&self) -> TimeMs {
        match &self.agent {
            Some(_) => self.due.plus(limits::TASK_RESERVATION_MS),
            None => self.due,
        }
    }

    /// Schedules the next attempt for a time agreed with the customer.
    pub fn reschedule(&mut self, at: TimeMs) {
        self.state = if self.attempts.is_empty() { TaskState::Due } else { TaskState::Retry };
        (self.due, self.tries) = (at, 0);
        self.note.clear();
    }

    /// True while it waits for a callback at a time that was agreed with the customer.
    pub fn has_promised_callback(&self) -> bool {
        self.state.is_open() && self.agreed_callback.is_some() && !self.is_last
    }

    /// The outcome of the last attempt.
    pub fn outcome(&self) -> Option<&str> {
        self.attempts.last()?.outcome.as_deref()
    }

    pub fn attempt_mut(&mut self, call: CallId) -> Option<&mut Attempt> {
        self.attempts.iter_mut().find(|attempt| attempt.call == call)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewTask {
    pub campaign: CampaignName,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub customer: Option<CustomerId>,
    /// The number to call; defaults to the customer's primary number.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub number: Option<E164>,
    /// The earliest time to call; `None` means immediately.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub due: Option<TimeMs>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub case: Option<CaseId>,
    /// The agent who promised to call.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub agent: Option<AgentId>,
    /// The reason for the call, shown to the agent; may be empty.
    #[serde(rename = "why", default, skip_serializing_if = "crate::encoding::is_default")]
    pub reason: String,
    /// Its appointment and variables.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub data: TaskData,
}

/// A do-not-call (DNC) list entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OptOut {
    /// The client whose list it is on; `None` for the global list.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub client: Option<ClientName>,
    pub tenant: TenantId,
    pub number: E164,
    pub at: TimeMs,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub by: WrittenBy,
    #[serde(rename = "why", default, skip_serializing_if = "crate::encoding::is_default")]
    pub reason: String,
    /// The call in which the customer opted out.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub call: Option<CallId>,
    /// The SMS accounts that were sent a STOP; empty if the entry has any other reason.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub sms_stops: std::collections::BTreeSet<crate::ids::AccountId>,
}

impl OptOut {
    /// True if only STOP texts requested it, so that START would remove it. Always false before feature level 3.
    pub fn is_from_sms(&self) -> bool {
        !self.sms_stops.is_empty()
    }

    /// True if only one import requested it, so that an undo would remove it. Always false before feature level 3.
    pub fn is_from_import(&self) -> bool {
        matches!(self.by, WrittenBy::Import(_))
    }
}

/// A campaign call's task, as stored in the call row and CDR.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallTask {
    pub id: TaskId,
    pub campaign: CampaignName,
    pub number: E164,
    /// The calling agent; empty while there is none.
    pub agent: AgentId,
    /// The dialler assigned the task; the agent did not request it.
    #[serde(rename = "is_paced", default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_auto_dialled: bool,
    /// The agent is previewing the task, and has not chosen to dial.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_preview: bool,
    /// How the call counts for the abandon limit; `None` unless the campaign is predictive.
    #[serde(rename = "fate", default, skip_serializing_if = "crate::encoding::is_default")]
    pub predictive_status: Option<PredictiveCallStatus>,
    /// The compliance day that the call counts towards.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub day: u32,
    /// The campaign's queue when the call was dialled.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub queue: Option<QueueName>,
    /// The lead's own time zones, as POSIX TZ rules.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub time_zones: Vec<String>,
    /// The caller ID from the campaign's pool.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub caller_id: Option<E164>,
}

impl CallTask {
    /// False for a call that was dialled without an agent and has not been connected to one.
    pub fn has_agent(&self) -> bool {
        !self.agent.as_str().is_empty()
    }
}

pub fn read_task(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, id: TaskId) -> Option<Task> {
    decode_row(&rows.get(Table::Task, &keys::task(tenant, id))?)
}

/// True if the number is on the global DNC list, or on that of the campaign's client.
pub fn is_do_not_call(rows: &(impl RowsRead + ?Sized), site: &Site, campaign: &CampaignName, number: E164) -> bool {
    let client = site.campaign(campaign).and_then(|spec| site.client_of_campaign(spec));
    let is_on =
        |list: Option<&ClientName>| rows.get(Table::OptOut, &keys::dnc_entry(&site.tenant, list, number)).is_some();
    is_on(None) || client.is_some() && is_on(client)
}

/// A number's entry in the global DNC list, or else in a client's.
pub fn dnc_entry(
    rows: &(impl RowsRead + ?Sized),
    tenant: &TenantId,
    client: Option<&ClientName>,
    number: E164,
) -> Option<OptOut> {
    let in_client_list = || decode_row(&rows.get(Table::OptOut, &keys::dnc_entry(tenant, Some(client?), number))?);
    read_opt_out(rows, tenant, number).or_else(in_client_list)
}

/// A number's entries in all DNC lists, including those of removed clients.
pub fn dnc_entries(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, number: E164) -> Vec<OptOut> {
    let mut entries = Vec::from_iter(read_opt_out(rows, tenant, number));
    let (prefix, mut after) = (keys::client_dnc_lists(tenant), None::<Vec<u8>>);
    while let Some((mut key, _)) = rows.scan(Table::OptOut, &prefix, after.as_deref(), 1).pop() {
        let suffix = number.to_be_bytes();
        key.truncate(key.len().saturating_sub(suffix.len()));
        let row = rows.get(Table::OptOut, &[key.as_slice(), &suffix].concat());
        entries.extend(row.and_then(|row| decode_row::<OptOut>(&row)));
        // Skips the rest of this list.
        key.extend(u64::MAX.to_be_bytes());
        after = Some(key);
    }
    entries
}

/// A number's entry in the global DNC list.
pub fn read_opt_out(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, number: E164) -> Option<OptOut> {
    decode_row(&rows.get(Table::OptOut, &keys::opt_out(tenant, number))?)
}

/// The newest tasks of a number, then those of its customer, in all campaigns. A task may appear twice.
pub fn tasks_of_person(
    rows: &(impl RowsRead + ?Sized),
    tenant: &TenantId,
    number: E164,
    customer: Option<&CustomerId>,
) -> Vec<Task> {
    std::iter::once(keys::by_number(tenant, number))
        .chain(customer.map(|customer| keys::by_customer(tenant, customer)))
        .flat_map(|prefix| tasks_by_index(rows, tenant, (&prefix, None), limits::TASKS_SCANNED_PER_CONTACT))
        .collect()
}

/// Up to `max` tasks referenced by the index rows with this prefix, in index order.
pub fn tasks_by_index(
    rows: &(impl RowsRead + ?Sized),
    tenant: &TenantId,
    (prefix, after): (&[u8], Option<&[u8]>),
    max: usize,
) -> Vec<Task> {
    let page = rows.scan(Table::TaskIndex, prefix, after, max);
    let ids = page.iter().filter_map(|(key, _)| keys::id_of(key));
    ids.filter_map(|id| read_task(rows, tenant, id)).collect()
}

impl Task {
    /// Updates an attempt's result, and whether the person counts as reached, after a change of the call's outcome.
    pub fn apply_amd_disposition(&mut self, cdr: &CdrRow) -> Option<()> {
        let result = cdr.first_answered_at().and(cdr.dial_result())?;
        self.attempt_mut(cdr.call).filter(|attempt| attempt.dial_result() != Some(result))?.result = Some(result);
        self.is_reached = !self.response.answers.is_empty()
            || self.attempts.iter().any(|attempt| attempt.dial_result() == Some(DialResult::Answered));
        Some(())
    }

    /// True if the previous call to the same number got an `invalid_number` result that was attributed to an outage. A
    /// second such result is final, because a list of dead numbers would otherwise be retried indefinitely.
    pub fn rechecks_invalid_number(&self, rows: &dyn Rows, call: CallId) -> bool {
        let mut attempts = self.attempts.iter().rev().skip_while(|attempt| attempt.call != call);
        let number = attempts.next().map(|attempt| attempt.number);
        attempts
            .find(|attempt| Some(attempt.number) == number)
            .filter(|previous| previous.result == Some(DialResult::Failed))
            .and_then(|previous| read_cdr(rows, previous.call))
            .is_some_and(|cdr| cdr.dial_result() == Some(DialResult::InvalidNumber))
    }
}
