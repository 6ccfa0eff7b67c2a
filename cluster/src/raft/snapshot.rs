//! Snapshots: a pinned view of the rows on the sender, and a checksummed file on the receiver.
//!
//! The rows on disk serve as the snapshot, so building one costs nothing. When a peer needs it, a thread takes a
//! RocksDB snapshot and reads it in bounded chunks. The receiver writes the chunks to a file, syncs it and installs
//! from it, so that an interrupted installation can restart from the file. Sending is in `raft::network`, installing in
//! `raft::machine`.

use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rocksdb::{Direction, IteratorMode, ReadOptions};
use serde::{Deserialize, Serialize};
use strowger_port::Row;
use tokio::sync::{mpsc, oneshot};

use super::SnapshotMeta;
use super::machine::AppliedPosition;
use crate::error::StoreError;
use crate::limits;
use crate::store::keys::{self, GroupId};
use crate::store::{Family, Store, decode, verify_checksum};

/// A batch of rows from one column family: raw keys, and values without checksums.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Chunk {
    pub family: Family,
    /// Its rows, in key order.
    pub rows: Vec<(Vec<u8>, Vec<u8>)>,
}

/// The rows of a snapshot.
#[derive(Debug)]
pub enum SnapshotRows {
    /// A view of the local rows.
    Pinned(PinnedView),
    /// A file received from the leader, complete and synced.
    Staged(PathBuf),
}

/// A point-in-time view of the rows. A thread holds it until this is dropped.
#[derive(Debug)]
pub struct PinnedView {
    requests: mpsc::Sender<ChunkRequest>,
}

type ChunkRequest = oneshot::Sender<Result<Option<Chunk>, StoreError>>;

impl PinnedView {
    /// Pins a view of the current rows, and returns its position.
    pub async fn take(store: Arc<Store>, group: GroupId) -> Result<(SnapshotMeta, Self), StoreError> {
        let (requests, inbox) = mpsc::channel(1);
        let (reply_tx, meta_rx) = oneshot::channel();
        let threads = store.threads().clone();
        threads.spawn("cluster-pin", move || serve_view(&store, group, reply_tx, inbox))?;
        let meta = meta_rx.await.map_err(|_| StoreError::Closed)??;
        Ok((meta, Self { requests }))
    }

    /// The next chunk; `None` at the end.
    pub async fn next(&mut self) -> Result<Option<Chunk>, StoreError> {
        let (reply_tx, reply_rx) = oneshot::channel();
        self.requests.send(reply_tx).await.map_err(|_| StoreError::Closed)?;
        reply_rx.await.map_err(|_| StoreError::Closed)?
    }

    /// Like [`PinnedView::next`], for a thread that may block.
    pub fn next_blocking(&mut self) -> Result<Option<Chunk>, StoreError> {
        let (reply_tx, reply_rx) = oneshot::channel();
        self.requests.blocking_send(reply_tx).map_err(|_| StoreError::Closed)?;
        reply_rx.blocking_recv().map_err(|_| StoreError::Closed)?
    }
}

type MetaResult = Result<SnapshotMeta, StoreError>;

/// Holds a RocksDB snapshot on its stack and serves chunk requests.
fn serve_view(
    store: &Store,
    group: GroupId,
    reply_tx: oneshot::Sender<MetaResult>,
    mut inbox: mpsc::Receiver<ChunkRequest>,
) {
    let view = store.db().snapshot();
    let key = keys::internal_row(group, super::machine::APPLIED);
    let read_meta = || -> MetaResult {
        // The installation marker is deleted with the last write of a snapshot installation. While it exists, the rows
        // are inconsistent.
        if view.get_cf(store.family(Family::Local), keys::INSTALLING)?.is_some() {
            return Err(StoreError::Format { what: "the rows", reason: "a snapshot is being installed".to_owned() });
        }
        let Some(stored) = view.get_cf(store.family(Family::State), &key)? else {
            return Ok(SnapshotMeta::default());
        };
        let applied: AppliedPosition = decode("applied position", &verify_checksum(Family::State, &key, stored)?)?;
        Ok(applied.meta())
    };
    if reply_tx.send(read_meta()).is_err() {
        return;
    }
    let mut families = Family::REPLICATED.into_iter();
    let mut cursor = families.next().map(|family| (family, group.0.to_be_bytes().to_vec()));
    let end = group.0.checked_add(1).map(u32::to_be_bytes);
    while let Some(reply_tx) = inbox.blocking_recv() {
        let result = loop {
            let Some((family, from)) = cursor.take() else {
                break Ok(None);
            };
            let mut options = ReadOptions::default();
            if let Some(end) = end {
                options.set_iterate_upper_bound(end);
            }
            let iter =
                view.iterator_cf_opt(store.family(family), options, IteratorMode::From(&from, Direction::Forward));
            match read_chunk(family, iter) {
                Ok(rows) if rows.is_empty() => {
                    cursor = families.next().map(|family| (family, group.0.to_be_bytes().to_vec()));
                }
                Ok(rows) => {
                    cursor = rows.last().map(|(key, _)| {
                        // Appending a zero byte gives the smallest key after the last one sent.
                        let mut next_key = key.clone();
                        next_key.push(0);
                        (family, next_key)
                    });
                    break Ok(Some(Chunk { family, rows }));
                }
                Err(error) => {
                    store.error_latch().raise(&error);
                    break Err(error);
                }
            }
        };
        // If the caller is gone, the next receive notices the closed channel.
        let _ = reply_tx.send(result);
    }
}

type RawRow = Result<(Box<[u8]>, Box<[u8]>), rocksdb::Error>;

fn read_chunk(family: Family, iter: impl Iterator<Item = RawRow>) -> Result<Vec<Row>, StoreError> {
    let mut rows = Vec::new();
    let mut bytes = 0;
    for item in iter {
        let (key, stored) = item?;
        let value = verify_checksum(family, &key, stored.into_vec())?;
        bytes += key.len() + value.len();
        rows.push((key.into_vec(), value));
        if bytes >= limits::SNAPSHOT_CHUNK_BYTES {
            break;
        }
    }
    Ok(rows)
}

/// Writes received chunks to a file. An unfinished file is useless and will be replaced.
pub struct SnapshotWriter {
    path: PathBuf,
    file: BufWriter<File>,
    hasher: blake3::Hasher,
}

/// Name of the file a snapshot is received into, under the data directory.
pub const STAGED_FILE: &str = "snapshot.received";

impl SnapshotWriter {
    /// Starts a new file in `dir`, replacing an older one.
    pub fn start(dir: &Path) -> io::Result<Self> {
        let path = dir.join(STAGED_FILE);
        let file = File::create(&path)?;
        Ok(Self::from_file(path, file))
    }

    pub fn from_file(path: PathBuf, file: File) -> Self {
        Self { path, file: BufWriter::new(file), hasher: blake3::Hasher::new() }
    }

    /// Adds one encoded chunk.
    pub fn add(&mut self, chunk: &[u8]) -> io::Result<()> {
        let length = u32::try_from(chunk.len()).map_err(io::Error::other)?;
        self.file.write_all(&length.to_be_bytes())?;
        self.file.write_all(chunk)?;
        self.hasher.update(chunk);
        Ok(())
    }

    /// Finishes and syncs the file.
    pub fn finish(mut self) -> io::Result<PathBuf> {
        self.file.write_all(&0u32.to_be_bytes())?;
        self.file.write_all(self.hasher.finalize().as_bytes())?;
        self.file.flush()?;
        self.file.get_ref().sync_all()?;
        // The installation marker refers to this file, so its directory entry must be durable too.
        if let Some(dir) = std::path::absolute(&self.path)?.parent() {
            File::open(dir)?.sync_all()?;
        }
        Ok(self.path)
    }
}

/// Reads a finished file. It reports the end only if the hash of the whole file matches.
pub struct SnapshotReader {
    file: BufReader<File>,
    hasher: blake3::Hasher,
}

fn corrupt_file() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "the snapshot file is corrupt")
}

impl SnapshotReader {
    pub fn open(path: &Path) -> io::Result<Self> {
        Ok(Self { file: BufReader::new(File::open(path)?), hasher: blake3::Hasher::new() })
    }

    /// The next chunk; `None` at the end.
    ///
    /// # Errors
    /// An I/O error, or `InvalidData` if the file is corrupt.
    pub fn next(&mut self) -> io::Result<Option<Chunk>> {
        let decode = |bytes: Vec<u8>| strowger_port::encoding::decode(&bytes).map_err(|_| corrupt_file());
        self.next_encoded()?.map(decode).transpose()
    }

    /// Like [`Self::next`], without decoding the chunk.
    pub fn next_encoded(&mut self) -> io::Result<Option<Vec<u8>>> {
        let mut length = [0; 4];
        self.file.read_exact(&mut length)?;
        let length = u32::from_be_bytes(length) as usize;
        if length == 0 {
            let mut hash = [0; 32];
            self.file.read_exact(&mut hash)?;
            return if self.hasher.finalize() == hash { Ok(None) } else { Err(corrupt_file()) };
        }
        // A corrupt length must not cause a huge allocation before the hash can be checked.
        if length > limits::RPC_BYTES_MAX {
            return Err(corrupt_file());
        }
        let mut bytes = vec![0; length];
        self.file.read_exact(&mut bytes)?;
        self.hasher.update(&bytes);
        Ok(Some(bytes))
    }

    /// Reads the whole file only to check it.
    pub fn verify(path: &Path) -> io::Result<()> {
        let mut reader = Self::open(path)?;
        while reader.next()?.is_some() {}
        Ok(())
    }
}
