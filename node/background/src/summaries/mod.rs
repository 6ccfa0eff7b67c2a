//! Summaries and draft reviews from OpenAI-compatible endpoints, with one job queue per endpoint, run by the leader.
//!
//! The model gets masked text and no tools. Its response is parsed against a schema, and stored as text.

mod dialogue;
mod prompts;

use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;
use strowger_model::command::{Command, Reply};
use strowger_model::quality::store::read_review;
use strowger_model::quality::{Contact, ReviewState};
use strowger_model::site::{Site, SummarySpec};
use strowger_model::transcript::summary::SummaryChange;
use strowger_service::NodeContext;

use self::dialogue::{Dialogue, Source};
use crate::delivery::model_client::{ModelClient, REQUEST_TIMEOUT};
use crate::jobs::{Attempt, Batch, Failure, Fetch, Job, JobKind, Outcome, Queue, Spec, Verdict};

/// How often the draft of a review checks whether its call has been transcribed.
const TRANSCRIPT_POLL: Duration = Duration::from_secs(15);

/// Runs the jobs while this node leads.
pub async fn run(context: Arc<NodeContext>) {
    let endpoints = |context: &NodeContext| Vec::from_iter(context.site().unwrap_or_default().summaries.clone());
    crate::jobs::run_on_leader(context, endpoints, |context, (name, spec)| SummaryQueue { context, name, spec }).await;
}

struct SummaryQueue {
    context: Arc<NodeContext>,
    name: String,
    spec: SummarySpec,
}

impl Queue for SummaryQueue {
    fn spec(&self) -> Spec {
        let (alarm, remedy) = (format!("summary {}", self.name), "check the server and [[summary]] in the site file");
        Spec {
            concurrency: self.spec.concurrency as usize,
            timeout: 2 * REQUEST_TIMEOUT,
            ..Spec::new(JobKind::Summary, &self.name, alarm, remedy)
        }
    }

    /// Every job has a row, which the runner loads itself.
    async fn fetch(&self, _: Fetch<'_>) -> Result<Batch, Failure> {
        Ok(Batch::default())
    }

    async fn run(&self, job: &Job, attempt: &Attempt) -> Result<Outcome, Failure> {
        let (site, rows) = (self.context.site().unwrap_or_default(), self.context.cluster.rows());
        let contact = job.entity.parse().map(Contact::Call).or_else(|_| job.entity.parse().map(Contact::Conversation));
        let contact = contact.map_err(|_| Failure::permanent("the job names no contact"))?;
        let review = match job.item.parse().ok().map(|id| read_review(&*rows, id)) {
            Some(Some(review)) if review.state == ReviewState::Pending => Some(review),
            Some(_) => return Ok(Outcome::Obsolete),
            None => None,
        };
        let dialogue = match self.dialogue(&site, contact).await? {
            Source::Ready(dialogue) => dialogue,
            Source::Transcribing => return Ok(Outcome::Postponed(TRANSCRIPT_POLL)),
            Source::Gone => return Ok(Outcome::Obsolete),
        };
        let (endpoint, model) = (self.name.clone(), self.spec.model.clone());
        let change = if let Some(review) = review {
            let response = self.complete(&site, prompts::review(&self.spec, &dialogue, &review.form)).await?;
            let ratings = prompts::parse_review(&response, &dialogue, &review.form).map_err(Failure::unclassified)?;
            SummaryChange::Drafted { endpoint, model, review: review.id, ratings }
        } else {
            let response = self.complete(&site, prompts::summary(&self.spec, &dialogue)).await?;
            let (text, outcome) = prompts::parse_summary(&response, &dialogue).map_err(Failure::unclassified)?;
            SummaryChange::Generated { endpoint, model, text, outcome }
        };
        match self.dialogue(&site, contact).await? {
            Source::Ready(current) if current.text == dialogue.text => {}
            // A reopened conversation was closed again, or an erasure has changed the text.
            Source::Ready(_) | Source::Transcribing => return Ok(Outcome::Postponed(Duration::ZERO)),
            // The summary of an erased contact must not enter the Raft log.
            Source::Gone => return Ok(Outcome::Obsolete),
        }
        Ok(match attempt.complete(&Command::Summary(contact, change)).await {
            Reply::Refused(_) => Outcome::Obsolete,
            _ => Outcome::Delivered,
        })
    }

    async fn settle(&self, _: &Job, _: &Verdict) -> bool {
        true
    }
}

impl SummaryQueue {
    async fn dialogue(&self, site: &Arc<Site>, contact: Contact) -> Result<Source, Failure> {
        let (rows, site, name) = (self.context.cluster.rows(), Arc::clone(site), self.name.clone());
        blocking(move || Dialogue::read(&*rows, &site, &name, contact)).await
    }

    /// The content of the model's response.
    async fn complete(&self, site: &Site, request: Value) -> Result<String, Failure> {
        let Self { context, name, spec } = self;
        let (trust, secret) =
            ((spec.ca_certs.as_deref(), spec.allow_private), spec.has_secret.then(|| SummarySpec::secret(name)));
        let client =
            ModelClient::new(context, site, format!("summary:{name}"), trust, secret).map_err(Failure::provider)?;
        let (url, body) = (spec.url.clone(), request.to_string());
        blocking(move || client.post(&url, ("application/json", body.as_bytes()), "/choices/0/message/content")).await?
    }
}

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, Failure> {
    tokio::task::spawn_blocking(work).await.map_err(|error| Failure::unclassified(error.to_string()))
}
