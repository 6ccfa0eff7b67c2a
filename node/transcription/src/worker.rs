//! The leader works through each endpoint's queue. A job stays queued until its result is committed, so a
//! successor repeats at most the recordings that were in progress.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use strowger_core::ids::RecordingId;
use strowger_core::ports::Table;
use strowger_core::recording::RecordingRow;
use strowger_core::site::{Site, TranscriptionSpec};
use strowger_core::state::State;
use strowger_core::state::command::Command;
use strowger_core::transcript::{TranscriptChange, TranscriptRow, Utterance, queue_prefix};
use strowger_platform::alarms::Severity;
use strowger_platform::fault::code;
use strowger_service::NodeContext;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::endpoint::{Endpoint, Failure};
use crate::{job, limits};

type Endpoints = BTreeMap<String, TranscriptionSpec>;

/// Runs one worker for each endpoint, and restarts them when the endpoints change.
pub async fn run(context: Arc<NodeContext>) {
    loop {
        context
            .until_configured(|site| !site.transcription.is_empty())
            .await;
        let configured = endpoints(&context.state.read())
            .cloned()
            .unwrap_or_default();
        let mut workers = Vec::new();
        for name in configured.keys() {
            let worker = Worker {
                context: Arc::clone(&context),
                name: name.clone(),
                retries: BTreeMap::new(),
                completed: 0,
                failures: 0,
            };
            workers.push(worker.run());
        }
        tokio::select! {
            _ = join_all(workers) => {}
            () = context.until(|state| endpoints(state) != Some(&configured)) => {}
        }
        for name in configured.keys() {
            context.conditions.clear(code::TRANSCRIPTION, name);
        }
    }
}

fn endpoints(state: &State) -> Option<&Endpoints> {
    Some(&state.sites.values().next()?.site.transcription)
}

fn leads(context: &NodeContext) -> bool {
    context.cluster.is_caught_up_leader() && context.cluster.lease_valid()
}

fn backoff(failures: u32) -> Duration {
    limits::PASS_INTERVAL
        .saturating_mul(2u32.saturating_pow(failures))
        .min(limits::BACKOFF_MAX)
}

/// What a job keeps between attempts.
#[derive(Default)]
struct Retry {
    done: Vec<Utterance>,
    failures: u32,
    not_before: Option<Instant>,
    rejections: u32,
    /// The worker's count of completed jobs at the last rejection.
    completed: u64,
}

type Outcome = (RecordingId, Retry, Result<(), Failure>);

struct Worker {
    context: Arc<NodeContext>,
    name: String,
    retries: BTreeMap<RecordingId, Retry>,
    /// Jobs for which the endpoint answered every request.
    completed: u64,
    /// The endpoint's consecutive failures.
    failures: u32,
}

impl Worker {
    async fn run(mut self) {
        loop {
            sleep(limits::PASS_INTERVAL).await;
            self.pass().await;
            let (rows, is_leader) = (self.context.cluster.rows(), leads(&self.context));
            self.retries.retain(|id, _| {
                is_leader
                    && TranscriptRow::read(&*rows, *id)
                        .is_some_and(|row| row.pending_at.as_ref() == Some(&self.name))
            });
            if self.retries.is_empty() {
                self.context
                    .conditions
                    .clear(code::TRANSCRIPTION, &self.name);
            }
        }
    }

    /// Attempts each due job once, oldest first.
    async fn pass(&mut self) {
        let (prefix, mut after) = (queue_prefix(&self.name), None::<Vec<u8>>);
        let (mut running, started) = (JoinSet::new(), Instant::now());
        while leads(&self.context) {
            let next = self
                .context
                .cluster
                .rows()
                .scan(Table::TranscriptQueue, &prefix, after.as_deref(), 1)
                .pop();
            let Some((key, _)) = next else { break };
            let due = self.due(&key);
            after = Some(key);
            tokio::task::yield_now().await;
            let Some((recording, site)) = due else {
                continue;
            };
            let concurrency = site
                .transcription
                .get(&self.name)
                .map_or(1, |spec| spec.concurrency as usize);
            let mut retry = self.retries.remove(&recording.id).unwrap_or_default();
            let (context, name) = (Arc::clone(&self.context), self.name.clone());
            running.spawn(async move {
                let result = attempt(&context, site, &name, &recording, &mut retry.done).await;
                (recording.id, retry, result)
            });
            self.drain(&mut running, concurrency).await;
            if self.retries.is_empty() && started.elapsed() > limits::BACKLOG_ALARM {
                self.alarm("recordings arrive faster than they are transcribed");
            }
        }
        self.drain(&mut running, 1).await;
    }

    fn due(&self, key: &[u8]) -> Option<(RecordingRow, Arc<Site>)> {
        let id = RecordingId(u64::from_be_bytes(*key.last_chunk()?));
        let recording = self.context.recordings().row(id)?;
        let is_settled =
            self.context.now().since(recording.ended_at?) >= limits::RECORDING_SETTLED_MS;
        let waits = self
            .retries
            .get(&id)
            .is_some_and(|retry| retry.not_before > Some(Instant::now()));
        let site = self.context.state.read().site(&recording.tenant).cloned()?;
        (is_settled && !waits).then_some((recording, site))
    }

    /// Waits until fewer than `limit` jobs are running.
    async fn drain(&mut self, running: &mut JoinSet<Outcome>, limit: usize) {
        while running.len() >= limit
            && let Some(outcome) = running.join_next().await
        {
            match outcome {
                Ok((_, retry, Ok(()))) if retry.done.is_empty() => {}
                Ok((_, _, Ok(()))) => (self.completed, self.failures) = (self.completed + 1, 0),
                Ok((id, retry, Err(failure))) => self.failed(id, retry, failure).await,
                Err(why) => tracing::error!(%why, "transcription job panicked"),
            }
        }
    }

    async fn failed(&mut self, id: RecordingId, mut retry: Retry, failure: Failure) {
        if self.context.recordings().row(id).is_none() {
            return;
        }
        let (Failure::Endpoint(reason) | Failure::Rejected(reason) | Failure::Cluster(reason)) =
            &failure;
        self.alarm(&format!("{reason} ({id})"));
        // A wrong model name rejects every job, and must not fail any.
        if matches!(failure, Failure::Rejected(_)) && retry.completed != self.completed {
            (retry.rejections, retry.completed) = (retry.rejections + 1, self.completed);
        }
        if retry.rejections >= limits::REJECTIONS
            && commit(&self.context, id, TranscriptChange::Failed(reason.clone()))
                .await
                .is_ok()
        {
            return;
        }
        retry.not_before = Some(Instant::now() + backoff(retry.failures));
        retry.failures = retry.failures.saturating_add(1);
        if self.retries.len() < limits::RETRIES_TRACKED {
            self.retries.insert(id, retry);
        }
        if !matches!(failure, Failure::Cluster(_)) {
            sleep(backoff(self.failures)).await;
            self.failures = self.failures.saturating_add(1);
        }
    }

    fn alarm(&self, reason: &str) {
        let what = format!("transcription {}: {reason}", self.name);
        let next =
            "check the engine and [[transcription]] in the site file; recordings stay queued";
        self.context.conditions.raise(
            code::TRANSCRIPTION,
            &self.name,
            Severity::Warning,
            what,
            next,
        );
    }
}

async fn attempt(
    context: &NodeContext,
    site: Arc<Site>,
    name: &str,
    recording: &RecordingRow,
    done: &mut Vec<Utterance>,
) -> Result<(), Failure> {
    let by_client = context.state.read().has_level(3);
    let change = if site
        .transcription_for(recording, by_client)
        .is_some_and(|current| current == name)
    {
        let endpoint = Endpoint::new(context, &site, name).map_err(Failure::Endpoint)?;
        job::transcribe(context, site, &endpoint, recording, done).await?
    } else {
        TranscriptChange::Failed(format!("transcription {name} no longer covers this call"))
    };
    commit(context, recording.id, change).await
}

async fn commit(
    context: &NodeContext,
    id: RecordingId,
    change: TranscriptChange,
) -> Result<(), Failure> {
    // The words of somebody who was erased meanwhile must not enter the log.
    if context.recordings().row(id).is_none() {
        return Ok(());
    }
    let command = Command::Transcript(id, change);
    let reply = context
        .commands
        .propose(&command, limits::COMMIT_DEADLINE)
        .await;
    reply
        .map(drop)
        .map_err(|why| Failure::Cluster(format!("cannot store the transcript: {why}")))
}
