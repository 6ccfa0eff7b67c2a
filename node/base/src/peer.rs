//! Requests between the daemons of a cluster, apart from Raft: the status of a node, sound files, and
//! recordings.
//!
//! The first byte shows that a request belongs to this module. One-way messages belong to
//! telephony. So both share the connection without knowing each other's messages.

use std::pin::Pin;
use std::sync::{Arc, OnceLock, Weak};

use serde::{Deserialize, Serialize};
use strowger_actors::host::ActorHost;
use strowger_actors::placement::ActorId;
use strowger_cluster::{Cluster, Lane, PeerHandler};
use strowger_core::encoding;
use strowger_core::ids::{BlobId, RecordingId};
use strowger_core::ports::NodeNumber;
use strowger_core::time::TimeMs;
use strowger_sip::endpoint::Endpoint;
use strowger_sip::ladder::Carried;
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio_util::task::AbortOnDropHandle;

use crate::blobs::Blobs;
use crate::certificate::{Certificate, Certificates};
use crate::limits;
use crate::recordings::keep::Recordings;
use crate::recordings::passage::Place;
use crate::voice::{Spoken, Voices};

/// First byte of a request of this module.
const EDGE: u8 = 0;
/// First byte of an [`ActorRequest`]. A node that lacks this service says so, so it needs no feature level.
const ACTORS: u8 = 1;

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
        encoding::decode(&cluster.call(node, Lane::Bulk, frame, timeout).await.ok()?).ok()
    }
}

/// A request of one daemon to another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PeerRequest {
    /// The status of the node. Answered with [`PeerStatus`].
    Status,
    /// The bytes of a blob from an offset, at most a piece. Answered with [`Piece`].
    Piece(BlobId, u64),
    /// Fetch these blobs from me unless you hold them. Answered with [`Held`].
    Hold(Vec<BlobId>),
    /// Keep these passages of recordings. Answered with [`Held`].
    Record(Vec<Recorded>),
    /// The passages of a recording. Answered with `Passages`.
    Passages(RecordingId),
    /// The passage of a recording with this number. Answered with [`Piece`].
    Passage(RecordingId, u64),
    /// Keep the sound of a text that was spoken during a call. Answered with [`Held`].
    Spoken(Spoken),
    /// The SIP messages of these legs. Answered with [`SipMessages`].
    Ladder(Vec<String>),
}

/// SIP messages that a node has sent and received, oldest first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SipMessages(pub Vec<Carried>);

/// A passage of a recording.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recorded {
    /// The recording.
    pub recording: RecordingId,
    /// The passage, as it is written (`recordings::passage`).
    #[serde(with = "encoding::bytes")]
    pub passage: Vec<u8>,
}

/// The passages of a recording that a node has, each with its number there.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Passages(pub Vec<(u64, Place)>);

/// The status of a node, as it reports it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerStatus {
    /// Raft term.
    pub term: u64,
    /// Last applied index.
    pub applied: u64,
    /// Version of the program.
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
}

/// A piece of a blob; `None` if the node does not have it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Piece(pub Option<Vec<u8>>);

/// Whether the node has all the blobs asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Held(pub bool);

/// Asks the daemon of `node`. `None` if it does not answer in time, or not as expected.
pub async fn ask<T: serde::de::DeserializeOwned>(
    cluster: &Cluster,
    node: NodeNumber,
    request: &PeerRequest,
    deadline: std::time::Duration,
) -> Option<T> {
    let lane = match request {
        PeerRequest::Status => Lane::Control,
        PeerRequest::Piece(..)
        | PeerRequest::Hold(_)
        | PeerRequest::Record(_)
        | PeerRequest::Passages(_)
        | PeerRequest::Passage(..)
        | PeerRequest::Spoken(_)
        | PeerRequest::Ladder(_) => Lane::Bulk,
    };
    let mut frame = vec![EDGE];
    encoding::encode_into(request, &mut frame);
    let answer = cluster.call(node, lane, frame, deadline).await.ok()?;
    encoding::decode(&answer).ok()
}

/// The status of this node.
pub async fn status(cluster: &Cluster, certificates: &Certificates) -> PeerStatus {
    let hash = cluster.state_hash().await;
    let figures = cluster.figures();
    PeerStatus {
        term: figures.term,
        // The index of the hash, so that hashes of several nodes can be compared.
        applied: hash.map_or(figures.applied, |(index, _)| index),
        version: crate::VERSION.to_owned(),
        state_hash: hash.map(|(_, hash)| hash),
        aside: cluster.fenced_off().is_some(),
        certificate_ends: certificates.https.as_deref().map(Certificate::ends),
        sip_certificate_ends: certificates.sip.as_deref().map(Certificate::ends),
    }
}

/// A function that takes in one-way messages; false if it does not understand one.
pub type Messages = dyn Fn(&[u8]) -> bool + Send + Sync;

/// Answers the other daemons; give it to [`Cluster::set_handler`].
///
/// The cluster calls it on the thread that carries agreement, heartbeats and leases. So everything
/// that takes time, or waits for the replicated state, runs on the daemon's own threads.
pub struct PeerService {
    own: Weak<Self>,
    cluster: Cluster,
    blobs: Arc<Blobs>,
    certificates: Certificates,
    daemon: Handle,
    messages: OnceLock<mpsc::Sender<(NodeNumber, Vec<u8>)>>,
    recordings: OnceLock<Arc<Recordings>>,
    voices: OnceLock<Arc<Voices>>,
    signalling: OnceLock<Endpoint>,
    actors: OnceLock<Arc<ActorHost>>,
}

type Answering<'a> = Pin<Box<dyn Future<Output = Result<Vec<u8>, String>> + Send + 'a>>;

impl PeerService {
    /// A service with these blobs that works on the runtime of its caller, and tells when this
    /// certificate ends. It and the cluster refer to each other: both live as long as the daemon.
    pub fn new(cluster: &Cluster, blobs: Arc<Blobs>, certificates: Certificates) -> Arc<Self> {
        Arc::new_cyclic(|own| Self {
            own: own.clone(),
            cluster: cluster.clone(),
            blobs,
            certificates,
            daemon: Handle::current(),
            messages: OnceLock::new(),
            recordings: OnceLock::new(),
            voices: OnceLock::new(),
            signalling: OnceLock::new(),
            actors: OnceLock::new(),
        })
    }

    /// Sets the receiver of one-way messages, which takes them in order. Only the first call counts.
    /// Earlier messages are dropped, like datagrams.
    pub fn set_messages(&self, take: Arc<Messages>) {
        let (queue, waiting) = mpsc::channel::<(NodeNumber, Vec<u8>)>(limits::MESSAGES_WAITING);
        if self.messages.set(queue).is_err() {
            return;
        }
        strowger_supervisor::spawn_consumer(
            "peer-messages",
            &take,
            waiting,
            |take, mut waiting| async move {
                while let Some((from, body)) = waiting.recv().await {
                    if !take(&body) {
                        tracing::debug!(from, "a message of another node was not understood");
                    }
                }
            },
        );
    }

    /// Sets the recordings of this node. Only the first call counts. Before it, none are here.
    pub fn set_recordings(&self, recordings: Arc<Recordings>) {
        let _ = self.recordings.set(recordings);
    }

    /// Sets the voices of this node. Only the first call counts. Before it, no sound of a text is kept.
    pub fn set_voices(&self, voices: Arc<Voices>) {
        let _ = self.voices.set(voices);
    }

    /// Sets the signalling of this node. Only the first call counts. Before it, no SIP message is shown.
    pub fn set_signalling(&self, endpoint: Endpoint) {
        let _ = self.signalling.set(endpoint);
    }

    /// Sets the actors of this node. Only the first call counts.
    pub fn set_actors(&self, host: Arc<ActorHost>) {
        let _ = self.actors.set(host);
    }

    /// Does something with the recordings of this node, on a thread that may block.
    async fn recorded<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Recordings) -> T + Send + 'static,
    ) -> Result<T, String> {
        let recordings = self.recordings.get().map(Arc::clone);
        let recordings = recordings.ok_or("this node has no recordings yet")?;
        let work = tokio::task::spawn_blocking(move || work(&recordings));
        work.await.map_err(|why| why.to_string())
    }

    async fn edge(&self, from: NodeNumber, body: &[u8]) -> Result<Vec<u8>, String> {
        let request = encoding::decode(body).map_err(|_| "unreadable request".to_owned())?;
        let cluster = &self.cluster;
        Ok(match request {
            PeerRequest::Status => encoding::encode(&status(cluster, &self.certificates).await),
            PeerRequest::Piece(id, offset) => {
                let piece = self
                    .blobs
                    .store()
                    .piece(id, offset, limits::BLOB_PIECE_BYTES)
                    .await;
                encoding::encode(&Piece(piece))
            }
            PeerRequest::Hold(ids) => {
                let mut held = true;
                for id in ids {
                    held &= self.blobs.fetch_from(cluster, from, id).await;
                }
                encoding::encode(&Held(held))
            }
            PeerRequest::Record(passages) => {
                let held = self.recorded(move |own| own.take_in(&passages));
                encoding::encode(&Held(held.await?))
            }
            PeerRequest::Passages(id) => {
                let found = self.recorded(move |own| own.store().passages(id));
                encoding::encode(&Passages(found.await?))
            }
            PeerRequest::Passage(id, number) => {
                let found = self.recorded(move |own| own.store().passage(id, number));
                encoding::encode(&Piece(found.await?))
            }
            PeerRequest::Spoken(spoken) => {
                let held = match self.voices.get() {
                    Some(voices) => voices.take_in(spoken).await,
                    None => false,
                };
                encoding::encode(&Held(held))
            }
            PeerRequest::Ladder(threads) => {
                let endpoint = self.signalling.get().cloned();
                // Many long texts are looked through.
                let reading = tokio::task::spawn_blocking(move || {
                    endpoint.map(|endpoint| endpoint.carried(&threads))
                });
                let carried = reading.await.map_err(|why| why.to_string())?;
                encoding::encode(&SipMessages(carried.unwrap_or_default()))
            }
        })
    }
}

impl PeerHandler for PeerService {
    fn call(&self, from: NodeNumber, _lane: Lane, body: Vec<u8>) -> Answering<'_> {
        let own = self.own.upgrade();
        let work = self.daemon.spawn(async move {
            match (own, body.split_first()) {
                (Some(own), Some((&EDGE, rest))) => own.edge(from, rest).await,
                (Some(own), Some((&ACTORS, rest))) => {
                    let request: ActorRequest =
                        encoding::decode(rest).map_err(|_| "unreadable request")?;
                    let host = own.actors.get().ok_or("this node is starting")?;
                    Ok(encoding::encode(&request.execute(host)))
                }
                _ => Err("no such service".to_owned()),
            }
        });
        // When nobody waits for the answer any more, the work ends.
        let work = AbortOnDropHandle::new(work);
        Box::pin(async move { work.await.unwrap_or_else(|why| Err(why.to_string())) })
    }

    fn message(&self, from: NodeNumber, body: Vec<u8>) {
        let queue = self.messages.get();
        if queue.is_none_or(|queue| queue.try_send((from, body)).is_err()) {
            tracing::debug!(from, "a message of another node was dropped");
        }
    }
}
