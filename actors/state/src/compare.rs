//! Comparing the hash of the state between the nodes, through the log.
//!
//! The leader asks from time to time; every node notes the hash its own copy had just before the
//! entry that asked, and reports it in an entry of its own. The hash that most nodes report is
//! right. A node that reported another one is marked: it fences itself off, and no later
//! incarnation of it comes up until it has been repaired or replaced.
//!
//! The reports come from the log, and every node judges them alike, so a node whose copy is wrong
//! changes nothing for the others. Only the hash that a node notes of its own copy may differ, and
//! that is the point.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use strowger_model::command::{Rejection, Reply};
use strowger_model::ids::NodeId;
use strowger_model::operations::event::Value;
use strowger_model::time::TimeMs;

use crate::{State, Wake};

/// The comparison made last, or under way.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CompareRow {
    /// Index of the entry that asked; 0 before the first.
    pub index: u64,
    /// When it asked.
    pub at: TimeMs,
    /// Hash of this copy before that entry.
    pub hash: [u8; 16],
    /// The hashes that the nodes reported.
    pub told: BTreeMap<NodeId, [u8; 16]>,
    /// Index of the last entry of the comparison.
    pub last: u64,
    /// Every node has reported, and no hash has a majority.
    pub undecided: bool,
}

impl State {
    /// Asks every node for its hash.
    pub fn start_hash_comparison(&mut self) -> Reply {
        self.compare = CompareRow {
            index: self.meta.index,
            at: self.meta.now,
            hash: self.meta.hash,
            told: BTreeMap::new(),
            last: self.meta.index,
            undecided: false,
        };
        self.batch.compare = true;
        Reply::Done
    }

    /// Takes in the hash that a node reports of its copy, and judges.
    pub fn record_hash(&mut self, node: NodeId, incarnation: u64, index: u64, hash: [u8; 16]) -> Reply {
        let known = self.nodes.get(&node);
        // If only this node has quarantined a peer's `NodeUp`, it needs that peer's report to find out.
        let is_current = |known: u64| known == incarnation || known < incarnation && !self.quarantine.is_empty();
        let Some(row) = known.filter(|row| is_current(row.incarnation)) else {
            return Reply::Refused(Rejection::Stale);
        };
        if row.diverged.is_some() || index != self.compare.index || index == 0 {
            return Reply::Refused(Rejection::Stale);
        }
        self.compare.told.entry(node).or_insert(hash);
        self.compare.last = self.meta.index;
        self.batch.compare = true;
        self.judge();
        Reply::Done
    }

    /// Withdraws the verdict on a node's old copy, and the hash that led to it.
    pub fn node_repair(&mut self, node: NodeId) -> Reply {
        if self.diverged_at(node).is_some()
            && let Some(row) = self.nodes.get_mut(&node)
        {
            row.diverged = None;
            self.batch.wakes.push(Wake::Cluster);
        }
        self.batch.compare |= self.compare.told.remove(&node).is_some();
        Reply::Done
    }

    /// Marks every node whose hash is not that of most nodes.
    fn judge(&mut self) {
        let sound = self.nodes.values().filter(|row| row.diverged.is_none());
        let all = sound.count();
        let mut counts: BTreeMap<[u8; 16], usize> = BTreeMap::new();
        for hash in self.compare.told.values() {
            *counts.entry(*hash).or_default() += 1;
        }
        let most = counts.iter().find(|(_, count)| **count * 2 > all);
        let Some(right) = most.map(|(hash, _)| *hash) else {
            let told = self.compare.told.len();
            if told >= all && !self.compare.undecided {
                self.compare.undecided = true;
                self.event("state.undecided", self.compare.index, []);
            }
            return;
        };
        let told = self.compare.told.iter();
        let wrong: Vec<NodeId> = told.filter(|(_, hash)| **hash != right).map(|(node, _)| *node).collect();
        let index = self.compare.index;
        for node in wrong {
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

    /// The comparison in which this node's copy was found wrong, by the index of its entry.
    pub fn diverged_at(&self, node: NodeId) -> Option<u64> {
        self.nodes.get(&node).and_then(|row| row.diverged)
    }
}
