//! Content-addressed audio files ("blobs"), replicated between nodes outside the log.
//!
//! A site is proposed only after a majority of the voters has every file that it references. Each node then fetches the
//! files it lacks. A blob is immutable, since its name is its hash, so a corrupt copy is detected and fetched again.

mod store;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_cluster::{Cluster, Liveness, Role};
use strowger_model::ids::BlobId;
use strowger_model::ports::NodeNumber;
use strowger_state::SharedState;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

pub use self::store::{BlobCheck, BlobStore};
use crate::limits;
use crate::peer_rpc::{BlobChunk, BlobsPresent, PeerRequest, send_request};

/// How long after startup a node polls faster for missing blobs. A joining node learns of the site only during this
/// period, and receives calls soon afterwards.
const STARTUP_PERIOD: Duration = Duration::from_secs(10);
/// The poll interval during that period.
const STARTUP_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// This node's blobs, and their replication between nodes.
pub struct Blobs {
    store: BlobStore,
    arrivals: Arc<Notify>,
}

impl Blobs {
    /// Opens `data/blobs`, which only this process may write to.
    pub fn new(data: &std::path::Path) -> Arc<Self> {
        let store = BlobStore::new(data.join("blobs"));
        store.remove_partial_files();
        Arc::new(Self { store, arrivals: Arc::default() })
    }

    /// The local store.
    pub fn store(&self) -> &BlobStore {
        &self.store
    }

    /// Notified when a blob has been fetched.
    pub fn arrivals(&self) -> &Arc<Notify> {
        &self.arrivals
    }

    /// Fetches a blob from `node` unless it is stored locally. True if it is stored afterwards.
    pub async fn fetch_from(&self, cluster: &Cluster, node: NodeNumber, id: BlobId) -> bool {
        if self.store.contains(id).await {
            return true;
        }
        let mut bytes = Vec::new();
        loop {
            let offset = u64::try_from(bytes.len()).unwrap_or(u64::MAX);
            let request = PeerRequest::GetBlobChunk(id, offset);
            let response = send_request::<BlobChunk>(cluster, node, &request, limits::BLOB_CHUNK_DEADLINE).await;
            let Some(BlobChunk(Some(chunk))) = response else {
                return false;
            };
            let is_last = chunk.len() < limits::BLOB_CHUNK_BYTES;
            bytes.extend(chunk);
            if is_last {
                break;
            }
            if bytes.len() > limits::SITE_ATTACHMENT_BYTES_MAX {
                return false;
            }
        }
        let is_intact = BlobId(*blake3::hash(&bytes).as_bytes()) == id;
        let is_stored = is_intact && self.store.put(&bytes).await.is_ok() && self.store.contains(id).await;
        if is_stored {
            self.arrivals.notify_one();
        }
        is_stored
    }

    /// Asks every other voter to fetch these blobs, which must be stored locally. True if a majority of the voters,
    /// including this node, has them.
    pub async fn replicate(&self, cluster: &Cluster, ids: &BTreeSet<BlobId>) -> bool {
        if ids.is_empty() {
            return true;
        }
        let voters = cluster.members().into_iter().filter(|member| member.role == Role::Voter);
        let voters: Vec<NodeNumber> = voters.map(|member| member.node).collect();
        let local = cluster.node();
        let request = PeerRequest::ReplicateBlobs(ids.iter().copied().collect());
        let mut requests = tokio::task::JoinSet::new();
        for node in voters.iter().copied().filter(|node| *node != local) {
            let (cluster, request) = (cluster.clone(), request.clone());
            requests.spawn(async move {
                let deadline = limits::REQUEST_TIMEOUT / 2;
                send_request::<BlobsPresent>(&cluster, node, &request, deadline).await == Some(BlobsPresent(true))
            });
        }
        let mut acks = usize::from(voters.contains(&local));
        while acks * 2 <= voters.len() {
            match requests.join_next().await {
                Some(result) => acks += usize::from(result.unwrap_or(false)),
                None => return false,
            }
        }
        // The remaining requests continue in the background; `repair` fetches whatever is still missing.
        requests.detach_all();
        true
    }

    /// Fetches missing blobs that the active sites reference, until stopped.
    pub async fn repair(self: Arc<Self>, cluster: Cluster, state: SharedState, stop: CancellationToken) {
        let mut present: BTreeSet<BlobId> = BTreeSet::new();
        let started = Instant::now();
        loop {
            let is_starting = started.elapsed() < STARTUP_PERIOD;
            let needed = state.read().needed_blobs();
            // A corrupt blob is deleted when it is read, so check that each still exists.
            present.retain(|id| needed.contains(id) && self.store.path(*id).exists());
            for id in &needed - &present {
                if self.repair_one(&cluster, id).await {
                    present.insert(id);
                } else if !is_starting {
                    tracing::warn!(blob = %id, "no reachable node has this audio file");
                }
            }
            let interval = if is_starting { STARTUP_POLL_INTERVAL } else { limits::BLOB_REPAIR_INTERVAL };
            tokio::select! {
                () = stop.cancelled() => return,
                () = tokio::time::sleep(interval) => {}
            }
        }
    }

    /// Fetches a blob from any node that has it, unless it is stored locally. True if it is stored afterwards.
    pub async fn repair_one(&self, cluster: &Cluster, id: BlobId) -> bool {
        if self.store.get(id).await.is_some() {
            return true;
        }
        for member in cluster.members() {
            let alive = matches!(member.liveness, Liveness::Alive { .. });
            if alive && member.node != cluster.node() && self.fetch_from(cluster, member.node, id).await {
                tracing::info!(blob = %id, from = member.node, "audio file fetched");
                return true;
            }
        }
        false
    }
}

impl BlobSource for Blobs {
    fn blob(&self, id: BlobId) -> Option<Vec<u8>> {
        self.store().read(id)
    }

    fn arrivals(&self) -> Arc<Notify> {
        Arc::clone(self.arrivals())
    }
}

pub trait BlobSource: Send + Sync + 'static {
    /// The verified bytes of a blob held on this node.
    fn blob(&self, id: BlobId) -> Option<Vec<u8>>;

    /// Notifies one listener when a blob has arrived at this node.
    fn arrivals(&self) -> Arc<Notify>;
}
