//! Events that the cluster reports to the daemon.
//!
//! Events are only wake-ups, and a slow subscriber misses some. So it must be able to act on the current state alone
//! ([`crate::Cluster::liveness`], `leader`, `members`).

use std::time::Instant;

use strowger_port::{IncarnationNumber, NodeNumber};

use crate::commit_latency::CommitStats;
use crate::{Vitals, WritePressure};

/// Whether a peer is alive, as far as this node knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Liveness {
    Alive {
        /// The responding incarnation, a number that increases with each start of a node.
        incarnation: IncarnationNumber,
    },
    /// The peer has stopped responding; it may be dead, partitioned or slow.
    Suspect { since: Instant },
    /// The peer can no longer act and may be declared down: its process has exited, or its lease has expired.
    Dead {
        /// The failed incarnation; 0 if unknown.
        incarnation: IncarnationNumber,
        /// True if the process is known to have exited. False if only the lease has expired: the process may still be
        /// running, but may not act.
        certain: bool,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FenceReason {
    /// A stored value did not match its checksum.
    #[error("SW0401: the store is corrupt: {0}")]
    Store(String),
    /// The disk is full, a write failed, or file descriptors ran out. The stored data is intact, so a restart may
    /// succeed.
    #[error("SW0443: disk I/O error: {0}")]
    Disk(String),
    #[error("SW0402: Raft has stopped: {0}")]
    Raft(String),
    /// This node's state hash differs from the majority's at the same log index.
    #[error("SW0403: state diverged from the majority at log index {index}")]
    Diverged {
        /// Log index at which the hashes were compared.
        index: u64,
    },
    /// This node's data is older than what it acknowledged.
    #[error(
        "SW0407: this node has lost acknowledged data: peers saw incarnation {incarnation} and \
         log entries up to {index}"
    )]
    DataLost {
        /// The incarnation that peers saw.
        incarnation: IncarnationNumber,
        /// The last entry it had acknowledged.
        index: u64,
    },
    /// The cluster uses a feature level that this build does not support.
    #[error("SW0427: the cluster is at feature level {0}, which this version does not support")]
    TooOld(u32),
    /// The other nodes define the open feature level differently.
    #[error(
        "SW0428: this build ({ours}) is incompatible with the build of node {node} ({theirs}): they define \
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
    /// A peer will be reported as silent within 100 ms unless it responds. It may still act: this is only a hint to
    /// pre-warm a failover.
    NearlySilent {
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
    /// Entries behind the leader's log; known only on the leader.
    pub lag: Option<u64>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterStats {
    pub term: u64,
    pub leader: Option<NodeNumber>,
    /// Last log index applied here.
    pub applied: u64,
    pub last_log: u64,
    /// Replication lag of each follower, in entries (only on the leader).
    pub lag: Vec<(NodeNumber, u64)>,
    /// Entries applied since startup.
    pub entries: u64,
    /// Proposals applied since startup.
    pub proposals: u64,
    /// Peers to which the crash detector is connected, so that their crash would be detected immediately.
    pub watched: Vec<NodeNumber>,
    /// Synced writes since startup.
    pub syncs: u64,
    /// Memory used by the store's buffers and caches, in bytes. It takes a while to reach its limit.
    pub store_memory: u64,
    /// Elections that this node started because the leader had crashed or a majority had reported it as silent.
    pub forced_elections: u64,
    /// Snapshots installed since startup.
    pub snapshots_installed: u64,
    /// Includes an installation in progress, during which committed rows may be missing.
    pub snapshots_started: u64,
    /// Estimated offset of this node's clock from the leader's, in milliseconds.
    pub clock_offset_ms: i64,
    pub commits: CommitStats,
    pub vitals: Vitals,
    pub write_pressure: WritePressure,
}
