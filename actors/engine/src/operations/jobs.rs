//! Job commands: the runner's results, and operators' retries and discards.

use strowger_model::command::{Rejection, Reply};
use strowger_model::conversation::{MessageId, MessageStatus, read};
use strowger_model::crm::case::read_case;
use strowger_model::crm::keys;
use strowger_model::ids::InteractionId;
use strowger_model::operations::event::Value;
use strowger_model::operations::job::{
    DELETIONS_TARGET, JOB_BATCH, Job, JobChange, JobKind, JobRow, JobState, JobStatus, QueueId,
};
use strowger_model::ports::{Rows, Table};
use strowger_model::transcript::TranscriptChange;

use crate::Engine;

const DISCARDED: &str = "discarded by an operator";

impl Engine {
    pub(crate) fn change_jobs(&mut self, rows: &mut dyn Rows, queue: &QueueId, change: JobChange) -> Reply {
        let (jobs, is_retry) = match change {
            JobChange::Record(status) => {
                // A case action or summary without a row is done, and a late error must not queue it again.
                let is_row_only = matches!(queue.kind, JobKind::Case | JobKind::Summary);
                if queue.row(&*rows, &status.job.item).map_or(is_row_only, |row| row.is_final()) {
                    return Reply::Refused(Rejection::Stale);
                }
                self.set_job_status(rows, queue, status);
                return Reply::Done;
            }
            JobChange::Done(item) => {
                self.delete_job(rows, queue, &item);
                return Reply::Done;
            }
            JobChange::Retry(jobs) => (jobs, true),
            JobChange::Discard(jobs) => (jobs, false),
        };
        let mut changed = 0;
        for job in jobs.into_iter().take(JOB_BATCH) {
            changed += u64::from(if queue.kind == JobKind::Message {
                self.resolve_message_job(rows, &job, is_retry).is_some()
            } else if is_retry {
                self.retry_job(rows, queue, &job)
            } else if queue.kind == JobKind::Archive && queue.target == DELETIONS_TARGET {
                // Archive deletions cannot be discarded: the object would silently outlive its retention period or
                // erasure.
                false
            } else if queue.row(&*rows, &job.item).is_some_and(|row| row.status.state == JobState::Running) {
                false
            } else {
                self.set_job_status(rows, queue, JobStatus::new(job, JobState::Discarded, DISCARDED));
                true
            });
        }
        let index = self.state.meta.index;
        let summary = self.job_queue(queue);
        (summary.queued_index, summary.probe_index) = (index, index);
        self.review_orphaned_jobs(rows);
        Reply::Jobs { changed, index }
    }

    /// Stores a job's status. A closed job is removed from its source in the same commit, unless the source is tracked
    /// by a cursor.
    pub(crate) fn set_job_status(&mut self, rows: &mut dyn Rows, queue: &QueueId, status: JobStatus) {
        let row = self.job_row(rows, queue, status);
        self.store_job(rows, &row);
        if !row.status.state.is_open() {
            self.remove_job_from_source(rows, &row);
        }
    }

    fn remove_job_from_source(&mut self, rows: &mut dyn Rows, row: &JobRow) -> Option<()> {
        let job = &row.status.job;
        match row.queue.kind {
            JobKind::Crm => {
                let key = keys::write_back(
                    self.state.sites.keys().next()?,
                    &row.queue.target.as_str().into(),
                    job.write_back_number()?,
                );
                self.writer(rows).delete(Table::WriteBack, &key);
            }
            JobKind::Voicemail => {
                for message in self
                    .state
                    .messages
                    .iter_mut_if(|message| message.is_mail_due && Job::for_voicemail(message).item == job.item)
                {
                    message.is_mail_due = false;
                }
            }
            JobKind::Fax => drop(self.state.fax_mail.remove(&job.item.parse::<InteractionId>().ok()?.0)),
            JobKind::Transcription => {
                let failed = TranscriptChange::Failed(row.status.error.clone());
                self.change_transcript(rows, job.item.parse().ok()?, failed).ok()?;
            }
            JobKind::Case => {
                let case = read_case(&*rows, self.state.sites.keys().next()?, job.entity.parse().ok()?)?;
                let fields = [
                    ("action", Value::from(job.item.split_once('.')?.1)),
                    ("result", Value::from(row.status.state.as_str())),
                ];
                self.case_event("case.action", &case, fields);
            }
            JobKind::Webhook | JobKind::Report | JobKind::Archive | JobKind::Message | JobKind::Summary => {}
        }
        Some(())
    }

    fn retry_job(&mut self, rows: &mut dyn Rows, queue: &QueueId, job: &Job) -> bool {
        let Some(site) = self.first_site().map(|row| &row.site) else {
            return false;
        };
        let Some(row) = queue.row(&*rows, &job.item) else {
            return queue.is_configured(site);
        };
        if !row.can_retry(site) || matches!(row.status.state, JobState::Running | JobState::Discarded) {
            return false;
        }
        if queue.kind == JobKind::Transcription {
            let is_queued =
                job.item.parse().is_ok_and(|id| self.change_transcript(rows, id, TranscriptChange::Request).is_ok());
            if is_queued {
                self.delete_job(rows, queue, &job.item);
            }
            return is_queued;
        }
        let job = Job { attempts: 0, ..row.status.job };
        self.set_job_status(rows, queue, JobStatus::new(job, JobState::Pending, &row.status.error));
        true
    }

    /// Retries or discards an outbound message. Returns `None` if the message is being sent, is settled, or does not
    /// fit into the outbox.
    fn resolve_message_job(&mut self, rows: &mut dyn Rows, job: &Job, is_retry: bool) -> Option<()> {
        let (id, now) = (MessageId::parse(&job.item)?, self.state.meta.now);
        let mut row = self.load_conversation(rows, id.conversation)?;
        let message = read::message(rows, id)?;
        if message.status == MessageStatus::Queued {
            self.update_message(rows, &row, message, |message| {
                if is_retry {
                    message.due = message.due.min(Some(now));
                } else {
                    (message.status, message.due, message.dismissed) = (MessageStatus::Failed, None, true);
                    message.error = Some(DISCARDED.to_owned());
                }
            });
        } else {
            self.resolve_problem(rows, &mut row, id.seq, is_retry).ok()?;
        }
        self.save_conversation(rows, row);
        Some(())
    }

    /// Marks the queues that have pending jobs but no target. The jobs stay, so that a rollback resumes them.
    pub(crate) fn review_orphaned_jobs(&mut self, rows: &dyn Rows) {
        let Some(site) = self.first_site().map(|row| row.site.clone()) else {
            return;
        };
        let mut orphaned = queues_on_disk(rows);
        orphaned.extend(
            self.state
                .job_queues
                .keys()
                .filter(|id| !id.is_configured(&site) && id.rows(rows, true).next().is_some())
                .cloned(),
        );
        orphaned.retain(|id| !id.is_configured(&site));
        for summary in self.state.job_queues.iter_mut_if(|summary| summary.is_orphaned) {
            summary.is_orphaned = false;
        }
        for id in &orphaned {
            self.job_queue(id).is_orphaned = true;
        }
    }

    /// Closes open jobs after a restore, since the old cluster may already have run them. Running jobs and jobs that
    /// exist only as a row become unknown. The rows of the others are deleted, because those jobs are still in their
    /// source, which the restore hold covers.
    pub(crate) fn close_restored_jobs(&mut self, rows: &mut dyn Rows) {
        for queue in self.state.job_queues.keys().cloned().collect::<Vec<_>>() {
            for row in queue.rows(&*rows, true).collect::<Vec<_>>() {
                if row.is_detached || self.is_report_behind_cursor(&row) || row.status.state == JobState::Running {
                    let status =
                        JobStatus::new(row.status.job, JobState::Unknown, "it was queued in the restored data");
                    self.set_job_status(rows, &queue, status);
                } else {
                    self.delete_job(rows, &queue, &row.status.job.item);
                }
            }
        }
    }
}

/// The CRMs and transcription endpoints with pending rows.
pub(crate) fn queues_on_disk(rows: &dyn Rows) -> Vec<QueueId> {
    let mut queues = Vec::new();
    for (kind, table) in [(JobKind::Crm, Table::WriteBack), (JobKind::Transcription, Table::TranscriptQueue)] {
        let mut after: Option<Vec<u8>> = None;
        // A key ends with the target, a zero byte and a 64-bit id.
        while let Some((key, _)) = rows.scan(table, &[], after.as_deref(), 1).pop()
            && let Some((names, _)) = key.split_last_chunk::<9>()
        {
            let target = names.rsplit(|byte| *byte == 0).next().unwrap_or_default();
            queues.push(QueueId::new(kind, &String::from_utf8_lossy(target)));
            after = Some([names, &[1]].concat()).max(Some(key.clone()));
        }
    }
    queues
}
