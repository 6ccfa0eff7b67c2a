//! Transfers Raft leadership away from a node that is draining, degraded or a witness.
//!
//! For a witness this matters when only the link between two sites fails. A witness leader would still reach both and
//! keep both up, although neither can relay SIP or replicate recordings to the other. A server leader instead declares
//! the other site down and takes over its calls.

use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_cluster::ticker;
use strowger_model::ids::NodeId;
use strowger_types::backoff::Backoff;
use tracing::info;

use crate::Shared;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// A witness first lets the failover that made it leader finish.
const WITNESS_DELAY: Duration = Duration::from_secs(2);
/// How long leadership waits for the node's service addresses to move. They go first, because a leader applies entries
/// without waiting for its own disk, whereas a follower cannot.
const HANDOVER_DELAY: Duration = Duration::from_millis(700);
/// Each attempt pauses commits, so a server that cannot become leader must not be retried constantly.
const RETRY: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(15));

pub(super) async fn yield_leadership(shared: Arc<Shared>, is_witness: bool) {
    let (mut unfit_since, mut retry_at, mut attempts) = (None, Instant::now(), 0);
    loop {
        tokio::time::sleep_until(ticker::aligned_deadline(POLL_INTERVAL)).await;
        let now = Instant::now();
        let reason = shared.cluster.is_caught_up_leader().then(|| unfit_reason(&shared, is_witness));
        let Some((reason, delay)) = reason.flatten() else {
            (unfit_since, attempts) = (None, 0);
            continue;
        };
        if now >= retry_at.max(*unfit_since.get_or_insert(now) + delay)
            && let Some(successor) = successor(&shared)
        {
            info!(successor, reason, "transferring leadership");
            attempts += 1;
            retry_at = now + RETRY.delay(attempts);
            shared.cluster.transfer_leader(successor).await;
        }
    }
}

/// Why this node should not lead, and how long the transfer should wait.
fn unfit_reason(shared: &Shared, is_witness: bool) -> Option<(&'static str, Duration)> {
    let degradation = *shared.cluster.degradation().borrow();
    let state = shared.state.read();
    let is_draining = state.nodes.get(&shared.node).is_some_and(|row| row.draining);
    let has_addresses = state.addresses.values().any(|row| row.holder == Some(shared.node));
    let is_leaving = is_draining || degradation.is_some_and(|degradation| degradation.affects_calls);
    let delay = if is_leaving && has_addresses { HANDOVER_DELAY } else { Duration::ZERO };
    match degradation {
        Some(_) => Some(("degraded", delay)),
        None if is_draining => Some(("draining", delay)),
        None => is_witness.then_some(("witness", WITNESS_DELAY)),
    }
}

fn successor(shared: &Shared) -> Option<u64> {
    shared.cluster.successor(|node| {
        let state = shared.state.read();
        let row = state.nodes.get(&NodeId(node));
        row.is_some_and(|row| row.is_serving() && !row.draining)
    })
}
