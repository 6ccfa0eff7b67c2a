//! The interface that each kind of job implements.

use std::time::Duration;

use strowger_model::operations::job::QueueId;

use crate::jobs::window::Window;
use crate::jobs::{Attempt, Failure, Job, JobKind};

/// The pending work of one target, such as a webhook or an account. It has one circuit breaker.
pub trait Queue: Send + Sync + 'static {
    /// Its settings, which are read once.
    fn spec(&self) -> Spec;

    /// Reads due jobs from their source, oldest first. An error opens the breaker.
    fn fetch(&self, fetch: Fetch<'_>) -> impl Future<Output = Result<Batch, Failure>> + Send;

    /// Makes one attempt, from the current rows. A retried dead letter is no longer pending in its source.
    fn run(&self, job: &Job, attempt: &Attempt) -> impl Future<Output = Result<Outcome, Failure>> + Send;

    /// Records a verdict in the job's source; the runner calls it until it returns true. Only the outbox receives
    /// [`Verdict::Retry`]. Any other verdict removes the job from its source.
    fn settle(&self, job: &Job, verdict: &Verdict) -> impl Future<Output = bool> + Send;
}

#[derive(Clone, Debug)]
pub struct Spec {
    pub id: QueueId,
    pub concurrency: usize,
    /// All jobs share one partition.
    pub is_totally_ordered: bool,
    /// The limit for an attempt, counted from its last progress.
    pub timeout: Duration,
    /// The shortest time between two fetches that log entries trigger.
    pub debounce: Duration,
    /// The alarm's key: the target, optionally followed by a space and a protocol.
    pub alarm_key: String,
    /// The alarm text, to which the provider's error is appended.
    pub alarm: String,
    /// What the operator should check.
    pub remedy: &'static str,
}

impl Spec {
    /// A queue that runs one job at a time.
    pub fn new(kind: JobKind, target: &str, alarm: impl Into<String>, remedy: &'static str) -> Self {
        Self {
            id: QueueId::new(kind, target),
            concurrency: 1,
            is_totally_ordered: false,
            timeout: crate::jobs::limits::ATTEMPT_TIMEOUT,
            debounce: crate::jobs::limits::DEBOUNCE,
            alarm_key: target.to_owned(),
            alarm: alarm.into(),
            remedy,
        }
    }

    /// True for a channel account's outbox. It has its own claims, attempts and dead letters, so the runner holds a
    /// message for one attempt only.
    pub(crate) fn is_outbox(&self) -> bool {
        self.id.kind == JobKind::Message
    }
}

#[derive(Clone, Copy)]
pub struct Fetch<'a> {
    /// Maximum jobs to return. For the outbox, it is the number that can start immediately.
    pub limit: usize,
    pub(crate) window: &'a Window,
}

impl Fetch<'_> {
    /// True for a job that the runner already has. Skip it before applying the limit.
    pub fn contains(&self, item: &str) -> bool {
        self.window.contains(item)
    }

    /// The first of `jobs` that are new to the runner, up to the limit.
    pub fn batch(&self, jobs: impl IntoIterator<Item = Job>) -> Batch {
        let new = jobs.into_iter().filter(|job| !self.contains(&job.item));
        Batch { jobs: new.take(self.limit).collect(), next_fetch_in: None }
    }
}

#[derive(Debug, Default)]
pub struct Batch {
    /// The due jobs.
    pub jobs: Vec<Job>,
    /// The delay until more jobs become due, even if no new log entry arrives.
    pub next_fetch_in: Option<Duration>,
}

/// An attempt without an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The provider accepted the job.
    Delivered,
    /// The provider accepted a probe, but only its delivery receipt can prove a recovery, so the breaker stays open.
    Unconfirmed,
    /// Nothing is left to do, and the provider was not contacted.
    Obsolete,
    /// The job cannot run yet; not an error.
    Postponed(Duration),
}

/// The runner's decision after an attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Delivered or obsolete.
    Done,
    /// It stays queued.
    Retry {
        /// The job's own retry delay; an open breaker may hold it back for longer.
        after: Duration,
        /// Empty if it was postponed.
        error: String,
        counts_as_attempt: bool,
    },
    /// A dead letter, or a job that an operator has discarded.
    Failed(String),
    /// It may have been delivered, and must not be repeated automatically.
    Unknown(String),
}
