//! Node-to-node requests other than Raft: node status, audio files and recordings.
//!
//! Requests are routed by their first byte, and one-way messages go to the telephony layer. This lets both share one
//! connection without depending on each other's message types.

use serde::{Deserialize, Serialize};
use strowger_actors::host::ActorHost;
use strowger_actors::placement::ActorId;
use strowger_cluster::{Cluster, RequestPriority};
use strowger_model::call::LegTarget;
use strowger_model::encoding;
use strowger_model::ids::{BlobId, RecordingId, SpeechId, TenantKey, TrunkName};
use strowger_model::ports::NodeNumber;
use strowger_model::time::TimeMs;
use strowger_sip::ladder::TracedMessage;
use strowger_types::named_enum;

use crate::certificate::{Certificate, Certificates};

/// First byte of a [`PeerRequest`].
pub const EDGE: u8 = 0;
/// First byte of an [`ActorRequest`]. A node without this service returns an error, so no feature level is needed.
pub const ACTORS: u8 = 1;
/// First byte of an attachment request.
pub const ATTACHMENTS: u8 = 2;
/// First byte of a reporting database request.
pub const REPORTING: u8 = 9;
/// First byte of a [`SipRequest`]. It needs no feature level, for the same reason as [`ACTORS`].
pub const SIP: u8 = 10;

/// A request to the actor host of a node.
#[derive(Serialize, Deserialize)]
pub enum ActorRequest {
    /// Returns all running actors.
    List,
    /// Makes an actor panic, and returns it if it was running.
    Crash(ActorId),
}

impl ActorRequest {
    /// Runs the request on this node. Returns each actor with its restart count.
    pub fn execute(&self, host: &ActorHost) -> Vec<(ActorId, u32)> {
        let mut actors = host.list();
        if let Self::Crash(target) = self {
            actors.retain(|(id, _)| id == target && host.crash(id));
        }
        actors
    }

    /// Runs the request on another node; `None` on timeout.
    pub async fn send(
        &self,
        cluster: &Cluster,
        node: NodeNumber,
        timeout: std::time::Duration,
    ) -> Option<Vec<(ActorId, u32)>> {
        let mut frame = vec![ACTORS];
        encoding::encode_into(self, &mut frame);
        encoding::decode(&cluster.call(node, RequestPriority::Bulk, frame, timeout).await.ok()?).ok()
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PeerRequest {
    /// Gets the node's status. Returns [`PeerStatus`].
    Status,
    /// Gets one chunk of a blob, starting at an offset. Returns [`BlobChunk`].
    #[serde(rename = "Piece")]
    GetBlobChunk(BlobId, u64),
    /// Asks the node to fetch any of these blobs that it lacks from the sender. Returns [`BlobsPresent`].
    #[serde(rename = "Hold")]
    ReplicateBlobs(Vec<BlobId>),
    /// Stores these recording chunks. Returns [`BlobsPresent`].
    #[serde(rename = "Record")]
    StoreRecordingChunks(Vec<ReplicatedChunk>),
    /// Lists the chunks of a recording.
    #[serde(rename = "Passages")]
    ListRecordingChunks(RecordingId),
    /// Gets a recording chunk by number. Returns [`BlobChunk`].
    #[serde(rename = "Passage")]
    GetRecordingChunk(RecordingId, u64),
    /// Caches TTS audio that was synthesised during a call. Returns [`BlobsPresent`].
    #[serde(rename = "Spoken")]
    CacheTts(TtsCacheEntry),
    /// Gets the SIP messages of these legs. Returns [`SipMessages`].
    Ladder(Vec<String>),
}

/// SIP signalling outside any call. Only the holder of a service address receives the responses to it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SipRequest {
    /// Sends an unsolicited NOTIFY to a registered phone. Returns its status, if it responds.
    Notify { contact: LegTarget, user: String, event: String },
    /// Returns a [`TrunkDiagnosis`].
    TestTrunk { trunk: TenantKey<TrunkName>, call: Option<String>, caller_id: Option<String> },
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrunkDiagnosis {
    pub checks: Vec<TrunkCheck>,
    pub messages: Vec<TracedMessage>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrunkCheck {
    pub step: String,
    pub result: CheckResult,
    pub what: String,
    pub next: Option<String>,
}

named_enum! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum CheckResult {
        Ok = "ok",
        Warning = "warning",
        Failed = "failed",
        /// It could not be measured.
        Unknown = "unknown",
    }
}

/// SIP messages that a node has sent and received, oldest first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SipMessages(pub Vec<TracedMessage>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Recorded")]
pub struct ReplicatedChunk {
    pub recording: RecordingId,
    /// The chunk in its on-disk format (`recordings::read_chunk`).
    #[serde(rename = "passage", with = "encoding::bytes")]
    pub chunk: Vec<u8>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerStatus {
    /// Raft term.
    pub term: u64,
    /// Last applied index.
    pub applied: u64,
    pub version: String,
    /// Hash of the state at `applied`.
    pub state_hash: Option<[u8; 16]>,
    /// The node is running but fenced.
    #[serde(rename = "aside")]
    pub is_fenced: bool,
    /// Expiry of its HTTPS certificate, if it serves HTTPS.
    #[serde(rename = "certificate_ends", default, skip_serializing_if = "encoding::is_default")]
    pub certificate_expiry: Option<TimeMs>,
    /// Expiry of its certificate for SIP over TLS.
    #[serde(rename = "sip_certificate_ends", default, skip_serializing_if = "encoding::is_default")]
    pub sip_certificate_expiry: Option<TimeMs>,
    #[serde(default, skip_serializing_if = "encoding::is_default")]
    pub usage: strowger_api::NodeUsage,
    #[serde(default, skip_serializing_if = "encoding::is_default")]
    pub scrubbed_at: Option<TimeMs>,
    /// See [`crate::config::NodeConfig::shared_settings`]; `None` from older nodes.
    #[serde(default, skip_serializing_if = "encoding::is_default")]
    pub shared_settings: Option<Vec<String>>,
}

/// A chunk of a blob; `None` if the node does not have it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Piece")]
pub struct BlobChunk(pub Option<Vec<u8>>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Held")]
pub struct BlobsPresent(pub bool);

/// Sends a request to `node`. `None` on timeout or an undecodable response.
pub async fn send_request<T: serde::de::DeserializeOwned>(
    cluster: &Cluster,
    node: NodeNumber,
    request: &PeerRequest,
    deadline: std::time::Duration,
) -> Option<T> {
    let priority = match request {
        PeerRequest::Status => RequestPriority::Control,
        PeerRequest::GetBlobChunk(..)
        | PeerRequest::ReplicateBlobs(_)
        | PeerRequest::StoreRecordingChunks(_)
        | PeerRequest::ListRecordingChunks(_)
        | PeerRequest::GetRecordingChunk(..)
        | PeerRequest::CacheTts(_)
        | PeerRequest::Ladder(_) => RequestPriority::Bulk,
    };
    let mut frame = vec![EDGE];
    encoding::encode_into(request, &mut frame);
    let response = cluster.call(node, priority, frame, deadline).await.ok()?;
    encoding::decode(&response).ok()
}

pub async fn status(
    cluster: &Cluster,
    certificates: &Certificates,
    blobs: &crate::blobs::Blobs,
    shared_settings: Option<&Vec<String>>,
) -> PeerStatus {
    let hash = cluster.state_hash().await;
    let stats = cluster.stats();
    PeerStatus {
        term: stats.term,
        // Report the log index at which the hash was taken, so that hashes from different nodes can be compared.
        applied: hash.map_or(stats.applied, |(index, _)| index),
        version: cluster.build().version.clone(),
        state_hash: hash.map(|(_, hash)| hash),
        usage: crate::resource_usage::measure(blobs.store().disk_space(), &stats, cluster.peer_rtt()),
        scrubbed_at: cluster.scrubbed_ms().map(TimeMs),
        shared_settings: shared_settings.cloned(),
        is_fenced: cluster.fence_reason().is_some(),
        certificate_expiry: certificates.https.as_deref().map(Certificate::expires_at),
        sip_certificate_expiry: certificates.sip.as_deref().map(Certificate::expires_at),
    }
}

/// TTS audio that a node has synthesised and shares with its peers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Spoken")]
pub struct TtsCacheEntry {
    /// Identifies the text.
    pub speech: SpeechId,
    /// A WAV file.
    #[serde(rename = "sound", with = "encoding::bytes")]
    pub audio: Vec<u8>,
}
