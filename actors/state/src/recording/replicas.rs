//! The nodes that hold, or should hold, a copy of a recording.

use std::collections::BTreeSet;

use strowger_model::cluster::address::NodeRow;
use strowger_model::ids::NodeId;
use strowger_model::limits;
use strowger_model::recording::RecordingRow;

use crate::State;

impl State {
    /// The nodes that hold a recording's complete audio, including nodes that are down but not those removed from the
    /// cluster.
    pub fn replica_nodes(&self, recording: &RecordingRow) -> BTreeSet<NodeId> {
        let replicas = recording.replicas.iter();
        let members = replicas.filter(|node| self.nodes.contains_key(*node));
        members.copied().collect()
    }

    /// True if a recording once had audio that no node holds any more: its holders were removed, or the cluster was
    /// restored without it.
    pub fn has_lost_audio(&self, recording: &RecordingRow) -> bool {
        let had_audio = recording.ended_at.is_some() && recording.samples > 0;
        had_audio && recording.archived().is_none() && self.replica_nodes(recording).is_empty()
    }

    /// True if a recording needs another replica.
    pub fn is_under_replicated(&self, recording: &RecordingRow) -> bool {
        let storage_nodes = self.nodes.values().filter(|node| !node.witness);
        let required = limits::RECORDING_REPLICAS.min(storage_nodes.count());
        let holders = self.replica_nodes(recording);
        recording.archived().is_none() && (holders.len() < required || self.lacks_second_zone(&holders))
    }

    /// True if recordings can be stored in two zones, and these nodes do not span two.
    pub fn lacks_second_zone(&self, holders: &BTreeSet<NodeId>) -> bool {
        self.zones_of(holders).len() < 2 && self.serving_zones().len() >= 2
    }

    fn zones_of(&self, nodes: &BTreeSet<NodeId>) -> BTreeSet<&str> {
        nodes.iter().filter_map(|node| self.node_zone(*node)).collect()
    }

    /// The node that should create a recording's next replica, if one is missing. `None` until some node has reported a
    /// complete copy: holders of partial copies catch up first.
    pub fn next_replica_node(&self, recording: &RecordingRow) -> Option<NodeId> {
        let holders = self.replica_nodes(recording);
        if holders.is_empty() || !self.is_under_replicated(recording) {
            return None;
        }
        let is_eligible = |node: &&NodeRow| node.accepts_replicas() && !holders.contains(&node.id);
        let mut eligible: Vec<NodeId> = self.nodes.values().filter(is_eligible).map(|node| node.id).collect();
        // While no other zone is available, a second copy in the same zone is better than none.
        let covered = self.zones_of(&holders);
        let adds_zone = |node: &NodeId| self.node_zone(*node).is_some_and(|zone| !covered.contains(zone));
        if holders.len() >= limits::RECORDING_REPLICAS || eligible.iter().any(adds_zone) {
            eligible.retain(adds_zone);
        }
        // Spreads the load, deterministically on every node.
        let count = u64::try_from(eligible.len()).ok().filter(|count| *count > 0)?;
        let slot = usize::try_from(recording.id.index() % count).ok()?;
        eligible.get(slot).copied()
    }
}
