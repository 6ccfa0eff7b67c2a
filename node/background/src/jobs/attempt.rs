//! One attempt of a job: its claim, timeout and panics, and the commit of its verdict.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::FutureExt;
use strowger_model::command::{Command, Reply};
use strowger_model::operations::job::{JobChange, JobRow, JobState, JobStatus};
use strowger_service::NodeContext;
use tokio::sync::Notify;
use tokio::time::sleep;

use crate::jobs::{Failure, Job, Outcome, Queue, Spec, Verdict, limits};

/// A running job's handle on the runner.
pub struct Attempt {
    context: Arc<NodeContext>,
    spec: Arc<Spec>,
    pub(crate) job: Job,
    is_claimed: AtomicBool,
    progressed: Notify,
}

impl Attempt {
    /// Reports a partial result that later attempts will reuse. This restarts the attempt's timeout, and counts as a
    /// success for the circuit breaker.
    pub fn progress(&self) {
        self.progressed.notify_one();
    }

    /// Call before a step that the receiver cannot deduplicate. After that, a lost reply or a node failure marks the
    /// job's outcome as unknown.
    ///
    /// # Errors
    /// The claim was not committed, so the step must not be taken.
    pub async fn claim(&self) -> Result<(), Failure> {
        if self.uses_rows() {
            let claim = JobChange::Record(JobStatus::new(self.job.clone(), JobState::Running, ""));
            if propose(&self.context, &Command::Jobs(self.spec.id.clone(), claim)).await != Some(Reply::Done) {
                return Err(Failure::temporary("cannot commit the job's claim"));
            }
        }
        self.is_claimed.store(self.uses_rows() || self.spec.is_outbox(), Ordering::Relaxed);
        Ok(())
    }

    /// Commits the job's result with an idempotent command, retrying during a loss of quorum.
    pub async fn complete(&self, command: &Command) -> Reply {
        loop {
            if let Some(reply) = propose(&self.context, command).await {
                return reply;
            }
            sleep(limits::CLUSTER_RETRY).await;
        }
    }

    pub(crate) fn new(context: &Arc<NodeContext>, spec: &Arc<Spec>, job: Job) -> Self {
        Self {
            context: Arc::clone(context),
            spec: Arc::clone(spec),
            job,
            is_claimed: AtomicBool::new(false),
            progressed: Notify::new(),
        }
    }

    pub(crate) fn is_claimed(&self) -> bool {
        self.is_claimed.load(Ordering::Relaxed)
    }

    /// The verdict from the job's stored row, if the job must not run again.
    pub(crate) fn stored_verdict(&self) -> Option<Verdict> {
        let row = self.row()?;
        if row.status.state == JobState::Running {
            return Some(Verdict::Unknown("its node was interrupted while sending".to_owned()));
        }
        row.is_final().then_some(Verdict::Failed(row.status.error))
    }

    pub(crate) async fn run(&self, queue: &impl Queue, on_progress: impl Fn()) -> Result<Outcome, Failure> {
        let work = self.context.while_available(queue.run(&self.job, self));
        let mut work = Box::pin(AssertUnwindSafe(work).catch_unwind());
        let result = loop {
            tokio::select! {
                result = &mut work => break result,
                () = self.progressed.notified() => on_progress(),
                () = sleep(self.spec.timeout) => return Err(Failure::unknown_outcome("timed out")),
            }
        };
        if self.progressed.notified().now_or_never().is_some() {
            on_progress();
        }
        let error = match result {
            Ok(Ok(result)) => return result,
            Ok(Err(error)) => error.0.what,
            Err(_) => "internal error; see the node's log".to_owned(),
        };
        Err(if self.is_claimed() { Failure::unknown_outcome(error) } else { Failure::unclassified(error) })
    }

    /// Commits a verdict. It keeps retrying during a loss of quorum, since only this node knows the result.
    pub(crate) async fn settle(&self, queue: &impl Queue, verdict: &Verdict) {
        let status = |state, error: &str| JobStatus::new(self.job.clone(), state, error);
        let record = match verdict {
            Verdict::Done => None,
            Verdict::Retry { error, .. } if error.is_empty() && !self.is_claimed() => None,
            Verdict::Retry { after, error, .. } => Some(JobStatus {
                wait_ms: u64::try_from(after.as_millis()).unwrap_or(u64::MAX),
                ..status(JobState::Retrying, error)
            }),
            Verdict::Failed(error) => Some(status(JobState::Failed, error)),
            Verdict::Unknown(error) => Some(status(JobState::Unknown, error)),
        };
        if let Some(status) = record.filter(|_| self.row().is_none_or(|row| !row.is_final())) {
            self.change_row(JobChange::Record(status)).await;
        }
        if self.spec.is_outbox() || !matches!(verdict, Verdict::Retry { .. }) {
            while !queue.settle(&self.job, verdict).await {
                sleep(limits::CLUSTER_RETRY).await;
            }
        }
        if *verdict == Verdict::Done && self.row().is_some() {
            self.change_row(JobChange::Done(self.job.item.clone())).await;
        }
    }

    fn uses_rows(&self) -> bool {
        !self.spec.is_outbox() && self.context.state.read().has_level(3)
    }

    fn row(&self) -> Option<JobRow> {
        self.spec.id.row(&*self.context.cluster.rows(), &self.job.item)
    }

    async fn change_row(&self, change: JobChange) {
        let command = Command::Jobs(self.spec.id.clone(), change);
        while self.uses_rows() && !commit(&self.context, &command).await {
            sleep(limits::CLUSTER_RETRY).await;
        }
    }
}

/// True once a command has been applied, even if it was refused.
pub async fn commit(context: &NodeContext, command: &Command) -> bool {
    propose(context, command).await.is_some()
}

async fn propose(context: &NodeContext, command: &Command) -> Option<Reply> {
    let reply = context.commands.propose(command, limits::COMMIT_DEADLINE).await.ok()?;
    wait_stored(context).await;
    Some(reply)
}

/// Waits for the stored rows to catch up with the in-memory state.
pub(crate) async fn wait_stored(context: &NodeContext) {
    let index = context.state.read().meta.index;
    context.cluster.wait_applied(index).await;
}
