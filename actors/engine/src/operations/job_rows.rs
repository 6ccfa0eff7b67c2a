//! Stores job rows and maintains the per-queue summaries.

use strowger_model::encoding::decode_row;
use strowger_model::ids::RecordingId;
use strowger_model::operations::dead_letter::Delivery;
use strowger_model::operations::event::{EventRow, event_key};
use strowger_model::operations::job::{
    EXPIRED, Job, JobKind, JobQueueRow, JobRow, JobState, JobStatus, QueueId, webhook_of,
};
use strowger_model::ports::{Rows, Table};
use strowger_model::transcript::TranscriptRow;
use strowger_state::store::truncate_for_audit;

use crate::Engine;

impl Engine {
    pub(crate) fn job_queue(&mut self, id: &QueueId) -> &mut JobQueueRow {
        let since = self.state.meta.now;
        self.state.job_queues.get_or_insert_with(id, || JobQueueRow {
            id: id.clone(),
            dead_letters: 0,
            since,
            queued_index: 0,
            probe_index: 0,
            is_orphaned: false,
            swept_to: None,
            removed_webhook: None,
        })
    }

    /// A job's row with a new status, not yet stored.
    pub(crate) fn job_row(&mut self, rows: &dyn Rows, queue: &QueueId, mut status: JobStatus) -> JobRow {
        status.error = truncate_for_audit(status.error);
        let (now, is_closed) = (self.state.meta.now, !status.state.is_open());
        // An expired or discarded job gets a fresh row without its payload, which starts a new retention period.
        let keeps_payload = status.error != EXPIRED && status.state != JobState::Discarded;
        if let Some(row) = queue.row(rows, &status.job.item).filter(|_| keeps_payload) {
            return JobRow { status, updated_at: now, is_detached: row.is_detached || is_closed, ..row };
        }
        let position = status.job.event_position().filter(|_| keeps_payload && queue.kind == JobKind::Webhook);
        JobRow {
            id: self.mint_id(),
            queue: queue.clone(),
            status,
            created_at: now,
            updated_at: now,
            is_detached: is_closed,
            event: position.and_then(|position| self.event_at(rows, position)),
            client: self.state.sites.values().find_map(|row| webhook_of(&row.site, queue)?.client.clone()),
        }
    }

    /// An event from the log, or from a dead letter of feature level 2.
    fn event_at(&self, rows: &dyn Rows, (index, part): (u64, u32)) -> Option<EventRow> {
        if let Some(value) = rows.get(Table::Event, &event_key(index, part)) {
            return decode_row(&value);
        }
        self.state.dead_letters.values().find_map(|row| match &row.delivery {
            Delivery::Event { position, event, .. } if *position == (index, part) => Some(event.clone()),
            Delivery::Event { .. } | Delivery::Call { .. } => None,
        })
    }

    pub(crate) fn store_job(&mut self, rows: &mut dyn Rows, row: &JobRow) {
        self.delete_job(rows, &row.queue, &row.status.job.item);
        self.writer(rows).put(Table::Job, &row.key(), row);
        let summary = self.job_queue(&row.queue);
        if summary.dead_letters == 0 {
            summary.since = row.updated_at;
        }
        summary.dead_letters += u64::from(is_dead_letter(row));
    }

    pub(crate) fn delete_job(&mut self, rows: &mut dyn Rows, queue: &QueueId, item: &str) {
        if let Some(row) = queue.row(&*rows, item) {
            self.writer(rows).delete(Table::Job, &row.key());
            let summary = self.job_queue(queue);
            summary.dead_letters = summary.dead_letters.saturating_sub(is_dead_letter(&row).into());
        }
    }

    /// Fails the pending transcription job of a recording that is about to expire.
    pub(crate) fn expire_transcription_job(&mut self, rows: &dyn Rows, id: RecordingId) {
        if let Some(endpoint) = TranscriptRow::read(rows, id).and_then(|row| row.pending_at) {
            self.state.batch.expired_jobs.push((QueueId::new(JobKind::Transcription, &endpoint), Job::new(id, id)));
        }
    }
}

fn is_dead_letter(row: &JobRow) -> bool {
    matches!(row.status.state, JobState::Failed | JobState::Unknown)
}
