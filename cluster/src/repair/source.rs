//! The server side of a repair, which runs on the healthy nodes.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use strowger_port::{IncarnationNumber, NodeNumber, Outcome};
use strowger_supervisor::task;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use crate::core::Core;
use crate::propose::ProposalOrigin;
use crate::raft::Vote;
use crate::raft::machine::AppliedPosition;
use crate::raft::snapshot::PinnedView;
use crate::store::{Family, encode};
use crate::{amnesia, limits};

const EXPIRED: &str = "the snapshot has expired";

#[derive(Serialize, Deserialize)]
pub enum RepairRequest {
    /// Answered with [`RepairPeer`].
    Probe,
    /// Asks the leader to commit this command and then take a snapshot. Answered with [`RepairSnapshot`].
    Begin(Vec<u8>),
    /// Asks for the next chunk, or the previous one again. Answered with `Option<Chunk>`.
    Fetch { session: u64, chunk: u64 },
}

/// A peer's response to a probe.
#[derive(Serialize, Deserialize)]
pub struct RepairPeer {
    /// The peer is the leader and has a quorum.
    #[serde(rename = "leads")]
    pub is_leader: bool,
    pub members: Vec<(NodeNumber, String)>,
    /// The peer's own vote, and the requester's last vote known to it.
    pub votes: Vec<Vote>,
    /// The requester's last incarnation known to the peer.
    pub incarnation: IncarnationNumber,
}

/// A snapshot that the leader holds for a repair.
#[derive(Serialize, Deserialize)]
pub struct RepairSnapshot {
    pub session: u64,
    pub applied: AppliedPosition,
    /// The estimated row count.
    pub rows: u64,
}

type Fetch = (u64, oneshot::Sender<Vec<u8>>);

/// The latest session of each node under repair.
#[derive(Default)]
pub struct Sessions(Mutex<BTreeMap<NodeNumber, (u64, mpsc::Sender<Fetch>)>>);

impl Core {
    pub(crate) async fn serve_repair(&self, from: NodeNumber, request: RepairRequest) -> Result<Vec<u8>, String> {
        match request {
            RepairRequest::Probe => {
                let seen = amnesia::last_seen(&self.store, from);
                let (incarnation, vote) = seen.map_err(|error| error.to_string())?;
                Ok(encode(&RepairPeer {
                    is_leader: self.is_caught_up_leader() && self.lease_valid() && self.clock.is_synced(),
                    members: self.member_addresses(),
                    votes: vote.into_iter().chain(self.log.positions().0).collect(),
                    incarnation,
                }))
            }
            RepairRequest::Begin(barrier) => Ok(encode(&self.begin_repair(from, barrier).await?)),
            RepairRequest::Fetch { session, chunk } => {
                let current = self.repairs.0.lock().get(&from).cloned();
                let (_, fetches) =
                    current.filter(|(id, _)| *id == session && self.fence_reason().is_none()).ok_or(EXPIRED)?;
                let (reply, response) = oneshot::channel();
                fetches.send((chunk, reply)).await.map_err(|_| EXPIRED)?;
                response.await.map_err(|_| EXPIRED.to_owned())
            }
        }
    }

    async fn begin_repair(&self, node: NodeNumber, barrier: Vec<u8>) -> Result<RepairSnapshot, String> {
        // An urgent proposal is not forwarded, so it has been applied here when it returns.
        let (outcome, _) = self.propose(barrier, ProposalOrigin::Urgent, limits::REPAIR_TIMEOUT / 2).await;
        if !matches!(outcome, Outcome::Committed(_)) {
            return Err("no quorum".to_owned());
        }
        let (meta, pin) = self.applier.view().await.map_err(|error| error.to_string())?;
        let (session, (fetches, inbox)) = (rand::random(), mpsc::channel(1));
        self.repairs.0.lock().insert(node, (session, fetches));
        task::spawn(send_chunks(pin, inbox));
        tracing::info!(node, "sending a snapshot to repair a node");
        let rows = Family::REPLICATED.map(|family| self.store.property(family, "rocksdb.estimate-num-keys"));
        Ok(RepairSnapshot {
            session,
            applied: AppliedPosition { log_id: meta.last_log_id, membership: meta.last_membership },
            rows: rows.iter().sum(),
        })
    }
}

/// Holds the snapshot until the last chunk, an error, an out-of-order request or the idle timeout.
async fn send_chunks(mut pin: PinnedView, mut inbox: mpsc::Receiver<Fetch>) {
    let (mut next, mut last) = (0_u64, None);
    while let Ok(Some((number, reply))) = timeout(limits::REPAIR_IDLE_MAX, inbox.recv()).await {
        if number == next {
            let Ok(chunk) = pin.next().await else { return };
            (next, last) = (next + 1, chunk);
        } else if next.checked_sub(1) != Some(number) {
            return;
        }
        // If the requester is gone, it retries this chunk when it resumes.
        // `last` is retained for that retry, because the pinned view cannot be rewound.
        let _ = reply.send(encode(&last));
        if last.is_none() {
            return;
        }
    }
}
