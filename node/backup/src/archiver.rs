//! Moves old recordings to the archive, and deletes the objects of deleted recordings.
//!
//! One holder of a recording uploads it. Each node deletes its local copy only after it has read the object
//! itself, so a store that the nodes do not share never costs the second copy.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use strowger_core::cluster::address::NodeRow;
use strowger_core::ids::{NodeId, RecordingId};
use strowger_core::limits::DAY_MS;
use strowger_core::ports::Table;
use strowger_core::recording::archive::{ArchiveObject, ArchivedGap, TombstoneRow};
use strowger_core::recording::{AudioReplica, RecordingRow};
use strowger_core::state::command::{Command, Reply};
use strowger_core::state::decode_row;
use strowger_core::time::TimeMs;
use strowger_platform::alarms::Severity;
use strowger_platform::fault::code;
use strowger_platform::object_store::Archive;
use strowger_recording::layout::{GapReason, Layout};
use strowger_recording::opus;
use strowger_recording::store::Store;
use strowger_service::NodeContext;

use crate::limits;

const INTERVAL: Duration = Duration::from_secs(2);
const BACKOFF_MAX: Duration = Duration::from_secs(120);
/// Rows read at once.
const PAGE: usize = 256;
/// Due recordings tracked at once.
const PENDING_MAX: usize = 4_096;
/// After the end of a call, the nodes have compared their copies within this time.
const SETTLED_MS: u64 = 2 * limits::RECORDING_SETTLED_MS;

/// Runs on every node. `data` is its data directory.
pub async fn run(context: Arc<NodeContext>, data: PathBuf) {
    let mut archiver = context.archive.get().map(|archive| Archiver {
        context: Arc::clone(&context),
        archive: Arc::clone(archive),
        store: Store::new(&data),
        cursor: None,
        pending: BTreeMap::new(),
    });
    let (node, mut pause) = (NodeId(context.cluster.node()), INTERVAL);
    loop {
        if archiver.is_none() && pause == INTERVAL {
            context
                .cluster
                .wait_until(|| !tombstones(&context).is_empty())
                .await;
        }
        tokio::time::sleep(pause).await;
        let is_serving = context
            .state
            .read()
            .nodes
            .get(&node)
            .is_some_and(NodeRow::is_serving);
        if !is_serving || !context.cluster.lease_valid() || !context.state.read().has_level(2) {
            continue;
        }
        let result = match &mut archiver {
            Some(archiver) => archiver.round().await,
            None if tombstones(&context).is_empty() => Ok(()),
            None => {
                Err("objects await deletion, but the node file has no [archive] section".to_owned())
            }
        };
        pause = if let Err(why) = result {
            let next = "check the archive storage and [archive] in the node file";
            context.conditions.raise(
                code::ARCHIVE,
                "",
                Severity::Warning,
                format!("recording archive: {why}"),
                next,
            );
            (pause * 2).min(BACKOFF_MAX)
        } else {
            context.conditions.clear(code::ARCHIVE, "");
            INTERVAL
        };
    }
}

fn tombstones(context: &NodeContext) -> Vec<String> {
    let page = context
        .cluster
        .rows()
        .scan(Table::Tombstone, &[], None, PAGE);
    page.iter()
        .filter_map(|(_, row)| decode_row::<TombstoneRow>(row))
        .map(|row| row.name)
        .collect()
}

struct Archiver {
    context: Arc<NodeContext>,
    archive: Arc<Archive>,
    store: Store,
    /// The key of the last recording that was scanned.
    cursor: Option<Vec<u8>>,
    /// Due recordings that may have audio on this node, and when each was found.
    pending: BTreeMap<RecordingId, TimeMs>,
}

impl Archiver {
    async fn round(&mut self) -> Result<(), String> {
        // Uploads go on where only deletion fails.
        let mut result = self
            .purge()
            .await
            .map_err(|why| format!("cannot delete: {why}"));
        while self.pending.len() < PENDING_MAX && self.scan() {
            tokio::task::yield_now().await;
        }
        for (id, since) in self.pending.clone() {
            match self.advance(id).await {
                Ok(true) => drop(self.pending.remove(&id)),
                Ok(false) if self.context.now().since(since) > DAY_MS => {
                    result = result.and(Err(format!("{id} is a day overdue")))
                }
                Ok(false) => {}
                Err(why) => {
                    result = Err(format!("{id}: {why}"));
                    // One bad recording must not block the others; an outage ends the round.
                    if !matches!(
                        why.kind(),
                        io::ErrorKind::InvalidData | io::ErrorKind::NotFound
                    ) {
                        break;
                    }
                }
            }
            tokio::task::yield_now().await;
        }
        result
    }

    async fn purge(&self) -> io::Result<()> {
        let names = tombstones(&self.context);
        for name in &names {
            self.archive.delete(name).await?;
        }
        if !names.is_empty() {
            self.commit(Command::ArchivePurged(names)).await;
        }
        Ok(())
    }

    fn is_due(&self, at: TimeMs) -> bool {
        self.context.now().since(at) >= SETTLED_MS.max(self.archive.after_days * DAY_MS)
    }

    /// Reads the next page of recordings, whose ids rise with time. True if more may be due.
    fn scan(&mut self) -> bool {
        let page =
            self.context
                .cluster
                .rows()
                .scan(Table::Recording, &[], self.cursor.as_deref(), PAGE);
        let is_full = page.len() == PAGE;
        for (key, value) in page {
            if let Some(row) = decode_row::<RecordingRow>(&value).filter(|row| !row.is_message) {
                let began_at = self
                    .context
                    .state
                    .read()
                    .meta
                    .clock
                    .written_at(Some(row.id.0), row.began_at);
                if !self.is_due(began_at) {
                    return false;
                }
                if row.archived().is_none() || self.has_copy(&row) {
                    self.pending.insert(row.id, self.context.now());
                }
            }
            self.cursor = Some(key);
        }
        is_full
    }

    fn has_copy(&self, row: &RecordingRow) -> bool {
        row.copies.contains(&NodeId(self.context.cluster.node()))
            || self.store.file_size(row.id).is_some()
    }

    /// Takes the next step for a recording. True if this node has finished with it.
    async fn advance(&self, id: RecordingId) -> io::Result<bool> {
        let Some(row) = self.context.recordings().row(id) else {
            return Ok(true);
        };
        if let Some(object) = row.archived() {
            if !self.has_copy(&row) {
                return Ok(true);
            }
            self.archive.get(object).await?;
            self.store.remove(id);
            let copies = vec![AudioReplica {
                recording: id,
                samples: None,
            }];
            return Ok(self
                .commit(Command::RecordingCopies {
                    node: NodeId(self.context.cluster.node()),
                    copies,
                })
                .await);
        }
        let Some(end) = row.ended_at.filter(|end| self.is_due(*end)) else {
            return Ok(false);
        };
        if self.uploader(&row, end) == Some(NodeId(self.context.cluster.node())) {
            self.upload(&row).await?;
        }
        let is_empty =
            self.context.state.read().replica_nodes(&row).is_empty() && !self.has_copy(&row);
        Ok(is_empty && self.context.now().since(end) >= limits::RECORDING_SINGLE_MS)
    }

    /// `None` while a node that failed during the call is down: it may have audio that no other has.
    fn uploader(&self, row: &RecordingRow, end: TimeMs) -> Option<NodeId> {
        let state = self.context.state.read();
        let during = row.began_at..=end.plus(SETTLED_MS);
        if state
            .nodes
            .values()
            .any(|node| !node.up && !node.witness && during.contains(&node.since))
        {
            return None;
        }
        let mut holders = row.copies.iter().copied();
        holders.find(|node| state.nodes.get(node).is_some_and(NodeRow::is_serving))
    }

    async fn upload(&self, row: &RecordingRow) -> io::Result<()> {
        let layout = Layout::find(&self.context.cluster, row.id).await;
        if layout.parts.iter().map(|part| part.samples).sum::<u64>() < row.samples {
            return Ok(());
        }
        let content = opus::encode_file(&self.context.recordings(), row.id, &layout).await?;
        let checksum = blake3::hash(&content).to_hex().to_string();
        let gaps = layout.gaps.iter().map(|gap| ArchivedGap {
            begins: gap.begins,
            samples: gap.samples,
            is_failover: gap.why == GapReason::Takeover,
        });
        let mut object = ArchiveObject {
            name: format!(
                "{:.10}/{}-{checksum:.12}.opus",
                row.began_at.rfc3339(),
                row.id
            ),
            blake3: checksum,
            bytes: content.len() as u64,
            samples: layout.samples,
            gaps: gaps.collect(),
            is_verified: false,
        };
        if self
            .commit(Command::RecordingArchived {
                recording: row.id,
                object: object.clone(),
            })
            .await
        {
            self.archive.put(&object.name, content).await?;
            self.archive.get(&object).await?;
            object.is_verified = true;
            self.commit(Command::RecordingArchived {
                recording: row.id,
                object,
            })
            .await;
        }
        Ok(())
    }

    /// True if the command took effect. Otherwise the next round starts from the committed state.
    async fn commit(&self, command: Command) -> bool {
        matches!(
            self.context
                .commands
                .propose(&command, limits::COMMIT_DEADLINE)
                .await,
            Ok(Reply::Done)
        )
    }
}
