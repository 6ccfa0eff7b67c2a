//! Applies log entries without Raft: to a base backup in a scratch store, or in memory on top of a stopped node's rows.
//!
//! Errors are messages for the operator. After an error from [`Replay::apply`], the state machine and the pending
//! writes may reflect a partially applied entry.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use rocksdb::WriteBatch;
use strowger_port::{EntryMeta, Machine, RowsRead, Table};

use super::RawStore;
use crate::error::StoreError;
use crate::log_copy::LogEntry;
use crate::raft::Entry;
use crate::raft::machine::AppliedPosition;
use crate::raft::snapshot::Chunk;
use crate::store::keys::GroupId;
use crate::store::{Overlay, Store, StoredRows, decode};

/// Rows read per scan.
const PAGE_SIZE: usize = 256;

/// A state machine and its rows.
pub struct Replay {
    machine: Box<dyn Machine>,
    stored: StoredRows,
    overlay: Overlay,
}

/// Which rows of a replay to read.
#[derive(Clone, Copy, Debug)]
pub enum AsOf {
    /// The rows as of the last [`Replay::commit`].
    Committed,
    /// The rows as of the last applied entry, including pending writes.
    Applied,
}

impl Replay {
    /// Creates an empty store in `directory`.
    pub fn scratch(directory: &Path, machine: Box<dyn Machine>) -> Result<Self, String> {
        let store = Store::open(directory).map_err(|error| error.to_string())?;
        Ok(Self::new(StoredRows::new(store, GroupId::FIRST), machine))
    }

    /// Starts from a stopped node's rows. That store is read-only, so this replay cannot be committed.
    pub fn from_stopped_node(node: &RawStore, machine: Box<dyn Machine>) -> Self {
        Self::new(StoredRows::new(node.store.clone(), GroupId::FIRST), machine)
    }

    fn new(stored: StoredRows, machine: Box<dyn Machine>) -> Self {
        Self { machine, overlay: Overlay::new(stored.clone()), stored }
    }

    /// Stores the result of [`crate::online_copy::CopiedRows::encoded`].
    pub fn add_rows(&mut self, encoded: &[u8]) -> Result<(), String> {
        let chunk: Chunk = decode("rows", encoded).map_err(|error| error.to_string())?;
        let (store, mut batch) = (self.stored.store(), WriteBatch::default());
        for (key, value) in &chunk.rows {
            store.put(&mut batch, chunk.family, key, value);
        }
        store.write_unlogged(batch).map_err(|error| error.to_string())
    }

    /// Discards the pending writes, and loads the machine from the stored rows.
    ///
    /// # Errors
    /// The rows are corrupt, or of a newer feature level.
    pub fn load(&mut self) -> Result<(), String> {
        self.overlay = Overlay::new(self.stored.clone());
        self.machine.restore(&self.stored);
        self.check_reads()?;
        self.machine.unsupported_level(&[]).map_or(Ok(()), |level| Err(StoreError::UnsupportedLevel(level).to_string()))
    }

    /// Applies an entry. Its writes stay pending until [`Replay::commit`].
    ///
    /// # Errors
    /// Fails if the state machine panics, reads a corrupt row, or needs a newer feature level.
    pub fn apply(&mut self, entry: &LogEntry) -> Result<(), String> {
        if let Some(level) = self.machine.unsupported_level(&entry.proposals) {
            return Err(StoreError::UnsupportedLevel(level).to_string());
        }
        let meta = EntryMeta { index: entry.index, stamp_ms: entry.stamp_ms };
        let applying = AssertUnwindSafe(|| self.machine.apply(&mut self.overlay, meta, &entry.proposals));
        catch_unwind(applying).map_err(|_| format!("log entry {} panics", entry.index))?;
        self.machine.on_published(entry.index);
        self.check_reads()
    }

    /// Stores the pending writes.
    pub fn commit(&mut self) -> Result<(), String> {
        let mut batch = WriteBatch::default();
        self.overlay.drain_into(&mut batch);
        self.stored.store().write_unlogged(batch).map_err(|error| error.to_string())
    }

    /// The rows. A read error is reported by the next [`Replay::for_each`].
    pub fn rows(&self, as_of: AsOf) -> &dyn RowsRead {
        match as_of {
            AsOf::Committed => &self.stored,
            AsOf::Applied => &self.overlay,
        }
    }

    /// Visits every row of these tables.
    pub fn for_each(
        &self,
        as_of: AsOf,
        tables: &[Table],
        mut visit: impl FnMut(Table, &[u8], Vec<u8>) -> Result<(), String>,
    ) -> Result<(), String> {
        for &table in tables {
            let mut after: Option<Vec<u8>> = None;
            loop {
                let page = self.rows(as_of).scan(table, &[], after.as_deref(), PAGE_SIZE);
                self.check_reads()?;
                let Some((last, _)) = page.last() else { break };
                after = Some(last.clone());
                page.into_iter().try_for_each(|(key, value)| visit(table, &key, value))?;
            }
        }
        Ok(())
    }

    fn check_reads(&self) -> Result<(), String> {
        self.stored.store().error_latch().message().map_or(Ok(()), Err)
    }
}

impl RawStore {
    /// The log entries that have not been applied to the rows yet. The stored commit index can lag, so any of them may
    /// have been acknowledged.
    ///
    /// # Errors
    /// [`StoreError`] if the log is corrupt, has a gap or is in an older format.
    pub fn unapplied(&self) -> Result<Vec<LogEntry>, StoreError> {
        let applied: AppliedPosition = decode("applied position", &self.applied()?)?;
        let last = applied.log_id.ok_or_else(|| invalid_log("no entry has been applied yet".to_owned()))?;
        self.log_after(last.index)
    }

    /// The log entries after index `last`. Fails like [`Self::unapplied`].
    pub fn log_after(&self, last: u64) -> Result<Vec<LogEntry>, StoreError> {
        let mut entries = Vec::new();
        for (index, bytes) in (last + 1..).zip(self.entries_after(last)) {
            let entry: Entry = decode("log entry", &bytes?)?;
            if entry.log_id.index != index {
                return Err(invalid_log(format!("entry {index} is missing")));
            }
            entries.extend(LogEntry::from_entry(&entry));
        }
        Ok(entries)
    }
}

fn invalid_log(reason: String) -> StoreError {
    StoreError::Format { what: "the log", reason }
}
