//! The cluster, its nodes and their service addresses.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The cluster at a glance.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Cluster {
    /// Cluster name.
    pub name: String,
    /// Cluster id, hexadecimal.
    pub id: String,
    /// Leader, when known.
    pub leader: Option<String>,
    /// Raft term.
    pub term: u64,
    /// Applied index of the answering node.
    pub applied: u64,
    /// Nodes in all.
    pub nodes: u64,
    /// Nodes up.
    pub nodes_up: u64,
    /// Feature level in force.
    pub feature_level: u32,
    /// Time zone of the site in force, as the IANA database names it; `UTC` without a site.
    #[serde(default)]
    pub timezone: String,
    /// When the newest backup was taken; `null` if the nodes know of none.
    #[serde(default)]
    pub backup_at: Option<String>,
    /// False as long as nobody has saved the key that opens the passwords in backups.
    #[serde(default)]
    pub key_saved: bool,
    /// Recordings of calls whose sound no machine has any more, as far as the answering node knows.
    #[serde(default)]
    pub recordings_lost: u64,
    /// The same for messages in mailboxes.
    #[serde(default)]
    pub messages_lost: u64,
    /// Service addresses with holder and epoch.
    pub service_addresses: Vec<ServiceAddress>,
}

/// A service address.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ServiceAddress {
    /// IP address.
    pub address: String,
    /// Holder; `null` while no node can hold it.
    pub node: Option<String>,
    /// Rises when the holder changes.
    pub epoch: u32,
    /// Live calls that use it.
    pub calls: u64,
    /// Nodes that cannot hold it, each with the reason.
    #[serde(default)]
    pub refused_by: Vec<String>,
}

/// A node of the cluster as the answering node sees it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Node {
    /// `node_1`.
    pub id: String,
    /// Address of its API and cluster ports.
    pub address: String,
    /// `up`, `suspect`, `down` or `draining`.
    pub state: String,
    /// `leader`, `voter` or `learner`.
    pub role: String,
    /// Raft term; `null` when the node does not answer.
    pub term: Option<u64>,
    /// Index of the last applied entry; `null` when the node does not answer.
    pub applied: Option<u64>,
    /// Entries it is behind the leader; `null` when unknown.
    pub lag: Option<u64>,
    /// Live calls it owns.
    pub calls: u64,
    /// Version of its program; `null` when the node does not answer.
    pub version: Option<String>,
    /// End of its certificate for HTTPS, which it renews by itself; `null` when it does not answer,
    /// or serves only its own machine.
    pub certificate_ends_at: Option<String>,
    /// Expiry of its certificate for SIP over TLS.
    #[serde(default)]
    pub sip_certificate_ends_at: Option<String>,
    /// Hash of its state at `applied`, hexadecimal.
    pub state_hash: Option<String>,
    /// Service addresses it holds.
    pub service_addresses: Vec<String>,
    /// True for a witness, which votes but carries no calls or recordings.
    #[serde(default)]
    pub witness: bool,
}

/// Answer to a request for an invitation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Invitation {
    /// One-time join token for `strowgerd join`.
    pub token: String,
    /// When it stops working.
    pub expires_at: String,
}
