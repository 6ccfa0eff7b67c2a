//! Recording audio: encryption keys and replica locations.
//!
//! Invariants: a recording keeps its first key, which is deleted with its row; a node is listed as a replica only once
//! it has all of the audio on disk; nothing here resurrects a deleted recording.

use std::collections::BTreeSet;

use strowger_model::cluster::address::NodeRow;
use strowger_model::cluster::host::DiskStatus;
use strowger_model::command::{Rejection, Reply};
use strowger_model::ids::{NodeId, RecordingId};
use strowger_model::ports::{Rows, Table};
use strowger_model::recording::archive::ArchiveObject;
use strowger_model::recording::{AudioReplica, RecordingRow, SealedKey};

use crate::Engine;

impl Engine {
    /// Whether any live node has disk space for audio. If none has, callers hear an announcement instead of being
    /// recorded.
    pub(crate) fn can_store_audio(&self) -> bool {
        let has_space = |node: &NodeRow| node.is_serving() && node.host.disk != DiskStatus::Full;
        !self.has_level(2) || self.state.nodes.values().any(has_space)
    }

    /// Sets the encryption keys of recordings. An existing key is never replaced, because audio may already be
    /// encrypted with it.
    pub(crate) fn set_recording_keys(&mut self, rows: &mut dyn Rows, keys: Vec<SealedKey>) -> Reply {
        let mut writer = self.writer(rows);
        for SealedKey { recording, key } in keys {
            let row_key = recording.0.to_be_bytes();
            let row = writer.read::<RecordingRow>(Table::Recording, &row_key);
            if let Some(row) = row.filter(|row| row.key.is_empty()) {
                writer.put(Table::Recording, &row_key, &RecordingRow { key, ..row });
            }
        }
        Reply::Done
    }

    /// Records an archive upload of a recording. A newly announced upload replaces the previous one, until an upload
    /// has been verified. Replaced and rejected objects get a tombstone, which marks them for deletion.
    pub(crate) fn archive_recording(&mut self, rows: &mut dyn Rows, id: RecordingId, object: ArchiveObject) -> Reply {
        let (key, name) = (id.0.to_be_bytes(), object.name.clone());
        let mut writer = self.writer(rows);
        let is_announced = |row: &RecordingRow| row.archive.as_ref().is_some_and(|stored| stored.name == name);
        match writer.read::<RecordingRow>(Table::Recording, &key) {
            Some(row) if row.archived().is_some() && is_announced(&row) => {}
            Some(mut row) if row.archived().is_none() && (!object.is_verified || is_announced(&row)) => {
                if let Some(replaced) = row.archive.replace(object).filter(|old| old.name != name) {
                    writer.tombstone(replaced.name);
                }
                writer.put(Table::Recording, &key, &row);
            }
            Some(_) | None => {
                writer.tombstone(name);
                return Reply::Refused(Rejection::Stale);
            }
        }
        Reply::Done
    }

    pub(crate) fn archive_purged(&mut self, rows: &mut dyn Rows, names: &[String]) -> Reply {
        let mut writer = self.writer(rows);
        names.iter().for_each(|name| writer.delete(Table::Tombstone, name.as_bytes()));
        let is_purged = |name: &String| names.contains(name);
        for row in self.state.erasures.iter_mut_if(|row| row.archive_objects.iter().any(is_purged)) {
            row.archive_objects.retain(|name| !is_purged(name));
        }
        Reply::Done
    }

    pub(crate) fn record_replicas(&mut self, rows: &mut dyn Rows, node: NodeId, reports: &[AudioReplica]) -> Reply {
        if !self.state.nodes.contains_key(&node) {
            return Reply::Refused(Rejection::NotFound(node.to_string()));
        }
        let nodes: BTreeSet<NodeId> = self.state.nodes.keys().copied().collect();
        let mut messages = BTreeSet::new();
        let mut writer = self.writer(rows);
        for report in reports {
            let row_key = report.recording.0.to_be_bytes();
            if let Some(mut row) = writer.read::<RecordingRow>(Table::Recording, &row_key) {
                row.replicas.retain(|replica| nodes.contains(replica));
                row.record_replica(node, report.samples);
                writer.put(Table::Recording, &row_key, &row);
                if row.is_message && report.samples.is_some() {
                    messages.insert(row.id);
                }
            }
        }
        self.mark_messages_recovered(&messages);
        Reply::Done
    }

    /// Clears the lost flag of voicemails and greetings whose audio a node has reported, for example after an old
    /// machine's data directory was restored.
    fn mark_messages_recovered(&mut self, found: &BTreeSet<RecordingId>) {
        if found.is_empty() {
            return;
        }
        for row in self.state.messages.iter_mut_if(|row| row.is_lost && found.contains(&row.id)) {
            row.is_lost = false;
        }
    }

    pub(crate) fn release_flow_recording_quota(&mut self, ms: u64) {
        self.state.meta.ivr_recording_ms = self.state.meta.ivr_recording_ms.saturating_sub(ms);
    }
}
