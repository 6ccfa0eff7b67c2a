//! Events that the cluster reports to the daemon.
//!
//! Events are only wake-ups: a slow listener misses some of them. So it must be able to act on
//! the present state alone ([`crate::Cluster::liveness`], `leader`, `members`).

use std::time::Instant;

use strowger_port::{IncarnationNumber, NodeNumber};

use crate::commits::CommitStats;

/// Whether a peer is alive, as far as this node knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Liveness {
    Alive {
        /// The incarnation that answers: a number that rises with each start of a node.
        incarnation: IncarnationNumber,
    },
    /// The peer has stopped answering; it may be dead, cut off or slow.
    Suspect { since: Instant },
    /// The peer may not act any more, and may be declared down: its process has ended, or its lease
    /// has run out.
    Dead {
        /// The incarnation that ended; 0 if it was never learnt.
        incarnation: IncarnationNumber,
        /// True if the process is known to have ended. False if only the lease has run out: the
        /// process may still run, but it may not act.
        certain: bool,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FenceReason {
    /// A stored value did not match its checksum.
    #[error("SW0401: the store is corrupt: {0}")]
    Store(String),
    /// The disk is full or refused a write, or the system had no free descriptor for a file. The
    /// stored data is sound, so a new start may succeed.
    #[error("SW0443: disk I/O error: {0}")]
    Disk(String),
    /// Agreement stopped.
    #[error("SW0402: Raft has stopped: {0}")]
    Agreement(String),
    /// The state of this node differs from that of most nodes at the same log index.
    #[error("SW0403: state diverged from the majority at log index {index}")]
    StateDiffers {
        /// Log index at which the hashes were compared.
        index: u64,
    },
    /// The data of this node is older than what it acknowledged.
    #[error(
        "SW0407: this node has lost acknowledged data: peers saw incarnation {incarnation} and \
         log entries up to {index}"
    )]
    Forgot {
        /// The incarnation that peers saw.
        incarnation: IncarnationNumber,
        /// The last entry it had acknowledged.
        index: u64,
    },
    /// The cluster uses a feature level that this program does not support.
    #[error("SW0427: the cluster is at feature level {0}, which this version does not support")]
    TooOld(u32),
    /// The other nodes define the open feature level differently.
    #[error(
        "SW0428: this build ({ours}) cannot run with that of node {node} ({theirs}): they define \
         feature level {level} differently"
    )]
    Incompatible {
        /// One of those nodes.
        node: NodeNumber,
        /// The version of this node.
        ours: String,
        /// The version of that node.
        theirs: String,
        /// The level that differs.
        level: u32,
    },
    #[error("SW0404: this node was removed from the cluster")]
    Removed,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClusterEvent {
    /// The leader changed; `node` is `None` while there is none.
    Leader {
        node: Option<NodeNumber>,
        term: u64,
    },
    Liveness {
        node: NodeNumber,
        liveness: Liveness,
    },
    /// A peer will be reported as silent within a tenth of a second, unless it is heard of again. It may still act:
    /// this is only a reason to get ready.
    Fading {
        node: NodeNumber,
    },
    /// Members, their roles or addresses changed.
    Membership,
    /// This node stopped voting and serving.
    FencedOff(FenceReason),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Voter,
    /// Receives the log but does not vote (yet).
    Learner,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    pub node: NodeNumber,
    /// The address that other nodes dial.
    pub address: String,
    pub role: Role,
    pub leader: bool,
    pub liveness: Liveness,
    /// Number of entries it lacks from the leader's log; known only on the leader.
    pub lag: Option<u64>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterStats {
    pub term: u64,
    pub leader: Option<NodeNumber>,
    /// Last log index applied here.
    pub applied: u64,
    pub last_log: u64,
    /// Number of entries that each follower lacks (only on the leader).
    pub lag: Vec<(NodeNumber, u64)>,
    /// Entries applied since this start of the node.
    pub entries: u64,
    /// Proposals applied since this start of the node.
    pub proposals: u64,
    /// Peers to which the death watch has a connection, so that their death is noticed at once.
    pub watched: Vec<NodeNumber>,
    /// Synced writes since this start of the node.
    pub syncs: u64,
    /// Memory of the store's own buffers and caches, in bytes. It grows to its limit only after a
    /// while.
    pub store_memory: u64,
    /// Elections in which this node stood because the leader had certainly died or most voters had
    /// reported it as silent.
    pub forced_elections: u64,
    /// Snapshots installed since this start of the node.
    pub snapshots_installed: u64,
    /// The same, with one that is being installed. Until that is done, committed rows may be missing.
    pub snapshots_begun: u64,
    /// Estimated distance of this node's clock from the leader's, in milliseconds.
    pub clock_offset_ms: i64,
    pub commits: CommitStats,
}
