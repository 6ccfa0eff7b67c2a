//! Tracks whether this node has quorum, without which it accepts no new calls or changes. Readiness, alarms, metrics
//! and node lists all use this module.
//!
//! Without quorum, node failures cannot be committed, so the committed state still shows every node as up. Node lists
//! then show this node's own view of reachability.

use std::sync::Arc;
use std::time::Instant;

use smart_default::SmartDefault;
use strowger_cluster::{Member, Unavailable, ticker};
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

    /// True once quorum has been lost for longer than an election takes. The node then accepts no new calls.
    pub fn is_partitioned(&self) -> bool {
        // A node that is catching up has a leader but no lease yet.
        let has_leader = |state: Unavailable| state.is_catching_up() && state != Unavailable::Empty;
        if self.has_quorum() || self.cluster.unavailable().is_some_and(has_leader) {
            *self.last_quorum.0.lock() = Instant::now();
            return false;
        }
        self.last_quorum.0.lock().elapsed() >= limits::QUORUM_WAIT
    }

    /// Reachability from this node. A quarantined node does not participate, even if it can reach others.
    pub fn reachability<'a>(&self, members: &'a [Member]) -> NodeReachability<'a> {
        NodeReachability {
            local: NodeId(self.cluster.node()),
            incarnation: self.cluster.incarnation(),
            members,
            is_partitioned: self.cluster.fence_reason().is_none() && self.is_partitioned(),
        }
    }

    /// Waits briefly for quorum, since an election may be in progress.
    pub async fn require_quorum(&self) -> Result<(), ApiError> {
        let wait = async {
            while !self.has_quorum() {
                tokio::time::sleep(limits::POLL_INTERVAL).await;
            }
        };
        let reached = tokio::time::timeout(limits::QUORUM_WAIT, wait).await;
        reached.map_err(|_| ApiError::no_quorum())
    }

    /// Resolves once quorum has been lost for `QUORUM_WAIT`.
    pub async fn until_quorum_lost(&self) {
        let mut last_quorum_at = tokio::time::Instant::now();
        loop {
            // Check quorum first: the time may have elapsed only because this task was delayed.
            if self.has_quorum() {
                last_quorum_at = tokio::time::Instant::now();
            } else if last_quorum_at.elapsed() >= limits::QUORUM_WAIT {
                return;
            }
            tokio::time::sleep(limits::POLL_INTERVAL).await;
        }
    }
}

/// Keeps the time of the last quorum current until the node stops.
pub async fn watch(context: Arc<NodeContext>) {
    loop {
        context.is_partitioned();
        let next = ticker::aligned_deadline(limits::QUORUM_WAIT / 4);
        tokio::select! {
            () = context.stop.cancelled() => return,
            () = tokio::time::sleep_until(next) => {}
        }
    }
}

/// True while this node may run singleton jobs such as CRM sync, re-segmentation and campaign dialling.
pub fn is_active_leader(context: &NodeContext) -> bool {
    context.cluster.is_caught_up_leader() && context.cluster.lease_valid()
}
