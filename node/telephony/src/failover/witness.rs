//! A witness hands leadership to a server.
//!
//! When only the link between two sites fails, a leading witness would keep both up, although neither can relay SIP or
//! copy recordings to the other. A leading server declares the other site down and takes its calls.

use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_cluster::beat;
use strowger_core::ids::NodeId;
use tracing::info;

use crate::Shared;

const POLL: Duration = Duration::from_millis(500);
/// Lets the failover finish that made this node the leader.
const SETTLE_TIME: Duration = Duration::from_secs(2);
/// Every transfer pauses commits, so a server that cannot lead is not tried constantly.
const RETRY_INTERVAL: Duration = Duration::from_secs(15);

pub(super) async fn yield_leadership(shared: Arc<Shared>) {
    let mut due = Instant::now() + SETTLE_TIME;
    loop {
        tokio::time::sleep_until(beat::aligned_deadline(POLL)).await;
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
