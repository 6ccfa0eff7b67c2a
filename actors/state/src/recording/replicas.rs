//! The nodes that hold, or should hold, a copy of a recording.

use std::collections::BTreeSet;

use strowger_model::cluster::address::NodeRow;
use strowger_model::ids::NodeId;
use strowger_model::limits;
use strowger_model::recording::RecordingRow;

use crate::State;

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

    /// True if another node of this cluster should have the sound of a recording as well.
    pub fn is_under_replicated(&self, recording: &RecordingRow) -> bool {
        let storing = self.nodes.values().filter(|node| !node.witness);
        let wanted = limits::RECORDING_COPIES.min(storing.count());
        let holders = self.replica_nodes(recording);
        recording.archived().is_none() && (holders.len() < wanted || self.lacks_second_zone(&holders))
    }

    /// True if recordings can be stored in two zones, and these nodes do not span two.
    pub fn lacks_second_zone(&self, holders: &BTreeSet<NodeId>) -> bool {
        self.zones_of(holders).len() < 2 && self.serving_zones().len() >= 2
    }

    fn zones_of(&self, nodes: &BTreeSet<NodeId>) -> BTreeSet<&str> {
        nodes.iter().filter_map(|node| self.node_zone(*node)).collect()
    }

    /// The node that is to make another copy of the sound of a recording, if one is missing. While no node
    /// has noted that it has all, nobody is named: first those that have a part of it get the rest.
    pub fn next_replica_node(&self, recording: &RecordingRow) -> Option<NodeId> {
        let holders = self.replica_nodes(recording);
        if holders.is_empty() || !self.is_under_replicated(recording) {
            return None;
        }
        let is_fit = |node: &&NodeRow| node.accepts_replicas() && !holders.contains(&node.id);
        let mut fit: Vec<NodeId> = self.nodes.values().filter(is_fit).map(|one| one.id).collect();
        // While no other zone is available, a second copy in the same zone is better than none.
        let covered = self.zones_of(&holders);
        let adds_zone = |node: &NodeId| self.node_zone(*node).is_some_and(|zone| !covered.contains(zone));
        if holders.len() >= limits::RECORDING_COPIES || fit.iter().any(adds_zone) {
            fit.retain(adds_zone);
        }
        // The work is shared, and each node comes to the same result.
        let count = u64::try_from(fit.len()).ok().filter(|count| *count > 0)?;
        let turn = usize::try_from(recording.id.index() % count).ok()?;
        fit.get(turn).copied()
    }
}
