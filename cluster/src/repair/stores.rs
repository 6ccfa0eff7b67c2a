//! The two stores involved in a repair: the old one, from which Raft state is salvaged, and the new one, which is built
//! in the staging directory.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rocksdb::WriteBatch;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use strowger_port::{IncarnationNumber, NodeNumber};

use super::source::RepairSnapshot;
use crate::cluster::STORE_DIR;
use crate::raft::Vote;
use crate::raft::log::{COMMITTED, PURGED, VOTE};
use crate::raft::machine::{APPLIED, AppliedPosition};
use crate::raft::snapshot::{Chunk, STAGED_FILE};
use crate::store::keys::{self, GroupId};
use crate::store::{Family, Store, StoredRows, encode, error_latch};
use crate::{StoreError, amnesia};

/// Key of the [`Checkpoint`] in the `local` column family.
const CHECKPOINT: &[u8] = b"repair";

/// The directory of a requested or unfinished repair.
pub fn staging_dir(data_dir: &Path) -> PathBuf {
    data_dir.join("repair")
}

/// Deletes whatever a repair has left behind.
pub(crate) fn discard(data_dir: &Path) -> Result<(), StoreError> {
    let path = staging_dir(data_dir);
    ignore_not_found(fs::remove_dir_all(&path)).map_err(|source| StoreError::File { path, source })
}

pub fn create_staging_dir(data_dir: &Path) -> Result<(), StoreError> {
    let path = staging_dir(data_dir);
    fs::create_dir_all(&path).map_err(|source| StoreError::File { path, source })
}

fn ignore_not_found(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    }
}

fn read<T: DeserializeOwned>(store: &Store, family: Family, key: &[u8]) -> Option<T> {
    store.load(family, key, "value").ok()?
}

/// What is still readable in the old store.
#[derive(Default)]
pub struct Salvage {
    pub members: Vec<(NodeNumber, String)>,
    /// The last vote, unless the node is known to have lost data.
    pub vote: Option<Vote>,
    pub incarnation: IncarnationNumber,
}

impl Salvage {
    pub fn read(data_dir: &Path) -> Self {
        let Ok(store) = Store::open_read_only(&data_dir.join(STORE_DIR)) else {
            return Self::default();
        };
        let applied: AppliedPosition =
            read(&store, Family::State, &keys::internal_row(GroupId::FIRST, APPLIED)).unwrap_or_default();
        let members = applied.membership.nodes().map(|(node, peer)| (*node, peer.address.clone()));
        let vote = read(&store, Family::Raft, &keys::log_meta(GroupId::FIRST, VOTE));
        Self {
            members: members.collect(),
            vote: vote.filter(|_| matches!(amnesia::stored_fence(&store), Ok(None))),
            incarnation: store.incarnations().unwrap_or(0),
        }
    }
}

/// The progress of a copy. It is written together with each chunk.
#[derive(Serialize, Deserialize)]
pub struct Checkpoint {
    pub source: NodeNumber,
    pub snapshot: RepairSnapshot,
    pub chunks: u64,
    pub rows: u64,
}

pub struct NewStore {
    store: Arc<Store>,
    pub checkpoint: Checkpoint,
}

impl NewStore {
    /// Creates a store with the node's Raft state and an empty log that starts after the snapshot.
    pub fn create(
        data_dir: &Path,
        source: NodeNumber,
        snapshot: RepairSnapshot,
        (incarnation, vote): (IncarnationNumber, Vote),
    ) -> Result<Self, StoreError> {
        discard(data_dir)?;
        create_staging_dir(data_dir)?;
        let store = Store::open(&staging_dir(data_dir).join(STORE_DIR))?;
        let mut batch = WriteBatch::default();
        let last = encode(&snapshot.applied.log_id);
        for (which, value) in [(VOTE, &encode(&vote)), (PURGED, &last), (COMMITTED, &last)] {
            store.put(&mut batch, Family::Raft, &keys::log_meta(GroupId::FIRST, which), value);
        }
        store.put(&mut batch, Family::Local, keys::INCARNATION, &encode(&incarnation));
        store.write(batch, true)?;
        Ok(Self { store, checkpoint: Checkpoint { source, snapshot, chunks: 0, rows: 0 } })
    }

    /// Opens the store of an interrupted repair.
    pub fn resume(data_dir: &Path) -> Option<Self> {
        let path = Some(staging_dir(data_dir).join(STORE_DIR)).filter(|path| path.exists())?;
        let store = Store::open(&path).ok()?;
        Some(Self { checkpoint: read(&store, Family::Local, CHECKPOINT)?, store })
    }

    pub fn add(&mut self, chunk: &Chunk) -> Result<(), StoreError> {
        let mut batch = WriteBatch::default();
        for (key, value) in &chunk.rows {
            self.store.put(&mut batch, chunk.family, key, value);
        }
        self.checkpoint.chunks += 1;
        self.checkpoint.rows += chunk.rows.len() as u64;
        // Written in the same batch as the rows, so that a resumed repair continues at exactly the next chunk.
        self.store.put(&mut batch, Family::Local, CHECKPOINT, &encode(&self.checkpoint));
        self.store.write(batch, true)
    }

    pub fn rows(&self) -> StoredRows {
        StoredRows::new(self.store.clone(), GroupId::FIRST)
    }

    /// Swaps in the new store and deletes the old one, since data erasure would miss a leftover copy. The fence marker
    /// is removed only after the swap.
    pub fn install(self, data_dir: &Path) -> Result<Checkpoint, StoreError> {
        let mut batch = WriteBatch::default();
        batch.delete_cf(self.store.family(Family::Local), CHECKPOINT);
        self.store.write(batch, true)?;
        self.store.flush()?;
        drop(self.store);
        let (staging, path) = (staging_dir(data_dir), data_dir.join(STORE_DIR));
        let swapped = ignore_not_found(fs::rename(&path, staging.join("damaged")))
            .and_then(|()| fs::rename(staging.join(STORE_DIR), &path))
            .and_then(|()| ignore_not_found(fs::remove_file(data_dir.join(STAGED_FILE))))
            .and_then(|()| File::open(data_dir)?.sync_all());
        swapped.map_err(|source| StoreError::File { path, source })?;
        error_latch::remove_marker(data_dir)?;
        discard(data_dir)?;
        Ok(self.checkpoint)
    }
}
