//! The embedded replica: one SQLite file per node, which is discarded and backfilled whenever its integrity is in
//! doubt.
//!
//! The background job and any reader that needs recent changes share the writer's lock, so all methods block, and must
//! not be called while the state is locked.

mod files;
mod maintenance;
mod sink;

use std::path::Path;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use parking_lot::{FairMutex, Mutex, RwLock};
use rusqlite::Connection;
use strowger_cluster::Cluster;
use strowger_cluster::journal::JournalView;
use strowger_model::cluster::host::DiskStatus;
use strowger_model::ports::RowsRead;
use strowger_model::site::Site;
use strowger_platform::disk::DiskSpace;
use strowger_state::SharedState;

use self::files::{FileFingerprint, Files};
use self::sink::SqliteSink;
use crate::feed::{self, Batch, Checkpoint, Coverage, Progress, ReportingDbError, limits};
use crate::health::Health;

/// Builds a complete in-memory replica of `rows`.
pub fn backfill(rows: &dyn RowsRead, site: &Site) -> Result<Connection, ReportingDbError> {
    let (mut db, mut checkpoint) = (Connection::open_in_memory()?, Checkpoint::default());
    let transaction = db.transaction()?;
    transaction.execute_batch(&sink::schema())?;
    while !Batch::new(&mut SqliteSink(&transaction), &mut checkpoint, rows, site).backfill()? {}
    checkpoint.progress(0).require_complete()?;
    sink::save(&transaction, &checkpoint)?;
    transaction.commit()?;
    Ok(db)
}

pub(crate) struct SqliteReplica {
    cluster: Cluster,
    state: SharedState,
    files: Files,
    /// The cluster and the hash of the schema.
    identity: OnceLock<String>,
    writer: FairMutex<Option<Writer>>,
    /// Prevents a reader from opening one file together with the WAL of its replacement.
    replacing: RwLock<()>,
    /// The log index of the last purge. The lock is held during a purge, which outlives a cancelled job.
    purged: Mutex<u64>,
    pub health: Mutex<Health>,
}

struct Writer {
    db: Connection,
    /// May be ahead of the stored checkpoint, by entries that changed no source row.
    checkpoint: Checkpoint,
    fingerprint: FileFingerprint,
}

impl SqliteReplica {
    /// Performs no I/O; the file is opened on first use.
    pub fn new(cluster: Cluster, state: SharedState) -> Self {
        Self {
            files: Files::new(cluster.data_dir()),
            cluster,
            state,
            identity: OnceLock::new(),
            writer: FairMutex::default(),
            replacing: RwLock::default(),
            purged: Mutex::default(),
            health: Mutex::default(),
        }
    }

    pub fn path(&self) -> &Path {
        &self.files.database
    }

    pub fn catch_up(&self, timeout: Duration, coverage: Coverage) -> Result<Progress, ReportingDbError> {
        let deadline = Instant::now() + timeout;
        let target = self.cluster.journal()?.position().index;
        loop {
            let progress = match self.writer.try_lock_until(deadline) {
                Some(mut writer) => self.step_locked(&mut writer, coverage)?,
                None => self.health.lock().progress.clone(),
            };
            let progress = progress.towards(target);
            if !progress.has_work_for(coverage) || Instant::now() >= deadline {
                return Ok(progress);
            }
        }
    }

    /// Feeds one batch. The rows of a running import are left for later, unless the journal is about to discard them.
    pub fn step(&self) -> Result<Progress, ReportingDbError> {
        let cursor = self.health.lock().progress.index;
        let defers =
            self.cluster.is_bulk_writing() && self.cluster.journal().is_ok_and(|view| !view.expires_next(cursor));
        self.step_locked(&mut self.writer.lock(), if defers { Coverage::WithoutBulk } else { Coverage::All })
    }

    /// Begins a read transaction.
    pub fn read(&self) -> Result<(Connection, Checkpoint), ReportingDbError> {
        let _guard = self.replacing.read();
        let db = self.files.open_read_only()?;
        db.execute_batch("BEGIN")?;
        let checkpoint = sink::load(&db, self.identity())?;
        Ok((db, checkpoint.ok_or(ReportingDbError::Backfilling(0))?))
    }

    pub fn rebuild(&self, reason: &str) -> Result<(), ReportingDbError> {
        self.discard(&mut self.writer.lock(), reason)
    }

    fn step_locked(&self, slot: &mut Option<Writer>, coverage: Coverage) -> Result<Progress, ReportingDbError> {
        let started = Instant::now();
        let result = match self.feed(slot, coverage) {
            Err(error) if error.is_corruption() => {
                self.discard(slot, "it is corrupt").and_then(|()| self.feed(slot, coverage))
            }
            result => result,
        };
        if let Some(writer) = slot {
            writer.fingerprint = self.files.fingerprint();
        }
        let bytes = self.files.bytes();
        let mut health = self.health.lock();
        health.bytes = Some(bytes);
        health.record(started, &result);
        result
    }

    fn feed(&self, slot: &mut Option<Writer>, coverage: Coverage) -> Result<Progress, ReportingDbError> {
        self.discard_if_modified(slot)?;
        let space = DiskSpace::measure(self.cluster.data_dir())?;
        if is_full(space) && self.files.bytes() >= limits::EVICT_BYTES_MIN {
            self.discard(slot, "the disk is full")?;
        }
        let head = *self.cluster.journal_head().borrow();
        let is_idle = slot.as_ref().is_some_and(|writer| !writer.checkpoint.progress(head).has_work());
        if !is_idle && !has_disk_space(space, 0) {
            return Err(ReportingDbError::LowDisk);
        }
        let view = self.cluster.journal()?;
        let (writer, index) = (self.open(slot, &view)?, view.position().index);
        if writer.checkpoint.seen.index > index {
            let progress = writer.checkpoint.progress(index);
            return if progress.has_work() { Err(ReportingDbError::Behind) } else { Ok(progress) };
        }
        if self.files.wal_bytes() > limits::WAL_BACKFILL_BYTES {
            truncate_wal(&writer.db)?;
        }
        let wal_bytes = self.files.wal_bytes();
        if wal_bytes > limits::WAL_BYTES_MAX {
            return Err(ReportingDbError::WalFull);
        }
        let (site, mut checkpoint) = (feed::current_site(&self.state), writer.checkpoint.clone());
        let may_backfill = wal_bytes <= limits::WAL_BACKFILL_BYTES;
        let transaction = writer.db.transaction()?;
        if feed::advance(
            &mut SqliteSink(&transaction),
            &mut checkpoint,
            &view,
            site.as_deref(),
            may_backfill,
            coverage,
        )? {
            sink::save(&transaction, &checkpoint)?;
        }
        transaction.commit()?;
        writer.checkpoint = checkpoint;
        Ok(writer.checkpoint.progress(index))
    }

    /// Opens the existing file if the journal can resume from its checkpoint, or else creates a new one.
    fn open<'s>(
        &self,
        slot: &'s mut Option<Writer>,
        view: &JournalView<'_>,
    ) -> Result<&'s mut Writer, ReportingDbError> {
        let existed = self.files.database.exists();
        if slot.is_none() && existed {
            let db = self.files.open()?;
            let fingerprint = FileFingerprint::default();
            *slot = sink::load(&db, self.identity())?.map(|checkpoint| Writer { db, checkpoint, fingerprint });
        }
        let usable = slot.take().filter(|writer| {
            let Checkpoint { cursor, seen, .. } = writer.checkpoint;
            // After a power loss, the file may be ahead of the node's applied state. It stays usable if the node is
            // about to replay those entries.
            let awaits_replay = || seen.index > view.position().index && seen.index <= self.cluster.stats().last_log;
            view.can_resume(cursor, seen) || awaits_replay()
        });
        if let Some(writer) = usable {
            return Ok(slot.insert(writer));
        }
        if existed {
            self.discard(slot, "its schema or log position does not match")?;
        }
        let (mut db, checkpoint) = (self.files.open()?, Checkpoint::start(view));
        let transaction = db.transaction()?;
        transaction.execute_batch(&sink::schema())?;
        transaction.execute("UPDATE _feed SET identity = ?", [self.identity()])?;
        // With a site, the first batch saves the checkpoint instead, together with its pending backfill scans.
        if feed::current_site(&self.state).is_none() {
            sink::save(&transaction, &checkpoint)?;
        }
        transaction.commit()?;
        let fingerprint = FileFingerprint::default();
        Ok(slot.insert(Writer { db, checkpoint, fingerprint }))
    }

    /// Discards the replica if another process has modified its files, which the writer's page cache would otherwise
    /// hide.
    fn discard_if_modified(&self, slot: &mut Option<Writer>) -> Result<(), ReportingDbError> {
        if slot.as_ref().is_none_or(|writer| writer.fingerprint == self.files.fingerprint()) {
            return Ok(());
        }
        self.discard(slot, "another program changed or deleted its files")
    }

    fn discard(&self, slot: &mut Option<Writer>, reason: &str) -> Result<(), ReportingDbError> {
        tracing::info!(reason, "rebuilding the reporting database");
        let _replacing = self.replacing.write();
        *slot = None;
        self.health.lock().restart();
        Ok(self.files.remove()?)
    }

    fn identity(&self) -> &str {
        self.identity.get_or_init(|| {
            let schema = blake3::hash(sink::schema().as_bytes());
            format!("{} {schema}", self.cluster.cluster_id())
        })
    }
}

/// Checkpoints and truncates the WAL. A no-op while a reader pins it.
fn truncate_wal(db: &Connection) -> rusqlite::Result<()> {
    db.query_row("PRAGMA wal_checkpoint(TRUNCATE)", (), |_| Ok(()))
}

fn is_full(space: DiskSpace) -> bool {
    space.classify(DiskStatus::Normal) == DiskStatus::Full
}

/// True if, after writing `bytes`, the free space is still at least twice the threshold at which the node refuses
/// calls.
fn has_disk_space(space: DiskSpace, bytes: u64) -> bool {
    let free = space.free.saturating_sub(bytes) / 2;
    !is_full(DiskSpace { free, ..space })
}
