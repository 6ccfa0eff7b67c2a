//! Queues summary jobs, and stores their results and corrections.

use std::collections::BTreeMap;

use strowger_model::command::{Rejection, Reply};
use strowger_model::operations::job::{Job, JobKind, JobState, JobStatus, QueueId};
use strowger_model::ports::{Rows, Table};
use strowger_model::quality::store::reviews_of;
use strowger_model::quality::{Contact, ReviewRow, ReviewState};
use strowger_model::site::SummarySpec;
use strowger_model::transcript::TranscriptRow;
use strowger_model::transcript::summary::{SummaryChange, SummaryRow};
use strowger_state::quality::summaries::{call_endpoint, call_recording, conversation_endpoint};

use crate::Engine;

impl Engine {
    fn summary_endpoint(&self, rows: &dyn Rows, contact: Contact) -> Option<(&String, &SummarySpec)> {
        let site = &self.first_site().filter(|row| !row.site.summaries.is_empty())?.site;
        match contact {
            Contact::Call(id) => {
                let recording = call_recording(rows, id)?;
                let is_transcribed =
                    TranscriptRow::read(rows, recording.id).is_some_and(|row| !row.utterances.is_empty());
                call_endpoint(site, &recording).filter(|_| is_transcribed)
            }
            Contact::Conversation(id) => conversation_endpoint(site, &self.load_conversation(rows, id)?),
            Contact::Training(_) => None,
        }
    }

    fn queue_summary_job(&mut self, rows: &mut dyn Rows, endpoint: &str, job: Job) {
        let queue = QueueId::new(JobKind::Summary, endpoint);
        let row = self.job_row(rows, &queue, JobStatus::new(job, JobState::Pending, ""));
        self.enqueue_detached_job(rows, &queue, row);
    }

    /// Queues the summary of a transcribed call or a closed conversation.
    pub(crate) fn queue_summary(&mut self, rows: &mut dyn Rows, contact: Contact) {
        let Some(endpoint) = self.summary_endpoint(rows, contact).map(|(name, _)| name.clone()) else { return };
        match SummaryRow::read(&*rows, contact.number()).filter(|row| row.corrected_by.is_some()) {
            Some(row) => {
                let row = SummaryRow { is_outdated: matches!(contact, Contact::Conversation(_)), ..row };
                self.writer(rows).put(Table::Summary, &contact.number().to_be_bytes(), &row);
            }
            None => self.queue_summary_job(rows, &endpoint, Job::new(contact, contact)),
        }
    }

    /// Queues the draft of a new review. A calibration gets none, since its reviewers must score independently.
    pub(crate) fn queue_review_draft(&mut self, rows: &mut dyn Rows, review: &ReviewRow) {
        let endpoint = self.summary_endpoint(rows, review.work.contact);
        if let Some((endpoint, _)) =
            endpoint.filter(|(_, spec)| spec.draft_reviews && review.state == ReviewState::Pending)
        {
            self.queue_summary_job(rows, &endpoint.clone(), Job::new(review.id, review.work.contact));
        }
    }

    /// Queues the drafts of the reviews that were opened before their call had a transcript, as sampled ones are.
    pub(crate) fn queue_deferred_review_drafts(&mut self, rows: &mut dyn Rows, contact: Contact) {
        if self.summary_endpoint(rows, contact).is_some() {
            for review in reviews_of(&*rows, contact) {
                self.queue_review_draft(rows, &review);
            }
        }
    }

    pub(crate) fn change_summary(
        &mut self,
        rows: &mut dyn Rows,
        contact: Contact,
        change: SummaryChange,
    ) -> Result<Reply, Rejection> {
        let missing = || Rejection::NotFound(format!("summary of {contact}"));
        // The source may have been erased while the job ran.
        let recording = match contact {
            Contact::Call(id) => Some(call_recording(&*rows, id).ok_or_else(missing)?.id),
            Contact::Conversation(id) => self.load_conversation(rows, id).map(|_| None).ok_or_else(missing)?,
            Contact::Training(_) => return Err(missing()),
        };
        let mut row = SummaryRow::read(&*rows, contact.number()).unwrap_or(SummaryRow {
            contact,
            recording,
            text: String::new(),
            outcome: None,
            model: String::new(),
            corrected_by: None,
            is_outdated: false,
            drafts: BTreeMap::new(),
        });
        let is_draft = matches!(change, SummaryChange::Drafted { .. });
        match change {
            SummaryChange::Generated { endpoint, model, text, outcome } => {
                self.end_summary_job(rows, &endpoint, &contact.to_string())?;
                if row.corrected_by.is_none() {
                    (row.model, row.text, row.outcome) = (model, text, outcome);
                }
            }
            SummaryChange::Drafted { endpoint, model, review, ratings } => {
                self.end_summary_job(rows, &endpoint, &review.to_string())?;
                row.drafts.insert(review, ratings);
                if row.model.is_empty() {
                    row.model = model;
                }
            }
            SummaryChange::Corrected { .. } if row.text.is_empty() => return Err(missing()),
            SummaryChange::Corrected { by, text } => {
                (row.corrected_by, row.text, row.is_outdated) = (Some(by), text, false)
            }
        }
        self.writer(rows).put(Table::Summary, &contact.number().to_be_bytes(), &row);
        if !is_draft {
            self.event("summary.updated", contact, []);
        }
        Ok(Reply::Done)
    }

    /// Only the first result of a job is accepted.
    fn end_summary_job(&mut self, rows: &mut dyn Rows, endpoint: &str, item: &str) -> Result<(), Rejection> {
        let queue = QueueId::new(JobKind::Summary, endpoint);
        queue.row(&*rows, item).filter(|row| !row.is_final()).ok_or(Rejection::Stale)?;
        self.delete_job(rows, &queue, item);
        Ok(())
    }
}
