//! Lists undelivered jobs of every kind: those that have a stored job row, and those still waiting in their source,
//! such as the event log or an outbox. Rows are read from disk lazily.

use std::collections::BTreeSet;
use std::sync::Arc;

use strowger_model::conversation::{Message, MessageId, MessageStatus, read};
use strowger_model::crm::{WriteBack, keys};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{AccountId, NodeId};
use strowger_model::limits::DAY_MS;
use strowger_model::operations::dead_letter::Delivery;
use strowger_model::operations::event::{EventRow, event_key, event_position};
use strowger_model::operations::job::{
    DELETIONS_TARGET, Job, JobKind, JobRow, JobState, JobStatus, MAIL_TARGET, QueueId,
};
use strowger_model::operations::job_cursor::ClusterJob;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::recording::RecordingRow;
use strowger_model::scan::scan_all;
use strowger_model::site::{ReportSchedule, Site};
use strowger_model::time::TimeMs;
use strowger_model::transcript::queue_prefix;
use strowger_state::tables::Context;
use strowger_state::tables::calls::RECORDING;
use strowger_state::tables::operations::EVENT;

use crate::NodeContext;
use crate::call::cdr_search;
use crate::error::ApiError;

type Entries<'a> = Box<dyn Iterator<Item = JobEntry> + 'a>;

/// An undelivered job.
pub struct JobEntry {
    pub queue: QueueId,
    pub status: JobStatus,
    /// The entity that the job concerns.
    pub entity: String,
    /// A webhook's event type.
    pub event: Option<String>,
    /// The campaign of a message or call.
    pub campaign: Option<String>,
    /// The time of its last attempt, or when it was queued.
    pub at: TimeMs,
    /// Set for a dead letter, and for a webhook's dead letter that is being retried.
    pub dead_letter: Option<u64>,
    /// True if it is stored in the older dead-letter list that feature level 2 uses.
    pub is_legacy: bool,
    /// False if its target or content is gone.
    pub can_retry: bool,
}

impl JobEntry {
    /// Its public id.
    pub fn id(&self) -> String {
        format!("{}/{}", self.queue, self.status.job.item)
    }

    pub fn dead_letter_id(&self) -> Option<String> {
        self.dead_letter.map(|id| format!("dl_{id:x}"))
    }

    fn pending(queue: &QueueId, job: Job, at: TimeMs) -> Self {
        Self {
            queue: queue.clone(),
            entity: job.entity.clone(),
            status: JobStatus::new(job, JobState::Pending, ""),
            event: None,
            campaign: None,
            at,
            dead_letter: None,
            is_legacy: false,
            can_retry: true,
        }
    }

    fn with_event(mut self, event: Option<&EventRow>) -> Self {
        if let Some(event) = event {
            (self.entity, self.event) = (event.entity.clone(), Some(event.kind.clone()));
        }
        self
    }
}

pub(crate) fn queue_for(delivery: &Delivery) -> QueueId {
    match delivery {
        Delivery::Event { webhook, .. } => QueueId::new(JobKind::Webhook, webhook.as_str()),
        Delivery::Call { crm, .. } => QueueId::new(JobKind::Crm, crm.as_str()),
    }
}

/// `None` for a message that is not a job, such as one that was received or sent.
pub(crate) fn message_state(message: &Message) -> Option<JobState> {
    Some(match message.status {
        MessageStatus::Queued if message.error.is_none() => JobState::Pending,
        MessageStatus::Queued => JobState::Retrying,
        MessageStatus::Sending => JobState::Running,
        MessageStatus::Failed => JobState::Failed,
        MessageStatus::Unknown => JobState::Unknown,
        _ => return None,
    })
}

/// A reader of all queues.
#[derive(Clone, Copy)]
pub struct Inventory<'a> {
    context: &'a NodeContext,
    site: &'a Site,
    rows: &'a dyn RowsRead,
}

/// Reads the inventory on a blocking thread. Without a site there are no jobs.
pub async fn read_jobs<T: Default + Send + 'static>(
    context: &Arc<NodeContext>,
    read: impl FnOnce(Inventory<'_>) -> T + Send + 'static,
) -> Result<T, ApiError> {
    let (Ok(site), owned_context) = (context.site(), Arc::clone(context)) else {
        return Ok(T::default());
    };
    crate::crm::customers::read_blocking(context, move |rows| {
        read(Inventory { context: &owned_context, site: &site, rows })
    })
    .await
}

impl<'a> Inventory<'a> {
    /// Every queue that may have jobs.
    pub fn queues(self) -> BTreeSet<QueueId> {
        let (state, site) = (self.context.state.read(), self.site);
        let mut queues: BTreeSet<QueueId> = state.job_queues.keys().cloned().collect();
        queues.extend(state.dead_letters.values().map(|row| queue_for(&row.delivery)));
        let mut add = |kind, target: &str| {
            queues.insert(QueueId::new(kind, target));
        };
        site.webhooks.keys().for_each(|name| add(JobKind::Webhook, name.as_str()));
        site.crms.keys().for_each(|name| add(JobKind::Crm, name.as_str()));
        site.reports.keys().for_each(|name| add(JobKind::Report, name.as_str()));
        site.transcription.keys().for_each(|name| add(JobKind::Transcription, name));
        state.nodes.keys().for_each(|id| add(JobKind::Archive, &id.to_string()));
        state
            .accounts
            .keys()
            .map(|key| &key.1)
            .chain(site.accounts.keys())
            .for_each(|id| add(JobKind::Message, id.as_str()));
        add(JobKind::Voicemail, MAIL_TARGET);
        add(JobKind::Fax, MAIL_TARGET);
        add(JobKind::Archive, DELETIONS_TARGET);
        queues
    }

    /// A queue's open jobs, or its failed and unknown ones.
    pub fn jobs(self, queue: &'a QueueId, is_open: bool) -> impl Iterator<Item = JobEntry> {
        let source = match queue.kind {
            JobKind::Message => Some(self.messages(queue, is_open)),
            _ if !is_open => None,
            JobKind::Case | JobKind::Summary => None,
            JobKind::Webhook => self.events(queue),
            JobKind::Crm => Some(self.write_backs(queue)),
            JobKind::Voicemail | JobKind::Fax => Some(self.mail(queue)),
            JobKind::Report => self.report_periods(queue),
            JobKind::Transcription => Some(self.transcriptions(queue)),
            JobKind::Archive if queue.target == DELETIONS_TARGET => Some(self.deletions(queue)),
            JobKind::Archive => self.uploads(queue),
        };
        let untried =
            source.into_iter().flatten().filter(move |entry| queue.row(self.rows, &entry.status.job.item).is_none());
        self.stored(queue, is_open).chain(untried)
    }

    /// Only the jobs that have a stored row.
    pub fn stored(self, queue: &'a QueueId, is_open: bool) -> impl Iterator<Item = JobEntry> {
        let rows = queue.rows(self.rows, is_open).filter(|row| row.status.state != JobState::Discarded);
        let entries = rows.map(move |row: JobRow| JobEntry {
            can_retry: row.can_retry(self.site),
            dead_letter: (!is_open || row.event.is_some() && row.is_detached && !row.status.error.is_empty())
                .then_some(row.id),
            status: row.status.clone(),
            ..JobEntry::pending(queue, row.status.job, row.updated_at).with_event(row.event.as_ref())
        });
        self.legacy_dead_letters(queue, is_open).into_iter().chain(entries)
    }

    /// Adds the campaign of a job's call, at the cost of a CDR lookup.
    pub fn with_campaign(self, mut entry: JobEntry) -> JobEntry {
        if let Some((_, cdr)) = entry.entity.parse().ok().and_then(|call| cdr_search::find_by_call(self.rows, call)) {
            entry.campaign = cdr.attribution().campaign.map(ToString::to_string);
        }
        entry
    }

    fn legacy_dead_letters(self, queue: &QueueId, is_open: bool) -> Vec<JobEntry> {
        let state = self.context.state.read();
        let matching = state.dead_letters.values().filter(|row| {
            row.is_resending == is_open && row.delivery.receiver() == (queue.kind.as_str(), queue.target.as_str())
        });
        matching
            .map(|row| {
                let (job, event) = match &row.delivery {
                    Delivery::Event { position, event, .. } => (Job::for_event(*position, event), Some(event)),
                    Delivery::Call { call, .. } => (Job::new(call, call), None),
                };
                JobEntry {
                    status: JobStatus::new(
                        job.clone(),
                        if is_open { JobState::Pending } else { JobState::Failed },
                        &row.reason,
                    ),
                    dead_letter: Some(row.id),
                    is_legacy: true,
                    can_retry: state.can_resend(row),
                    ..JobEntry::pending(queue, job, row.at).with_event(event)
                }
            })
            .collect()
    }

    fn cursor(self, job: ClusterJob) -> Option<(u64, u32)> {
        self.context.state.read().progress.get(&(self.site.tenant.clone(), job)).map(|row| (row.done, row.part))
    }

    fn events(self, queue: &'a QueueId) -> Option<Entries<'a>> {
        let Self { site, rows, .. } = self;
        let (name, spec) = site.webhooks.iter().find(|(name, _)| name.as_str() == queue.target)?;
        let (index, part) = self.cursor(ClusterJob::Webhook(name.clone()))?;
        let events = scan_all(rows, Table::Event, Vec::new(), Some(event_key(index, part).to_vec()));
        Some(Box::new(events.filter_map(move |(key, value)| {
            let event = decode_row::<EventRow>(&value).filter(|event| spec.subscribes_to(&event.kind))?;
            let is_foreign = spec.client.is_some()
                && EVENT
                    .client_of(&Context { site, rows, key: &key }, &event)
                    .is_some_and(|client| Some(client) != spec.client);
            let job = Job::for_event(event_position(&key)?, &event);
            (!is_foreign).then(|| JobEntry::pending(queue, job, event.at).with_event(Some(&event)))
        })))
    }

    fn write_backs(self, queue: &'a QueueId) -> Entries<'a> {
        let prefix = keys::write_backs(&self.site.tenant, &queue.target.as_str().into());
        Box::new(scan_all(self.rows, Table::WriteBack, prefix, None).filter_map(move |(key, value)| {
            let row: WriteBack = decode_row(&value)?;
            Some(JobEntry::pending(queue, Job::for_write_back(keys::parse_write_back(&key)?.2, &row), row.since))
        }))
    }

    fn mail(self, queue: &'a QueueId) -> Entries<'a> {
        let state = self.context.state.read();
        if queue.kind == JobKind::Voicemail {
            let unsent = state.messages.values().filter(|row| row.is_mail_due);
            let entries: Vec<_> =
                unsent.map(|row| JobEntry::pending(queue, Job::for_voicemail(row), row.left_at)).collect();
            return Box::new(entries.into_iter());
        }
        let faxes: Vec<_> = state.fax_mail.values().map(|row| row.id).collect();
        Box::new(faxes.into_iter().filter_map(move |id| {
            Some(JobEntry::pending(queue, Job::new(id, id), read::conversation(self.rows, id)?.started_at))
        }))
    }

    fn report_periods(self, queue: &'a QueueId) -> Option<Entries<'a>> {
        let (name, spec) = self.site.reports.iter().find(|(name, _)| name.as_str() == queue.target)?;
        let zone = self.context.zone();
        let period = match spec.schedule {
            ReportSchedule::Day => "today",
            ReportSchedule::Week => "this-week",
            ReportSchedule::Month => "this-month",
        };
        let (mut end, now) = (TimeMs(self.cursor(ClusterJob::Report(name.clone()))?.0), self.context.confirmed_now());
        Some(Box::new(std::iter::from_fn(move || {
            let (from, to) =
                strowger_analytics::statistics::period::parse(period, end, &zone).filter(|(_, to)| *to <= now)?;
            end = to;
            let job =
                Job::new(format!("{:013}", to.0), strowger_analytics::statistics::format_time(from, &zone, "%Y-%m-%d"));
            Some(JobEntry::pending(queue, job, to))
        })))
    }

    fn transcriptions(self, queue: &'a QueueId) -> Entries<'a> {
        let keys = scan_all(self.rows, Table::TranscriptQueue, queue_prefix(&queue.target), None);
        Box::new(keys.filter_map(move |(key, _)| {
            let row = RECORDING.read(self.rows, key.last_chunk::<8>()?)?;
            Some(JobEntry::pending(queue, Job::new(row.id, row.id), row.ended_at?))
        }))
    }

    /// The recordings that a node has yet to upload to the archive. Each is uploaded by the node that holds its first
    /// replica.
    fn uploads(self, queue: &'a QueueId) -> Option<Entries<'a>> {
        let node: NodeId = queue.target.parse().ok()?;
        let due = self.context.now().before(self.context.archive.get()?.after_days * DAY_MS);
        let recordings = scan_all(self.rows, Table::Recording, Vec::new(), None)
            .filter_map(|(_, value)| decode_row::<RecordingRow>(&value));
        Some(Box::new(recordings.take_while(move |row| row.started_at <= due).filter_map(move |row| {
            let is_pending = !row.is_message && row.archived().is_none() && row.replicas.first() == Some(&node);
            Some(JobEntry::pending(queue, Job::new(row.id, row.id), row.ended_at.filter(|_| is_pending)?))
        })))
    }

    /// Tombstones have no timestamp, so these jobs use the current time.
    fn deletions(self, queue: &'a QueueId) -> Entries<'a> {
        let now = self.context.now();
        Box::new(
            scan_all(self.rows, Table::Tombstone, Vec::new(), None).map(move |(name, _)| {
                JobEntry::pending(queue, Job::for_deletion(&String::from_utf8_lossy(&name)), now)
            }),
        )
    }

    fn messages(self, queue: &'a QueueId, is_open: bool) -> Entries<'a> {
        let account = AccountId::from(queue.target.as_str());
        let ids: Vec<MessageId> = if is_open {
            read::outbox(self.rows, (&self.site.tenant, &account), TimeMs(0), usize::MAX)
                .into_iter()
                .map(|(_, id)| id)
                .collect()
        } else {
            let mut ids = read::problems(self.rows, None, usize::MAX);
            ids.sort_by_key(|id| (id.conversation, id.seq));
            ids
        };
        Box::new(ids.into_iter().filter_map(move |id| {
            let row = read::conversation(self.rows, id.conversation).filter(|row| row.account == account)?;
            let message = read::message(self.rows, id)?;
            let state = message_state(&message)?;
            let job = Job { attempts: message.attempts, ..Job::new(id, row.id) };
            Some(JobEntry {
                status: JobStatus::new(job.clone(), state, &message.error.unwrap_or_default()),
                campaign: row.campaign.map(|name| name.to_string()),
                ..JobEntry::pending(queue, job, message.at)
            })
        }))
    }
}
