//! Divergence detection: nodes compare state hashes through the log.
//!
//! The leader periodically proposes a comparison. Each node records its replica's hash just before that entry, and
//! reports it in an entry of its own. The majority hash wins. A node that reported another is marked as diverged: it
//! fences itself, and no later incarnation comes up until it has been repaired or replaced.
//!
//! Reports go through the log and every node evaluates them identically, so a corrupt replica cannot affect the others.
//! Only the locally recorded hash may differ, by design.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use strowger_model::command::{Rejection, Reply};
use strowger_model::ids::NodeId;
use strowger_model::operations::event::Value;
use strowger_model::time::TimeMs;

use crate::{State, Wake};

/// The latest comparison, which may be in progress.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CompareRow {
    /// The index of the entry that started it; 0 before the first comparison.
    pub index: u64,
    pub at: TimeMs,
    /// This replica's hash before the entry at `index`.
    pub hash: [u8; 16],
    /// The hashes that the nodes reported.
    #[serde(rename = "told")]
    pub reports: BTreeMap<NodeId, [u8; 16]>,
    /// Index of the last entry of the comparison.
    pub last: u64,
    /// Every node has reported, and no hash has a majority.
    pub undecided: bool,
}

impl State {
    /// Starts a comparison, for which every node reports its hash.
    pub fn start_hash_comparison(&mut self) -> Reply {
        self.compare = CompareRow {
            index: self.meta.index,
            at: self.meta.now,
            hash: self.meta.hash,
            reports: BTreeMap::new(),
            last: self.meta.index,
            undecided: false,
        };
        self.batch.compare = true;
        Reply::Done
    }

    /// Records a node's reported hash and evaluates the comparison.
    pub fn record_hash(&mut self, node: NodeId, incarnation: u64, index: u64, hash: [u8; 16]) -> Reply {
        let known = self.nodes.get(&node);
        // If this replica quarantined a peer's `NodeUp` and the others did not, it has an outdated incarnation for that
        // peer. Accept a newer one, so that the peer's report can reveal the divergence.
        let is_current = |known: u64| known == incarnation || known < incarnation && !self.quarantine.is_empty();
        let Some(row) = known.filter(|row| is_current(row.incarnation)) else {
            return Reply::Refused(Rejection::Stale);
        };
        if row.diverged.is_some() || index != self.compare.index || index == 0 {
            return Reply::Refused(Rejection::Stale);
        }
        self.compare.reports.entry(node).or_insert(hash);
        self.compare.last = self.meta.index;
        self.batch.compare = true;
        self.evaluate_hashes();
        Reply::Done
    }

    /// Clears a node's divergence mark, and the report that caused it.
    pub fn node_repair(&mut self, node: NodeId) -> Reply {
        if self.diverged_at(node).is_some()
            && let Some(row) = self.nodes.get_mut(&node)
        {
            row.diverged = None;
            self.batch.wakes.push(Wake::Cluster);
        }
        self.batch.compare |= self.compare.reports.remove(&node).is_some();
        Reply::Done
    }

    /// Marks every node whose hash differs from the majority's.
    fn evaluate_hashes(&mut self) {
        let healthy = self.nodes.values().filter(|row| row.diverged.is_none());
        let voters = healthy.count();
        let mut counts: BTreeMap<[u8; 16], usize> = BTreeMap::new();
        for hash in self.compare.reports.values() {
            *counts.entry(*hash).or_default() += 1;
        }
        let majority = counts.iter().find(|(_, count)| **count * 2 > voters);
        let Some(majority_hash) = majority.map(|(hash, _)| *hash) else {
            let report_count = self.compare.reports.len();
            if report_count >= voters && !self.compare.undecided {
                self.compare.undecided = true;
                self.event("state.undecided", self.compare.index, []);
            }
            return;
        };
        let reports = self.compare.reports.iter();
        let diverged: Vec<NodeId> =
            reports.filter(|(_, hash)| **hash != majority_hash).map(|(node, _)| *node).collect();
        let index = self.compare.index;
        for node in diverged {
            if self.diverged_at(node).is_some() {
                continue;
            }
            let Some(row) = self.nodes.get_mut(&node) else {
                continue;
            };
            row.diverged = Some(index);
            self.event("node.diverged", node, [("index", Value::from(index))]);
            self.batch.wakes.push(Wake::Cluster);
        }
    }

    /// The index of the comparison that found this node diverged.
    pub fn diverged_at(&self, node: NodeId) -> Option<u64> {
        self.nodes.get(&node).and_then(|row| row.diverged)
    }
}
