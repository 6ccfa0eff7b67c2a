//! Whether this node reaches a majority. Only with one does the exchange take new calls and
//! changes; readiness, alarms, metrics and lists of nodes all ask here.
//!
//! Without a majority nobody can commit that a node is down, so the committed state still says
//! that every node is up. Then a list of nodes says what this node itself can reach.

use std::sync::Arc;
use std::time::Instant;

use smart_default::SmartDefault;
use strowger_cluster::{Member, Unavailable, beat};
use strowger_model::ids::NodeId;

use crate::error::ApiError;
use crate::view::cluster::NodeReachability;
use crate::{NodeContext, limits};

#[derive(SmartDefault)]
pub struct LastQuorum(#[default(parking_lot::Mutex::new(Instant::now()))] parking_lot::Mutex<Instant>);

impl NodeContext {
    /// True while this node knows a leader and a majority confirms it.
    pub fn has_quorum(&self) -> bool {
        self.cluster.leader().is_some() && self.cluster.lease_valid()
    }

    /// True when no majority was reached for longer than an election takes: the exchange takes
    /// no new calls.
    pub fn is_partitioned(&self) -> bool {
        // A node that catches up has no lease yet, but a leader.
        let has_leader = |state: Unavailable| state.is_catching_up() && state != Unavailable::Empty;
        if self.has_quorum() || self.cluster.unavailable().is_some_and(has_leader) {
            *self.reached.0.lock() = Instant::now();
            return false;
        }
        self.reached.0.lock().elapsed() >= limits::MAJORITY_WAIT
    }

    /// The nodes as this one sees them. A quarantined node takes no part, even if it reaches others.
    pub fn reachability<'a>(&self, members: &'a [Member]) -> NodeReachability<'a> {
        NodeReachability {
            own: NodeId(self.cluster.node()),
            incarnation: self.cluster.incarnation(),
            members,
            cut_off: self.cluster.fence_reason().is_none() && self.is_partitioned(),
        }
    }

    /// Waits a little for a majority: an election may be under way.
    pub async fn require_quorum(&self) -> Result<(), ApiError> {
        let wait = async {
            while !self.has_quorum() {
                tokio::time::sleep(limits::MAJORITY_LOOK).await;
            }
        };
        let reached = tokio::time::timeout(limits::MAJORITY_WAIT, wait).await;
        reached.map_err(|_| ApiError::no_quorum())
    }

    /// Waits until no majority was reached for a while.
    pub async fn until_quorum_lost(&self) {
        let mut reached_at = tokio::time::Instant::now();
        loop {
            // It looks first: the time may have passed only because this task was busy.
            if self.has_quorum() {
                reached_at = tokio::time::Instant::now();
            } else if reached_at.elapsed() >= limits::MAJORITY_WAIT {
                return;
            }
            tokio::time::sleep(limits::MAJORITY_LOOK).await;
        }
    }
}

/// Remembers when a majority was last reached, until the node ends.
pub async fn watch(context: Arc<NodeContext>) {
    loop {
        context.is_partitioned();
        let next = beat::aligned_deadline(limits::MAJORITY_WAIT / 4);
        tokio::select! {
            () = context.stop.cancelled() => return,
            () = tokio::time::sleep_until(next) => {}
        }
    }
}

/// True while this node may do what only one does at a time: copy, sort customers, or call for campaigns.
pub fn is_active_leader(context: &NodeContext) -> bool {
    context.cluster.is_caught_up_leader() && context.cluster.lease_valid()
}
