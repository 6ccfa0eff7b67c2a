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
    pub fn handle_silence_query(&self, question: &SilenceQuery) -> bool {
        let SilenceQuery { node, voters } = *question;
        self.pulses.report_if_silent(node, voters, BootTime::now())
    }

    pub(crate) fn voter_set(&self) -> BTreeSet<NodeNumber> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.membership_config.membership().voter_ids().collect()
    }

    /// The term in which this node leads; `None` if it does not.
    fn term_led(&self) -> Option<u64> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        (metrics.current_leader == Some(self.node)).then_some(metrics.current_term)
    }

    /// Whether this node has to catch up with a leader before it relies on the acks of all voters.
    pub fn needs_revalidation(&self) -> bool {
        self.pulses.needs_revalidation(&self.voter_set(), BootTime::now())
    }

    /// The leader's own log is authoritative, so it revalidates itself.
    pub fn revalidate_as_leader(&self) {
        if self.needs_revalidation()
            && self.is_caught_up_leader()
            && let Some(confirmed) = self.leases.confirmed_at()
        {
            self.pulses.on_revalidated(confirmed, &self.voter_set(), BootTime::now());
        }
    }
}

/// Waits until this node has applied the log of `leader`, which has just granted it a lease and was confirmed by a
/// quorum at `confirmed` or later. On failure, the next grant retries.
pub async fn revalidate(core: Arc<Core>, leader: NodeNumber, confirmed: BootTime) {
    let asked = core.transport.rpc::<_, Position>(leader, StreamKind::Position, &(), limits::CHECK_WAIT);
    let Ok(Position(end)) = asked.await else {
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
        core.pulses.on_revalidated(confirmed, &core.voter_set(), BootTime::now());
    }
}

/// Acts on the silence of `node` for as long as it lasts.
pub async fn handle_silence(core: Arc<Core>, node: NodeNumber) {
    let is_open = || !matches!(core.liveness(node), Liveness::Dead { .. });
    while is_open() && core.pulses.is_silent(node, BootTime::now()) {
        // Taken before the poll, so that a lease granted while it runs voids the reports.
        let (term, asked) = (core.term_led(), BootTime::now());
        if term.is_some() {
            // The reports hold only against this leader's own grants. If the term has changed, another leader may have
            // granted a lease.
            if is_reported(&core, node).await && core.term_led() == term && core.peers.mark_reported(node, asked) {
                return tracing::warn!(node, "a majority of voters report missed heartbeats from a node");
            }
        } else if core.leader() == Some(node) {
            // Concurrently, which saves a round trip.
            let asked = tokio::join!(is_reported(&core, node), election::candidacy(&core, node));
            if let (true, Some(candidacy)) = asked {
                election::stand(&core, candidacy).await;
            }
        }
        tokio::time::sleep(limits::SILENCE_LOOK).await;
    }
}

/// True if a majority of the voters reports `node`.
async fn is_reported(core: &Core, node: NodeNumber) -> bool {
    let voters = core.voter_set();
    let question = SilenceQuery { node, voters: VotersHash::from_voters(&voters) };
    let ask = |voter: NodeNumber| async move {
        if voter == core.node {
            return core.handle_silence_query(&question);
        }
        let (kind, wait) = (StreamKind::Silence, limits::SILENCE_WAIT);
        let answer = core.transport.rpc(voter, kind, &question, wait).await;
        answer.unwrap_or(false)
    };
    let others = voters.iter().copied().filter(|voter| *voter != node);
    let mut answers: FuturesUnordered<_> = others.map(ask).collect();
    let mut missing = voters.len() / 2 + 1;
    while missing > 0
        && let Some(reports) = answers.next().await
    {
        missing -= usize::from(reports);
    }
    // After a membership change during the poll, these reports may no longer be a majority.
    missing == 0 && core.voter_set() == voters
}
