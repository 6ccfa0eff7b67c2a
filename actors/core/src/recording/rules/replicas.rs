//! The sound of recordings: its keys, and which nodes have it.
//!
//! Invariants: a recording keeps the first key it gets, and that goes with its row; a node is named as one
//! that has the sound only after all of it is on its disk; nothing here brings back a recording that was
//! deleted.

use std::collections::BTreeSet;

use crate::cluster::address::NodeRow;
use crate::cluster::host::DiskStatus;
use crate::ids::{NodeId, RecordingId};
use crate::limits;
use crate::ports::{Rows, Table};
use crate::recording::archive::ArchiveObject;
use crate::recording::{AudioReplica, RecordingRow, SealedKey};
use crate::state::State;
use crate::state::command::{Rejection, Reply};
use crate::voicemail::mailbox::{VoicemailKey, VoicemailRow};

impl RecordingRow {
    /// Notes how much sound a node has. If that is more than the others have, their copies are not whole.
    fn note_copy(&mut self, node: NodeId, samples: Option<u64>) {
        let Some(samples) = samples else {
            self.copies.remove(&node);
            return;
        };
        if self.copies.is_empty() || samples > self.samples {
            self.copies.clear();
            self.samples = samples;
        }
        if samples == self.samples {
            self.copies.insert(node);
        }
    }
}

impl State {
    /// The nodes that have all sound of a recording. A node that is only off is among them; one that was
    /// removed from the cluster is not.
    pub fn replica_nodes(&self, recording: &RecordingRow) -> BTreeSet<NodeId> {
        let noted = recording.copies.iter();
        let known = noted.filter(|node| self.nodes.contains_key(*node));
        known.copied().collect()
    }

    /// True if a recording had sound once, and no node of this cluster has it any more: those that had it were removed,
    /// or the exchange was restored without it.
    pub fn has_lost_audio(&self, recording: &RecordingRow) -> bool {
        let had_sound = recording.ended_at.is_some() && recording.samples > 0;
        had_sound && recording.archived().is_none() && self.replica_nodes(recording).is_empty()
    }

    /// False if the disks of all live nodes are at the critical level. Callers are then told before the beep.
    pub(crate) fn can_store_audio(&self) -> bool {
        let stores = |node: &NodeRow| node.is_serving() && node.host.disk != DiskStatus::Full;
        !self.has_level(2) || self.nodes.values().any(stores)
    }

    /// True if another node of this cluster should have the sound of a recording as well.
    pub fn is_under_replicated(&self, recording: &RecordingRow) -> bool {
        let storing = self.nodes.values().filter(|node| !node.witness);
        let wanted = limits::RECORDING_COPIES.min(storing.count());
        let holders = self.replica_nodes(recording);
        recording.archived().is_none()
            && (holders.len() < wanted || self.lacks_second_zone(&holders))
    }

    /// True if recordings can be stored in two zones, and these nodes do not span two.
    pub fn lacks_second_zone(&self, holders: &BTreeSet<NodeId>) -> bool {
        self.zones_of(holders).len() < 2 && self.serving_zones().len() >= 2
    }

    fn zones_of(&self, nodes: &BTreeSet<NodeId>) -> BTreeSet<&str> {
        nodes
            .iter()
            .filter_map(|node| self.node_zone(*node))
            .collect()
    }

    /// The node that is to make another copy of the sound of a recording, if one is missing. While no node
    /// has noted that it has all, nobody is named: first those that have a part of it get the rest.
    pub fn next_replica_node(&self, recording: &RecordingRow) -> Option<NodeId> {
        let holders = self.replica_nodes(recording);
        if holders.is_empty() || !self.is_under_replicated(recording) {
            return None;
        }
        let is_fit = |node: &&NodeRow| node.accepts_replicas() && !holders.contains(&node.id);
        let mut fit: Vec<NodeId> = self
            .nodes
            .values()
            .filter(is_fit)
            .map(|one| one.id)
            .collect();
        // While no other zone is available, a second copy in the same zone is better than none.
        let covered = self.zones_of(&holders);
        let adds_zone = |node: &NodeId| {
            self.node_zone(*node)
                .is_some_and(|zone| !covered.contains(zone))
        };
        if holders.len() >= limits::RECORDING_COPIES || fit.iter().any(adds_zone) {
            fit.retain(adds_zone);
        }
        // The work is shared, and each node comes to the same result.
        let count = u64::try_from(fit.len()).ok().filter(|count| *count > 0)?;
        let turn = usize::try_from(recording.id.index() % count).ok()?;
        fit.get(turn).copied()
    }

    /// Gives recordings their keys. One that has a key keeps it, because sound may be sealed with it.
    pub(crate) fn set_recording_keys(
        &mut self,
        rows: &mut dyn Rows,
        keys: Vec<SealedKey>,
    ) -> Reply {
        let mut writer = self.writer(rows);
        for SealedKey { recording, key } in keys {
            let at = recording.0.to_be_bytes();
            let row = writer.read::<RecordingRow>(Table::Recording, &at);
            if let Some(row) = row.filter(|row| row.key.is_empty()) {
                writer.put(Table::Recording, &at, &RecordingRow { key, ..row });
            }
        }
        Reply::Done
    }

    /// The latest announced upload wins, until one is verified. Every other object gets a tombstone.
    pub(crate) fn archive_recording(
        &mut self,
        rows: &mut dyn Rows,
        id: RecordingId,
        object: ArchiveObject,
    ) -> Reply {
        let (key, name) = (id.0.to_be_bytes(), object.name.clone());
        let mut writer = self.writer(rows);
        let is_announced =
            |row: &RecordingRow| row.archive.as_ref().is_some_and(|known| known.name == name);
        match writer.read::<RecordingRow>(Table::Recording, &key) {
            Some(row) if row.archived().is_some() && is_announced(&row) => {}
            Some(mut row)
                if row.archived().is_none() && (!object.is_verified || is_announced(&row)) =>
            {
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
        names
            .iter()
            .for_each(|name| writer.delete(Table::Tombstone, name.as_bytes()));
        let is_purged = |name: &String| names.contains(name);
        for row in self
            .erasures
            .iter_mut_if(|row| row.archive_objects.iter().any(is_purged))
        {
            row.archive_objects.retain(|name| !is_purged(name));
        }
        Reply::Done
    }

    /// Notes which recordings a node has on its disk.
    pub(crate) fn record_replicas(
        &mut self,
        rows: &mut dyn Rows,
        node: NodeId,
        copies: &[AudioReplica],
    ) -> Reply {
        if !self.nodes.contains_key(&node) {
            return Reply::Refused(Rejection::NotFound(node.to_string()));
        }
        let nodes: BTreeSet<NodeId> = self.nodes.keys().copied().collect();
        let mut messages = BTreeSet::new();
        let mut writer = self.writer(rows);
        for copy in copies {
            let at = copy.recording.0.to_be_bytes();
            if let Some(mut row) = writer.read::<RecordingRow>(Table::Recording, &at) {
                row.copies.retain(|known| nodes.contains(known));
                row.note_copy(node, copy.samples);
                writer.put(Table::Recording, &at, &row);
                if row.is_message && copy.samples.is_some() {
                    messages.insert(row.id);
                }
            }
        }
        self.messages_found(&messages);
        Reply::Done
    }

    /// A node has the sound of these messages and greetings, also if it was lost before: somebody may have put back
    /// the folder of an old machine.
    fn messages_found(&mut self, found: &BTreeSet<RecordingId>) {
        if found.is_empty() {
            return;
        }
        let lost = self.messages.values().filter(|row| row.is_lost);
        let back = lost.filter(|row| found.contains(&row.id));
        let back: Vec<VoicemailKey> = back.map(VoicemailRow::key).collect();
        for key in back {
            if let Some(row) = self.messages.get_mut(&key) {
                row.is_lost = false;
            }
        }
    }

    /// There is room again for so many milliseconds of what callers say in flows.
    pub(crate) fn release_flow_recording_quota(&mut self, ms: u64) {
        self.meta.spoken_ms = self.meta.spoken_ms.saturating_sub(ms);
    }
}
