//! Serves the requests and messages of other nodes.

use std::pin::Pin;
use std::sync::{Arc, OnceLock, Weak};

use strowger_actors::host::ActorHost;
use strowger_analytics::Analytics;
use strowger_audio::recording::attachments::Attachments;
use strowger_audio::recording::chunk::ChunkIndex;
use strowger_audio::recording::writer::Recordings;
use strowger_audio::speech::tts::TtsEngine;
use strowger_cluster::{Cluster, PeerHandler, RequestPriority};
use strowger_model::encoding;
use strowger_model::ports::NodeNumber;
use strowger_platform::blobs::Blobs;
use strowger_platform::certificate::Certificates;
use strowger_platform::limits;
use strowger_platform::peer::{
    ACTORS, ATTACHMENTS, ActorRequest, BlobChunk, BlobsPresent, EDGE, PeerRequest, REPORTING, SipMessages, status,
};
use strowger_sip::endpoint::Endpoint;
use strowger_supervisor::task;
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio_util::task::AbortOnDropHandle;

/// Handles a one-way peer message. Returns false if it cannot decode it.
pub type PeerMessageHandler = dyn Fn(&[u8]) -> bool + Send + Sync;

/// Handles peer requests; register it with [`Cluster::set_handler`].
///
/// The cluster calls it on the thread that runs consensus, heartbeats and leases, so anything that is slow or waits for
/// the replicated state is spawned on the daemon's runtime.
pub struct PeerService {
    own: Weak<Self>,
    cluster: Cluster,
    blobs: Arc<Blobs>,
    attachments: Attachments,
    certificates: Certificates,
    daemon: Handle,
    background: OnceLock<Handle>,
    messages: OnceLock<mpsc::Sender<(NodeNumber, Vec<u8>)>>,
    recordings: OnceLock<Arc<Recordings>>,
    voices: OnceLock<Arc<TtsEngine>>,
    signalling: OnceLock<Endpoint>,
    actors: OnceLock<Arc<ActorHost>>,
    analytics: OnceLock<Arc<Analytics>>,
}

type Answering<'a> = Pin<Box<dyn Future<Output = Result<Vec<u8>, String>> + Send + 'a>>;

impl PeerService {
    /// Creates a service that serves `blobs`, reports the expiry of `certificates` and runs on the current runtime. It
    /// forms a reference cycle with the cluster, so both live as long as the daemon.
    pub fn new(cluster: &Cluster, blobs: Arc<Blobs>, certificates: Certificates) -> Arc<Self> {
        Arc::new_cyclic(|own| Self {
            own: own.clone(),
            cluster: cluster.clone(),
            attachments: Attachments::new(cluster, blobs.store().data_dir()),
            blobs,
            certificates,
            daemon: Handle::current(),
            background: OnceLock::new(),
            messages: OnceLock::new(),
            recordings: OnceLock::new(),
            voices: OnceLock::new(),
            signalling: OnceLock::new(),
            actors: OnceLock::new(),
            analytics: OnceLock::new(),
        })
    }

    /// Sets the handler of one-way messages, which receives them in order. Later calls are ignored. Messages that
    /// arrive earlier are dropped, like datagrams.
    pub fn set_message_handler(&self, take: Arc<PeerMessageHandler>) {
        let (queue, waiting) = mpsc::channel::<(NodeNumber, Vec<u8>)>(limits::MESSAGES_WAITING);
        if self.messages.set(queue).is_err() {
            return;
        }
        strowger_supervisor::spawn_consumer("peer-messages", &take, waiting, |take, mut waiting| async move {
            while let Some((from, body)) = waiting.recv().await {
                if !take(&body) {
                    tracing::debug!(from, "cannot decode peer message");
                }
            }
        });
    }

    /// Sets the recording store; recording requests fail until then. Later calls are ignored.
    pub fn set_recordings(&self, recordings: Arc<Recordings>) {
        let _ = self.recordings.set(recordings);
    }

    /// Sets the TTS engine; TTS audio from peers is not cached until then. Later calls are ignored.
    pub fn set_tts(&self, voices: Arc<TtsEngine>) {
        let _ = self.voices.set(voices);
    }

    /// Sets the SIP endpoint; SIP traces are empty until then. Later calls are ignored.
    pub fn set_signalling(&self, endpoint: Endpoint) {
        let _ = self.signalling.set(endpoint);
    }

    /// Sets the reporting database. Later calls are ignored.
    pub fn set_analytics(&self, analytics: Arc<Analytics>) {
        let _ = self.analytics.set(analytics);
    }

    /// Moves attachment transfers to this runtime, away from SIP. Later calls are ignored.
    pub fn set_background(&self, runtime: Handle) {
        let _ = self.background.set(runtime);
    }

    /// Sets the actor host. Later calls are ignored.
    pub fn set_actors(&self, host: Arc<ActorHost>) {
        let _ = self.actors.set(host);
    }

    /// Runs `work` on this node's recordings, on a blocking thread.
    async fn recorded<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Recordings) -> T + Send + 'static,
    ) -> Result<T, String> {
        let recordings = self.recordings.get().map(Arc::clone);
        let recordings = recordings.ok_or("this node has no recordings yet")?;
        let work = task::spawn_blocking(move || work(&recordings));
        work.await.map_err(|why| why.to_string())
    }

    async fn edge(&self, from: NodeNumber, body: &[u8]) -> Result<Vec<u8>, String> {
        let request = encoding::decode(body).map_err(|_| "unreadable request".to_owned())?;
        let cluster = &self.cluster;
        Ok(match request {
            PeerRequest::Status => encoding::encode(&status(cluster, &self.certificates, &self.blobs).await),
            PeerRequest::Piece(id, offset) => {
                let piece = self.blobs.store().read_range(id, offset, limits::BLOB_PIECE_BYTES).await;
                encoding::encode(&BlobChunk(piece))
            }
            PeerRequest::Hold(ids) => {
                let mut held = true;
                for id in ids {
                    held &= self.blobs.fetch_from(cluster, from, id).await;
                }
                encoding::encode(&BlobsPresent(held))
            }
            PeerRequest::Record(passages) => {
                let held = self.recorded(move |own| own.write_chunks(&passages));
                encoding::encode(&BlobsPresent(held.await?))
            }
            PeerRequest::Passages(id) => {
                let found = self.recorded(move |own| own.store().chunks(id));
                encoding::encode(&ChunkIndex(found.await?))
            }
            PeerRequest::Passage(id, number) => {
                let found = self.recorded(move |own| own.store().read_chunk(id, number));
                encoding::encode(&BlobChunk(found.await?))
            }
            PeerRequest::Spoken(spoken) => {
                let held = match self.voices.get() {
                    Some(voices) => voices.cache_from_peer(spoken).await,
                    None => false,
                };
                encoding::encode(&BlobsPresent(held))
            }
            PeerRequest::Ladder(threads) => {
                let endpoint = self.signalling.get().cloned();
                // This searches many long messages, so keep it off the async threads.
                let reading = task::spawn_blocking(move || endpoint.map(|endpoint| endpoint.traced_messages(&threads)));
                let carried = reading.await.map_err(|why| why.to_string())?;
                encoding::encode(&SipMessages(carried.unwrap_or_default()))
            }
        })
    }
}

impl PeerHandler for PeerService {
    fn call(&self, from: NodeNumber, _lane: RequestPriority, body: Vec<u8>) -> Answering<'_> {
        let own = self.own.upgrade();
        let background = self.background.get().filter(|_| body.first() == Some(&ATTACHMENTS));
        let work = background.unwrap_or(&self.daemon).spawn(async move {
            match (own, body.split_first()) {
                (Some(own), Some((&EDGE, rest))) => own.edge(from, rest).await,
                (Some(own), Some((&ATTACHMENTS, rest))) => own.attachments.serve(from, rest).await,
                (Some(own), Some((&ACTORS, rest))) => {
                    let request: ActorRequest = encoding::decode(rest).map_err(|_| "unreadable request")?;
                    let host = own.actors.get().ok_or("this node is starting")?;
                    Ok(encoding::encode(&request.execute(host)))
                }
                (Some(own), Some((&REPORTING, rest))) => {
                    let analytics = own.analytics.get().ok_or("this node is starting")?;
                    Ok(analytics.serve(rest).await)
                }
                _ => Err("no such service".to_owned()),
            }
        });
        // Abort the task if the caller drops the response future.
        let work = AbortOnDropHandle::new(work);
        Box::pin(async move { work.await.unwrap_or_else(|why| Err(why.to_string())) })
    }

    fn message(&self, from: NodeNumber, body: Vec<u8>) {
        let queue = self.messages.get();
        if queue.is_none_or(|queue| queue.try_send((from, body)).is_err()) {
            tracing::debug!(from, "dropped peer message");
        }
    }
}
