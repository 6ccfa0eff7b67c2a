//! The threads that hold an open store.
//!
//! RocksDB unlocks its directory when the last of them drops the store, so all of them must be joined before it is
//! reopened.

use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::error::StoreError;

/// Threads that exit when their request channels close.
#[derive(Default)]
pub struct Threads(Mutex<Vec<StoreThread>>);

struct StoreThread {
    thread: JoinHandle<()>,
    /// Disconnected once the thread has dropped everything it held.
    done: Receiver<()>,
}

impl Threads {
    /// Starts a thread that holds the store.
    pub fn spawn(&self, name: &'static str, run: impl FnOnce() + Send + 'static) -> Result<(), StoreError> {
        let (done_tx, done) = mpsc::channel();
        let builder = std::thread::Builder::new().name(name.to_owned());
        let spawned = builder.spawn(move || {
            // Dropped after `run`, even on a panic. It lets `join` wait with a timeout, which `JoinHandle` cannot.
            let _done_tx: Sender<()> = done_tx;
            run();
        });
        let thread = spawned.map_err(|source| StoreError::File { path: name.into(), source })?;
        let mut threads = self.0.lock();
        let finished = threads.extract_if(.., |entry| entry.thread.is_finished());
        finished.for_each(StoreThread::join);
        threads.push(StoreThread { thread, done });
        Ok(())
    }

    /// Waits up to `timeout` for all threads to exit. Returns false if one is still running, which means that its
    /// request channel is still open.
    #[must_use]
    pub fn join(&self, timeout: Duration) -> bool {
        let until = Instant::now() + timeout;
        let threads = std::mem::take(&mut *self.0.lock());
        let mut running = Vec::new();
        for entry in threads {
            let timeout = until.saturating_duration_since(Instant::now());
            match entry.done.recv_timeout(timeout) {
                Err(RecvTimeoutError::Timeout) => running.push(entry),
                Ok(()) | Err(RecvTimeoutError::Disconnected) => entry.join(),
            }
        }
        let all_exited = running.is_empty();
        self.0.lock().extend(running);
        all_exited
    }
}

impl StoreThread {
    fn join(self) {
        if self.thread.join().is_err() {
            tracing::error!("store thread panicked");
        }
    }
}
