//! The recordings as their rows have them: whether one is kept, its key, and the nodes with its sound.
//!
//! Without a row nothing can be heard: the key of the sound is in the row, and nowhere else.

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

use super::layout::Layout;
use crate::recording::limits;

/// The key of a recording, as a node finds it when sound is to be sealed.
pub enum KeyState {
    Known(AudioKey),
    /// The recording has none yet, or its row cannot be read at the moment.
    Awaited,
    /// The recording was deleted, or its caller did not want it.
    Gone,
}

/// The rows of recordings, and the vault that opens their keys. Cheap to clone.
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

/// The number of snapshots that were installed here, if the rows are complete: while one is being
/// installed, or the store fails, rows may be missing.
pub fn snapshot_generation(cluster: &Cluster) -> Option<u64> {
    let figures = cluster.stats();
    let is_whole = figures.snapshots_begun == figures.snapshots_installed;
    (is_whole && cluster.fence_reason().is_none()).then_some(figures.snapshots_installed)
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
    /// It is only in the archive, which does not deliver it.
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
            Err(why) => {
                tracing::warn!(%id, %why, "cannot read archived recording");
                Some(Layout::find(&self.cluster, id).await).filter(|local| !local.parts.is_empty()).ok_or(why)
            }
        }
    }

    pub fn row(&self, id: RecordingId) -> Option<RecordingRow> {
        read_row(&*self.cluster.rows(), id)
    }

    /// The key that opens the sound of a recording; `None` if that was deleted, or has no sound.
    pub fn key(&self, id: RecordingId) -> Option<AudioKey> {
        self.vault.open_audio_key(id, &self.row(id)?.key)
    }

    /// The key with which sound of a recording is to be sealed.
    pub fn key_to_write(&self, id: RecordingId) -> KeyState {
        match self.row(id) {
            Some(row) if row.key.is_empty() => KeyState::Awaited,
            Some(row) => match self.vault.open_audio_key(id, &row.key) {
                Some(key) => KeyState::Known(key),
                None => KeyState::Gone,
            },
            None if snapshot_generation(&self.cluster).is_none() => KeyState::Awaited,
            None => KeyState::Gone,
        }
    }

    /// Proposes new keys for those of these recordings that have none. If two nodes do so, the first
    /// proposal counts: sound is sealed only with a key that was committed.
    pub async fn propose_keys(&self, recordings: BTreeSet<RecordingId>) {
        let is_without = |id: &RecordingId| self.row(*id).is_some_and(|row| row.key.is_empty());
        let without = recordings.into_iter().filter(is_without);
        let keys = without.map(|recording| SealedKey { recording, key: self.vault.new_audio_key(recording) });
        let keys: Vec<SealedKey> = keys.collect();
        if !keys.is_empty() {
            self.propose(&Command::RecordingKeys { keys }).await;
        }
    }

    /// Notes in the rows which recordings a node has, or has no more.
    pub async fn commit_replicas(&self, node: NodeNumber, copies: Vec<AudioReplica>) {
        let node = NodeId(node);
        if !copies.is_empty() {
            let command = Command::RecordingCopies { node, copies };
            self.propose(&command).await;
        }
    }

    /// Notes that the copy of a recording that a node has is damaged. That node then repairs it.
    pub async fn report_damage(&self, id: RecordingId, node: NodeNumber) {
        let row = self.row(id);
        if row.is_some_and(|row| row.copies.contains(&NodeId(node))) {
            let copy = AudioReplica { recording: id, samples: None };
            self.commit_replicas(node, vec![copy]).await;
        }
    }

    /// Proposes a command that is proposed again later if it was not committed.
    async fn propose(&self, command: &Command) {
        let deadline = limits::RECORDED_DEADLINE;
        if let Err(why) = self.commands.propose(command, deadline).await {
            tracing::debug!(%why, "cannot commit recording locations yet");
        }
    }
}
