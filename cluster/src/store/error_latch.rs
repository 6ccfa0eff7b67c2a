//! Latches the store's first error, and writes the marker file that keeps a corrupt node fenced after a restart.
//!
//! Only corruption and divergence are persisted: a full disk or an I/O error may be gone at the next start. The marker
//! is outside the store, which may be unwritable by then.

use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::error::{OpenError, StoreError};
use crate::event::FenceReason;

const MARKER_FILE: &str = "fenced";

/// Stores the first error and wakes the tasks that wait for one.
#[derive(Default)]
pub struct ErrorLatch {
    first: watch::Sender<Option<FenceReason>>,
    /// Cancelled when the node is fenced for any reason. On a read error, that happens before the read returns.
    pub(crate) fenced: CancellationToken,
    /// The directory for the marker file. Unset for offline tools, which must not write to it.
    pub(crate) data_dir: OnceLock<PathBuf>,
}

impl ErrorLatch {
    /// Reports `error`; only the first one is kept.
    pub fn raise(&self, error: &StoreError) {
        let reason =
            if error.is_io() { FenceReason::Disk(error.to_string()) } else { FenceReason::Store(error.to_string()) };
        self.first.send_if_modified(|slot| {
            if slot.is_some() {
                return false;
            }
            tracing::error!(%error, "store failed; node is self-fencing");
            *slot = Some(reason.clone());
            true
        });
        self.fenced.cancel();
        if error.is_corruption() {
            self.persist(&reason);
        }
    }

    /// Writes the marker, unless there is one.
    pub(crate) fn persist(&self, reason: &FenceReason) {
        let Some(data_dir) = self.data_dir.get() else {
            return;
        };
        let written = File::create_new(data_dir.join(MARKER_FILE)).and_then(|mut file| {
            // On a full disk the marker stays empty, but its existence is enough to fence the node.
            File::open(data_dir)?.sync_all()?;
            file.write_all(reason.to_string().as_bytes())?;
            file.sync_all()
        });
        if let Err(error) = written
            && error.kind() != io::ErrorKind::AlreadyExists
        {
            tracing::error!(%error, "cannot persist the fence");
        }
    }

    pub fn fence_reason(&self) -> Option<FenceReason> {
        self.first.borrow().clone()
    }

    /// The underlying error message, if an error is latched.
    pub fn message(&self) -> Option<String> {
        match self.fence_reason()? {
            FenceReason::Store(reason) | FenceReason::Disk(reason) => Some(reason),
            other => Some(other.to_string()),
        }
    }

    pub fn watch(&self) -> watch::Receiver<Option<FenceReason>> {
        self.first.subscribe()
    }
}

/// Fails if an earlier run left a marker.
pub(crate) fn check_marker(data_dir: &Path) -> Result<(), OpenError> {
    let path = data_dir.join(MARKER_FILE);
    if !path.exists() {
        return Ok(());
    }
    let cause = std::fs::read_to_string(path).ok().filter(|text| text.starts_with("SW"));
    let fallback = || FenceReason::Store("see the log of the previous run".to_owned()).to_string();
    Err(OpenError::StillFenced(cause.unwrap_or_else(fallback)))
}

/// Lifts the persisted fence.
pub(crate) fn remove_marker(data_dir: &Path) -> Result<(), StoreError> {
    let path = data_dir.join(MARKER_FILE);
    match std::fs::remove_file(&path) {
        Err(source) if source.kind() != io::ErrorKind::NotFound => Err(StoreError::File { path, source }),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_corruption_persists_across_restarts() {
        let full = StoreError::File { path: "store".into(), source: io::ErrorKind::StorageFull.into() };
        let corrupt = StoreError::Corrupt { family: "crm", key: "00".to_owned() };
        for (error, persists) in [(full, false), (StoreError::Closed, false), (corrupt, true)] {
            let dir = tempfile::tempdir().expect("a directory");
            let latch = ErrorLatch::default();
            latch.data_dir.get_or_init(|| dir.path().to_owned());
            latch.raise(&error);
            assert!(latch.fenced.is_cancelled());
            assert_eq!(check_marker(dir.path()).is_err(), persists, "{error}");
        }
    }
}
