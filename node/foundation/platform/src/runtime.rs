//! The runtimes of a command of the daemon. Commands are plain functions, because a future is
//! compiled where it runs: this way the program has only to be linked after this library.

use std::thread::available_parallelism;

use strowger_model::encoding::strict;
use tokio::runtime::{Builder, Handle, Runtime};

use crate::fault::{OperatorError, code};

/// The output format of an offline command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Output {
    /// Lines of `name value` pairs.
    #[default]
    Table,
    /// One JSON object.
    Json,
}

/// Runs `work` on a runtime of its own. Tasks that still block at its end are left behind: the
/// process ends anyway.
pub fn run(work: impl Future<Output = Result<(), OperatorError>>) -> Result<(), OperatorError> {
    // The log, the state and the sound have threads of their own, so tasks get one thread for two
    // processors. With more threads, most tasks would wake one that finds nothing to do.
    let runtime = build(Builder::new_multi_thread().worker_threads(one_for(2)))?;
    let done = runtime.block_on(work);
    runtime.shutdown_background();
    done
}

/// A second runtime, for tasks that may keep a thread busy for a while: they hold up only each other. What
/// they spawn or open stays there. It ends when this is dropped, and its tasks with it.
pub struct SideRuntime {
    runtime: Option<Runtime>,
    handle: Handle,
}

impl SideRuntime {
    /// A runtime with threads of this name, one for four processors.
    pub fn new(name: &str) -> Result<Self, OperatorError> {
        Self::with(&mut Builder::new_multi_thread(), name)
    }

    /// The same for requests and jobs: all its threads, including the blocking pool, are [`strict`].
    pub fn strict(name: &str) -> Result<Self, OperatorError> {
        Self::with(Builder::new_multi_thread().on_thread_start(strict::enable), name)
    }

    fn with(builder: &mut Builder, name: &str) -> Result<Self, OperatorError> {
        let runtime = build(builder.thread_name(name).worker_threads(one_for(4)))?;
        Ok(Self { handle: runtime.handle().clone(), runtime: Some(runtime) })
    }

    pub fn handle(&self) -> &Handle {
        &self.handle
    }
}

impl Drop for SideRuntime {
    fn drop(&mut self) {
        // Dropping the runtime itself would wait, which a task may not do.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

/// Runs CPU-heavy work on a [`strict`] thread that calls preempt, and passes its panic on. Blocks.
///
/// It takes a new thread, because a pooled one could not regain its priority without privileges.
pub fn at_low_priority<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    /// Moderate, because the work may briefly hold a lock that calls need.
    const NICE: i32 = 5;
    let runtime = Handle::try_current().ok();
    let result = std::thread::scope(|scope| {
        let thread = scope.spawn(|| {
            let _runtime = runtime.as_ref().map(Handle::enter);
            strict::enable();
            // A seccomp filter may forbid it.
            let _ = rustix::process::nice(NICE);
            work()
        });
        thread.join()
    });
    result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// The number of threads for sound. Each is woken up to a thousand times a second, so a large machine has no more
/// than the ports of its addresses can keep busy.
pub fn media_threads() -> usize {
    const THREADS_MAX: usize = 16;
    one_for(2).min(THREADS_MAX)
}

/// The number of threads if there is one for so many processors.
fn one_for(processors: usize) -> usize {
    let all = available_parallelism().map_or(1, usize::from);
    all.div_ceil(processors)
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
    fn tasks_go_on_while_the_side_runtime_is_busy() {
        let done = run(async {
            let side = SideRuntime::new("side")?;
            let mut busy = Vec::new();
            for _ in 0..one_for(4) {
                let (end, ended) = channel::<()>();
                side.handle().spawn(async move {
                    let _ = ended.recv();
                });
                busy.push(end);
            }
            let (tell, told) = channel();
            tokio::spawn(async move { tell.send(()) });
            assert_eq!(told.recv_timeout(Duration::from_secs(10)), Ok(()));
            // This does not wait for the busy threads.
            drop(side);
            drop(busy);
            Ok(())
        });
        assert!(done.is_ok());
    }
}
