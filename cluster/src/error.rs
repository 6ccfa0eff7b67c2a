//! Errors of this crate.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use strowger_port::NodeNumber;

use crate::event::FenceReason;

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StoreError {
    /// A stored value does not match its checksum.
    #[error("checksum mismatch for key {key} in {family}")]
    Corrupt {
        /// Column family.
        family: &'static str,
        /// The key, in hexadecimal.
        key: String,
    },
    /// A stored value matches its checksum but has an unknown format.
    #[error("cannot decode {what}: {reason}")]
    Format {
        /// Name of the value.
        what: &'static str,
        /// The decoder's error.
        reason: String,
    },
    #[error("the storage engine failed: {0}")]
    Engine(#[from] rocksdb::Error),
    #[error("{path}: {source}")]
    File { path: PathBuf, source: std::io::Error },
    /// The rows or a committed entry need a feature level that this build does not support.
    #[error("unsupported feature level {0}")]
    UnsupportedLevel(u32),
    #[error("the store is closed")]
    Closed,
}

impl StoreError {
    /// Attributes an I/O error to `path`, for `map_err`.
    pub(crate) fn at(path: &Path) -> impl Fn(std::io::Error) -> Self + Copy {
        move |source| Self::File { path: path.to_owned(), source }
    }

    /// True when stored bytes failed a checksum, ours or the engine's.
    pub fn is_corruption(&self) -> bool {
        matches!(self, Self::Corrupt { .. })
            || matches!(self, Self::Engine(error) if error.kind() == rocksdb::ErrorKind::Corruption)
    }

    /// Whether a file operation failed. The stored data may still be intact.
    pub fn is_io(&self) -> bool {
        match self {
            Self::Engine(error) => error.kind() == rocksdb::ErrorKind::IOError,
            Self::File { .. } => true,
            Self::Corrupt { .. } | Self::Format { .. } | Self::UnsupportedLevel(_) | Self::Closed => false,
        }
    }
}

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum IdentityError {
    #[error("SW0410: no node identity in {0}")]
    Missing(PathBuf),
    #[error("SW0411: {0} already contains a node identity")]
    Exists(PathBuf),
    /// An identity file cannot be read or written.
    #[error("{path}: {source}")]
    File { path: PathBuf, source: std::io::Error },
    #[error("SW0412: identity file {path} is corrupt: {reason}")]
    Corrupt { path: PathBuf, reason: String },
    /// The data directory needs a migration.
    #[error("SW0413: the data in {0} is in the older postcard format")]
    Postcard(PathBuf),
    #[error("cannot generate a certificate: {0}")]
    Certificate(String),
    /// A name or number is out of range for a certificate.
    #[error("{0}")]
    Invalid(String),
}

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum OpenError {
    /// Another daemon is using the data directory.
    #[error("SW0420: {0} is locked by another daemon")]
    Locked(PathBuf),
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error("SW0421: cannot open the store: {0}")]
    Store(#[from] StoreError),
    /// The node stopped during a snapshot installation and the snapshot file is missing or corrupt, so the rows are
    /// incomplete.
    #[error("SW0422: cannot resume an interrupted snapshot installation ({reason})")]
    Unrepairable { reason: String },
    /// The cluster port is in use.
    #[error("SW0423: cannot bind cluster port {address}: {source}")]
    Bind { address: SocketAddr, source: std::io::Error },
    #[error("SW0424: cannot use the node identity for TLS: {0}")]
    Tls(String),
    /// The store is older than the node's identity files say, or was lost.
    #[error("SW0426: the store records {store} of this node's {incarnations} starts: it was lost or rolled back")]
    Outdated {
        /// The incarnation count in the store.
        store: u64,
        /// The incarnation count stored with the identity.
        incarnations: u64,
    },
    /// The node is fenced: it can never participate with this data or this build.
    #[error("{0}")]
    FencedOff(FenceReason),
    /// An earlier run was fenced for corruption or divergence, with this message.
    #[error("{0}")]
    StillFenced(String),
    #[error("SW0425: cannot start Raft: {0}")]
    Raft(String),
}

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum JoinError {
    #[error("SW0430: invalid join token: {0}")]
    Malformed(String),
    #[error("SW0431: unknown join token")]
    UnknownToken,
    #[error("SW0432: this join token has already been used")]
    Used,
    #[error("SW0433: this join token has expired")]
    Expired,
    #[error("SW0434: node ID {0} is already in use")]
    NodeTaken(NodeNumber),
    /// The token was issued for a different node number than the one in the node file.
    #[error("SW0444: this join token is for node {0}, but the node file has a different ID")]
    OtherNode(NodeNumber),
    /// The responding host is not in the cluster that issued the token.
    #[error("SW0435: {address} is not in the cluster that issued this token: {reason}")]
    WrongCluster { address: String, reason: String },
    /// None of the members listed in the token is reachable.
    #[error("SW0436: no cluster member is reachable: {0}")]
    Unreachable(String),
    #[error("SW0437: the cluster has no quorum")]
    NoQuorum,
    #[error("SW0438: join rejected: {0}")]
    Refused(String),
    #[error(transparent)]
    Identity(#[from] IdentityError),
}

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum MemberError {
    #[error("node {0} is not a member")]
    Unknown(NodeNumber),
    #[error("node {0} is the last voter")]
    LastVoter(NodeNumber),
    #[error("the cluster has no quorum")]
    NoQuorum,
    /// Raft rejected the change.
    #[error("membership change rejected: {0}")]
    Refused(String),
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, serde::Serialize, serde::Deserialize)]
pub enum CaError {
    /// These members are down, or have not stored the previous step.
    #[error("CA rotation needs every node, and is waiting for {}", node_names(.0))]
    Waiting(Vec<NodeNumber>),
    /// These nodes would miss the step.
    #[error("CA rotation is waiting for {}, which joined but never started", node_names(.0))]
    Unstarted(Vec<NodeNumber>),
    /// The step needs a rotation in progress.
    #[error("no CA rotation is in progress")]
    NoRotation,
    /// The step does not apply to a staged CA.
    #[error("a new CA is staged, but not active")]
    Staged,
    /// The step does not apply to an activated CA.
    #[error("the new CA is already active, and the previous one is not retired")]
    Activated,
    /// The staged CA cannot be activated any more.
    #[error("the staged CA has expired")]
    Expired,
    /// The lifetime is outside [`crate::limits::CA_DAYS`].
    #[error("invalid CA lifetime of {0} days")]
    Lifetime(u32),
    /// The coordinator did not respond.
    #[error("the step was submitted, but its result is not known yet")]
    Unconfirmed,
    /// A key could not be generated or stored.
    #[error("CA rotation failed: {0}")]
    Failed(String),
}

fn node_names(nodes: &[NodeNumber]) -> String {
    let names: Vec<String> = nodes.iter().map(|node| format!("node_{node}")).collect();
    names.join(", ")
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum CallError {
    /// There is no such member, or its address is not known.
    #[error("unknown node {0}")]
    Unknown(NodeNumber),
    #[error("node {node} is unreachable: {reason}")]
    Unreachable { node: NodeNumber, reason: String },
    /// No response before the deadline; the peer may have acted.
    #[error("request to node {0} timed out")]
    Timeout(NodeNumber),
    /// The peer's handler returned an error.
    #[error("node {node} rejected the request: {reason}")]
    Refused { node: NodeNumber, reason: String },
    /// The request or response exceeds the size limit.
    #[error("the message exceeds {0} bytes")]
    TooLarge(usize),
    /// The queue of one-way messages for this peer is full.
    #[error("the send queue for node {0} is full")]
    QueueFull(NodeNumber),
    #[error("this node is shutting down")]
    Closed,
}
