//! Replaces a leader immediately when it has certainly died, or when most voters report it as silent.
//!
//! Followers refuse to vote while the lease of their leader lasts. That is right while the
//! leader may be alive, but wastes time in these two cases. The library skips this wait only for a
//! transfer of leadership. So a survivor sends itself the request that the dead leader would have
//! sent, with the dead leader's vote and the survivor's own last entry. Voters still compare
//! logs. The survivor with the most complete log goes first; each of the others follows after
//! another [`limits::ELECTION_STAGGER`] and two round trips, if the vote has not changed by then.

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

/// This node's place among the successors of the leader that was elected with `vote`.
pub(super) struct Candidacy {
    vote: Vote,
    turn: u32,
}

/// Stands for election if `dead` was the leader and this node is a voter.
pub async fn on_node_failure(core: Arc<Core>, dead: NodeNumber) {
    if let Some(candidacy) = candidacy(&core, dead).await {
        stand(&core, candidacy).await;
    }
}

/// Compares the survivors' logs, without any effect on them.
pub(super) async fn candidacy(core: &Core, dead: NodeNumber) -> Option<Candidacy> {
    let (vote, voters) = {
        let metrics = core.raft.metrics();
        let metrics = metrics.borrow_watched();
        let voters: Vec<NodeNumber> = metrics.membership_config.membership().voter_ids().collect();
        (metrics.vote, voters)
    };
    let led = vote.committed && vote.leader_id.node_id == dead;
    if !led || !voters.contains(&core.node) || !core.is_amnesia_checked() {
        return None;
    }
    let mine = core.log.last();
    let timeout = limits::POSITION_TIMEOUT + core.round_trip();
    let count = voters.len();
    let others = voters.into_iter().filter(|voter| *voter != dead && *voter != core.node);
    let ahead = join_all(others.map(|voter| {
        let transport = core.transport.clone();
        async move {
            let asked = transport.rpc::<_, Position>(voter, StreamKind::Position, &(), timeout);
            (voter, asked.await)
        }
    }))
    .await
    .into_iter()
    .filter(|(voter, position)| match position {
        Ok(Position(theirs)) => (*theirs, core.node) > (mine, *voter),
        // If a living survivor is slow to answer, its number decides instead; so two slow
        // survivors do not both think that they are first.
        Err(_) => *voter < core.node && matches!(core.liveness(*voter), Liveness::Alive { .. }),
    })
    .count();
    // A node whose clock is wrong stands for election last.
    let off = core.leases.own_offset().abs() > limits::CLOCK_OFFSET_MAX_MS;
    let turn = u32::try_from(ahead + if off { count } else { 0 }).unwrap_or(u32::MAX);
    Some(Candidacy { vote, turn })
}

pub(super) async fn stand(core: &Core, Candidacy { vote, turn }: Candidacy) {
    // Even a sleep of no length lasts until the next millisecond.
    if turn > 0 {
        // The candidate before this one may learn of the failure a round trip later, and its request takes time too.
        let stagger = limits::ELECTION_STAGGER + 2 * core.round_trip();
        tokio::time::sleep(stagger.saturating_mul(turn)).await;
    }
    if core.raft.metrics().borrow_watched().vote != vote {
        return;
    }
    tracing::info!(dead = vote.leader_id.node_id, turn, "leader failed or unresponsive; starting an election");
    core.forced_elections.fetch_add(1, Ordering::Relaxed);
    let request = TransferLeaderRequest::new(vote, core.node, core.log.last());
    match core.raft.handle_transfer_leader(request).await {
        // Raft has stopped if this node is ending too.
        Ok(Ok(())) | Err(Fatal::Stopped) => {}
        Ok(Err(error)) => tracing::info!(%error, "forced election not needed"),
        Err(error) => tracing::warn!(%error, "cannot start a forced election"),
    }
}
