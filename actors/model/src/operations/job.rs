//! Job rows, which track the attempts, claims and dead letters of background work such as webhook, CRM and e-mail
//! delivery.
//!
//! Pending work stays in its source, such as the event log. A job that succeeds on its first attempt needs no row.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::crm::WriteBack;
use crate::encoding::decode_row;
use crate::ids::ClientName;
use crate::operations::event::EventRow;
use crate::ports::{RowsRead, Table};
use crate::scan::scan_all;
use crate::site::{Site, WebhookSpec};
use crate::time::TimeMs;
use crate::voicemail::mailbox::VoicemailRow;

/// Maximum jobs that one log entry changes in a queue, so that call control is not delayed.
pub const JOB_BATCH: usize = 200;
/// The target of voicemail and fax e-mail.
pub const MAIL_TARGET: &str = "mail";
pub const DELETIONS_TARGET: &str = "deletions";
/// The error of a job that cannot be retried. Rules compare stored rows with this text.
pub const EXPIRED: &str = "its content expired or was deleted before delivery";
/// The error of a job whose target was removed from the site. Rules compare stored rows with this text.
pub const TARGET_REMOVED: &str = "its target was removed from the site configuration";

strowger_types::named_enum! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum JobKind {
        /// Posts an event.
        Webhook = "webhook",
        /// Writes a call to a CRM.
        Crm = "crm",
        /// E-mails a voicemail.
        Voicemail = "voicemail",
        /// E-mails a received fax.
        Fax = "fax",
        /// Delivers a scheduled report.
        Report = "report",
        Transcription = "transcription",
        /// Uploads or deletes an archived recording.
        Archive = "archive",
        /// Sends a message in a channel's outbox. The message holds its state, so it has no job row.
        Message = "message",
        /// Runs a case action. Its job row is its only source.
        Case = "case",
        /// Summarises a contact, or drafts a review. Its job row is its only source.
        Summary = "summary",
    }
}

strowger_types::named_enum! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum JobState {
        /// Queued.
        Pending = "pending",
        /// Queued after an error.
        Retrying = "retrying",
        /// Claimed for a step that must not be repeated.
        Running = "running",
        /// A dead letter.
        Failed = "failed",
        /// A dead letter that may have been delivered.
        Unknown = "unknown",
        /// A tombstone, which keeps the runner from delivering it.
        Discarded = "discarded",
    }
}

impl JobState {
    /// True while the runner is responsible for the job.
    pub fn is_open(self) -> bool {
        matches!(self, Self::Pending | Self::Retrying | Self::Running)
    }
}

/// The jobs of one kind for one target.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct QueueId {
    pub kind: JobKind,
    /// The webhook, CRM, report, endpoint, node or account.
    pub target: String,
}

impl QueueId {
    pub fn new(kind: JobKind, target: &str) -> Self {
        Self { kind, target: target.to_owned() }
    }

    /// False if the site lacks its target.
    pub fn is_configured(&self, site: &Site) -> bool {
        let name = self.target.as_str();
        match self.kind {
            JobKind::Webhook => site.webhooks.keys().any(|candidate| candidate.as_str() == name),
            JobKind::Crm => {
                site.crms.iter().any(|(candidate, spec)| candidate.as_str() == name && spec.calls.is_some())
            }
            JobKind::Case => site.case_actions().any(|action| action.effect.queue() == *self),
            JobKind::Report => site.reports.keys().any(|candidate| candidate.as_str() == name),
            JobKind::Transcription => site.transcription.contains_key(name),
            JobKind::Summary => site.summaries.contains_key(name),
            JobKind::Voicemail | JobKind::Fax | JobKind::Archive | JobKind::Message => true,
        }
    }

    pub fn row(&self, rows: &(impl RowsRead + ?Sized), item: &str) -> Option<JobRow> {
        let read = |is_open| rows.get(Table::Job, &self.row_key(is_open, item));
        decode_row(&read(true).or_else(|| read(false))?)
    }

    /// Its open rows or its closed ones, by item.
    pub fn rows<R: RowsRead + ?Sized>(&self, rows: &R, is_open: bool) -> impl Iterator<Item = JobRow> {
        scan_all(rows, Table::Job, self.row_key(is_open, ""), None).filter_map(|(_, value)| decode_row(&value))
    }

    pub fn prefix(&self) -> Vec<u8> {
        format!("{self}\0").into_bytes()
    }

    /// Open rows have their own key range, so that the runner never scans dead letters.
    pub(crate) fn row_key(&self, is_open: bool, item: &str) -> Vec<u8> {
        format!("{self}\0{}{item}", u8::from(is_open)).into_bytes()
    }
}

impl fmt::Display for QueueId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}/{}", self.kind.as_str(), self.target)
    }
}

/// A reference to one piece of work. It holds no copy of the content, so every attempt reflects any erasure or
/// retention since the last one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Job {
    /// Unique within its queue. Older jobs sort first.
    pub item: String,
    /// The id of the call or other object that it is about; empty for an event.
    pub entity: String,
    /// The jobs of a partition run one at a time, in the order of their items.
    #[serde(rename = "lane")]
    pub partition: Option<u64>,
    pub attempts: u32,
}

impl Job {
    /// A job without ordering constraints.
    pub fn new(item: impl ToString, entity: impl ToString) -> Self {
        Self { item: item.to_string(), entity: entity.to_string(), partition: None, attempts: 0 }
    }

    #[must_use]
    pub fn in_partition(self, partition: u64) -> Self {
        Self { partition: Some(partition), ..self }
    }

    /// The job that delivers an event. Its partition is only a 16-bit hash of the event's entity, because the entity
    /// may identify a person.
    pub fn for_event((index, part): (u64, u32), event: &EventRow) -> Self {
        let [high, low, ..] = *blake3::hash(event.entity.as_bytes()).as_bytes();
        Self::new(format!("{index:012x}.{part:05x}"), "").in_partition(u16::from_be_bytes([high, low]).into())
    }

    /// The event position of a [`Self::for_event`] job.
    pub fn event_position(&self) -> Option<(u64, u32)> {
        let (index, part) = self.item.split_once('.')?;
        u64::from_str_radix(index, 16).ok().zip(u32::from_str_radix(part, 16).ok())
    }

    /// A CRM write-back, in the partition of its customer.
    pub fn for_write_back(number: u64, row: &WriteBack) -> Self {
        Self::new(format!("{number:016x}"), row.call).in_partition(row.party & 0xffff)
    }

    /// The outbox number of a [`Self::for_write_back`] job.
    pub fn write_back_number(&self) -> Option<u64> {
        u64::from_str_radix(&self.item, 16).ok()
    }

    /// The deletion of an archive object.
    pub fn for_deletion(name: &str) -> Self {
        Self::new(format!("delete/{name}"), name)
    }

    /// The e-mail of a voicemail. Forwarding it to another box makes a new job.
    pub fn for_voicemail(row: &VoicemailRow) -> Self {
        Self::new(format!("{}/{}", row.id, row.mailbox), row.id)
    }
}

/// A job's state after an attempt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobStatus {
    pub job: Job,
    pub state: JobState,
    /// Its last error; may be empty.
    pub error: String,
    /// The delay before its next attempt.
    pub wait_ms: u64,
}

impl JobStatus {
    /// A status without a delay.
    pub fn new(job: Job, state: JobState, error: &str) -> Self {
        Self { job, state, error: error.to_owned(), wait_ms: 0 }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobRow {
    /// Minted with the row; its dead letter id.
    pub id: u64,
    pub queue: QueueId,
    pub status: JobStatus,
    /// The start of its retention period.
    pub created_at: TimeMs,
    pub updated_at: TimeMs,
    /// The job has been removed from its source, so this row is its only record.
    pub is_detached: bool,
    /// A copy of a webhook's event, because the event log is retained for only a day.
    pub event: Option<EventRow>,
    /// The client to which that webhook was limited.
    pub client: Option<ClientName>,
}

impl JobRow {
    pub fn key(&self) -> Vec<u8> {
        self.queue.row_key(self.status.state.is_open(), &self.status.job.item)
    }

    /// True if only an operator may restart it. A removed webhook's events also resume after a site rollback.
    pub fn is_final(&self) -> bool {
        !self.status.state.is_open() && self.status.error != TARGET_REMOVED
    }

    /// False if its content or target is gone, or its webhook now serves another client.
    pub fn can_retry(&self, site: &Site) -> bool {
        self.status.error != EXPIRED
            && self.queue.is_configured(site)
            && webhook_of(site, &self.queue).is_none_or(|spec| spec.client == self.client)
    }
}

pub fn webhook_of<'s>(site: &'s Site, queue: &QueueId) -> Option<&'s WebhookSpec> {
    let name = crate::ids::WebhookName::from(queue.target.as_str());
    site.webhooks.get(&name).filter(|_| queue.kind == JobKind::Webhook)
}

/// The summary of a queue's rows, which is held in memory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobQueueRow {
    pub id: QueueId,
    /// Its failed and unknown jobs.
    pub dead_letters: u64,
    /// When the dead-letter count last became non-zero.
    pub since: TimeMs,
    /// The log index at which `apply` last queued a row that the runner does not know.
    pub queued_index: u64,
    /// The log index of an operator's last retry or discard, which ends the runner's delays.
    pub probe_index: u64,
    /// It has pending jobs, but its target was removed from the site.
    pub is_orphaned: bool,
    /// The key after which the retention sweep continues.
    pub swept_to: Option<Vec<u8>>,
    /// Events that are still to become dead letters.
    pub removed_webhook: Option<RemovedWebhook>,
}

/// The backlog of a webhook that was removed from the site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemovedWebhook {
    /// Its last settings.
    pub spec: WebhookSpec,
    /// The position of the last processed event.
    pub after: (u64, u32),
    /// The log index of the removal.
    pub until: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum JobChange {
    /// From the runner: a claim or an error. It is refused once the job is final.
    Record(JobStatus),
    /// From the runner: this item is done.
    Done(String),
    /// From an operator: queues these jobs immediately, and probes the provider.
    Retry(Vec<Job>),
    /// From an operator: drops these jobs.
    Discard(Vec<Job>),
}
