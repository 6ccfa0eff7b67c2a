//! Handles heartbeat timeouts, and revalidates the lease of a node that may have been declared down.
//! [`strowger_lease::HeartbeatTracker`] explains why this is safe.
//!
//! A node that finds a peer silent polls the voters. If a majority reports the peer, the leader treats its lease as
//! expired. If the peer was the leader, a survivor first replaces it.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use openraft::type_config::async_runtime::watch::WatchReceiver;
use serde::{Deserialize, Serialize};
use strowger_lease::VotersHash;
use strowger_port::NodeNumber;

use super::BootTime;
use super::election::{self, Position};
use crate::core::Core;
use crate::event::Liveness;
use crate::limits;
use crate::transport::wire::StreamKind;

/// Asks a voter to report a node as silent. The response is true if it does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "SilenceQuestion")]
pub struct SilenceQuery {
    pub node: NodeNumber,
    /// The voter set being polled.
    pub voters: VotersHash,
}

impl Core {
    pub fn handle_silence_query(&self, query: &SilenceQuery) -> bool {
        let SilenceQuery { node, voters } = *query;
        self.heartbeats.report_if_silent(node, voters, BootTime::now())
    }

    pub(crate) fn voter_set(&self) -> BTreeSet<NodeNumber> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.membership_config.membership().voter_ids().collect()
    }

    /// The term in which this node leads; `None` if it does not.
    fn leader_term(&self) -> Option<u64> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        (metrics.current_leader == Some(self.node)).then_some(metrics.current_term)
    }

    /// Whether this node has to catch up with a leader before it relies on the acks of all voters.
    pub fn needs_revalidation(&self) -> bool {
        self.heartbeats.needs_revalidation(&self.voter_set(), BootTime::now())
    }

    /// The leader's own log is authoritative, so it revalidates itself.
    pub fn revalidate_as_leader(&self) {
        if self.needs_revalidation()
            && self.is_caught_up_leader()
            && let Some(confirmed) = self.leases.confirmed_at()
        {
            self.heartbeats.on_revalidated(confirmed, &self.voter_set(), BootTime::now());
        }
    }
}

/// Waits until this node has applied the log of `leader`, which has just granted it a lease and was confirmed by a
/// quorum at `confirmed` or later. On failure, the next grant retries.
pub async fn revalidate(core: Arc<Core>, leader: NodeNumber, confirmed: BootTime) {
    let rpc = core.transport.rpc::<_, Position>(leader, StreamKind::Position, &(), limits::REVALIDATION_TIMEOUT);
    let Ok(Position(end)) = rpc.await else {
        return;
    };
    let end = end.map_or(0, |id| id.index);
    let mut applied = core.outputs.applied.subscribe();
    let caught_up = tokio::select! {
        reached = applied.wait_for(|applied| *applied >= end) => reached.is_ok(),
        // A deposed leader's log may never be committed. The next leader's grant starts a new revalidation.
        () = core.wait_leader_change(leader) => false,
    };
    if caught_up {
        core.heartbeats.on_revalidated(confirmed, &core.voter_set(), BootTime::now());
    }
}

/// Acts on the silence of `node` for as long as it lasts.
pub async fn handle_silence(core: Arc<Core>, node: NodeNumber) {
    let is_undecided = || !matches!(core.liveness(node), Liveness::Dead { .. });
    while is_undecided() && core.heartbeats.is_silent(node, BootTime::now()) {
        // Record the time before the poll, so that a lease granted during the poll invalidates the reports.
        let (term, polled_at) = (core.leader_term(), BootTime::now());
        if term.is_some() {
            // The reports are checked only against this leader's own grants. If the term has changed, another leader
            // may have granted the node a lease.
            if is_reported(&core, node).await && core.leader_term() == term && core.peers.mark_reported(node, polled_at)
            {
                return tracing::warn!(node, "a majority of voters report missed heartbeats from a node");
            }
        } else if core.leader() == Some(node) {
            // Poll the voters and rank the candidates concurrently, to save a round trip.
            let results = tokio::join!(is_reported(&core, node), election::candidacy(&core, node));
            if let (true, Some(candidacy)) = results {
                election::campaign(&core, candidacy).await;
            }
        }
        tokio::time::sleep(limits::SILENCE_POLL_INTERVAL).await;
    }
}

/// True if a majority of the voters reports `node`.
async fn is_reported(core: &Core, node: NodeNumber) -> bool {
    let voters = core.voter_set();
    let query = SilenceQuery { node, voters: VotersHash::from_voters(&voters) };
    let poll = |voter: NodeNumber| async move {
        if voter == core.node {
            return core.handle_silence_query(&query);
        }
        let (kind, timeout) = (StreamKind::Silence, limits::SILENCE_POLL_TIMEOUT);
        let response = core.transport.rpc(voter, kind, &query, timeout).await;
        response.unwrap_or(false)
    };
    let others = voters.iter().copied().filter(|voter| *voter != node);
    let mut responses: FuturesUnordered<_> = others.map(poll).collect();
    let mut needed = voters.len() / 2 + 1;
    while needed > 0
        && let Some(has_reported) = responses.next().await
    {
        needed -= usize::from(has_reported);
    }
    // After a membership change during the poll, these reports may no longer be a majority.
    needed == 0 && core.voter_set() == voters
}
