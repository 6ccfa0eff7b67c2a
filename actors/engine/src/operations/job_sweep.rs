//! Job handling in the retention sweep. Undelivered work never expires silently: it always leaves a job row behind.

use strowger_model::call::cdr::read_cdr;
use strowger_model::crm::{WriteBack, keys};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{NodeId, RecordingId};
use strowger_model::limits;
use strowger_model::operations::event::{EventRow, event_key, event_position};
use strowger_model::operations::job::{
    EXPIRED, JOB_BATCH, Job, JobKind, JobRow, JobState, JobStatus, MAIL_TARGET, QueueId, RemovedWebhook, TARGET_REMOVED,
};
use strowger_model::operations::job_cursor::ClusterJob;
use strowger_model::ports::{Rows, Table};
use strowger_model::site::Site;
use strowger_state::tables::operations::{EVENT, JOB};
use strowger_state::tables::{Context, RowRef};

use super::jobs::queues_on_disk;
use crate::Engine;

impl Engine {
    /// Queues a job that its source, such as the event log or an outbox, no longer holds, so that `row` is its only
    /// record.
    pub(crate) fn enqueue_detached_job(&mut self, rows: &mut dyn Rows, queue: &QueueId, mut row: JobRow) {
        row.is_detached = true;
        self.store_job(rows, &row);
        self.job_queue(queue).queued_index = self.state.meta.index;
    }

    /// Expires rows, and closes jobs that can no longer run. True if more work is left.
    pub(crate) fn sweep_jobs(&mut self, rows: &mut dyn Rows) -> bool {
        let Some(site) = self.first_site().filter(|_| self.has_level(3)).map(|row| row.site.clone()) else {
            return false;
        };
        let mut has_more = false;
        for queue in self.state.job_queues.keys().cloned().collect::<Vec<_>>() {
            has_more |= self.drain_removed_webhook(rows, &site, &queue) || self.expire_job_rows(rows, &site, &queue);
        }
        for queue in queues_on_disk(rows).into_iter().filter(|queue| queue.kind == JobKind::Crm) {
            let prefix = keys::write_backs(&site.tenant, &queue.target.as_str().into());
            for (key, value) in rows.scan(Table::WriteBack, &prefix, None, JOB_BATCH) {
                if let Some(((.., number), row)) = keys::parse_write_back(&key).zip(decode_row::<WriteBack>(&value))
                    && self.state.batch.cdrs.iter().all(|cdr| cdr.call != row.call)
                    && read_cdr(&*rows, row.call).is_none()
                {
                    self.state.batch.expired_jobs.push((queue.clone(), Job::for_write_back(number, &row)));
                    has_more = true;
                }
            }
        }
        for id in self.state.fax_mail.values().take(JOB_BATCH).map(|row| row.id).collect::<Vec<_>>() {
            if self.load_conversation(rows, id).is_none() {
                self.state.batch.expired_jobs.push((QueueId::new(JobKind::Fax, MAIL_TARGET), Job::new(id, id)));
            }
        }
        has_more
    }

    /// Records the jobs that depend on rows which are about to be deleted.
    pub(crate) fn preserve_jobs(&mut self, rows: &mut dyn Rows, expiring: &[RowRef]) {
        let Some(site) = self.first_site().filter(|_| self.has_level(3)).map(|row| row.site.clone()) else {
            return;
        };
        for (table, key) in expiring {
            if *table == Table::Event {
                self.preserve_event(rows, &site, key);
            } else if let (Table::Recording, Some(id)) = (table, key.first_chunk()) {
                self.expire_transcription_job(rows, RecordingId(u64::from_be_bytes(*id)));
            }
        }
        for (queue, job) in std::mem::take(&mut self.state.batch.expired_jobs) {
            self.set_job_status(rows, &queue, JobStatus::new(job, JobState::Failed, EXPIRED));
        }
        self.review_orphaned_jobs(rows);
    }

    /// Queues a copy of an expiring event for each webhook that has not received it yet.
    fn preserve_event(&mut self, rows: &mut dyn Rows, site: &Site, key: &[u8]) -> Option<()> {
        let position = event_position(key)?;
        for (name, spec) in &site.webhooks {
            let cursor = self.state.progress.get(&(site.tenant.clone(), ClusterJob::Webhook(name.clone())));
            if cursor.is_none_or(|cursor| (cursor.done, cursor.part) >= position) {
                continue;
            }
            let event: EventRow = strowger_model::encoding::decode(&rows.get(Table::Event, key)?).ok()?;
            let (queue, job) = (QueueId::new(JobKind::Webhook, name.as_str()), Job::for_event(position, &event));
            if spec.subscribes_to(&event.kind) {
                let row = queue
                    .row(&*rows, &job.item)
                    .unwrap_or_else(|| self.job_row(rows, &queue, JobStatus::new(job, JobState::Pending, "")));
                self.enqueue_detached_job(rows, &queue, row);
            }
        }
        Some(())
    }

    /// Starts converting the backlog of removed webhooks into dead letters. Must run before their cursors are deleted.
    pub(crate) fn retire_webhooks(&mut self, rows: &mut dyn Rows, before: Option<&Site>, site: &Site) {
        let Some(before) = before.filter(|_| self.has_level(3)) else {
            return;
        };
        for (name, spec) in before.webhooks.iter().filter(|(name, _)| !site.webhooks.contains_key(name)) {
            let queue = QueueId::new(JobKind::Webhook, name.as_str());
            let cursor = self.state.progress.get(&(site.tenant.clone(), ClusterJob::Webhook(name.clone())));
            let backlog = cursor.map(|cursor| RemovedWebhook {
                spec: spec.clone(),
                after: (cursor.done, cursor.part),
                until: self.state.meta.index,
            });
            self.job_queue(&queue).removed_webhook = backlog;
            self.drain_removed_webhook(rows, site, &queue);
        }
        self.review_orphaned_jobs(rows);
    }

    /// Converts a batch of a removed webhook's undelivered events into dead letters. The batch is as large as the
    /// retention sweep's, so that it stays ahead of the sweep. Returns true if more remain.
    fn drain_removed_webhook(&mut self, rows: &mut dyn Rows, site: &Site, queue: &QueueId) -> bool {
        let Some(mut backlog) = self.job_queue(queue).removed_webhook.take() else {
            return false;
        };
        // If a rollback has restored the webhook, its cursor delivers the remaining events.
        let cursor = self.state.progress.get(&(site.tenant.clone(), ClusterJob::Webhook(queue.target.as_str().into())));
        if queue.is_configured(site) && cursor.is_some_and(|cursor| cursor.done < backlog.until) {
            return false;
        }
        let after = event_key(backlog.after.0, backlog.after.1);
        let page = rows.scan(Table::Event, &[], Some(&after), limits::EVENTS_PRUNED_PER_TICK);
        for (key, value) in &page {
            match event_position(key) {
                Some(position) if position.0 < backlog.until => backlog.after = position,
                _ => return false,
            }
            let Some(event) = decode_row::<EventRow>(value).filter(|event| backlog.spec.subscribes_to(&event.kind))
            else {
                continue;
            };
            let (job, client) = (Job::for_event(backlog.after, &event), backlog.spec.client.clone());
            let is_foreign = client.is_some()
                && EVENT
                    .client_of(&Context { site, rows: &*rows, key }, &event)
                    .is_some_and(|owner| Some(owner) != client);
            if !is_foreign && queue.row(&*rows, &job.item).is_none_or(|row| !row.is_final()) {
                let row = self.job_row(rows, queue, JobStatus::new(job, JobState::Failed, TARGET_REMOVED));
                self.store_job(rows, &JobRow { client, ..row });
            }
        }
        let has_more = page.len() == limits::EVENTS_PRUNED_PER_TICK;
        self.job_queue(queue).removed_webhook = has_more.then_some(backlog);
        has_more
    }

    /// Deletes the expired rows in the next page of a queue. Every page has to be scanned, because the keys are not
    /// ordered by age. Returns true if any row had expired.
    fn expire_job_rows(&mut self, rows: &mut dyn Rows, site: &Site, queue: &QueueId) -> bool {
        let after = self.job_queue(queue).swept_to.take();
        let page = rows.scan(Table::Job, &queue.prefix(), after.as_deref(), JOB_BATCH);
        if page.is_empty() && after.is_none() {
            self.state.job_queues.remove(queue);
            return false;
        }
        self.job_queue(queue).swept_to = page.get(JOB_BATCH - 1).map(|(key, _)| key.clone());
        let mut has_expired = false;
        for row in page.iter().filter_map(|(_, value)| decode_row::<JobRow>(value)) {
            if self.is_abandoned_upload(&row) {
                has_expired = true;
                self.delete_job(rows, queue, &row.status.job.item);
            } else if self.retention_age(Some(row.id), row.created_at)
                > JOB.retention_ms(self, Some(&site.tenant), row.client.as_ref())
            {
                has_expired = true;
                self.delete_job(rows, queue, &row.status.job.item);
                if (row.is_detached || self.is_report_behind_cursor(&row)) && row.status.state.is_open() {
                    self.state.batch.expired_jobs.push((queue.clone(), row.status.job));
                }
            }
        }
        has_expired
    }

    /// Whether this is an unfinished upload whose node is down or has been removed. The job row can be deleted, because
    /// the recording row keeps the upload pending for any node that holds a replica. A retried dead letter exists only
    /// as its job row, so it is kept until its node returns or is removed.
    fn is_abandoned_upload(&self, row: &JobRow) -> bool {
        row.queue.kind == JobKind::Archive
            && row.status.state.is_open()
            && row
                .queue
                .target
                .parse::<NodeId>()
                .is_ok_and(|id| self.state.nodes.get(&id).is_none_or(|node| !node.up && !row.is_detached))
    }
}
