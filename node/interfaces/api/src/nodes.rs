//! The cluster, its nodes and their service addresses.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{NodeId, Timestamp};

/// Progress of continuous backup.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ContinuousBackup {
    /// Upper bound of the age of the oldest change that is not restorable yet.
    pub lag_ms: u64,
    /// Start of the latest gapless recovery window; `null` until it has a base backup.
    pub earliest_at: Option<Timestamp>,
    /// End of that window.
    pub latest_at: Option<Timestamp>,
}

/// Cluster status.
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
    /// Applied index of the responding node.
    pub applied: u64,
    /// Total nodes.
    pub nodes: u64,
    /// Nodes up.
    pub nodes_up: u64,
    /// Active feature level.
    pub feature_level: u32,
    /// Configured IANA time zone; `UTC` without a site configuration.
    #[serde(default)]
    pub timezone: String,
    /// Time of the latest known backup; `null` if none.
    #[serde(default)]
    pub backup_at: Option<Timestamp>,
    /// Continuous backup as the responding node sees it; `null` if that node has none configured.
    #[serde(default)]
    pub continuous_backup: Option<ContinuousBackup>,
    /// True once the key that decrypts passwords in backups has been saved.
    #[serde(default)]
    pub key_saved: bool,
    /// Call recordings whose audio is lost on all nodes, as known to the responding node.
    #[serde(default)]
    pub recordings_lost: u64,
    /// Voicemails whose audio is lost on all nodes.
    #[serde(default)]
    pub messages_lost: u64,
    /// Service addresses with holder and epoch.
    pub service_addresses: Vec<ServiceAddress>,
    /// Country calling code of the site, such as `49`; empty if none is set.
    #[serde(default)]
    pub country: String,
}

/// A service address (floating IP).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ServiceAddress {
    /// IP address.
    pub address: String,
    /// True if it moves by BGP or a hook instead of ARP.
    #[serde(default)]
    pub routed: bool,
    /// Holder; `null` while no node can hold it.
    pub node: Option<NodeId>,
    /// Incremented when the holder changes.
    pub epoch: u32,
    /// Active calls that use it.
    pub calls: u64,
    /// Nodes that cannot hold it, each with the reason.
    #[serde(default)]
    pub refused_by: Vec<String>,
    /// The zone to which it fails back; `null` if none.
    #[serde(default)]
    pub preferred_zone: Option<String>,
    /// End of the hold-down of a pending failback; in the past while calls delay it.
    #[serde(default)]
    pub failback_at: Option<Timestamp>,
}

/// A zone, and the impact of losing it now.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Zone {
    /// Zone name.
    pub name: String,
    /// Its nodes.
    pub nodes: Vec<String>,
    /// Voters in the cluster.
    pub voters: u64,
    /// Voters that are up outside the zone.
    pub voters_left: u64,
    /// True if those are not a majority.
    pub loses_quorum: bool,
    /// Service addresses that no node outside the zone could take over.
    pub addresses_at_risk: Vec<String>,
    /// Call recordings without a copy outside the zone; `null` if counting timed out.
    pub recordings_at_risk: Option<u64>,
    /// The same for voicemails and greetings.
    pub voicemails_at_risk: Option<u64>,
    /// Attachments and faxes that no responding node outside the zone has; `null` if none responds.
    pub attachments_at_risk: Option<u64>,
}

/// A node of the cluster as the responding node sees it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Node {
    /// `node_1`.
    pub id: NodeId,
    /// Address of its API and cluster ports.
    pub address: String,
    /// `up`, `suspect`, `down`, `draining` or `catching_up`.
    pub state: String,
    /// Why it is fenced off, or how far it has caught up.
    #[serde(default)]
    pub detail: Option<String>,
    /// When it last finished verifying its store and recordings; `null` if never, or if it is unreachable.
    #[serde(default)]
    pub scrubbed_at: Option<Timestamp>,
    /// `leader`, `voter` or `learner`.
    pub role: String,
    /// Raft term; `null` when the node is unreachable.
    pub term: Option<u64>,
    /// Index of the last applied entry; `null` when the node is unreachable.
    pub applied: Option<u64>,
    /// Entries it is behind the leader; `null` when unknown.
    pub lag: Option<u64>,
    /// Active calls it owns.
    pub calls: u64,
    /// Software version; `null` if the node is unreachable.
    pub version: Option<String>,
    /// Expiry of its automatically renewed HTTPS certificate; `null` if the node is unreachable or serves only
    /// localhost.
    #[serde(rename = "certificate_ends_at")]
    pub certificate_expires_at: Option<Timestamp>,
    /// Expiry of its certificate for SIP over TLS.
    #[serde(rename = "sip_certificate_ends_at", default)]
    pub sip_certificate_expires_at: Option<Timestamp>,
    /// Hash of its state at `applied`, hexadecimal.
    pub state_hash: Option<String>,
    /// Service addresses it holds.
    pub service_addresses: Vec<String>,
    /// True for a witness, which votes but carries no calls or recordings.
    #[serde(default)]
    pub witness: bool,
    /// Its failure domain; `null` if none is set.
    #[serde(default)]
    pub zone: Option<String>,
    /// Resource usage.
    #[serde(default)]
    pub usage: NodeUsage,
    /// True once a draining node has handed over its calls, its service addresses and its leadership.
    #[serde(default)]
    pub drained: Option<bool>,
    /// The optional parts of its node file that every node needs, such as `[backup]`; `null` if the node is unreachable
    /// or too old to report them.
    #[serde(default)]
    pub shared_settings: Option<Vec<String>>,
}

/// The interruption of the calls that a node has taken over at one moment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AudioGap {
    /// When the calls moved.
    pub moved_at: Timestamp,
    /// The longest time from then until a party's first RTP packet reached this node.
    pub gap_ms: u64,
}

/// A node's resource usage. Values are `null` or absent if the node is unreachable or cannot measure them.
///
/// Rates are sampled on request, so they cover only the time in which somebody has been watching. The console's gauges
/// turn yellow at 75% of their scale and red at 90%. Full scale is 2% for RTP loss, 100 ms for commits and 50 ms for
/// the round-trip time. A gauge reads `unknown` until its second sample, with nothing to measure, and for a node that
/// is down or too old to report it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct NodeUsage {
    /// The daemon's fraction of all cores since the previous request; `null` if that was over two minutes ago.
    pub cpu_permille: Option<u64>,
    /// The daemon's resident memory.
    pub memory_bytes: Option<u64>,
    /// The host's memory.
    pub memory_total_bytes: Option<u64>,
    /// Used or reserved space on the file system of the data directory.
    pub disk_bytes: Option<u64>,
    /// The size of that file system.
    pub disk_total_bytes: Option<u64>,
    /// The fraction of all cores that all processes on the host used, over the same time as `cpu_permille`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host_cpu_permille: Option<u64>,
    /// The host's one-minute load average, in thousandths.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub load_milli: Option<u64>,
    /// Inbound RTP loss over about a minute; absent without audio or a recent request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rtp_loss_permille: Option<u64>,
    /// Mean commit latency of this node's commands over the same time; absent without commands.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commit_us: Option<u64>,
    /// The smoothed round-trip time to the slowest connected peer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub peer_rtt_us: Option<u64>,
    /// The duration of its last disk sync, or of a longer write in progress.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sync_ms: Option<u64>,
    /// The latest moves of calls to this node, oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub audio_gaps: Vec<AudioGap>,
}

/// An invitation to join the cluster.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Invitation {
    /// One-time join token for `strowgerd join`.
    pub token: String,
    /// Expiry time.
    pub expires_at: Timestamp,
}
