//! Supervision of long-lived tasks: a task that panics is restarted with backoff.
//!
//! Crashes are recorded process-wide; the daemon reports them in a metric, an alarm and its liveness check. A task that
//! returns has finished, and is not restarted. A supervised task must not leave long-lived children behind, because a
//! restart would duplicate them.

pub mod task;

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use strowger_types::backoff::Backoff;
use tokio::sync::{Notify, OwnedMutexGuard, oneshot};
use tokio::task::JoinHandle;
use tokio::time::Instant;

/// The restart delay. Its cap is short, because calls wait for some tasks.
const BACKOFF: Backoff = Backoff::from_millis(10, 1_000);
/// A task has recovered after running this long.
const STABLE: Duration = Duration::from_secs(60);
/// Panics without a recovery after which a task counts as down.
const DOWN_AFTER: u32 = 8;

static TASKS: Mutex<BTreeMap<String, Status>> = Mutex::new(BTreeMap::new());
static CRASHED: Notify = Notify::const_new();

/// The input queue of a task. It outlives a panic, with its remaining messages.
pub type Inbox<R> = OwnedMutexGuard<R>;

/// The crashes of all tasks with one name.
#[derive(Clone, Copy, Debug, Default)]
pub struct Status {
    /// Since the process started.
    pub restarts: u64,
    unstable_until: Option<Instant>,
    down_until: Option<Instant>,
}

impl Status {
    /// After a recent crash: when the task will count as recovered.
    pub fn recovers_at(&self) -> Option<Instant> {
        self.unstable_until.filter(|until| *until > Instant::now())
    }

    /// True while the task keeps crashing.
    pub fn is_down(&self) -> bool {
        self.down_until.is_some_and(|until| until > Instant::now())
    }
}

pub fn tasks() -> BTreeMap<String, Status> {
    TASKS.lock().clone()
}

/// Waits for the next crash. Supports one listener.
pub async fn crashed() {
    CRASHED.notified().await;
}

#[derive(Clone, Copy, Debug, Default)]
pub struct Crashes {
    consecutive: u32,
    last: Option<Instant>,
}

impl Crashes {
    /// Records a panic under `name`, and returns the restart delay.
    pub fn record(&mut self, name: &str) -> Duration {
        let now = Instant::now();
        if self.last.replace(now).is_some_and(|last| now - last >= STABLE) {
            self.consecutive = 0;
        }
        let backoff = BACKOFF.delay(self.consecutive);
        self.consecutive = self.consecutive.saturating_add(1);
        let mut tasks = TASKS.lock();
        let status = tasks.entry(name.to_owned()).or_default();
        status.restarts += 1;
        status.unstable_until = Some(now + STABLE);
        if self.consecutive >= DOWN_AFTER {
            status.down_until = status.unstable_until;
        }
        CRASHED.notify_one();
        backoff
    }
}

/// Runs a task until it returns, for a caller that owns its lifetime.
pub async fn run<F: Future<Output = ()>>(name: String, start: impl Fn() -> F) {
    TASKS.lock().entry(name.clone()).or_default();
    let mut crashes = Crashes::default();
    while AssertUnwindSafe(start()).catch_unwind().await.is_err() {
        tokio::time::sleep(crashes.record(&name)).await;
    }
}

/// Like [`run`], on the current thread.
pub fn run_blocking(name: &str, mut work: impl FnMut()) {
    TASKS.lock().entry(name.to_owned()).or_default();
    let mut crashes = Crashes::default();
    while catch_unwind(AssertUnwindSafe(&mut work)).is_err() {
        std::thread::sleep(crashes.record(name));
    }
}

/// Spawns a task on the current runtime. Each start gets a clone of `context`. The handle is only needed to abort it.
pub fn spawn<C, F>(name: &str, context: &C, start: impl Fn(C) -> F + Send + 'static) -> JoinHandle<()>
where
    C: Clone + Send + 'static,
    F: Future<Output = ()> + Send + 'static,
{
    let context = context.clone();
    spawn_erased(name, Box::new(move || Box::pin(start(context.clone()))))
}

fn spawn_erased(name: &str, start: Box<dyn Fn() -> BoxFuture<'static, ()> + Send>) -> JoinHandle<()> {
    task::spawn(run(name.to_owned(), start))
}

/// Spawns a task that reads a queue.
pub fn spawn_consumer<C, R, F>(
    name: &str,
    context: &C,
    queue: R,
    start: impl Fn(C, Inbox<R>) -> F + Clone + Send + 'static,
) where
    C: Clone + Send + 'static,
    R: Send + 'static,
    F: Future<Output = ()> + Send + 'static,
{
    let parts = (context.clone(), Arc::new(tokio::sync::Mutex::new(queue)), start);
    spawn(name, &parts, |(context, queue, start)| async move {
        let inbox = queue.lock_owned().await;
        start(context, inbox).await;
    });
}

/// Runs blocking work on a thread with this name. Failing to start the thread counts as a crash.
pub fn spawn_thread(name: &'static str, work: impl FnMut() + Send + 'static) {
    spawn_consumer(name, &name, work, |name, mut work| async move {
        let (finished, outcome) = oneshot::channel();
        let run = move || drop(finished.send(catch_unwind(AssertUnwindSafe(&mut *work))));
        if let Err(error) = std::thread::Builder::new().name(name.to_owned()).spawn(run) {
            tracing::error!(name, %error, "cannot spawn thread");
            resume_unwind(Box::new(error));
        }
        if let Ok(Err(panic)) = outcome.await {
            resume_unwind(panic);
        }
    });
}

/// Runs work on the blocking pool. A panic propagates to the caller, and so reaches its supervisor.
pub async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match task::spawn_blocking(work).await {
        Ok(value) => value,
        Err(error) if error.is_panic() => resume_unwind(error.into_panic()),
        // The runtime is shutting down.
        Err(_) => std::future::pending().await,
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::mpsc;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn crashing_consumer_keeps_its_queue_and_recovers() {
        let ((input, queue), (output, mut handled)) = (mpsc::unbounded_channel::<bool>(), mpsc::unbounded_channel());
        spawn_consumer("blf", &output, queue, |output, mut queue| async move {
            while let Some(is_valid) = queue.recv().await {
                assert!(is_valid);
                output.send(()).expect("open receiver");
            }
        });
        let health = || (tasks()["blf"].recovers_at().is_some(), tasks()["blf"].is_down());
        for (panics, is_down) in [(1, false), (DOWN_AFTER - 1, true)] {
            (0..=panics).for_each(|index| input.send(index == panics).expect("the queue survives"));
            handled.recv().await.expect("the task was restarted");
            assert_eq!(health(), (true, is_down));
        }
        tokio::time::sleep(STABLE).await;
        assert_eq!(health(), (false, false));
        drop((input, output));
        assert_eq!(handled.recv().await, None, "a task that returns stays finished");
        assert_eq!(tasks()["blf"].restarts, u64::from(DOWN_AFTER));
    }

    #[tokio::test]
    async fn crashed_thread_is_restarted() {
        let (output, mut starts) = mpsc::unbounded_channel();
        let mut count = 0;
        let work = move || {
            count += 1;
            assert!(count > 1);
            output.send(count).expect("open receiver");
        };
        run_blocking("reader", work.clone());
        assert_eq!(starts.try_recv(), Ok(2));
        spawn_thread("writer", work);
        assert_eq!((starts.recv().await, starts.recv().await), (Some(2), None));
    }
}
