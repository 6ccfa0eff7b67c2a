//! Read-only access to a stopped node's store, for migrations and backups: checksums are verified, and no value is
//! decoded.

use std::fs::{File, TryLockError};
use std::path::Path;
use std::sync::Arc;

use rocksdb::{Direction, ReadOptions};
use strowger_port::{Row, Table};

use crate::cluster::{LOCK_FILE, STORE_DIR};
use crate::error::{OpenError, StoreError};
use crate::raft::machine::APPLIED;
use crate::store::keys::{self, GroupId};
use crate::store::{Family, Store};

/// A store in any storage format. No daemon can start on it while this is open.
pub struct RawStore {
    pub(super) store: Arc<Store>,
    _lock: Option<File>,
}

impl RawStore {
    /// Opens the store under `data_dir` without modifying any file.
    ///
    /// # Errors
    /// [`OpenError`] if a daemon is running on it, or its rows are known to be incomplete.
    pub fn open(data_dir: &Path) -> Result<Self, OpenError> {
        let lock = File::open(data_dir.join(LOCK_FILE)).ok();
        if let Some(Err(TryLockError::WouldBlock)) = lock.as_ref().map(File::try_lock_shared) {
            return Err(OpenError::Locked(data_dir.to_owned()));
        }
        let store = Store::open_read_only(&data_dir.join(STORE_DIR))?;
        for (marker, reason) in [
            (keys::INSTALLING, "the node stopped while installing a snapshot"),
            (keys::DATA_LOST, "the node had lost acknowledged data"),
        ] {
            if store.read(Family::Local, marker)?.is_some() {
                return Err(StoreError::Format { what: "the rows", reason: reason.to_owned() }.into());
            }
        }
        Ok(Self { store, _lock: lock })
    }

    /// The encoded position and membership of the last applied entry.
    ///
    /// # Errors
    /// [`StoreError`] if it is corrupt, or nothing was applied.
    pub fn applied(&self) -> Result<Vec<u8>, StoreError> {
        let applied = self.store.read(Family::State, &keys::internal_row(GroupId::FIRST, APPLIED))?;
        applied.ok_or_else(|| StoreError::Format {
            what: "the applied position",
            reason: "no log entry has been applied yet".to_owned(),
        })
    }

    /// The encoded log entries after `index`.
    pub fn entries_after(&self, index: u64) -> impl Iterator<Item = Result<Vec<u8>, StoreError>> {
        let end = keys::log(GroupId::FIRST, u64::MAX);
        self.scan(Family::Raft, &keys::log(GroupId::FIRST, index + 1))
            .take_while(move |row| !matches!(row, Ok((key, _)) if key[..] > end[..]))
            .map(|row| row.map(|(_, value)| value))
    }

    /// All replicated rows, with their stored keys: see [`split_key`].
    pub fn rows(&self) -> impl Iterator<Item = Result<Row, StoreError>> {
        Family::REPLICATED.into_iter().flat_map(|family| self.scan(family, &[]))
    }

    fn scan<'a>(&'a self, family: Family, from: &[u8]) -> impl Iterator<Item = Result<Row, StoreError>> + use<'a> {
        self.store.scan(family, ReadOptions::default(), from, Direction::Forward)
    }
}

/// Splits a stored key into its table and the key within it. `None` for the cluster's own rows.
pub fn split_key(stored: &[u8]) -> Option<(Table, &[u8])> {
    keys::parse_row(GroupId::FIRST, stored)
}
