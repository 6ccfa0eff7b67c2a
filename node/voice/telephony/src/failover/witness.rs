//! A witness transfers leadership to a server, and delays declaring the last server down.
//!
//! If only the link between two sites fails, a witness leader would keep both up, although neither can relay SIP or
//! replicate recordings to the other. A server leader declares the other site down and takes over its calls.

use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_cluster::{Liveness, ticker};
use strowger_model::ids::NodeId;
use tracing::info;

use crate::Shared;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Allows the failover that made this node leader to finish.
const SETTLE_TIME: Duration = Duration::from_secs(2);
/// Every transfer pauses commits, so a server that cannot lead is not tried constantly.
const RETRY_INTERVAL: Duration = Duration::from_secs(15);
/// About as long as a SIP transaction waits for the stalled node.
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

/// Delays `NodeDown` while no server could take over. It would only end calls that survive if their node has merely stalled.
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
