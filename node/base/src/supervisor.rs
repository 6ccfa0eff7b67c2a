//! Supervision of long-lived tasks: one that panics is restarted with backoff, counted, and raises an alarm.
//!
//! A task that returns has finished, and is not restarted. A supervised task must not leave long-lived
//! children behind, because a restart would duplicate them.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use parking_lot::Mutex;
use tokio::sync::{OwnedMutexGuard, oneshot};

use crate::alarms::{Conditions, Severity};
use crate::fault::code;

/// The first restart delay; it doubles with each consecutive panic.
const BACKOFF: Duration = Duration::from_millis(10);
/// Short, because calls wait for some tasks.
const BACKOFF_MAX: Duration = Duration::from_secs(1);
/// A task has recovered after running this long.
const STABLE: Duration = Duration::from_secs(60);
/// Panics without a recovery after which a task counts as down.
const DOWN_AFTER: u32 = 8;

/// The input queue of a task. It outlives a panic, with its remaining messages.
pub type Inbox<R> = OwnedMutexGuard<R>;

#[derive(Default)]
struct Status {
    restarts: u64,
    is_down: bool,
}

/// The supervisor of a node's tasks. Cheap to clone.
#[derive(Clone, Default)]
pub struct Supervisor {
    conditions: Conditions,
    tasks: Arc<Mutex<BTreeMap<String, Status>>>,
}

/// Consecutive panics of one task. Dropping it withdraws the alarm, also when the task is aborted.
struct Failures<'a> {
    supervisor: &'a Supervisor,
    name: &'a str,
    count: u32,
}

impl Failures<'_> {
    /// Records a panic, and returns the restart delay.
    fn add(&mut self) -> Duration {
        let backoff = BACKOFF
            .saturating_mul(2_u32.saturating_pow(self.count))
            .min(BACKOFF_MAX);
        self.count = self.count.saturating_add(1);
        let (name, is_down) = (self.name, self.count >= DOWN_AFTER);
        if let Some(status) = self.supervisor.tasks.lock().get_mut(name) {
            (status.restarts, status.is_down) = (status.restarts + 1, is_down);
        }
        let (severity, what) = match is_down {
            true => (Severity::Critical, format!("task {name} keeps crashing")),
            false => (
                Severity::Warning,
                format!("task {name} crashed and was restarted"),
            ),
        };
        let next = "report the panic in the node's log; if it recurs, drain and restart the node";
        self.supervisor
            .conditions
            .raise(code::TASK_CRASHED, name, severity, what, next);
        backoff
    }
}

impl Drop for Failures<'_> {
    fn drop(&mut self) {
        if let Some(status) = self.supervisor.tasks.lock().get_mut(self.name) {
            status.is_down = false;
        }
        self.supervisor
            .conditions
            .clear(code::TASK_CRASHED, self.name);
    }
}

impl Supervisor {
    /// The node's conditions, where crashes are reported.
    pub fn conditions(&self) -> &Conditions {
        &self.conditions
    }

    /// Restarts by task name.
    pub fn restarts(&self) -> Vec<(String, u64)> {
        self.tasks
            .lock()
            .iter()
            .map(|(name, status)| (name.clone(), status.restarts))
            .collect()
    }

    /// The names of the tasks that keep crashing.
    pub fn down(&self) -> Vec<String> {
        self.tasks
            .lock()
            .iter()
            .filter(|(_, status)| status.is_down)
            .map(|(name, _)| name.clone())
            .collect()
    }

    /// Runs a task until it returns, for a caller that owns its lifetime.
    pub async fn run<F: Future<Output = ()>>(self, name: String, start: impl Fn() -> F) {
        self.tasks.lock().entry(name.clone()).or_default();
        let mut failures: Option<Failures<'_>> = None;
        loop {
            let result = {
                let mut task = pin!(AssertUnwindSafe(start()).catch_unwind());
                match tokio::time::timeout(STABLE, &mut task).await {
                    Ok(result) => result,
                    Err(_) => {
                        failures = None;
                        task.await
                    }
                }
            };
            if result.is_ok() {
                return;
            }
            let failures = failures.get_or_insert_with(|| Failures {
                supervisor: &self,
                name: &name,
                count: 0,
            });
            tokio::time::sleep(failures.add()).await;
        }
    }

    /// Spawns a task on the current runtime. Each start gets a clone of `context`.
    pub fn spawn<C, F>(&self, name: &str, context: &C, start: impl Fn(C) -> F + Send + 'static)
    where
        C: Clone + Send + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        let context = context.clone();
        tokio::spawn(
            self.clone()
                .run(name.to_owned(), move || start(context.clone())),
        );
    }

    /// Spawns a task that reads a queue.
    pub fn spawn_consumer<C, R, F>(
        &self,
        name: &str,
        context: &C,
        queue: R,
        start: impl Fn(C, Inbox<R>) -> F + Clone + Send + 'static,
    ) where
        C: Clone + Send + 'static,
        R: Send + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        let parts = (
            context.clone(),
            Arc::new(tokio::sync::Mutex::new(queue)),
            start,
        );
        self.spawn(name, &parts, |(context, queue, start)| async move {
            let inbox = queue.lock_owned().await;
            start(context, inbox).await;
        });
    }

    /// Runs blocking work on a thread with this name.
    pub fn spawn_thread(&self, name: &'static str, work: impl FnMut() + Send + 'static) {
        self.spawn_consumer(name, &name, work, |name, mut work| async move {
            let (finished, outcome) = oneshot::channel();
            let run = move || drop(finished.send(catch_unwind(AssertUnwindSafe(&mut *work))));
            if let Err(why) = std::thread::Builder::new().name(name.to_owned()).spawn(run) {
                tracing::error!(name, %why, "a thread cannot be started");
                resume_unwind(Box::new(why));
            }
            if let Ok(Err(panic)) = outcome.await {
                resume_unwind(panic);
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::mpsc;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn crashing_consumer_keeps_its_queue_and_recovers() {
        let supervisor = Supervisor::default();
        let ((input, queue), (output, mut handled)) =
            (mpsc::unbounded_channel::<bool>(), mpsc::unbounded_channel());
        supervisor.spawn_consumer("blf", &output, queue, |output, mut queue| async move {
            while let Some(is_valid) = queue.recv().await {
                assert!(is_valid);
                output.send(()).expect("the test listens");
            }
        });
        for (panics, severity, down) in [
            (1, Severity::Warning, 0),
            (DOWN_AFTER - 1, Severity::Critical, 1),
        ] {
            (0..=panics).for_each(|index| input.send(index == panics).expect("the queue survives"));
            handled.recv().await.expect("it was restarted");
            assert_eq!(
                (
                    supervisor.conditions().list()[0].severity,
                    supervisor.down().len()
                ),
                (severity, down)
            );
        }
        tokio::time::sleep(2 * STABLE).await;
        assert!(supervisor.conditions().list().is_empty() && supervisor.down().is_empty());
        drop((input, output));
        assert_eq!(
            handled.recv().await,
            None,
            "a task that returns stays finished"
        );
        assert_eq!(
            supervisor.restarts(),
            [("blf".to_owned(), u64::from(DOWN_AFTER))]
        );
    }

    #[tokio::test]
    async fn crashed_thread_is_restarted() {
        let (output, mut starts) = mpsc::unbounded_channel();
        let mut count = 0;
        Supervisor::default().spawn_thread("writer", move || {
            count += 1;
            assert!(count > 1);
            output.send(count).expect("the test listens");
        });
        assert_eq!((starts.recv().await, starts.recv().await), (Some(2), None));
    }
}
