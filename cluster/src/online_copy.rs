//! An online copy of all replicated rows as of one log entry.
//!
//! The rows are sent in the same chunks as a snapshot, and [`RowsFile`] stores them in the same format as a received
//! snapshot. The vote, the log and other node-local data are omitted, so that a copy can never be mistaken for a node's
//! data.

use std::fs::File;
use std::io;
use std::path::Path;

use strowger_port::{NodeNumber, Table};

use crate::cluster::Cluster;
use crate::error::StoreError;
use crate::limits;
use crate::raft::snapshot::{Chunk, PinnedView, SnapshotReader, SnapshotWriter};
use crate::store::keys::{self, GroupId};
use crate::store::{Family, encode};

#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename = "Taken")]
pub struct CopyPosition {
    /// Term of the last entry that the copy contains.
    pub term: u64,
    /// The leader of that term.
    pub leader: NodeNumber,
    /// Index of that entry.
    pub index: u64,
}

/// The rows as of one entry, read in chunks. The store retains their old versions until this is dropped.
pub struct RowsCopy {
    position: CopyPosition,
    pin: PinnedView,
}

pub struct CopiedRows(Chunk);

impl Cluster {
    /// Begins a copy of all rows at the last applied entry.
    ///
    /// # Errors
    /// [`StoreError`] when they cannot be read, or nothing was applied yet.
    pub async fn copy_rows(&self) -> Result<RowsCopy, StoreError> {
        let (meta, pin) = self.core.applier.view().await?;
        let last = meta.last_log_id.ok_or(StoreError::Format {
            what: "the applied position",
            reason: "no log entry has been applied yet".to_owned(),
        })?;
        let position = CopyPosition::from_log_id(last);
        Ok(RowsCopy { position, pin })
    }
}

impl RowsCopy {
    pub fn position(&self) -> CopyPosition {
        self.position
    }

    /// The next chunk; `None` at the end.
    ///
    /// # Errors
    /// [`StoreError`] if a row is corrupt; the copy is then unusable.
    pub async fn next(&mut self) -> Result<Option<CopiedRows>, StoreError> {
        Ok(self.pin.next().await?.map(CopiedRows))
    }
}

impl CopiedRows {
    pub fn rows(&self) -> u64 {
        u64::try_from(self.0.rows.len()).unwrap_or(u64::MAX)
    }

    /// The rows in encoded form, for a [`RowsFile`].
    pub fn encoded(&self) -> Vec<u8> {
        encode(&self.0)
    }

    /// The values of the rows that belong to `table`.
    pub fn values(&self, table: Table) -> impl Iterator<Item = &[u8]> {
        let is_same_family = self.0.family == keys::family_of(table);
        let rows = self.0.rows.iter().filter(move |_| is_same_family);
        rows.filter_map(move |(key, value)| {
            let (row_table, _) = keys::parse_row(GroupId::FIRST, key)?;
            (row_table == table).then_some(value.as_slice())
        })
    }

    pub fn find(&self, table: Table, key: &[u8]) -> Option<&[u8]> {
        let full_key = keys::row(GroupId::FIRST, table, key);
        let mut rows = self.0.rows.iter();
        let found = (self.0.family == keys::family_of(table)).then(|| rows.find(|(key, _)| *key == full_key)).flatten();
        found.map(|(_, value)| value.as_slice())
    }
}

/// Encrypts each chunk of a [`RowsFile`], in order.
pub type Seal = Box<dyn FnMut(&[u8]) -> Vec<u8> + Send>;

pub struct RowsFile {
    writer: SnapshotWriter,
    seal: Option<Seal>,
}

impl RowsFile {
    /// Creates a file at `path`, which must not exist. With a `seal`, only [`Self::encoded_chunks`] can read it.
    pub fn create(path: &Path, seal: Option<Seal>) -> io::Result<Self> {
        let file = File::create_new(path)?;
        Ok(Self { writer: SnapshotWriter::from_file(path.to_owned(), file), seal })
    }

    /// Adds rows in their encoded form.
    pub fn add(&mut self, encoded: &[u8]) -> io::Result<()> {
        match &mut self.seal {
            Some(seal) => self.writer.add(&seal(encoded)),
            None => self.writer.add(encoded),
        }
    }

    /// Finishes and syncs the file.
    pub fn finish(self) -> io::Result<()> {
        self.writer.finish().map(drop)
    }

    /// Calls `visit` for every state machine row in the file at `path`, ordered by column family and key. Skips tables
    /// that this version does not know.
    ///
    /// # Errors
    /// An I/O error, or `InvalidData` if the file is corrupt. `visit` may already have received some rows.
    pub fn read(path: &Path, mut visit: impl FnMut(Table, &[u8], &[u8])) -> io::Result<()> {
        Self::any(path, |table, key, value| {
            visit(table, key, value);
            false
        })
        .map(drop)
    }

    /// Whether any row, visited as in [`RowsFile::read`], satisfies `predicate`.
    pub fn any(path: &Path, mut predicate: impl FnMut(Table, &[u8], &[u8]) -> bool) -> io::Result<bool> {
        let mut reader = SnapshotReader::open(path)?;
        while let Some(chunk) = reader.next()? {
            let mut rows = chunk.rows.iter();
            let is_found = rows.any(|(key, value)| {
                let row = keys::parse_row(GroupId::FIRST, key);
                row.is_some_and(|(table, key)| predicate(table, key, value))
            });
            if is_found {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The undecoded chunks of the file at `path`. Callers must stop at the first error.
    ///
    /// # Errors
    /// An I/O error, or `InvalidData` if the file is corrupt.
    pub fn encoded_chunks(path: &Path) -> io::Result<impl Iterator<Item = io::Result<Vec<u8>>> + use<>> {
        let mut reader = SnapshotReader::open(path)?;
        Ok(std::iter::from_fn(move || reader.next_encoded().transpose()).fuse())
    }

    /// True if the file at `path` is in the older postcard format. In that format the first chunk starts with the
    /// number of the `state` column family, whereas MessagePack starts with a map marker.
    pub fn is_postcard(path: &Path) -> bool {
        let first = SnapshotReader::open(path).and_then(|mut reader| reader.next_encoded());
        matches!(first, Ok(Some(chunk)) if chunk.first() == Some(&1))
    }
}

/// Writes a [`RowsFile`] row by row, with at most one chunk in memory.
pub struct RowsWriter {
    file: RowsFile,
    pending: [Chunk; Family::REPLICATED.len()],
    pending_bytes: usize,
}

impl RowsWriter {
    /// See [`RowsFile::create`].
    pub fn create(path: &Path, seal: Option<Seal>) -> io::Result<Self> {
        Ok(Self {
            file: RowsFile::create(path, seal)?,
            pending: Family::REPLICATED.map(|family| Chunk { family, rows: Vec::new() }),
            pending_bytes: 0,
        })
    }

    pub fn put(&mut self, table: Table, key: &[u8], value: Vec<u8>) -> io::Result<()> {
        self.pending_bytes += key.len() + value.len();
        let chunk = self.pending.iter_mut().find(|chunk| chunk.family == keys::family_of(table));
        let chunk = chunk.expect("every table is in a replicated family");
        chunk.rows.push((keys::row(GroupId::FIRST, table, key), value));
        if self.pending_bytes >= limits::SNAPSHOT_CHUNK_BYTES {
            self.flush()?;
        }
        Ok(())
    }

    /// Finishes and syncs the file.
    pub fn finish(mut self) -> io::Result<()> {
        self.flush()?;
        self.file.finish()
    }

    fn flush(&mut self) -> io::Result<()> {
        for chunk in self.pending.iter_mut().filter(|chunk| !chunk.rows.is_empty()) {
            self.file.add(&encode(chunk))?;
            chunk.rows.clear();
        }
        self.pending_bytes = 0;
        Ok(())
    }
}
