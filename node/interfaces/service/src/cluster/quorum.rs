//! Tracks whether this node has quorum, without which it accepts no new calls or changes, and serves only its status.
//! Reads, readiness, alarms, metrics and node lists all use this module.
//!
//! Without quorum, node failures cannot be committed, so the committed state still shows every node as up. Node lists
//! then show this node's own view of reachability.

use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;
use smart_default::SmartDefault;
use strowger_cluster::{Member, Unavailable, ticker};
use strowger_model::ids::NodeId;
use strowger_platform::operator_error::code;

use crate::error::ApiError;
use crate::view::cluster::NodeReachability;
use crate::{NodeContext, limits};

#[derive(SmartDefault)]
pub struct LastQuorum {
    /// When this node last had a leader, or else its start.
    #[default(Mutex::new(Instant::now()))]
    led_at: Mutex<Instant>,
    /// When it last had quorum; `None` if not since its start.
    confirmed_at: Mutex<Option<Instant>>,
    is_stale: tokio::sync::watch::Sender<bool>,
}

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
            *self.last_quorum.led_at.lock() = Instant::now();
            return false;
        }
        self.last_quorum.led_at.lock().elapsed() >= limits::QUORUM_WAIT
    }

    /// True once quorum has been lost for so long that the other nodes may have revoked logins or erased data.
    pub fn is_stale(&self) -> bool {
        let has_quorum = self.has_quorum();
        let mut confirmed_at = self.last_quorum.confirmed_at.lock();
        if has_quorum {
            *confirmed_at = Some(Instant::now());
        }
        confirmed_at.is_none_or(|at| at.elapsed() >= limits::STALE_AFTER)
    }

    /// Fails while this node [is stale](Self::is_stale).
    pub fn check_not_stale(&self) -> Result<(), ApiError> {
        if self.is_stale() { Err(self.no_quorum()) } else { Ok(()) }
    }

    /// Resolves once this node [is stale](Self::is_stale).
    pub async fn until_stale(&self) {
        let mut is_stale = self.last_quorum.is_stale.subscribe();
        while !self.is_stale() && is_stale.changed().await.is_ok() {}
    }

    /// Waits until a read is current, and cannot reveal anybody who was erased before the cluster was restored.
    pub async fn read_barrier(&self) -> Result<(), ApiError> {
        self.wait_for_read_index().await?;
        let erased = self.until(|state| state.reapplied_erasures() == 0);
        tokio::time::timeout(limits::READ_BARRIER_TIMEOUT, erased).await.or_else(|_| self.check_erasures_reapplied())
    }

    pub fn check_erasures_reapplied(&self) -> Result<(), ApiError> {
        match self.state.read().reapplied_erasures() {
            0 => Ok(()),
            count => {
                let what = format!("the restored cluster has yet to apply {count} later erasures again");
                Err(ApiError::new(code::UNAVAILABLE, what, "wait and retry; calls are served meanwhile"))
            }
        }
    }

    /// Waits until this node has applied every write that was acknowledged before this call, on any node.
    pub async fn wait_for_read_index(&self) -> Result<(), ApiError> {
        let deadline = tokio::time::Instant::now() + limits::READ_BARRIER_TIMEOUT;
        let index = loop {
            if self.is_partitioned() || tokio::time::Instant::now() >= deadline {
                return Err(self.no_quorum());
            }
            let is_upgraded = self.state.read().has_level(4);
            let index = if is_upgraded { self.cluster.read_index().await } else { self.cluster.leader_log_end().await };
            match index {
                Some(index) => break index,
                None => tokio::time::sleep(limits::POLL_INTERVAL).await,
            }
        };
        if tokio::time::timeout_at(deadline, self.cluster.wait_applied(index)).await == Ok(true) {
            return Ok(());
        }
        let what = format!("{} is lagging: it has not applied log entry {index} yet", NodeId(self.cluster.node()));
        Err(ApiError::new(code::UNAVAILABLE, what, "use another node, and check `strowger alarm list`"))
    }

    fn no_quorum(&self) -> ApiError {
        let members = self.cluster.members();
        let unreachable = self.reachability(&members).unreachable_nodes();
        let unreachable: Vec<String> = unreachable.iter().map(ToString::to_string).collect();
        let cause = if unreachable.is_empty() { "a leader".to_owned() } else { unreachable.join(", ") };
        let what = format!("no quorum: {} cannot reach {cause}", NodeId(self.cluster.node()));
        let next = "use another node, or start the nodes that are down; `strowger doctor` on a node shows its state";
        ApiError::new(code::NO_QUORUM, what, next)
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
        let is_stale = context.is_stale();
        context.last_quorum.is_stale.send_if_modified(|was_stale| std::mem::replace(was_stale, is_stale) != is_stale);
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
