//! Purges remnants of deleted rows from the file, and checks for corruption. The feed continues meanwhile.

use std::fs::File;
use std::io;

use strowger_platform::disk::DiskSpace;

use super::{SqliteReplica, has_disk_space, truncate_wal};
use crate::feed::{Coverage, ReportingDbError, limits};
use crate::search;

impl SqliteReplica {
    /// Removes all on-disk traces of the rows deleted up to the applied entry `upto`.
    pub fn purge(&self, upto: u64) -> Result<(), ReportingDbError> {
        let mut purged = self.purged.lock();
        if *purged < upto {
            match self.vacuum() {
                result @ (Ok(())
                | Err(ReportingDbError::Behind | ReportingDbError::WalFull | ReportingDbError::Store(_))) => result?,
                Err(error) => self.rebuild(&format!("it cannot be purged: {error}"))?,
            }
            *purged = upto;
        }
        Ok(())
    }

    /// The daily maintenance.
    pub fn maintain(&self) -> Result<(), ReportingDbError> {
        let check_result = self.purge_index().and_then(|()| {
            let (db, _) = self.read()?;
            Ok(db.query_row("PRAGMA quick_check(1)", (), |row| row.get::<_, String>(0))?)
        });
        match check_result {
            Ok(status) if status == "ok" => Ok(()),
            Err(error) if !error.is_corruption() => Err(error),
            _ => self.rebuild("it failed its integrity check"),
        }
    }

    /// Rewrites the database file, because `secure_delete` misses the stale cells that page splits leave behind. The
    /// copy includes the feed's checkpoint, so changes made during the rewrite are replayed afterwards.
    fn vacuum(&self) -> Result<(), ReportingDbError> {
        if !self.catch_up(limits::PURGE_WAIT, Coverage::All)?.is_current {
            return Err(ReportingDbError::Behind);
        }
        self.purge_index()?;
        self.require_disk_space(self.files.bytes())?;
        let target = &self.files.vacuumed;
        self.files.create(target)?;
        let (reader, _) = self.read()?;
        reader.execute_batch("COMMIT")?;
        reader.execute(
            "VACUUM INTO ?",
            [target.to_str().ok_or_else(|| io::Error::from(io::ErrorKind::InvalidFilename))?],
        )?;
        drop(reader);
        File::open(target)?.sync_all()?;
        let mut slot = self.writer.lock();
        let replacing = self.replacing.write();
        *slot = None;
        self.files.install_vacuumed()?;
        // Switching to WAL mode needs exclusive access.
        drop(self.files.open()?);
        drop(replacing);
        self.step_locked(&mut slot, Coverage::All).map(drop)
    }

    fn purge_index(&self) -> Result<(), ReportingDbError> {
        let mut purge = search::Purge::default();
        loop {
            self.require_disk_space(0)?;
            let mut slot = self.writer.lock();
            self.discard_if_modified(&mut slot)?;
            let writer = slot.as_mut().ok_or(ReportingDbError::Behind)?;
            let purged = purge.step(&writer.db);
            let truncated = truncate_wal(&writer.db);
            writer.fingerprint = self.files.fingerprint();
            if truncated.and(purged)? {
                return Ok(());
            }
            if self.files.wal_bytes() > limits::WAL_BACKFILL_BYTES {
                return Err(ReportingDbError::Behind);
            }
        }
    }

    fn require_disk_space(&self, bytes: u64) -> Result<(), ReportingDbError> {
        let space = DiskSpace::measure(self.cluster.data_dir())?;
        has_disk_space(space, bytes).then_some(()).ok_or(ReportingDbError::LowDisk)
    }
}
