//! Transcription jobs, with one queue per endpoint, run by the leader. A recording stays queued until its transcript is
//! committed, so a new leader repeats only the recordings that were in progress.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use strowger_model::command::Command;
use strowger_model::ids::RecordingId;
use strowger_model::ports::Table;
use strowger_model::recording::RecordingRow;
use strowger_model::scan::scan_all;
use strowger_model::site::{Site, TranscriptionSpec};
use strowger_model::transcript::{TranscriptChange, TranscriptRow, Utterance, queue_prefix};
use strowger_platform::operator_error::code;
use strowger_service::NodeContext;

use crate::jobs::{Attempt, Batch, Failure, Fetch, Job, JobKind, Outcome, Queue, Spec, Verdict, commit};
use crate::transcription::endpoint::Endpoint;
use crate::transcription::job::transcribe;
use crate::transcription::limits;

const REMEDY: &str = "check the engine and [[transcription]] in the site file";

/// Transcribes queued recordings while this node leads.
pub async fn run(context: Arc<NodeContext>) {
    let open_queue = |context, (name, spec): (String, TranscriptionSpec)| TranscriptionQueue {
        context,
        name,
        concurrency: spec.concurrency as usize,
        partial: Mutex::default(),
        busy_since: Mutex::default(),
    };
    crate::jobs::run_on_leader(context, endpoints, open_queue).await;
}

fn endpoints(context: &NodeContext) -> Vec<(String, TranscriptionSpec)> {
    let state = context.state.read();
    state.sites.values().flat_map(|row| row.site.transcription.clone()).collect()
}

/// The utterances that earlier attempts of a job have transcribed.
type PartialResult = Arc<tokio::sync::Mutex<Vec<Utterance>>>;

struct TranscriptionQueue {
    context: Arc<NodeContext>,
    name: String,
    concurrency: usize,
    partial: Mutex<BTreeMap<String, PartialResult>>,
    /// When the queue last became non-empty.
    busy_since: Mutex<Option<Instant>>,
}

impl Queue for TranscriptionQueue {
    fn spec(&self) -> Spec {
        let alarm = format!("transcription {}", self.name);
        Spec {
            concurrency: self.concurrency,
            // Allow extra time, because the whole recording is scanned for speech before the first request.
            timeout: 2 * limits::REQUEST_TIMEOUT,
            ..Spec::new(JobKind::Transcription, &self.name, alarm, REMEDY)
        }
    }

    async fn fetch(&self, fetch: Fetch<'_>) -> Result<Batch, Failure> {
        let rows = self.context.cluster.rows();
        let mut ids = scan_all(&*rows, Table::TranscriptQueue, queue_prefix(&self.name), None)
            .filter_map(|(key, _)| Some(RecordingId(u64::from_be_bytes(*key.last_chunk()?))))
            .peekable();
        if ids.peek().is_none() {
            self.clear_backlog();
        }
        Ok(fetch.batch(ids.map(|id| Job::new(id, id))))
    }

    async fn run(&self, job: &Job, attempt: &Attempt) -> Result<Outcome, Failure> {
        let Some(recording) = self.pending_recording(job) else {
            return Ok(Outcome::Obsolete);
        };
        // The clock may have stepped back.
        let age_ms = recording.ended_at.map_or(0, |end| self.context.now().distance(end));
        if let Some(wait_ms) = limits::RECORDING_SETTLED_MS.checked_sub(age_ms) {
            return Ok(Outcome::Postponed(Duration::from_millis(wait_ms)));
        }
        let site = self.site(&recording)?;
        let endpoint = Endpoint::new(&self.context, &site, &self.name).map_err(Failure::provider)?;
        let partial = Arc::clone(self.partial.lock().entry(job.item.clone()).or_default());
        let mut transcribed = partial.lock().await;
        let change = transcribe(&self.context, site, &endpoint, &recording, &mut transcribed, attempt).await;
        // The recording may have been erased meanwhile, and its transcript must then not enter the Raft log.
        if self.pending_recording(job).is_none() {
            return Ok(Outcome::Obsolete);
        }
        if !commit(&self.context, &Command::Transcript(recording.id, change?)).await {
            return Err(Failure::temporary("cannot commit the transcript"));
        }
        self.check_backlog();
        // A silent recording is not reported as delivered, because it does not prove that the engine works.
        Ok(match transcribed.iter().all(|utterance| utterance.text.is_empty()) {
            true => Outcome::Obsolete,
            false => Outcome::Delivered,
        })
    }

    async fn settle(&self, job: &Job, verdict: &Verdict) -> bool {
        self.partial.lock().remove(&job.item);
        let (Verdict::Failed(reason) | Verdict::Unknown(reason), Some(recording)) =
            (verdict, self.pending_recording(job))
        else {
            return true;
        };
        let failed = TranscriptChange::Failed(reason.clone());
        commit(&self.context, &Command::Transcript(recording.id, failed)).await
    }
}

impl TranscriptionQueue {
    /// The job's recording, while it is in this queue.
    fn pending_recording(&self, job: &Job) -> Option<RecordingRow> {
        let id = job.item.parse().ok()?;
        let endpoint = TranscriptRow::read(&*self.context.cluster.rows(), id)?.pending_at?;
        self.context.recordings().row(id).filter(|_| endpoint == self.name)
    }

    /// The site, if it still sends the recording to this endpoint.
    fn site(&self, recording: &RecordingRow) -> Result<Arc<Site>, Failure> {
        let (state, name) = (self.context.state.read(), &self.name);
        match state.site(&recording.tenant) {
            Some(site) if site.transcription_for(recording, state.has_level(3)) == Some(name) => Ok(Arc::clone(site)),
            Some(site) if site.transcription.contains_key(name) => {
                Err(Failure::permanent(format!("transcription {name} no longer covers this call")))
            }
            Some(_) | None => Err(Failure::provider("it is no longer configured")),
        }
    }

    fn check_backlog(&self) {
        if self.busy_since.lock().get_or_insert_with(Instant::now).elapsed() > limits::BACKLOG_ALARM {
            let what = format!("transcription {}: recordings arrive faster than they are transcribed", self.name);
            self.context.alarms.warning(code::TRANSCRIPTION, self.backlog_key(), what, REMEDY);
        }
    }

    fn clear_backlog(&self) {
        if self.busy_since.lock().take().is_some() {
            self.context.alarms.clear(code::TRANSCRIPTION, &self.backlog_key());
        }
    }

    fn backlog_key(&self) -> String {
        format!("{} backlog", self.name)
    }
}

impl Drop for TranscriptionQueue {
    fn drop(&mut self) {
        self.clear_backlog();
    }
}
