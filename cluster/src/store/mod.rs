//! One RocksDB instance per node, holding the log, rows, history and node-local data.
//!
//! Column families: `raft` (log, vote, committed, purged; synced), `state` (the contact centre's state and the applied
//! position, written together), `crm` (history), `crm_idx` (its indexes), `local` (incarnation, installation marker,
//! change journal; never replicated). Every value has a checksum over family, key and value.
//!
//! Invariant: a value that fails its checksum is never returned. The error is reported once, and the node is fenced.

mod checksum;
pub mod error_latch;
pub mod keys;
mod overlay;
mod pressure;
mod rows;
mod threads;
mod wal;
mod writes;

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard, RwLock};
use rocksdb::{
    BlockBasedOptions, ColumnFamily, ColumnFamilyDescriptor, DB, DBRecoveryMode, Direction, IteratorMode, LogLevel,
    Options, ReadOptions, WriteBatch, WriteOptions,
};
use strowger_port::Row;

use crate::error::StoreError;
use crate::limits;
pub use checksum::{Checksummer, verify_checksum};
pub use error_latch::ErrorLatch;
pub use overlay::Overlay;
pub use pressure::WritePressure;
pub use rows::{StoredRows, walk_rows};
pub(crate) use strowger_port::encoding::encode;
pub use threads::Threads;
pub(crate) use writes::Writes;

/// Column families.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Family {
    /// Log, vote, committed, purged.
    Raft,
    /// The contact centre's state.
    State,
    /// History.
    Crm,
    /// Indexes of history.
    CrmIdx,
    /// Data that never leaves the node.
    Local,
}

impl Family {
    pub const ALL: [Self; 5] = [Self::Raft, Self::State, Self::Crm, Self::CrmIdx, Self::Local];

    /// The families that a snapshot contains.
    pub const REPLICATED: [Self; 3] = [Self::State, Self::Crm, Self::CrmIdx];

    /// Its name on disk.
    pub fn name(self) -> &'static str {
        match self {
            Self::Raft => "raft",
            Self::State => "state",
            Self::Crm => "crm",
            Self::CrmIdx => "crm_idx",
            Self::Local => "local",
        }
    }
}

/// Applied rows that RocksDB does not have yet. Only the apply thread changes it.
#[derive(Default)]
struct WriteBehind {
    writes: Writes,
    /// How many writes of the buffer to RocksDB have begun.
    flushes: u64,
}

/// The open store. Shared behind an `Arc`.
pub struct Store {
    db: DB,
    buffer: RwLock<WriteBehind>,
    error_latch: ErrorLatch,
    /// Start times of the writes in progress.
    pending_writes: Mutex<Vec<Instant>>,
    /// The end and duration of the last sync.
    last_sync: Mutex<Option<(Instant, Duration)>>,
    /// Held during a manual compaction, which can take minutes.
    compaction_lock: Mutex<()>,
    threads: Arc<Threads>,
    /// See [`strowger_port::RowsRead::secrets_version`].
    secrets_version: AtomicU64,
}

impl Store {
    /// Opens or creates the store at `path`.
    pub fn open(path: &Path) -> Result<Arc<Self>, StoreError> {
        Self::open_with(path, limits::STORE_FILES_MAX)
    }

    /// Like [`Self::open`], with a custom limit on open files.
    pub fn open_with(path: &Path, files_max: i32) -> Result<Arc<Self>, StoreError> {
        let mut options = options();
        // Compaction takes a whole core for seconds, and no phone call depends on it, so its threads run at low
        // priority. On a saturated host, erased data therefore stays in the files for longer.
        let mut env = rocksdb::Env::new()?;
        env.lower_thread_pool_cpu_priority();
        options.set_env(&env);
        options.set_max_open_files(files_max);
        options.create_if_missing(true);
        options.create_missing_column_families(true);
        let open = || DB::open_cf_descriptors(&options, path, families());
        let db = match open() {
            Err(error) if error.kind() == rocksdb::ErrorKind::Corruption => {
                let repaired = wal::truncate_torn_tail(path);
                if !repaired.map_err(StoreError::at(path))? {
                    return Err(error.into());
                }
                open()?
            }
            opened => opened?,
        };
        Ok(Self::from_db(db))
    }

    /// Opens the store at `path` read-only; nothing on disk changes.
    pub fn open_read_only(path: &Path) -> Result<Arc<Self>, StoreError> {
        let db = DB::open_cf_descriptors_read_only(&options(), path, families(), false)?;
        Ok(Self::from_db(db))
    }

    fn from_db(db: DB) -> Arc<Self> {
        Arc::new(Self {
            db,
            buffer: RwLock::default(),
            error_latch: ErrorLatch::default(),
            pending_writes: Mutex::default(),
            last_sync: Mutex::default(),
            compaction_lock: Mutex::default(),
            threads: Arc::default(),
            secrets_version: AtomicU64::new(0),
        })
    }

    /// Memory used by RocksDB's memtables, block caches and table readers, in bytes. Unreported values count as 0.
    pub fn memory(&self) -> u64 {
        let properties =
            ["rocksdb.size-all-mem-tables", "rocksdb.block-cache-usage", "rocksdb.estimate-table-readers-mem"];
        let family_usage = |family| properties.map(|name| self.property(family, name));
        Family::ALL.into_iter().flat_map(family_usage).sum()
    }

    /// The estimated live data size of a family, in bytes; 0 if it is not reported.
    pub fn live_bytes(&self, family: Family) -> u64 {
        self.property(family, "rocksdb.estimate-live-data-size")
    }

    /// A RocksDB property of a family; 0 if it is not reported.
    pub(crate) fn property(&self, family: Family, name: &str) -> u64 {
        let value = self.db.property_int_value_cf(self.family(family), name);
        value.ok().flatten().unwrap_or(0)
    }

    /// The threads that hold the store open.
    pub fn threads(&self) -> &Arc<Threads> {
        &self.threads
    }

    pub fn error_latch(&self) -> &ErrorLatch {
        &self.error_latch
    }

    /// The RocksDB handle, for iterators and snapshots.
    pub(crate) fn db(&self) -> &DB {
        &self.db
    }

    pub(crate) fn family(&self, family: Family) -> &ColumnFamily {
        self.db.cf_handle(family.name()).expect("open() creates every family")
    }

    /// The value at `key`, after verifying its checksum.
    pub fn read(&self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        match self.db.get_cf(self.family(family), key)? {
            Some(stored) => verify_checksum(family, key, stored).map(Some),
            None => Ok(None),
        }
    }

    /// The decoded value at `key`. `what` names it in an error.
    pub(crate) fn load<T: serde::de::DeserializeOwned>(
        &self,
        family: Family,
        key: &[u8],
        what: &'static str,
    ) -> Result<Option<T>, StoreError> {
        self.read(family, key)?.map(|value| decode(what, &value)).transpose()
    }

    /// Iterates from the key `from`, and verifies the checksum of each row.
    pub(crate) fn scan<'a>(
        &'a self,
        family: Family,
        options: ReadOptions,
        from: &[u8],
        direction: Direction,
    ) -> impl Iterator<Item = Result<Row, StoreError>> + use<'a> {
        let mode = IteratorMode::From(from, direction);
        let items = self.db.iterator_cf_opt(self.family(family), options, mode);
        items.map(move |item| {
            let (key, stored) = item?;
            let value = verify_checksum(family, &key, stored.into_vec())?;
            Ok((key.into_vec(), value))
        })
    }

    /// Writes one value to `local`; with `sync` it is on disk when this returns.
    pub(crate) fn write_local(&self, key: &[u8], value: &[u8], sync: bool) -> Result<(), StoreError> {
        let mut batch = WriteBatch::default();
        self.put(&mut batch, Family::Local, key, value);
        self.write(batch, sync)
    }

    /// Adds a value with its checksum to `batch`.
    pub(crate) fn put(&self, batch: &mut WriteBatch, family: Family, key: &[u8], value: &[u8]) {
        batch.put_cf(self.family(family), key, Checksummer::default().append_checksum(family, key, value));
    }

    /// Writes `batch`; with `sync` it is on disk when this returns.
    pub(crate) fn write(&self, batch: WriteBatch, sync: bool) -> Result<(), StoreError> {
        self.timed(|| self.db.write(batch))?;
        if sync {
            // A synced write would hold RocksDB's write queue, and so block `apply` for as long as the disk takes.
            let started = Instant::now();
            self.timed(|| self.db.flush_wal(true))?;
            *self.last_sync.lock() = Some((Instant::now(), started.elapsed()));
        }
        Ok(())
    }

    /// An upper bound on the size of the rows that are only in the write-behind buffer; 0 if there are none.
    pub(crate) fn buffered_bytes(&self) -> usize {
        self.buffer.read().writes.bytes()
    }

    /// Moves the buffered rows to RocksDB, unsynced, in one write with `batch` and with what `complete` adds to it.
    pub(crate) fn write_buffered(
        &self,
        group: keys::GroupId,
        mut batch: WriteBatch,
        complete: impl FnOnce(&Writes, &mut WriteBatch),
    ) -> Result<(), StoreError> {
        self.buffer.write().flushes += 1;
        {
            let writes = &self.buffer.read().writes;
            // Preallocate: a growing batch is reallocated repeatedly, each time into fresh pages.
            if batch.is_empty() {
                batch = WriteBatch::with_capacity_bytes(writes.bytes() + limits::BATCH_POSITION_BYTES);
            }
            writes.stage(self, group, &mut batch);
            complete(writes, &mut batch);
        }
        self.write(batch, false)?;
        // Freed after the lock is released.
        let written = std::mem::take(&mut self.buffer.write().writes);
        drop(written);
        Ok(())
    }

    fn timed(&self, write: impl FnOnce() -> Result<(), rocksdb::Error>) -> Result<(), StoreError> {
        let started = Instant::now();
        // Registered before the write, so that the stall detector sees one that never returns.
        self.pending_writes.lock().push(started);
        let written = write();
        let mut pending = self.pending_writes.lock();
        if let Some(at) = pending.iter().position(|at| *at == started) {
            pending.swap_remove(at);
        }
        Ok(written?)
    }

    /// Signals to readers that the encrypted secrets have changed. Call it after the write.
    pub(crate) fn bump_secrets_version(&self) {
        self.secrets_version.fetch_add(1, Ordering::SeqCst);
    }

    /// How long the oldest unfinished write has taken so far.
    pub(crate) fn oldest_write_age(&self) -> Duration {
        let oldest = self.pending_writes.lock().iter().min().copied();
        oldest.map_or(Duration::ZERO, |started| started.elapsed())
    }

    /// How long ago the last sync ended, and how long it took.
    pub(crate) fn last_sync(&self) -> (Duration, Duration) {
        self.last_sync.lock().map_or((Duration::MAX, Duration::ZERO), |(ended, took)| (ended.elapsed(), took))
    }

    /// Writes `batch` without the WAL. It is durable only after the next [`Store::flush`].
    pub(crate) fn write_unlogged(&self, batch: WriteBatch) -> Result<(), StoreError> {
        let mut options = WriteOptions::default();
        options.disable_wal(true);
        self.timed(|| self.db.write_opt(batch, &options))
    }

    /// Marks a manual compaction as running until the guard is dropped.
    pub(crate) fn compaction_guard(&self) -> MutexGuard<'_, ()> {
        self.compaction_lock.lock()
    }

    /// Cancels a running manual compaction before the store is closed. The files are left unchanged.
    pub(crate) fn cancel_compaction(&self) {
        // This stops all background work permanently, so it is used only when a manual compaction would delay the
        // shutdown.
        if self.compaction_lock.is_locked() {
            self.db.cancel_all_background_work(false);
        }
    }

    /// Flushes all memtables to disk.
    pub(crate) fn flush(&self) -> Result<(), StoreError> {
        for family in Family::ALL {
            self.db.flush_cf(self.family(family))?;
        }
        Ok(())
    }

    /// How many incarnations of this node the store has counted.
    pub fn incarnations(&self) -> Result<u64, StoreError> {
        Ok(self.load(Family::Local, keys::INCARNATION, "incarnation")?.unwrap_or(0))
    }

    /// Increments and stores the counter of this node's incarnations; returns the new value.
    pub fn next_incarnation(&self) -> Result<u64, StoreError> {
        let next = self.incarnations()? + 1;
        self.write_local(keys::INCARNATION, &encode(&next), true)?;
        Ok(next)
    }
}

fn options() -> Options {
    // RocksDB's manifest lists the first and last key of each file, and keys may contain phone numbers. These two
    // settings rewrite the manifest on every change, so that the keys of deleted files disappear from it immediately.
    let parsed = Options::default().get_options_from_string("max_manifest_space_amp_pct=0");
    let mut options = parsed.unwrap_or_default();
    options.set_max_manifest_file_size(1);
    // For the same reason, keep key ranges out of the info log.
    options.set_log_level(LogLevel::Warn);
    options.set_max_open_files(limits::STORE_FILES_MAX);
    options.set_keep_log_file_num(4);
    options.set_max_log_file_size(16 << 20);
    // Several nodes may share a small disk.
    options.set_max_total_wal_size(64 << 20);
    // One budget for the memtables of all column families, so that a burst of writes adds little memory.
    options.set_db_write_buffer_size(32 << 20);
    // With a single compaction thread, a wipe would let level 0 grow until RocksDB stalls the log.
    options.set_max_background_jobs(4);
    // Disable spin-waiting: it costs more CPU than the short wait for another writer saves.
    options.set_enable_write_thread_adaptive_yield(false);
    // By default RocksDB silently truncates the WAL at the first corrupt record, losing acknowledged entries after it.
    // This mode tolerates only an incomplete final record, which was never acknowledged.
    options.set_wal_recovery_mode(DBRecoveryMode::TolerateCorruptedTailRecords);
    options
}

fn families() -> [ColumnFamilyDescriptor; Family::ALL.len()] {
    Family::ALL.map(|family| {
        let mut options = Options::default();
        if family == Family::State {
            // In most of these tables, a write lands close to the previous key written, so memtable insert hints pay
            // off.
            let hints = format!("memtable_insert_with_hint_prefix_extractor=capped:{}", keys::ROW_PREFIX);
            options = options.get_options_from_string(hints).unwrap_or_default();
        }
        options.set_compression_type(match family {
            Family::Crm | Family::CrmIdx => rocksdb::DBCompressionType::Lz4,
            Family::Raft | Family::State | Family::Local => rocksdb::DBCompressionType::None,
        });
        options.set_write_buffer_size(32 << 20);
        if family == Family::Crm {
            // Ten million customers span several LSM levels, and a bloom filter skips those without the key.
            let mut table = BlockBasedOptions::default();
            table.set_bloom_filter(10.0, false);
            options.set_block_based_table_factory(&table);
            // Nearly every lookup of an import is for a new key. This filter spares it the search of the memtable.
            options.set_memtable_prefix_bloom_ratio(0.005);
            options.set_memtable_whole_key_filtering(true);
        }
        ColumnFamilyDescriptor::new(family.name(), options)
    })
}

pub(crate) fn decode<T: serde::de::DeserializeOwned>(what: &'static str, value: &[u8]) -> Result<T, StoreError> {
    strowger_port::encoding::decode(value).map_err(|error| StoreError::Format { what, reason: error.to_string() })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The nice values of this process's threads with this name (proc_pid_stat(5), field 19).
    fn nice_values(name: &str) -> Vec<i32> {
        let threads = std::fs::read_dir("/proc/self/task").expect("Linux");
        let nice = |thread: std::fs::DirEntry| {
            let stat = std::fs::read_to_string(thread.path().join("stat")).ok()?;
            let (_, fields) = stat.split_once(&format!("({name}) "))?;
            fields.split(' ').nth(16)?.parse().ok()
        };
        threads.flatten().filter_map(nice).collect()
    }

    #[test]
    fn compaction_runs_at_low_priority() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let store = Store::open(dir.path()).expect("opened");
        store.db().put(b"key", b"value").expect("written");
        store.db().compact_range::<&[u8], &[u8]>(None, None);
        assert!(nice_values("rocksdb:low").contains(&19));
    }
}
