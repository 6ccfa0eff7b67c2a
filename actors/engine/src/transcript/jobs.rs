//! The transcription queue. A recording is queued in the commit that ends it, and only the first result is accepted.

use strowger_model::command::{Rejection, Reply};
use strowger_model::ids::RecordingId;
use strowger_model::operations::event::Value;
use strowger_model::operations::job::{JobKind, QueueId};
use strowger_model::ports::{Rows, Table};
use strowger_model::quality::{Contact, Origin, ReviewRequest};
use strowger_model::recording::RecordingRow;
use strowger_model::transcript::{TranscriptChange, TranscriptRow};
use strowger_state::store::{Writer, read_row, truncate_for_audit};

use crate::Engine;

/// Stores a transcript, and moves it to the queue of `endpoint`, or out of its queue.
fn store_transcript(writer: &mut Writer<'_>, row: &mut TranscriptRow, endpoint: Option<String>) {
    if let Some(key) = row.queue_key() {
        writer.delete(Table::TranscriptQueue, &key);
    }
    row.pending_at = endpoint;
    if let Some(key) = row.queue_key() {
        writer.put_bytes(Table::TranscriptQueue, &key, Vec::new());
    }
    writer.put(Table::Transcript, &row.recording.0.to_be_bytes(), &*row);
}

impl Engine {
    fn transcription_endpoint(&self, recording: &RecordingRow) -> Option<String> {
        let site = self.site(&recording.tenant).filter(|_| !recording.is_message)?;
        site.transcription_for(recording, self.has_level(3)).cloned()
    }

    /// Queues a call recording that has just been written, if it has ended.
    pub(crate) fn queue_transcript(&self, writer: &mut Writer<'_>, recording: &RecordingRow) {
        let (key, endpoint) = (recording.id.0.to_be_bytes(), self.transcription_endpoint(recording));
        if endpoint.is_some()
            && recording.ended_at.is_some()
            && recording.variable.is_none()
            && writer.rows.get(Table::Recording, &key).is_some()
            && writer.rows.get(Table::Transcript, &key).is_none()
        {
            store_transcript(
                writer,
                &mut TranscriptRow { recording: recording.id, ..TranscriptRow::default() },
                endpoint,
            );
        }
    }

    /// Requests a review for a keyword match. Training calls are skipped, since they already have one.
    fn review_for_keyword(&mut self, recording: &RecordingRow, rule: String, markers: Vec<(u64, String)>) {
        let spec = self.site(&recording.tenant).and_then(|site| site.keywords.get(&rule));
        let Some(spec) = spec.filter(|_| recording.training.is_none()) else {
            return;
        };
        let request = ReviewRequest {
            contact: Contact::Call(recording.call),
            agent: None,
            scorecard: spec.scorecard.clone(),
            origin: Origin::Keyword(rule),
            markers,
        };
        self.state.batch.reviews.requested.push(request);
    }

    pub(crate) fn change_transcript(
        &mut self,
        rows: &mut dyn Rows,
        id: RecordingId,
        change: TranscriptChange,
    ) -> Result<Reply, Rejection> {
        let recording = read_row::<RecordingRow>(rows, Table::Recording, &id.0.to_be_bytes());
        let recording = recording.ok_or_else(|| Rejection::NotFound(format!("recording {id}")))?;
        let mut row =
            TranscriptRow { recording: id, error: None, ..TranscriptRow::read(&*rows, id).unwrap_or_default() };
        match change {
            TranscriptChange::Request if recording.ended_at.is_none() => {
                return Err(Rejection::Conflict(format!("{id} is still in progress")));
            }
            TranscriptChange::Request => {
                let missing =
                    || Rejection::Conflict(format!("no [[transcription]] section of the site file covers {id}"));
                let endpoint = self.transcription_endpoint(&recording).ok_or_else(missing)?;
                self.delete_job(rows, &QueueId::new(JobKind::Transcription, &endpoint), &id.to_string());
                store_transcript(&mut self.writer(rows), &mut row, Some(endpoint));
                return Ok(Reply::Done);
            }
            _ if row.pending_at.is_none() => return Err(Rejection::Stale),
            TranscriptChange::Done { utterances, keywords } => {
                let before = std::mem::replace(&mut row.keywords, keywords.keys().cloned().collect());
                for (rule, markers) in keywords.into_iter().filter(|(rule, _)| !before.contains(rule)) {
                    self.review_for_keyword(&recording, rule, markers);
                }
                row.utterances = utterances;
            }
            TranscriptChange::Failed(reason) => row.error = Some(truncate_for_audit(reason)),
        }
        store_transcript(&mut self.writer(rows), &mut row, None);
        if row.error.is_none() && !row.utterances.is_empty() && recording.variable.is_none() {
            self.queue_summary(rows, Contact::Call(recording.call));
            self.queue_deferred_review_drafts(rows, Contact::Call(recording.call));
        }
        if recording.training.is_none() {
            let fields = [
                ("call", Value::from(recording.call.to_string())),
                ("state", row.state().into()),
                ("keywords", row.keywords.join(",").into()),
            ];
            self.event("transcript.finished", id, fields);
        }
        Ok(Reply::Done)
    }
}
