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
use strowger_platform::peer_rpc::{
    ACTORS, ATTACHMENTS, ActorRequest, BlobChunk, BlobsPresent, EDGE, PeerRequest, REPORTING, SIP, SipMessages, status,
};
use strowger_supervisor::task;
use strowger_telephony::Telephony;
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
    weak_self: Weak<Self>,
    cluster: Cluster,
    blobs: Arc<Blobs>,
    attachments: Attachments,
    certificates: Certificates,
    shared_settings: OnceLock<Vec<String>>,
    runtime: Handle,
    background: OnceLock<Handle>,
    messages: OnceLock<mpsc::Sender<(NodeNumber, Vec<u8>)>>,
    recordings: OnceLock<Arc<Recordings>>,
    tts: OnceLock<Arc<TtsEngine>>,
    telephony: OnceLock<Telephony>,
    actors: OnceLock<Arc<ActorHost>>,
    analytics: OnceLock<Arc<Analytics>>,
}

type ResponseFuture<'a> = Pin<Box<dyn Future<Output = Result<Vec<u8>, String>> + Send + 'a>>;

impl PeerService {
    /// Creates a service that serves `blobs`, reports the expiry of `certificates` and runs on the current runtime. It
    /// forms a reference cycle with the cluster, so both live as long as the daemon.
    pub fn new(cluster: &Cluster, blobs: Arc<Blobs>, certificates: Certificates) -> Arc<Self> {
        Arc::new_cyclic(|weak_self| Self {
            weak_self: weak_self.clone(),
            cluster: cluster.clone(),
            attachments: Attachments::new(cluster, blobs.store().data_dir()),
            blobs,
            certificates,
            shared_settings: OnceLock::new(),
            runtime: Handle::current(),
            background: OnceLock::new(),
            messages: OnceLock::new(),
            recordings: OnceLock::new(),
            tts: OnceLock::new(),
            telephony: OnceLock::new(),
            actors: OnceLock::new(),
            analytics: OnceLock::new(),
        })
    }

    /// Sets the node file's settings that the status reports.
    pub fn set_shared_settings(&self, settings: Vec<String>) {
        self.shared_settings.get_or_init(|| settings);
    }

    /// Sets the handler of one-way messages, which receives them in order. Later calls are ignored. Messages that
    /// arrive earlier are dropped, like datagrams.
    pub fn set_message_handler(&self, handler: Arc<PeerMessageHandler>) {
        let (sender, receiver) = mpsc::channel::<(NodeNumber, Vec<u8>)>(limits::MESSAGE_QUEUE_CAPACITY);
        if self.messages.set(sender).is_err() {
            return;
        }
        strowger_supervisor::spawn_consumer("peer-messages", &handler, receiver, |handler, mut receiver| async move {
            while let Some((from, body)) = receiver.recv().await {
                if !handler(&body) {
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
    pub fn set_tts(&self, tts: Arc<TtsEngine>) {
        let _ = self.tts.set(tts);
    }

    /// Sets the telephony layer; SIP traces are empty until then. Later calls are ignored.
    pub fn set_telephony(&self, telephony: Telephony) {
        let _ = self.telephony.set(telephony);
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
    async fn with_recordings<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Recordings) -> T + Send + 'static,
    ) -> Result<T, String> {
        let recordings = self.recordings.get().map(Arc::clone);
        let recordings = recordings.ok_or("this node has no recordings yet")?;
        let work = task::spawn_blocking(move || work(&recordings));
        work.await.map_err(|error| error.to_string())
    }

    async fn handle_edge_request(&self, from: NodeNumber, body: &[u8]) -> Result<Vec<u8>, String> {
        let request = encoding::decode(body).map_err(|_| "unreadable request".to_owned())?;
        let cluster = &self.cluster;
        Ok(match request {
            PeerRequest::Status => {
                encoding::encode(&status(cluster, &self.certificates, &self.blobs, self.shared_settings.get()).await)
            }
            PeerRequest::GetBlobChunk(id, offset) => {
                let chunk = self.blobs.store().read_range(id, offset, limits::BLOB_CHUNK_BYTES).await;
                encoding::encode(&BlobChunk(chunk))
            }
            PeerRequest::ReplicateBlobs(ids) => {
                let mut is_stored = true;
                for id in ids {
                    is_stored &= self.blobs.fetch_from(cluster, from, id).await;
                }
                encoding::encode(&BlobsPresent(is_stored))
            }
            PeerRequest::StoreRecordingChunks(chunks) => {
                let is_stored = self.with_recordings(move |recordings| recordings.write_chunks(&chunks));
                encoding::encode(&BlobsPresent(is_stored.await?))
            }
            PeerRequest::ListRecordingChunks(id) => {
                let chunks = self.with_recordings(move |recordings| recordings.store().chunks(id));
                encoding::encode(&ChunkIndex(chunks.await?))
            }
            PeerRequest::GetRecordingChunk(id, number) => {
                let chunk = self.with_recordings(move |recordings| recordings.store().read_chunk(id, number));
                encoding::encode(&BlobChunk(chunk.await?))
            }
            PeerRequest::CacheTts(tts_audio) => {
                let is_stored = match self.tts.get() {
                    Some(tts) => tts.cache_from_peer(tts_audio).await,
                    None => false,
                };
                encoding::encode(&BlobsPresent(is_stored))
            }
            PeerRequest::Ladder(threads) => {
                let endpoint = self.telephony.get().and_then(|telephony| telephony.shared().endpoint().cloned());
                // This searches many long messages, so keep it off the async threads.
                let search = task::spawn_blocking(move || endpoint.map(|endpoint| endpoint.traced_messages(&threads)));
                let messages = search.await.map_err(|error| error.to_string())?;
                encoding::encode(&SipMessages(messages.unwrap_or_default()))
            }
        })
    }
}

impl PeerHandler for PeerService {
    fn call(&self, from: NodeNumber, _priority: RequestPriority, body: Vec<u8>) -> ResponseFuture<'_> {
        let service = self.weak_self.upgrade();
        let background = self.background.get().filter(|_| body.first() == Some(&ATTACHMENTS));
        let work = background.unwrap_or(&self.runtime).spawn(async move {
            match (service, body.split_first()) {
                (Some(service), Some((&EDGE, rest))) => service.handle_edge_request(from, rest).await,
                (Some(service), Some((&ATTACHMENTS, rest))) => service.attachments.serve(from, rest).await,
                (Some(service), Some((&ACTORS, rest))) => {
                    let request: ActorRequest = encoding::decode(rest).map_err(|_| "unreadable request")?;
                    let host = service.actors.get().ok_or("this node is starting")?;
                    Ok(encoding::encode(&request.execute(host)))
                }
                (Some(service), Some((&SIP, rest))) => {
                    let request = encoding::decode(rest).map_err(|_| "unreadable request")?;
                    Ok(service.telephony.get().ok_or("this node is starting")?.serve(request).await)
                }
                (Some(service), Some((&REPORTING, rest))) => {
                    let analytics = service.analytics.get().ok_or("this node is starting")?;
                    Ok(analytics.serve(rest).await)
                }
                _ => Err("no such service".to_owned()),
            }
        });
        // Abort the task if the caller drops the response future.
        let work = AbortOnDropHandle::new(work);
        Box::pin(async move { work.await.unwrap_or_else(|error| Err(error.to_string())) })
    }

    fn message(&self, from: NodeNumber, body: Vec<u8>) {
        let queue = self.messages.get();
        if queue.is_none_or(|queue| queue.try_send((from, body)).is_err()) {
            tracing::debug!(from, "dropped peer message");
        }
    }
}
