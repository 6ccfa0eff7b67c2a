//! Drives one queue: fetches jobs into the window, runs them as tasks, and maintains the alarm.

use std::sync::Arc;
use std::time::Duration;

use strowger_model::operations::job::JobState;
use strowger_platform::alarms::Severity;
use strowger_service::NodeContext;
use strowger_service::view::operations::jobs::{PAUSED, alarm_code};
use strowger_supervisor::task;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout};
use tokio_util::task::AbortOnDropHandle;

use crate::jobs::attempt::wait_stored;
use crate::jobs::policy::{Policy, Report};
use crate::jobs::window::Window;
use crate::jobs::{Attempt, Failure, Fetch, Job, JobKind, Outcome, Queue, Spec, Verdict, limits, metrics};

/// Runs a queue on this node. Dropping the future aborts its attempts and clears its alarm.
pub async fn run<Q: Queue>(context: Arc<NodeContext>, queue: Arc<Q>) {
    Runner::run(context, queue, false).await;
}

/// Runs a queue for each target while this node leads, and restarts it when the target changes.
pub async fn run_on_leader<T: Clone + PartialEq + Send + Sync + 'static, Q: Queue>(
    context: Arc<NodeContext>,
    targets: impl Fn(&NodeContext) -> Vec<T>,
    open: impl Fn(Arc<NodeContext>, T) -> Q + Clone + Send + Sync + 'static,
) {
    let desired = || {
        if context.cluster.is_caught_up_leader() { targets(&context) } else { Vec::new() }
    };
    let mut running: Vec<(T, AbortOnDropHandle<()>)> = Vec::new();
    loop {
        let current = desired();
        // The old runner must have cleared its alarm before its successor raises it.
        for (_, task) in running.extract_if(.., |(target, _)| !current.contains(target)).collect::<Vec<_>>() {
            task.abort();
            let _ = task.await;
        }
        for target in &current {
            if running.iter().any(|(running_target, _)| running_target == target) {
                continue;
            }
            let (context, open, task_target) = (Arc::clone(&context), open.clone(), target.clone());
            let id = open(Arc::clone(&context), task_target.clone()).spec().id;
            let start = move |context: Arc<NodeContext>| {
                Runner::run(Arc::clone(&context), Arc::new(open(context, task_target.clone())), true)
            };
            let kind = id.kind.as_str();
            let task = strowger_supervisor::run(format!("{kind}:{}", id.target), move || {
                Arc::clone(&context).run_job(kind, start.clone())
            });
            running.push((target.clone(), AbortOnDropHandle::new(task::spawn(task))));
        }
        context.cluster.wait_until(|| desired() != current).await;
    }
}

enum Step {
    Attempted(Attempt, Report),
    /// The verdict is committed. Holds the job, the time of its next attempt, and the error if the next job in its
    /// partition should be tried first.
    Settled(Job, Option<Duration>, Option<String>),
}

struct Runner<Q> {
    context: Arc<NodeContext>,
    queue: Arc<Q>,
    spec: Arc<Spec>,
    epoch: Instant,
    policy: Policy,
    window: Window,
    tasks: JoinSet<Step>,
    progress: mpsc::UnboundedSender<(String, Duration)>,
    /// The site version and the summary's `probe_index`, as last seen.
    probed: (u64, u64),
    /// The summary's `queued_index`, once all open rows are in the window.
    loaded: Option<u64>,
    has_fetch_failed: bool,
}

impl<Q: Queue> Runner<Q> {
    async fn run(context: Arc<NodeContext>, queue: Arc<Q>, needs_leader: bool) {
        let (spec, (progress, mut progressed)) = (Arc::new(queue.spec()), mpsc::unbounded_channel());
        let (mut applied, epoch) = (context.cluster.applied(), Instant::now());
        let mut runner = Self {
            window: Window::new(spec.concurrency, spec.is_totally_ordered),
            context,
            queue,
            spec,
            epoch,
            policy: Policy::default(),
            tasks: JoinSet::new(),
            progress,
            probed: (0, 0),
            loaded: None,
            has_fetch_failed: false,
        };
        loop {
            applied.mark_unchanged();
            let cluster = &runner.context.cluster;
            let deadline = if cluster.lease_valid() && (!needs_leader || cluster.is_caught_up_leader()) {
                runner.advance().await
            } else {
                Some(epoch.elapsed() + limits::CLUSTER_RETRY)
            };
            runner.publish();
            let debounced = Instant::now() + runner.spec.debounce;
            let log_advanced = async {
                applied.changed().await.ok()?;
                sleep_until(debounced).await;
                Some(())
            };
            tokio::select! {
                biased;
                Some((item, started)) = progressed.recv() => runner.policy.on_success(&item, started),
                Some(step) = runner.tasks.join_next() => match step.map_err(tokio::task::JoinError::try_into_panic) {
                    Ok(step) => runner.handle(step),
                    Err(Ok(panic)) => std::panic::resume_unwind(panic),
                    Err(Err(_)) => return,
                },
                Some(()) = log_advanced => {}
                () = sleep_until(epoch + deadline.unwrap_or_default()), if deadline.is_some() => {}
            }
        }
    }

    /// Starts what is due, and returns the next deadline.
    async fn advance(&mut self) -> Option<Duration> {
        let (version, (probe_index, queued_index)) = {
            let state = self.context.state.read();
            let summary = state.job_queues.get(&self.spec.id);
            (
                state.sites.values().map(|row| row.version).sum::<u64>(),
                summary.map_or((0, 0), |row| (row.probe_index, row.queued_index)),
            )
        };
        if version != self.probed.0 || probe_index > self.probed.1 {
            self.probed = (version, probe_index);
            self.policy.probe_now();
            self.window.clear_delays();
        }
        wait_stored(&self.context).await;
        let before = self.epoch.elapsed();
        let next_fetch_in = self.refill(before, queued_index).await;
        let (now, probe_at) = (self.epoch.elapsed(), self.policy.probe_at());
        for job in self.window.start(now, probe_at) {
            self.start(job);
        }
        [
            next_fetch_in.and_then(|delay| now.checked_add(delay)),
            self.window.next_due(now),
            probe_at.filter(|due| *due > before),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    /// Fetches more jobs into the window, and returns the delay that the source requests before the next fetch.
    async fn refill(&mut self, now: Duration, queued_index: u64) -> Option<Duration> {
        let (slots, is_outbox) = (self.window.free_slots(now, self.policy.probe_at()), self.spec.is_outbox());
        if self.spare_capacity() < limits::REFILL || slots == 0 && (is_outbox || self.has_fetch_failed) {
            return None;
        }
        if self.loaded != Some(queued_index) {
            self.load_rows(now)?;
            self.loaded = Some(queued_index);
        }
        let fetch = Fetch { limit: if is_outbox { slots } else { self.spare_capacity() }, window: &self.window };
        let result = timeout(self.spec.timeout, self.queue.fetch(fetch))
            .await
            .unwrap_or_else(|_| Err(Failure::provider("timed out")));
        let had_failed = std::mem::replace(&mut self.has_fetch_failed, result.is_err());
        let batch = result.map_err(|failure| self.policy.trip(now, self.epoch.elapsed(), &failure)).ok()?;
        for job in batch.jobs {
            self.window.admit(job, Duration::ZERO);
        }
        // Without pending work, no probe could clear the alarm.
        let is_idle = batch.next_fetch_in.is_none_or(|delay| delay > limits::PROBE_BACKOFF.delay(u32::MAX));
        if self.window.len() == 0 && (!is_outbox || had_failed || is_idle) {
            return self.policy.try_close(now).into_iter().chain(batch.next_fetch_in).min();
        }
        batch.next_fetch_in
    }

    /// Loads the open job rows; `None` if they fill the window.
    fn load_rows(&mut self, now: Duration) -> Option<()> {
        let (rows, wall_time) = (self.context.cluster.rows(), self.context.now());
        for row in self.spec.id.rows(&*rows, true) {
            let wait_ms = row.status.wait_ms.saturating_sub(wall_time.since(row.updated_at));
            self.window.admit(row.status.job, now + Duration::from_millis(wait_ms));
            if self.spare_capacity() == 0 {
                return None;
            }
        }
        Some(())
    }

    fn spare_capacity(&self) -> usize {
        limits::WINDOW.saturating_sub(self.window.len())
    }

    fn start(&mut self, job: Job) {
        let attempt = Attempt::new(&self.context, &self.spec, job.clone());
        if let Some(verdict) = attempt.stored_verdict() {
            self.window.finish_trial(&job.item, false);
            return self.settle(attempt, verdict, None);
        }
        let (queue, progress, started) = (Arc::clone(&self.queue), self.progress.clone(), self.epoch.elapsed());
        self.tasks.spawn(async move {
            let result = attempt.run(&*queue, || drop(progress.send((job.item.clone(), started)))).await;
            let is_claimed = attempt.is_claimed();
            Step::Attempted(attempt, Report { job, started, is_claimed, result })
        });
    }

    fn handle(&mut self, step: Step) {
        match step {
            Step::Attempted(attempt, report) => {
                let verdict = self.policy.decide(&report, self.epoch.elapsed(), rand::random());
                metrics::count(&self.spec.id, &report.result);
                if let Err(failure) = &report.result {
                    tracing::debug!(queue = %self.spec.id, error = failure.redacted(), "job attempt failed");
                }
                for (head, verdict) in
                    self.window.finish_trial(&report.job.item, report.result == Ok(Outcome::Delivered))
                {
                    self.settle(Attempt::new(&self.context, &self.spec, head), verdict, None);
                }
                self.settle(attempt, verdict, self.policy.unattributed_error(&report));
            }
            Step::Settled(job, due, unattributed_error) => {
                let item = job.item.clone();
                // An operator may have retried the job while it was still in the window, so reload the job rows.
                if due.is_none()
                    && job.attempts > 0
                    && let Some(row) = self.spec.id.row(&*self.context.cluster.rows(), &item)
                    && row.status.state == JobState::Pending
                {
                    self.loaded = None;
                }
                self.window.release(job, due);
                if let Some(next) = unattributed_error.and_then(|error| self.window.overtake(&item, error)) {
                    self.start(next);
                }
            }
        }
    }

    fn settle(&mut self, mut attempt: Attempt, verdict: Verdict, unattributed_error: Option<String>) {
        let has_dead_letters = self.context.state.read().has_level(3)
            || matches!(
                self.spec.id.kind,
                JobKind::Webhook | JobKind::Crm | JobKind::Transcription | JobKind::Summary | JobKind::Message
            );
        let verdict = match verdict {
            Verdict::Failed(error) if !has_dead_letters => {
                self.policy.raise_alarm(&error);
                Verdict::Retry { after: limits::RETRY_BACKOFF.delay(u32::MAX), error, counts_as_attempt: false }
            }
            verdict => verdict,
        };
        let (due, counts_as_attempt) = match verdict {
            Verdict::Retry { after, counts_as_attempt, .. } => {
                ((!self.spec.is_outbox()).then(|| self.epoch.elapsed() + after), counts_as_attempt)
            }
            Verdict::Done => (None, false),
            Verdict::Failed(_) | Verdict::Unknown(_) => (None, true),
        };
        attempt.job.attempts += u32::from(counts_as_attempt);
        let queue = Arc::clone(&self.queue);
        self.tasks.spawn(async move {
            attempt.settle(&*queue, &verdict).await;
            Step::Settled(attempt.job, due, unattributed_error)
        });
    }
}

impl<Q> Runner<Q> {
    fn publish(&self) {
        let (spec, is_open) = (&self.spec, self.policy.probe_at().is_some());
        metrics::update(&spec.id, |queue| (queue.pending, queue.is_open) = (self.window.len() as u64, is_open));
        let (alarms, code) = (&self.context.alarms, alarm_code(spec.id.kind));
        let Some(error) = self.policy.alarm() else {
            return alarms.clear(code, &spec.alarm_key);
        };
        let severity = if spec.is_outbox() { Severity::Critical } else { Severity::Warning };
        let next = format!("{}{}", if is_open { PAUSED } else { "" }, spec.remedy);
        alarms.raise(code, &spec.alarm_key, severity, format!("{}: {error}", spec.alarm), next);
    }
}

impl<Q> Drop for Runner<Q> {
    fn drop(&mut self) {
        self.policy.close();
        self.window = Window::default();
        self.publish();
    }
}
