//! Linearizable reads on any node, in one round trip (Ongaro's dissertation, §6.4).
//!
//! The reader asks the leader for its commit index. In parallel it asks as many voters as it needs for a majority, itself
//! and the leader included, for their votes. If none has voted for a later leader, no later leader can have committed
//! anything before the read began. So this relies on no lease or clock.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use openraft::ReadPolicy;
use openraft::type_config::async_runtime::watch::WatchReceiver;
use serde::{Deserialize, Serialize};
use strowger_port::NodeNumber;

use crate::core::Core;
use crate::liveness::election::Position;
use crate::raft::LogId;
use crate::raft::Vote;
use crate::transport::wire::StreamKind;
use crate::{Cluster, limits};

/// A node's answer to a reader.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ReadProbe {
    /// Its vote on disk.
    vote: Option<Vote>,
    /// Set if it is the leader.
    commit: Option<LeaderCommit>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct LeaderCommit {
    /// The entry that a reader must have applied. It always belongs to this leader's term.
    entry: LogId,
    /// The voter sets; two during joint consensus.
    voters: Vec<BTreeSet<NodeNumber>>,
}

/// Lets concurrent readers share a round.
#[derive(Default)]
pub(crate) struct ReadRounds {
    started: AtomicU64,
    /// The number and result of the last finished round. Locked while a round runs.
    last: tokio::sync::Mutex<(u64, Option<u64>)>,
}

impl Cluster {
    /// A log index that covers every write acknowledged before this call. `None` if no leader with a quorum responds.
    pub async fn read_index(&self) -> Option<u64> {
        let rounds = &self.core.read_rounds;
        // A round that is already running may have been answered before a write that this reader must see.
        let running = rounds.started.load(Ordering::SeqCst);
        let mut last = rounds.last.lock().await;
        if last.0 <= running {
            let number = rounds.started.fetch_add(1, Ordering::SeqCst) + 1;
            *last = (number, self.run(confirm_commit(self.core.clone())).await.flatten());
        }
        last.1
    }

    /// Like [`Self::read_index`], while some nodes run a version from before feature level 4. It trusts the leader's
    /// lease, so it can miss a write that a new leader has just acknowledged.
    pub async fn leader_log_end(&self) -> Option<u64> {
        let core = self.core.clone();
        let leader = core.leader().filter(|_| core.lease_valid())?;
        let end = self.run(async move {
            if leader == core.node {
                return core.log.last();
            }
            let rpc = core.transport.rpc(leader, StreamKind::Position, &(), limits::READ_ROUND_TIMEOUT);
            rpc.await.ok().and_then(|Position(end)| end)
        });
        Some(end.await??.index)
    }
}

impl Core {
    /// `None` if this node may have lost its vote.
    pub(crate) async fn answer_reader(&self, reader: NodeNumber) -> Option<ReadProbe> {
        if !self.is_amnesia_checked() || self.fence_reason().is_some() {
            return None;
        }
        let mut commit = None;
        // The reader confirms the leadership itself, so the lease here only selects the path without a heartbeat round.
        if self.leader() == Some(self.node)
            && let Ok(linearizer) = self.raft.get_read_linearizer(ReadPolicy::LeaseRead).await
        {
            let entry = *linearizer.read_log_id().log_id();
            self.outputs.awaited_commits.request(reader, entry.index);
            commit = Some(LeaderCommit { entry, voters: self.voter_sets() });
        }
        Some(ReadProbe { vote: self.log.positions().0, commit })
    }

    fn voter_sets(&self) -> Vec<BTreeSet<NodeNumber>> {
        self.raft.metrics().borrow_watched().membership_config.membership().get_joint_config().clone()
    }
}

async fn confirm_commit(core: Arc<Core>) -> Option<u64> {
    let leader = core.leader()?;
    let voters = core.voter_sets();
    let mut targets = BTreeSet::from([core.node, leader]);
    if !is_quorum(&voters, |node| targets.contains(&node)) {
        targets.extend(voters.iter().flatten());
    }
    let core = &core;
    let probe = |node| async move {
        if node == core.node {
            return (node, core.answer_reader(node).await);
        }
        let rpc = core.transport.rpc(node, StreamKind::ReadIndex, &(), limits::READ_ROUND_TIMEOUT);
        (node, rpc.await.ok().flatten())
    };
    let mut pending: FuturesUnordered<_> = targets.into_iter().map(probe).collect();
    let round = async {
        let mut answers = Vec::new();
        while let Some((node, answer)) = pending.next().await {
            answers.extend(answer.map(|answer| (node, answer)));
            if let Some(index) = confirmed_index(&answers) {
                return Some(index);
            }
        }
        None
    };
    tokio::select! {
        index = tokio::time::timeout(limits::READ_ROUND_TIMEOUT, round) => index.ok()?,
        () = core.wait_leader_change(leader) => None,
    }
}

/// The leader's commit index, if a quorum has voted for no later leader.
fn confirmed_index(answers: &[(NodeNumber, ReadProbe)]) -> Option<u64> {
    let commit = answers.iter().find_map(|(_, answer)| answer.commit.as_ref())?;
    let confirms = |node| {
        let is_not_later = |vote: Vote| vote.leader_id <= commit.entry.leader_id;
        answers.iter().any(|(from, answer)| *from == node && answer.vote.is_none_or(is_not_later))
    };
    is_quorum(&commit.voters, confirms).then_some(commit.entry.index)
}

pub(crate) fn is_quorum(voter_sets: &[BTreeSet<NodeNumber>], counts: impl Fn(NodeNumber) -> bool) -> bool {
    let has_majority = |voters: &BTreeSet<_>| 2 * voters.iter().filter(|node| counts(**node)).count() > voters.len();
    !voter_sets.is_empty() && voter_sets.iter().all(has_majority)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::LeaderId;

    #[test]
    fn deposed_leader_is_not_confirmed() {
        let commit = LeaderCommit {
            entry: LogId::new(LeaderId { term: 4, node_id: 1 }, 70),
            voters: vec![BTreeSet::from([1, 2, 3])],
        };
        let leader = (1, ReadProbe { vote: Some(Vote::new_committed(4, 1)), commit: Some(commit) });
        for (node, term, candidate, expected, case) in [
            (2, 4, 1, Some(70), "a follower of this leader"),
            (2, 3, 3, Some(70), "a follower that has not heard of it yet"),
            (2, 5, 3, None, "a later term"),
            (2, 4, 3, None, "a later leader of the same term"),
            (4, 4, 1, None, "a learner"),
        ] {
            let other = (node, ReadProbe { vote: Some(Vote::new(term, candidate)), commit: None });
            assert_eq!(confirmed_index(&[leader.clone(), other]), expected, "{case}");
        }
        assert_eq!(confirmed_index(&[leader]), None);
    }
}
