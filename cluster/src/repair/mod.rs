//! Replaces a stopped node's store with a snapshot from the leader. The node stays a member, so Raft's durability
//! guarantees must still hold for it:
//!
//! - **Log entries.** The leader commits a barrier entry without this node, and takes the snapshot after it. The
//!   snapshot thus contains every entry that was committed with this node's acknowledgement.
//! - **Vote.** A candidate stores its own vote before it requests others. So the highest vote among all other voters is
//!   at least as high as any that this node granted. If a voter is unreachable, the vote must be recovered from the old
//!   store.
//!
//! The old store is untouched until the new one is complete, and the next start runs the normal check for lost data
//! (see `amnesia`).

mod peers;
pub(crate) mod source;
mod stores;

use std::fs::File;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_port::{IncarnationNumber, NodeNumber, RowsRead};

use crate::raft::Vote;
use crate::raft::snapshot::Chunk;
use crate::{CallError, ClusterConfig, FenceReason, OpenError, StoreError, Unavailable, cluster, identity, limits};
use peers::{Peers, Probes};
use source::{RepairRequest, RepairSnapshot};
pub(crate) use stores::discard;
pub use stores::staging_dir;
use stores::{Checkpoint, NewStore, Salvage};
use strowger_supervisor::task;

const RETRY_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RepairError {
    /// The data directory, identity or cluster port cannot be used.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The other nodes cannot supply a safe copy.
    #[error("SW0463: cannot repair from the other nodes: {0}")]
    NoSource(String),
    /// The transfer stopped.
    #[error("SW0464: the repair was interrupted: {0}")]
    Interrupted(String),
    #[error("SW0464: cannot write the new store: {0}")]
    Store(#[from] StoreError),
}

#[derive(Clone, Copy, Debug)]
pub struct Progress {
    pub source: NodeNumber,
    /// The log index of its snapshot.
    pub index: u64,
    /// Rows copied, including those of an interrupted run.
    pub rows: u64,
    /// The estimated row count.
    pub total: u64,
}

impl Checkpoint {
    fn progress(&self) -> Progress {
        Progress {
            source: self.source,
            index: self.snapshot.applied.log_id.map_or(0, |id| id.index),
            rows: self.rows,
            total: self.snapshot.rows.max(self.rows),
        }
    }
}

/// The parts of a repair that depend on the state machine or the user.
pub struct Repair<'a> {
    /// The command that the leader commits before it takes the snapshot.
    pub barrier: Vec<u8>,
    /// Accepts or rejects the copied rows.
    pub check: &'a dyn Fn(&dyn RowsRead) -> Result<(), String>,
    /// Called after each chunk.
    pub progress: &'a dyn Fn(Progress),
}

impl Repair<'_> {
    /// Repairs the node, or resumes an interrupted repair. Blocks on the disk, so it needs a runtime of its own.
    pub async fn run(&self, config: &ClusterConfig) -> Result<Progress, RepairError> {
        let result = async {
            let _lock = lock_data_dir(&config.data_dir).await?;
            let salvage = Salvage::read(&config.data_dir);
            let peers = Peers::bind(config, &salvage.members)?;
            let result = self.replace_store(&config.data_dir, &peers, &salvage).await;
            peers.transport.close().await;
            result
        };
        let result = result.await;
        // This removes only an empty directory, so a partial copy is kept for the next run to resume.
        let _ = std::fs::remove_dir(staging_dir(&config.data_dir));
        result
    }

    async fn replace_store(
        &self,
        data_dir: &Path,
        peers: &Arc<Peers>,
        salvage: &Salvage,
    ) -> Result<Progress, RepairError> {
        let leader = find_leader(peers).await?;
        let mut store = match resume(data_dir, peers).await {
            Some(store) => store,
            None => {
                let response = peers.request(leader, &RepairRequest::Begin(self.barrier.clone())).await;
                let snapshot: RepairSnapshot = response.map_err(|error| RepairError::NoSource(error.to_string()))?;
                let incarnations = identity::incarnations(data_dir).map_err(OpenError::from)?;
                let voters = snapshot.applied.membership.voter_ids().filter(|voter| *voter != peers.node);
                // Probed again after the barrier, so that the votes are no older than the snapshot.
                let raft_state = safe_incarnation_and_vote(&peers.probe().await, voters, salvage, incarnations)?;
                NewStore::create(data_dir, leader, snapshot, raft_state)?
            }
        };
        self.copy(peers, &mut store).await?;
        let checked = (self.check)(&store.rows());
        if let Err(reason) = checked {
            // A rejected copy must not be resumed by the next run.
            drop(store);
            discard(data_dir)?;
            return Err(RepairError::NoSource(reason));
        }
        Ok(store.install(data_dir)?.progress())
    }

    async fn copy(&self, peers: &Arc<Peers>, store: &mut NewStore) -> Result<(), RepairError> {
        let interrupted = |error: CallError| RepairError::Interrupted(error.to_string());
        let mut next_report = Instant::now();
        while let Some(chunk) = fetch(peers, &store.checkpoint).await.map_err(interrupted)? {
            store.add(&chunk)?;
            let progress = store.checkpoint.progress();
            if Instant::now() >= next_report {
                next_report = Instant::now() + limits::PROGRESS_INTERVAL;
                let Progress { rows, total, .. } = progress;
                task::spawn(peers.clone().report(Unavailable::Repairing { rows, total }));
            }
            (self.progress)(progress);
        }
        Ok(())
    }
}

/// Reports to the peers why this node failed to start, if the cause is its store. Best effort.
pub async fn report_failed_start(config: &ClusterConfig, error: &OpenError) {
    let is_store_error = matches!(
        error,
        OpenError::StillFenced(_) | OpenError::Store(_) | OpenError::Unrepairable { .. } | OpenError::Outdated { .. }
    );
    if is_store_error
        && let Ok(_lock) = cluster::lock(&config.data_dir)
        && let Ok(peers) = Peers::bind(config, &Salvage::read(&config.data_dir).members)
    {
        peers.clone().report(Unavailable::fenced(error)).await;
        peers.transport.close().await;
    }
}

/// Locks the data directory. Creating the staging directory first makes a fenced daemon exit and release its lock. A
/// healthy daemon keeps running.
async fn lock_data_dir(data_dir: &Path) -> Result<File, RepairError> {
    let until = Instant::now() + limits::REPAIR_TIMEOUT;
    stores::create_staging_dir(data_dir)?;
    loop {
        match cluster::lock(data_dir) {
            Err(OpenError::Locked(_)) if Instant::now() < until => tokio::time::sleep(RETRY_INTERVAL).await,
            locked => return Ok(locked?),
        }
    }
}

async fn find_leader(peers: &Peers) -> Result<NodeNumber, RepairError> {
    let until = Instant::now() + limits::REPAIR_TIMEOUT;
    loop {
        let probes = peers.probe().await;
        if peers.removed.is_cancelled() {
            return Err(OpenError::FencedOff(FenceReason::Removed).into());
        }
        if let Some((leader, _)) = probes.iter().find(|(_, probe)| probe.as_ref().is_ok_and(|peer| peer.is_leader)) {
            return Ok(*leader);
        }
        if Instant::now() >= until {
            let states = probes.iter().map(|(node, probe)| match probe {
                Ok(_) => format!("node {node} is not a leader with quorum"),
                Err(error) => error.to_string(),
            });
            let states = states.reduce(|all, state| format!("{all}, {state}"));
            return Err(RepairError::NoSource(states.unwrap_or_else(|| "no peers found".to_owned())));
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

/// The store of an interrupted repair, if its source still has the rest of the snapshot.
async fn resume(data_dir: &Path, peers: &Peers) -> Option<NewStore> {
    let store = NewStore::resume(data_dir)?;
    fetch(peers, &store.checkpoint).await.ok()??;
    Some(store)
}

async fn fetch(peers: &Peers, checkpoint: &Checkpoint) -> Result<Option<Chunk>, CallError> {
    let request = RepairRequest::Fetch { session: checkpoint.snapshot.session, chunk: checkpoint.chunks };
    peers.request(checkpoint.source, &request).await
}

/// Returns an incarnation and a vote that are at least as high as any this node has used. `incarnations` is the count
/// stored with the node's identity.
fn safe_incarnation_and_vote(
    probes: &Probes,
    mut voters: impl Iterator<Item = NodeNumber>,
    salvage: &Salvage,
    incarnations: IncarnationNumber,
) -> Result<(IncarnationNumber, Vote), RepairError> {
    let peers = || probes.values().flatten();
    // Reusing an incarnation that a peer has seen would fail the amnesia check at the next start.
    let incarnation = peers().map(|peer| peer.incarnation).fold(incarnations.max(salvage.incarnation), u64::max);
    // Trust the old store's vote only if it is from the latest incarnation, since an outdated copy of the store may
    // lack a later vote.
    let local_vote = salvage.vote.filter(|_| salvage.incarnation == incarnation);
    if local_vote.is_none()
        && let Some(unreachable) = voters.find(|voter| !matches!(probes.get(voter), Some(Ok(_))))
    {
        return Err(RepairError::NoSource(format!(
            "this node has lost its vote, so node {unreachable} must be started or removed first"
        )));
    }
    let votes = peers().flat_map(|peer| peer.votes.iter().copied()).chain(local_vote);
    // Votes are only partially ordered, so `max` is not available.
    let highest = votes.reduce(|highest, vote| if vote > highest { vote } else { highest });
    Ok((incarnation, highest.ok_or_else(|| RepairError::NoSource("no peer responded".to_owned()))?))
}

#[cfg(test)]
mod tests {
    use super::source::RepairPeer;
    use super::*;

    #[test]
    fn lost_vote_needs_every_other_voter() {
        let peer = |term| {
            Ok(RepairPeer { is_leader: false, members: Vec::new(), votes: vec![Vote::new(term, 2)], incarnation: 4 })
        };
        let probes = Probes::from([(2, peer(7)), (3, peer(8)), (4, peer(7)), (5, Err(CallError::Timeout(5)))]);
        // Columns: highest voter ID, incarnation in the old store, term in the old store, expected term.
        for (last, incarnation, term, expected) in
            [(4, 0, None, Some(8)), (5, 0, None, None), (5, 3, Some(6), None), (5, 4, Some(9), Some(9))]
        {
            let salvage = Salvage { members: Vec::new(), vote: term.map(|term| Vote::new(term, 2)), incarnation };
            let found = safe_incarnation_and_vote(&probes, 2..=last, &salvage, 3).ok();
            assert_eq!(found, expected.map(|term| (4, Vote::new(term, 2))));
        }
    }
}
