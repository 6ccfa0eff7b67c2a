//! Special behaviour of a witness, a node that votes but carries no calls. If it becomes leader, it transfers
//! leadership to a server (a node that does carry calls). It also delays declaring the last server down.
//!
//! The transfer matters when only the link between two sites fails. A witness leader would still reach both and keep
//! both up, although neither can relay SIP or replicate recordings to the other. A server leader instead declares the
//! other site down and takes over its calls.

use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_cluster::{Liveness, ticker};
use strowger_model::ids::NodeId;
use tracing::info;

use crate::Shared;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Delay before the transfer, so that the failover that made this node leader can finish.
const SETTLE_TIME: Duration = Duration::from_secs(2);
/// Minimum time between transfer attempts. Each one pauses commits, so a server that cannot become leader must not be
/// retried constantly.
const RETRY_INTERVAL: Duration = Duration::from_secs(15);
/// How long to delay declaring the last server down: about as long as a SIP transaction would wait for a stalled node.
const LAST_SERVER_GRACE: Duration = Duration::from_secs(30);

pub(super) async fn yield_leadership(shared: Arc<Shared>) {
    let mut due = Instant::now() + SETTLE_TIME;
    loop {
        tokio::time::sleep_until(ticker::aligned_deadline(POLL_INTERVAL)).await;
        let now = Instant::now();
        if !shared.cluster.is_caught_up_leader() {
            due = due.max(now + SETTLE_TIME);
        } else if now >= due
            && let Some(node) = successor(&shared)
        {
            info!(node, "witness is transferring leadership to a server");
            due = now + RETRY_INTERVAL;
            shared.cluster.transfer_leader(node).await;
        }
    }
}

fn successor(shared: &Shared) -> Option<u64> {
    shared.cluster.successor(|node| {
        let state = shared.state.read();
        let row = state.nodes.get(&NodeId(node));
        row.is_some_and(|row| row.is_serving() && !row.draining)
    })
}

/// Delays `NodeDown` while no other server could take over. Declaring the node down would then only end its calls,
/// which survive if it has merely stalled.
#[derive(Default)]
pub(super) struct LastServerGrace {
    since: Option<Instant>,
}

impl LastServerGrace {
    /// Call this regularly, on followers too.
    pub(super) fn is_active(&mut self, has_live_server: bool, now: Instant) -> bool {
        self.since = (!has_live_server).then_some(self.since.unwrap_or(now));
        self.since.is_some_and(|since| now < since + LAST_SERVER_GRACE)
    }
}

pub(super) fn has_live_server(shared: &Shared) -> bool {
    let state = shared.state.read();
    let mut servers = state.nodes.values().filter(|row| row.is_serving());
    servers.any(|row| !matches!(shared.cluster.liveness(row.id.0), Liveness::Dead { .. }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_outage_of_the_last_server_gets_one_grace_period() {
        let (mut grace, start) = (LastServerGrace::default(), Instant::now());
        let end = start + LAST_SERVER_GRACE;
        assert!(grace.is_active(false, start));
        assert!(!grace.is_active(false, end));
        assert!(!grace.is_active(true, end));
        assert!(grace.is_active(false, end));
    }
}
