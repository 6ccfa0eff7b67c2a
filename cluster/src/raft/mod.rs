//! The openraft integration. It is confined to this module, so that the library can be upgraded or replaced and then
//! verified with our own fault injection tests.

pub mod commit_notify;
#[cfg(test)]
mod conformance_tests;
pub mod deferred_replication;
pub mod log;
pub mod log_size;
pub mod machine;
pub mod messages;
pub mod network;
pub mod snapshot;

use std::fmt;
use std::sync::Arc;

use openraft::{EntryPayload, SnapshotPolicy};
use serde::{Deserialize, Serialize};
use strowger_port::{NodeNumber, Proposal};

use crate::config::ClusterConfig;
use crate::limits;

openraft::declare_raft_types!(
    /// The types of our Raft groups.
    pub Types:
        D = EntryData,
        R = Replies,
        NodeId = NodeNumber,
        Node = Peer,
);

pub type Raft = openraft::Raft<Types, machine::Applier>;
/// A leader's term and node ID.
pub type LeaderId = openraft::impls::leader_id_adv::LeaderId<u64, NodeNumber>;
/// Position in the log.
pub type LogId = openraft::LogId<LeaderId>;
pub type Vote = openraft::Vote<LeaderId>;
pub type Entry = openraft::type_config::alias::EntryOf<Types>;
/// A membership and the log ID at which it took effect.
pub type StoredMembership = openraft::type_config::alias::StoredMembershipOf<Types>;
pub type SnapshotMeta = openraft::type_config::alias::SnapshotMetaOf<Types>;
/// A snapshot with its rows.
pub type Snapshot = openraft::type_config::alias::SnapshotOf<Types, snapshot::SnapshotRows>;

/// A member's address.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peer {
    /// Address of its cluster port.
    pub address: String,
}

/// The data in a log entry. It is shared, because log cache, replication and apply all hold it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Data")]
pub struct EntryData(pub Arc<Payload>);

impl fmt::Display for EntryData {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &*self.0 {
            Payload::Batch { proposals, .. } => write!(f, "{} proposals", proposals.len()),
            Payload::Internal { command, .. } => write!(f, "{command:?}"),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Payload {
    /// State machine commands.
    Batch {
        /// The leader's log clock, in ms.
        stamp_ms: u64,
        proposals: Vec<Proposal>,
    },
    /// An internal command.
    #[serde(rename = "Own")]
    Internal {
        /// Cluster time, in ms since 1970 UTC.
        stamp_ms: u64,
        command: InternalCommand,
    },
}

/// Commands that the cluster layer applies itself; the state machine never sees them.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "OwnCommand")]
pub enum InternalCommand {
    /// Registers a join token.
    Invite {
        secret_hash: [u8; 32],
        /// The node number it is for; the next free one when absent.
        node: Option<NodeNumber>,
        /// Time of expiry, ms since 1970 UTC.
        expires_ms: u64,
    },
    /// Redeems a join token.
    Admit {
        secret_hash: [u8; 32],
        /// Hash of the joining node's key, which makes retries idempotent.
        key_hash: [u8; 32],
        /// The requested node number; `None` leaves the choice to the token.
        node: Option<NodeNumber>,
    },
    /// Records that a node was removed and may not return with its old certificate.
    Remove { node: NodeNumber },
}

impl fmt::Debug for InternalCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Invite { node, expires_ms, .. } => {
                write!(f, "Invite {{ node: {node:?}, expires_ms: {expires_ms} }}")
            }
            Self::Admit { .. } => write!(f, "Admit"),
            Self::Remove { node } => write!(f, "Remove {{ node: {node} }}"),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "OwnReply")]
pub enum InternalReply {
    Done,
    /// The joining node is admitted with this number.
    Admitted(NodeNumber),
    #[serde(rename = "Wrong")]
    UnknownToken,
    Used,
    Expired,
    NodeTaken(NodeNumber),
    /// The token is for the node with this number.
    OtherNode(NodeNumber),
    /// Too many tokens are outstanding.
    TooMany,
}

/// The results of applying an entry, one for each proposal.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replies {
    /// The state machine's replies, in order.
    pub replies: Vec<Vec<u8>>,
    /// The reply to an internal command.
    #[serde(rename = "own")]
    pub internal: Option<InternalReply>,
}

fn command_bytes(entry: &Entry) -> usize {
    match &entry.payload {
        EntryPayload::Normal(EntryData(payload)) => match &**payload {
            Payload::Batch { proposals, .. } => {
                let bytes = proposals.iter().map(|proposal| proposal.command.len());
                bytes.sum()
            }
            Payload::Internal { .. } => 0,
        },
        EntryPayload::Blank | EntryPayload::Membership(_) => 0,
    }
}

/// The openraft configuration for `config`.
///
/// # Errors
/// A message if the timings are inconsistent.
pub fn settings(config: &ClusterConfig) -> Result<Arc<openraft::Config>, String> {
    let ms = |duration: std::time::Duration| {
        u64::try_from(duration.as_millis()).expect("configured timeouts fit in u64 milliseconds")
    };
    let settings = openraft::Config {
        cluster_name: "strowger".to_owned(),
        election_timeout_min: ms(config.timing.election_min),
        election_timeout_max: ms(config.timing.election_max),
        heartbeat_interval: ms(config.timing.heartbeat),
        // A follower that has just acknowledged entries needs no heartbeat.
        heartbeat_min_interval: Some(ms(config.timing.heartbeat) / 2),
        enable_pre_vote: Some(true),
        // Elections are allowed only after peers have done the amnesia check.
        enable_elect: false,
        // A restarted leader must be elected again, because its rows may be behind its log.
        enable_leader_restore: Some(false),
        install_snapshot_timeout: ms(limits::SNAPSHOT_IDLE_MAX),
        max_payload_entries: 256,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(config.snapshot_every),
        max_in_snapshot_log_to_keep: config.log_retained,
        purge_batch_size: (config.log_retained / 8).clamp(1, 4_096),
        backoff: Some("50ms 100ms 200ms ...500ms".to_owned()),
        ..openraft::Config::default()
    };
    settings.validate().map(Arc::new).map_err(|error| error.to_string())
}

/// Milliseconds since 1970 UTC.
pub fn wall_clock_ms() -> u64 {
    std::time::SystemTime::now()
        .duration_since(std::time::UNIX_EPOCH)
        .map_or(0, |since| u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}
