//! Requests between the daemons of a cluster, apart from Raft: the status of a node, sound files, and
//! recordings.
//!
//! The first byte shows that a request belongs to this module. One-way messages belong to
//! telephony. So both share the connection without knowing each other's messages.

use serde::{Deserialize, Serialize};
use strowger_actors::host::ActorHost;
use strowger_actors::placement::ActorId;
use strowger_cluster::{Cluster, RequestPriority};
use strowger_model::encoding;
use strowger_model::ids::{BlobId, RecordingId, SpeechId};
use strowger_model::ports::NodeNumber;
use strowger_model::time::TimeMs;
use strowger_sip::ladder::TracedMessage;

use crate::certificate::{Certificate, Certificates};

/// First byte of a request of this module.
pub const EDGE: u8 = 0;
/// First byte of an [`ActorRequest`]. A node that lacks this service says so, so it needs no feature level.
pub const ACTORS: u8 = 1;
/// First byte of a request about the file of an attachment.
pub const ATTACHMENTS: u8 = 2;
/// First byte of a request about the reporting database.
pub const REPORTING: u8 = 9;

/// A request to the actor host of a node.
#[derive(Serialize, Deserialize)]
pub enum ActorRequest {
    /// Returns all running actors.
    List,
    /// Makes an actor panic, and returns it if it was running.
    Crash(ActorId),
}

impl ActorRequest {
    /// Runs it on this node. Each actor comes with its restarts.
    pub fn execute(&self, host: &ActorHost) -> Vec<(ActorId, u32)> {
        let mut actors = host.list();
        if let Self::Crash(target) = self {
            actors.retain(|(id, _)| id == target && host.crash(id));
        }
        actors
    }

    /// Runs it on another node; `None` without a response in time.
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
    /// The status of the node. Answered with [`PeerStatus`].
    Status,
    /// The bytes of a blob from an offset, at most a piece. Answered with [`BlobChunk`].
    Piece(BlobId, u64),
    /// Fetch these blobs from me unless you hold them. Answered with [`BlobsPresent`].
    Hold(Vec<BlobId>),
    /// Keep these passages of recordings. Answered with [`BlobsPresent`].
    Record(Vec<ReplicatedChunk>),
    /// The passages of a recording. Answered with `Passages`.
    Passages(RecordingId),
    /// The passage of a recording with this number. Answered with [`BlobChunk`].
    Passage(RecordingId, u64),
    /// Keep the sound of a text that was spoken during a call. Answered with [`BlobsPresent`].
    Spoken(TtsCacheEntry),
    /// The SIP messages of these legs. Answered with [`SipMessages`].
    Ladder(Vec<String>),
}

/// SIP messages that a node has sent and received, oldest first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SipMessages(pub Vec<TracedMessage>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Recorded")]
pub struct ReplicatedChunk {
    pub recording: RecordingId,
    /// The passage, as it is written (`recordings::read_chunk`).
    #[serde(with = "encoding::bytes")]
    pub passage: Vec<u8>,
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
    /// True while the node is fenced off, though its process runs.
    pub aside: bool,
    /// End of its certificate for HTTPS, if it serves that.
    #[serde(default, skip_serializing_if = "encoding::is_default")]
    pub certificate_ends: Option<TimeMs>,
    /// Expiry of its certificate for SIP over TLS.
    #[serde(default, skip_serializing_if = "encoding::is_default")]
    pub sip_certificate_ends: Option<TimeMs>,
    #[serde(default, skip_serializing_if = "encoding::is_default")]
    pub usage: strowger_api::NodeUsage,
    #[serde(default, skip_serializing_if = "encoding::is_default")]
    pub scrubbed_at: Option<TimeMs>,
}

/// A piece of a blob; `None` if the node does not have it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Piece")]
pub struct BlobChunk(pub Option<Vec<u8>>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Held")]
pub struct BlobsPresent(pub bool);

/// Asks the daemon of `node`. `None` if it does not answer in time, or not as expected.
pub async fn send_request<T: serde::de::DeserializeOwned>(
    cluster: &Cluster,
    node: NodeNumber,
    request: &PeerRequest,
    deadline: std::time::Duration,
) -> Option<T> {
    let lane = match request {
        PeerRequest::Status => RequestPriority::Control,
        PeerRequest::Piece(..)
        | PeerRequest::Hold(_)
        | PeerRequest::Record(_)
        | PeerRequest::Passages(_)
        | PeerRequest::Passage(..)
        | PeerRequest::Spoken(_)
        | PeerRequest::Ladder(_) => RequestPriority::Bulk,
    };
    let mut frame = vec![EDGE];
    encoding::encode_into(request, &mut frame);
    let answer = cluster.call(node, lane, frame, deadline).await.ok()?;
    encoding::decode(&answer).ok()
}

pub async fn status(cluster: &Cluster, certificates: &Certificates, blobs: &crate::blobs::Blobs) -> PeerStatus {
    let hash = cluster.state_hash().await;
    let figures = cluster.stats();
    PeerStatus {
        term: figures.term,
        // The index of the hash, so that hashes of several nodes can be compared.
        applied: hash.map_or(figures.applied, |(index, _)| index),
        version: cluster.build().version.clone(),
        state_hash: hash.map(|(_, hash)| hash),
        usage: crate::usage::measure(blobs.store().disk_space(), &figures, cluster.peer_rtt()),
        scrubbed_at: cluster.scrubbed_ms().map(TimeMs),
        aside: cluster.fence_reason().is_some(),
        certificate_ends: certificates.https.as_deref().map(Certificate::expires_at),
        sip_certificate_ends: certificates.sip.as_deref().map(Certificate::expires_at),
    }
}

/// A text that a node has spoken, for the others.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Spoken")]
pub struct TtsCacheEntry {
    /// The text.
    pub speech: SpeechId,
    /// Its sound, as a WAV file.
    #[serde(with = "encoding::bytes")]
    pub sound: Vec<u8>,
}
