//! The recording catalog. Each recording has a row that holds its encryption key and its replica locations.
//!
//! The key is stored only in the row, so audio without a row cannot be decrypted.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use strowger_actors::command_client::CommandClient;
use strowger_cluster::Cluster;
use strowger_media::OpusReader;
use strowger_model::command::Command;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{NodeId, RecordingId};
use strowger_model::ports::{NodeNumber, RowsRead, Table};
use strowger_model::recording::{AudioReplica, RecordingRow, SealedKey};
use strowger_platform::object_store::Archive;
use strowger_platform::secrets::{AudioKey, Vault};
use strowger_supervisor::task;

use super::assembly::Layout;
use crate::recording::limits;

/// The state of a recording's key when audio is to be encrypted.
pub enum KeyState {
    Ready(AudioKey),
    /// The recording has no key yet, or its row is temporarily unreadable.
    Pending,
    /// The recording was deleted, or the caller declined it.
    Deleted,
}

/// Recording rows, and the vault that decrypts their keys. Cheap to clone.
#[derive(Clone)]
pub struct Catalog {
    pub cluster: Cluster,
    vault: Arc<Vault>,
    commands: CommandClient,
    archive: Option<Arc<Archive>>,
}

pub fn row_exists(rows: &dyn RowsRead, id: RecordingId) -> bool {
    rows.get(Table::Recording, &id.0.to_be_bytes()).is_some()
}

pub(super) fn read_row(rows: &dyn RowsRead, id: RecordingId) -> Option<RecordingRow> {
    decode_row(&rows.get(Table::Recording, &id.0.to_be_bytes())?)
}

/// The number of snapshots installed on this node. `None` while rows may be missing: during a snapshot install, or
/// while the node is fenced.
pub fn snapshot_generation(cluster: &Cluster) -> Option<u64> {
    let stats = cluster.stats();
    let is_complete = stats.snapshots_started == stats.snapshots_installed;
    (is_complete && cluster.fence_reason().is_none()).then_some(stats.snapshots_installed)
}

impl Catalog {
    pub fn new(cluster: &Cluster, vault: &Arc<Vault>) -> Self {
        Self {
            cluster: cluster.clone(),
            vault: Arc::clone(vault),
            archive: None,
            commands: CommandClient::new(Arc::new(cluster.clone())),
        }
    }

    #[must_use]
    pub fn with_archive(self, archive: Option<Arc<Archive>>) -> Self {
        Self { archive, ..self }
    }

    /// The audio of a recording, from the archive or the nodes. The layout is empty if there is none.
    ///
    /// # Errors
    /// The audio is only in the archive, and reading it failed.
    pub async fn open(&self, id: RecordingId) -> io::Result<Layout> {
        let row = self.row(id);
        let Some(object) = row.as_ref().and_then(RecordingRow::archived) else {
            return Ok(Layout::find(&self.cluster, id).await);
        };
        let content = match &self.archive {
            Some(archive) => archive.get(object).await,
            None => Err(io::Error::other("the node file has no [archive] section")),
        };
        match content {
            Ok(content) => {
                let reader = task::spawn_blocking(move || OpusReader::new(&content)).await??;
                Ok(Layout { archived: Some(Arc::new(reader)), ..Layout::from_archive(object) })
            }
            Err(error) => {
                tracing::warn!(%id, %error, "cannot read archived recording");
                Some(Layout::find(&self.cluster, id).await).filter(|local| !local.chunks.is_empty()).ok_or(error)
            }
        }
    }

    pub fn row(&self, id: RecordingId) -> Option<RecordingRow> {
        read_row(&*self.cluster.rows(), id)
    }

    /// A recording's audio key; `None` if it was deleted or has no audio.
    pub fn key(&self, id: RecordingId) -> Option<AudioKey> {
        self.vault.open_audio_key(id, &self.row(id)?.key)
    }

    /// The key with which to encrypt a recording's audio.
    pub fn key_to_write(&self, id: RecordingId) -> KeyState {
        match self.row(id) {
            Some(row) if row.key.is_empty() => KeyState::Pending,
            Some(row) => match self.vault.open_audio_key(id, &row.key) {
                Some(key) => KeyState::Ready(key),
                None => KeyState::Deleted,
            },
            None if snapshot_generation(&self.cluster).is_none() => KeyState::Pending,
            None => KeyState::Deleted,
        }
    }

    /// Proposes keys for the recordings that lack one. If two nodes race, the first proposal wins: audio is encrypted
    /// only with a committed key.
    pub async fn propose_keys(&self, recordings: BTreeSet<RecordingId>) {
        let lacks_key = |id: &RecordingId| self.row(*id).is_some_and(|row| row.key.is_empty());
        let keyless = recordings.into_iter().filter(lacks_key);
        let keys = keyless.map(|recording| SealedKey { recording, key: self.vault.new_audio_key(recording) });
        let keys: Vec<SealedKey> = keys.collect();
        if !keys.is_empty() {
            self.propose(&Command::RecordingKeys { keys }).await;
        }
    }

    /// Commits which replicas a node has gained or lost.
    pub async fn commit_replicas(&self, node: NodeNumber, copies: Vec<AudioReplica>) {
        let node = NodeId(node);
        if !copies.is_empty() {
            let command = Command::RecordingCopies { node, copies };
            self.propose(&command).await;
        }
    }

    /// Marks a node's replica as damaged, so that the node repairs it.
    pub async fn report_damage(&self, id: RecordingId, node: NodeNumber) {
        let row = self.row(id);
        if row.is_some_and(|row| row.replicas.contains(&NodeId(node))) {
            let copy = AudioReplica { recording: id, samples: None };
            self.commit_replicas(node, vec![copy]).await;
        }
    }

    /// Proposes a command and only logs a failure, since it is retried later.
    async fn propose(&self, command: &Command) {
        let deadline = limits::CHUNK_REQUEST_TIMEOUT;
        if let Err(error) = self.commands.propose(command, deadline).await {
            tracing::debug!(%error, "cannot commit recording locations yet");
        }
    }
}
