//! The files of the SQLite replica.
//!
//! Only SQLite may open the database while it is in use: closing any other descriptor would release its POSIX locks.

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use rusqlite::{Connection, OpenFlags};

use crate::feed::{ReportingDbError, limits};

/// Detects whether another process has changed, replaced or deleted a file.
#[derive(Default, PartialEq, Eq)]
pub(super) struct FileFingerprint {
    inodes: [Option<u64>; 3],
    contents: [Option<(u64, i64, i64)>; 2],
}

pub(super) struct Files {
    directory: PathBuf,
    pub database: PathBuf,
    wal: PathBuf,
    shm: PathBuf,
    /// The output of a running `VACUUM INTO`.
    pub vacuumed: PathBuf,
}

impl Files {
    pub fn new(data_dir: &Path) -> Self {
        let directory = data_dir.join("reporting");
        let directory = std::path::absolute(&directory).unwrap_or(directory);
        Self {
            database: directory.join("reporting.db"),
            wal: directory.join("reporting.db-wal"),
            shm: directory.join("reporting.db-shm"),
            vacuumed: directory.join("vacuumed.db"),
            directory,
        }
    }

    /// Opens the database for the feed, creating an empty one if necessary.
    pub fn open(&self) -> Result<Connection, ReportingDbError> {
        if !self.database.exists() {
            self.remove()?;
            // SQLite gives the WAL the same mode.
            self.create(&self.database)?;
        }
        let db = Connection::open(&self.database)?;
        db.set_prepared_statement_cache_capacity(256);
        // With NORMAL, a power loss may undo the last transactions, together with their cursor.
        db.execute_batch(&format!(
            "PRAGMA synchronous = NORMAL; PRAGMA secure_delete = ON; PRAGMA temp_store = MEMORY;
             PRAGMA cache_size = -{}; PRAGMA journal_mode = WAL; PRAGMA wal_autocheckpoint = 4000;
             PRAGMA journal_size_limit = {}; PRAGMA busy_timeout = 100;",
            limits::CACHE_KIB,
            limits::WAL_BACKFILL_BYTES / 2,
        ))?;
        Ok(db)
    }

    pub fn open_read_only(&self) -> rusqlite::Result<Connection> {
        let flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_NO_MUTEX;
        Connection::open_with_flags(&self.database, flags)
    }

    /// Creates an empty, private file.
    pub fn create(&self, path: &Path) -> io::Result<()> {
        // Not recursive, so that a removed data directory is not recreated.
        if !self.directory.is_dir() {
            DirBuilder::new().mode(0o700).create(&self.directory)?;
        }
        remove(path)?;
        File::options().write(true).create_new(true).mode(0o600).open(path).map(drop)
    }

    pub fn remove(&self) -> io::Result<()> {
        [&self.database, &self.wal, &self.shm, &self.vacuumed].into_iter().try_for_each(|path| remove(path))
    }

    /// Replaces the closed database with its vacuumed copy. The database is unlinked before its WAL, so that a crash
    /// cannot leave it without the WAL.
    pub fn install_vacuumed(&self) -> io::Result<()> {
        for path in [&self.database, &self.wal, &self.shm] {
            remove(path)?;
        }
        fs::rename(&self.vacuumed, &self.database)?;
        File::open(&self.directory)?.sync_all()
    }

    pub fn bytes(&self) -> u64 {
        file_size(&self.database) + self.wal_bytes()
    }

    pub fn wal_bytes(&self) -> u64 {
        file_size(&self.wal)
    }

    pub fn fingerprint(&self) -> FileFingerprint {
        let [database, wal, shm] = [&self.database, &self.wal, &self.shm].map(|path| fs::metadata(path).ok());
        FileFingerprint {
            inodes: [&database, &wal, &shm].map(|file| file.as_ref().map(MetadataExt::ino)),
            // The `-shm` file is excluded, because readers also write to it.
            contents: [database, wal].map(|file| file.map(|file| (file.len(), file.mtime(), file.mtime_nsec()))),
        }
    }
}

fn file_size(path: &Path) -> u64 {
    fs::metadata(path).map_or(0, |file| file.len())
}

fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    }
}
