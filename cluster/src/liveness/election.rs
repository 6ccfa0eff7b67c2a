//! Replaces a leader immediately when its crash is confirmed, or when a majority of voters reports it as silent.
//!
//! Followers refuse to vote while their leader's lease lasts. That is right while the leader may be alive, but wastes
//! time in these two cases. openraft skips this wait only for a leadership transfer. So a survivor sends itself the
//! transfer request that the dead leader would have sent, with the dead leader's vote and the survivor's own last
//! entry. Voters still compare logs. The survivor with the most complete log goes first; each of the others follows
//! after another [`limits::ELECTION_STAGGER`] and two round trips, if the vote has not changed by then.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use futures_util::future::join_all;
use openraft::errors::Fatal;
use openraft::raft::TransferLeaderRequest;
use openraft::type_config::async_runtime::watch::WatchReceiver;
use serde::{Deserialize, Serialize};
use strowger_port::NodeNumber;

use crate::core::Core;
use crate::event::Liveness;
use crate::limits;
use crate::raft::{LogId, Vote};
use crate::transport::wire::StreamKind;

/// The last entry of a node's log.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Position(pub Option<LogId>);

/// This node's rank among the successors of the leader that was elected with `vote`.
pub(super) struct Candidacy {
    vote: Vote,
    rank: u32,
}

/// Starts an election if `dead` was the leader and this node is a voter.
pub async fn on_node_failure(core: Arc<Core>, dead: NodeNumber) {
    if let Some(candidacy) = candidacy(&core, dead).await {
        campaign(&core, candidacy).await;
    }
}

/// Ranks this node by comparing the survivors' logs. Has no side effects.
pub(super) async fn candidacy(core: &Core, dead: NodeNumber) -> Option<Candidacy> {
    let (vote, voters) = {
        let metrics = core.raft.metrics();
        let metrics = metrics.borrow_watched();
        let voters: Vec<NodeNumber> = metrics.membership_config.membership().voter_ids().collect();
        (metrics.vote, voters)
    };
    // An uncommitted vote names a candidate, not a leader.
    let was_leader = vote.committed && vote.leader_id.node_id == dead;
    if !was_leader || !voters.contains(&core.node) || !core.is_amnesia_checked() {
        return None;
    }
    let local_last = core.log.last();
    let timeout = limits::POSITION_TIMEOUT + core.round_trip();
    let count = voters.len();
    let others = voters.into_iter().filter(|voter| *voter != dead && *voter != core.node);
    let ahead = join_all(others.map(|voter| {
        let transport = core.transport.clone();
        async move {
            let rpc = transport.rpc::<_, Position>(voter, StreamKind::Position, &(), timeout);
            (voter, rpc.await)
        }
    }))
    .await
    .into_iter()
    .filter(|(voter, position)| match position {
        // Compare logs first. The node numbers are swapped in the tuples so that, among equal logs, the lower number
        // ranks first.
        Ok(Position(peer_last)) => (*peer_last, core.node) > (local_last, *voter),
        // If a live survivor is slow to respond, the node number decides instead, so that two slow survivors do not
        // both rank first.
        Err(_) => *voter < core.node && matches!(core.liveness(*voter), Liveness::Alive { .. }),
    })
    .count();
    // A degraded node, or one with clock skew, ranks last.
    let is_unfit = core.leases.own_offset().abs() > limits::CLOCK_OFFSET_MAX_MS || core.health.is_degraded();
    let rank = u32::try_from(ahead + if is_unfit { count } else { 0 }).unwrap_or(u32::MAX);
    Some(Candidacy { vote, rank })
}

pub(super) async fn campaign(core: &Core, Candidacy { vote, rank }: Candidacy) {
    // The first candidate skips the sleep, because even a zero-length one lasts until the next millisecond.
    if rank > 0 {
        // The candidate before this one may learn of the failure a round trip later, and its request takes time too.
        let stagger = limits::ELECTION_STAGGER + 2 * core.round_trip();
        tokio::time::sleep(stagger.saturating_mul(rank)).await;
    }
    // Another survivor has already started an election, which a second candidacy would disrupt.
    if core.raft.metrics().borrow_watched().vote != vote {
        return;
    }
    tracing::info!(dead = vote.leader_id.node_id, rank, "leader failed or unresponsive; starting an election");
    core.forced_elections.fetch_add(1, Ordering::Relaxed);
    let request = TransferLeaderRequest::new(vote, core.node, core.log.last());
    match core.raft.handle_transfer_leader(request).await {
        // Raft has stopped if this node is shutting down too.
        Ok(Ok(())) | Err(Fatal::Stopped) => {}
        Ok(Err(error)) => tracing::info!(%error, "forced election not needed"),
        Err(error) => tracing::warn!(%error, "cannot start a forced election"),
    }
}
