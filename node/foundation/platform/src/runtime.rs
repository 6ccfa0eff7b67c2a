//! Tokio runtimes for the daemon's commands.
//!
//! Commands are synchronous functions that start a runtime themselves, because a future is compiled in the crate that
//! runs it. This keeps that work in the library, so that the binary only needs linking.
//!
//! The runtime of calls leaves a heartbeat each second, which `/health/live` checks. `docs/internals/actors.md` lists
//! what runs where.

use std::thread::available_parallelism;

use strowger_model::encoding::strict;
use tokio::runtime::{Builder, Handle, Runtime};

use crate::operator_error::{OperatorError, code};

/// The output format of an offline command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Output {
    /// Lines of `name value` pairs.
    #[default]
    Table,
    /// One JSON object.
    Json,
}

/// Runs `work` on a new runtime. Tasks that are still blocking when it ends are abandoned, since the process is about
/// to exit.
pub fn run(work: impl Future<Output = Result<(), OperatorError>>) -> Result<(), OperatorError> {
    // The Raft log, the state machine and media have their own threads, so the runtime gets only one worker per two
    // CPUs. With more, most task wake-ups would also wake an idle worker that finds nothing to do.
    let runtime = build(Builder::new_multi_thread().worker_threads(thread_count(2)))?;
    let result = runtime.block_on(work);
    runtime.shutdown_background();
    result
}

/// A separate runtime for tasks that may hog a thread, so that they delay only each other. Tasks and sockets that they
/// create stay on it. Dropping it cancels its tasks.
pub struct SideRuntime {
    runtime: Option<Runtime>,
    handle: Handle,
}

impl SideRuntime {
    /// Creates a runtime with one worker per four CPUs, whose threads are called `name`.
    pub fn new(name: &str) -> Result<Self, OperatorError> {
        Self::from_builder(&mut Builder::new_multi_thread(), name)
    }

    /// Like [`Self::new`], for requests and jobs: all its threads, including the blocking pool, are [`strict`].
    pub fn strict(name: &str) -> Result<Self, OperatorError> {
        Self::from_builder(Builder::new_multi_thread().on_thread_start(strict::enable), name)
    }

    fn from_builder(builder: &mut Builder, name: &str) -> Result<Self, OperatorError> {
        let runtime = build(builder.thread_name(name).worker_threads(thread_count(4)))?;
        Ok(Self { handle: runtime.handle().clone(), runtime: Some(runtime) })
    }

    pub fn handle(&self) -> &Handle {
        &self.handle
    }
}

impl Drop for SideRuntime {
    fn drop(&mut self) {
        // Dropping the runtime would block, which is not allowed in an async context.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

/// Runs CPU-heavy work on a low-priority [`strict`] thread, so that call processing preempts it, and propagates its
/// panic. Blocks.
///
/// It spawns a new thread, because a pooled one could not regain its priority without privileges.
pub fn at_low_priority<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    /// The priority is lowered only moderately, because the work may briefly hold a lock that call processing needs.
    const NICE: i32 = 5;
    with_niceness(NICE, work)
}

/// Like [`at_low_priority`], for long work that takes no such lock. Threads that it spawns inherit the priority.
pub fn at_lowest_priority<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    with_niceness(19, work)
}

fn with_niceness<T: Send>(niceness: i32, work: impl FnOnce() -> T + Send) -> T {
    let runtime = Handle::try_current().ok();
    let result = std::thread::scope(|scope| {
        let thread = scope.spawn(|| {
            let _runtime = runtime.as_ref().map(Handle::enter);
            strict::enable();
            // A seccomp filter may forbid it.
            let _ = rustix::process::nice(niceness);
            work()
        });
        thread.join()
    });
    result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// The number of media threads. Each wakes up to a thousand times a second, so the count is capped: even on a large
/// host, the RTP port range cannot keep more threads busy.
pub fn media_threads() -> usize {
    const THREADS_MAX: usize = 16;
    thread_count(2).min(THREADS_MAX)
}

/// The thread count for one thread per `cpus_per_thread` CPUs, rounded up.
fn thread_count(cpus_per_thread: usize) -> usize {
    let cpus = available_parallelism().map_or(1, usize::from);
    cpus.div_ceil(cpus_per_thread)
}

fn build(builder: &mut Builder) -> Result<Runtime, OperatorError> {
    let built = builder.enable_all().build();
    built.map_err(|error| OperatorError::from_error(code::START, &error, "free some memory"))
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;
    use std::time::Duration;

    use super::*;

    #[test]
    fn low_priority_does_not_affect_the_caller() {
        let nice = || rustix::process::getpriority_process(None).expect("readable");
        let before = nice();
        assert_eq!(at_low_priority(nice), (before + 5).min(19));
        assert_eq!(nice(), before);
    }

    #[test]
    fn busy_side_runtime_does_not_block_main_runtime() {
        let result = run(async {
            let side = SideRuntime::new("side")?;
            let mut busy = Vec::new();
            for _ in 0..thread_count(4) {
                let (release, released) = channel::<()>();
                side.handle().spawn(async move {
                    let _ = released.recv();
                });
                busy.push(release);
            }
            let (sender, receiver) = channel();
            tokio::spawn(async move { sender.send(()) });
            assert_eq!(receiver.recv_timeout(Duration::from_secs(10)), Ok(()));
            // This does not wait for the busy threads.
            drop(side);
            drop(busy);
            Ok(())
        });
        assert!(result.is_ok());
    }
}
