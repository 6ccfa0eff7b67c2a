//! [`Cluster`], the crate's public handle.
//!
//! It owns its threads: one for Raft and transport, one for the log, one for apply, one for the crash detector. Nothing
//! runs on the caller's runtime, so a busy daemon never delays a heartbeat. The futures returned here may be awaited on
//! any runtime.

use std::collections::BTreeSet;
use std::fs::File;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use strowger_lease::{BootTime, HeartbeatTracker, Leases};
use strowger_port::{IncarnationNumber, Machine, NodeNumber, Outcome, ProposeFuture, Proposer, RequestId, RowsRead};
use strowger_supervisor::task;
use strowger_supervisor::{spawn, spawn_consumer};
use tokio::runtime::Runtime;
use tokio::sync::{broadcast, mpsc, watch};
use tokio_util::sync::CancellationToken;

use crate::commit_latency::CommitHistogram;
use crate::compatibility::Build;
use crate::config::ClusterConfig;
use crate::core::{self, Core};
use crate::error::{CallError, MemberError, OpenError, StoreError};
use crate::event::{ClusterEvent, ClusterStats, FenceReason, Liveness, Member};
use crate::identity::{self, ClusterId, Identity, JoinToken};
use crate::limits;
use crate::liveness::{Peers, crash_detector, election, silence};
use crate::proposal_queue::ProposalQueue;
use crate::propose::{ProposalOrigin, ProposalPriority};
use crate::raft::deferred_replication::MatchIndexes;
use crate::raft::log::LogStore;
use crate::raft::machine::{Applier, ApplyOutputs};
use crate::raft::network::Network;
use crate::raft::{self, InternalCommand, InternalReply, Raft};
use crate::store::keys::GroupId;
use crate::store::{Store, StoredRows, Threads};
use crate::transport::wire::StreamKind;
use crate::transport::{ServeFuture, Transport};
use crate::{admission, amnesia, availability, membership, propose, wipe};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestPriority {
    /// Small and urgent requests.
    Control,
    /// Large requests; they yield to everything else.
    Bulk,
}

/// The daemon's handler for RPCs between nodes.
pub trait PeerHandler: Send + Sync + 'static {
    /// Handles a request from node `from`; an error is returned to it as a rejection. Runs on the cluster's runtime, so
    /// it must not block.
    fn call(
        &self,
        from: NodeNumber,
        priority: RequestPriority,
        body: Vec<u8>,
    ) -> ServeFuture<'_, Result<Vec<u8>, String>>;

    /// Handles a one-way message. Must not block.
    fn message(&self, from: NodeNumber, body: Vec<u8>);
}

/// A cluster node. Cheap to clone; the node shuts down on [`Cluster::close`] or when the last clone is dropped.
#[derive(Clone)]
pub struct Cluster {
    pub(crate) core: Arc<Core>,
    owner: Arc<Owner>,
}

/// Resources that are released when the node shuts down.
struct Owner {
    runtime: Mutex<Option<Runtime>>,
    handle: tokio::runtime::Handle,
    threads: Option<Arc<Threads>>,
    stop: CancellationToken,
    lock: Mutex<Option<File>>,
}

impl Drop for Owner {
    fn drop(&mut self) {
        self.stop.cancel();
        if let Some(runtime) = self.runtime.lock().take() {
            runtime.shutdown_background();
        }
    }
}

pub(crate) const STORE_DIR: &str = "store";
pub(crate) const LOCK_FILE: &str = "lock";

impl Cluster {
    /// Opens and starts the node in `config.data_dir`. Blocks while the store is opened and committed entries are
    /// replayed.
    pub fn open(config: ClusterConfig, machine: impl Machine) -> Result<Self, OpenError> {
        Self::open_boxed(config, Box::new(machine))
    }

    /// Not generic, so that Raft is compiled once in this crate rather than in every binary that opens a node.
    fn open_boxed(config: ClusterConfig, machine: Box<dyn Machine>) -> Result<Self, OpenError> {
        let identity = Arc::new(Identity::load(&config.data_dir)?);
        let lock = lock(&config.data_dir)?;
        crate::store::error_latch::check_marker(&config.data_dir)?;
        // Use a single worker. A log entry passes through a dozen short tasks in sequence, and most of them would wake
        // a second worker that finds no work.
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .thread_name("cluster")
            .enable_all()
            .build()
            .map_err(|error| OpenError::Raft(error.to_string()))?;
        let stop = CancellationToken::new();
        let handle = runtime.handle().clone();
        // The caller may be inside a runtime of its own, where blocking on ours would panic.
        let threads = OnceLock::new();
        let started = std::thread::scope(|scope| {
            let starting = start(config, identity, machine, stop.clone(), &threads);
            scope.spawn(|| handle.block_on(starting)).join()
        });
        let started = started.unwrap_or_else(|_| Err(OpenError::Raft("startup task failed".to_owned())));
        let core = match started {
            Ok(core) => core,
            Err(error) => {
                stop.cancel();
                shut_down(Some(runtime), threads.into_inner().as_deref());
                return Err(error);
            }
        };
        let owner = Owner {
            runtime: Mutex::new(Some(runtime)),
            handle,
            threads: threads.into_inner(),
            stop,
            lock: Mutex::new(Some(lock)),
        };
        Ok(Self { core, owner: Arc::new(owner) })
    }

    /// Records that shutdown was requested. From now on, losing peers is expected.
    pub fn begin_shutdown(&self) {
        self.core.peers.is_shutting_down.store(true, Ordering::Relaxed);
    }

    /// True since [`Cluster::begin_shutdown`].
    pub fn is_shutting_down(&self) -> bool {
        self.core.peers.is_shutting_down.load(Ordering::Relaxed)
    }

    /// Shuts the node down: stops Raft, closes the port, finishes pending writes and unlocks the data directory. Blocks
    /// for a few seconds at most.
    pub fn close(self) {
        self.core.stop.cancel();
        let raft = self.core.raft.clone();
        let shutdown = self.owner.handle.spawn(async move { raft.shutdown().await });
        let (done_tx, done_rx) = std::sync::mpsc::channel();
        self.owner.handle.spawn(async move {
            let _ = shutdown.await;
            let _ = done_tx.send(());
        });
        if done_rx.recv_timeout(Duration::from_secs(3)).is_err() {
            tracing::warn!("Raft shutdown timed out");
        }
        let Self { core, owner } = self;
        // A wipe's compaction can take minutes, and its thread holds the store open.
        core.store.cancel_compaction();
        drop(core);
        let runtime = owner.runtime.lock().take();
        shut_down(runtime, owner.threads.as_deref());
        // Released last, so that another daemon does not find the store still open.
        owner.lock.lock().take();
    }

    pub fn node(&self) -> NodeNumber {
        self.core.node
    }

    /// This node's incarnation, which increases with each start.
    pub fn incarnation(&self) -> IncarnationNumber {
        self.core.incarnation
    }

    pub fn cluster_id(&self) -> ClusterId {
        self.core.identity.cluster
    }

    pub fn name(&self) -> &str {
        &self.core.identity.name
    }

    /// Committed rows, as of the last applied entry.
    pub fn rows(&self) -> Arc<dyn RowsRead + Send + Sync> {
        Arc::new(StoredRows::new(self.core.store.clone(), self.core.group))
    }

    pub fn applied(&self) -> watch::Receiver<u64> {
        self.core.outputs.applied.subscribe()
    }

    /// Waits until `index` is applied locally; false if the node shuts down first.
    pub async fn wait_applied(&self, index: u64) -> bool {
        self.applied().wait_for(|applied| *applied >= index).await.is_ok()
    }

    /// Like [`Proposer::propose`], with the log index of the entry (0 unless committed).
    pub async fn propose_indexed(&self, command: Vec<u8>, deadline: Duration) -> (Outcome, u64) {
        let origin = ProposalOrigin::Local(ProposalPriority::Now);
        self.core.propose(command, origin, deadline).await
    }

    /// Cluster time, in ms since 1970 UTC. After a restart it continues from the last entry until a leader has set it.
    pub fn clock_ms(&self) -> u64 {
        self.core.date_ms()
    }

    /// The log clock, which is unaffected by steps of cluster time.
    pub fn stamp_ms(&self) -> u64 {
        self.core.clock.stamp_ms(BootTime::now())
    }

    /// A reader of cluster time that does not keep the store open. It returns `None` until a leader has set the time.
    pub fn synced_clock(&self) -> Box<dyn Fn() -> Option<u64> + Send + Sync> {
        let clock = self.core.clock.clone();
        Box::new(move || clock.is_synced().then(|| clock.date_ms(BootTime::now()))?)
    }

    /// The current leader, as far as this node knows.
    pub fn leader(&self) -> Option<NodeNumber> {
        self.core.leader()
    }

    /// True while this node leads and has applied everything that earlier leaders committed.
    pub fn is_caught_up_leader(&self) -> bool {
        self.core.is_caught_up_leader()
    }

    /// Whether this node holds the leader's lease and so should accept new work. This does not permit actions that
    /// another node might take over: see [`Cluster::can_act`].
    pub fn lease_valid(&self) -> bool {
        self.core.lease_valid()
    }

    /// Relinquishes the lease after this node has been declared down. Repeated calls with the same `declaration` have
    /// no effect.
    pub fn relinquish_lease(&self, declaration: u64) {
        self.core.leases.relinquish(declaration, strowger_lease::BootTime::now());
    }

    /// Whether this node may act: it holds both the leader's lease and the heartbeat lease. The latter is short, and
    /// may lapse briefly after the host has stalled.
    pub fn can_act(&self) -> bool {
        !self.lease_remaining().is_zero()
    }

    /// A counter that increases whenever this node may have been declared down. The increase happens before the node
    /// can act again.
    pub fn lease_revalidations(&self) -> u64 {
        self.core.heartbeats.revalidations() + self.core.leases.lapses()
    }

    /// How long this node may act without another renewal; zero if it may not act.
    pub fn lease_remaining(&self) -> Duration {
        self.core.lease_remaining()
    }

    /// Whether `node` is alive, as far as this node knows.
    pub fn liveness(&self, node: NodeNumber) -> Liveness {
        self.core.liveness(node)
    }

    /// On the leader: denies `node` a lease while a command that declares it down is being proposed. After passing
    /// `true`, check again that the node is still dead.
    pub fn set_declaring_down(&self, node: NodeNumber, is_declaring: bool) {
        self.core.peers.set_declaring_down(node, is_declaring);
    }

    /// Subscribes to events from now on.
    pub fn events(&self) -> broadcast::Receiver<ClusterEvent> {
        self.core.events.subscribe()
    }

    /// Stops voting and serving, because the state of this node differs from that of most nodes
    /// at log index `index`.
    pub fn fence_off(&self, index: u64) {
        let core = self.core.clone();
        self.owner.handle.spawn(async move {
            core.fence_off(FenceReason::Diverged { index });
        });
    }

    pub fn fence_reason(&self) -> Option<FenceReason> {
        self.core.fence_reason()
    }

    /// The build that this node runs.
    pub fn build(&self) -> &Build {
        &self.core.config.build
    }

    /// Members that were rejected for their build and have not since connected with a different one.
    pub fn incompatible_nodes(&self) -> Vec<(NodeNumber, Build)> {
        let refused = self.core.transport.incompatible().into_iter();
        refused
            .filter(|(node, _)| self.members().iter().any(|member| member.node == *node))
            .map(|(node, peer)| (node, peer.build))
            .collect()
    }

    /// Members that this node has seen return without data they had acknowledged. They are fenced.
    pub fn nodes_with_data_loss(&self) -> Vec<NodeNumber> {
        self.core.peers_with_lost_data.lock().iter().copied().collect()
    }

    /// Nodes that were admitted with a join token and have never started. Reads the store, so call
    /// it from a thread that may block.
    pub fn pending_joins(&self) -> Vec<NodeNumber> {
        let core = &self.core;
        let members: BTreeSet<NodeNumber> = core.members().iter().map(|member| member.node).collect();
        let found = admission::pending_joins(&core.store, core.group, core.date_ms(), &members);
        // A store error can be ignored here, because other readers report it.
        found.unwrap_or_default()
    }

    pub fn stats(&self) -> ClusterStats {
        self.core.stats()
    }

    /// The round-trip time to the slowest connected peer, as QUIC estimates it.
    pub fn peer_rtt(&self) -> Option<Duration> {
        self.core.transport.worst_rtt()
    }

    /// The members as this node knows them.
    pub fn members(&self) -> Vec<Member> {
        self.core.members()
    }

    /// The state machine's hash with its log index; `None` during shutdown.
    pub async fn state_hash(&self) -> Option<(u64, [u8; 16])> {
        self.core.applier.state_hash().await
    }

    /// Creates a single-use token that lets one node join within `ttl`, as `node` or with the next free number.
    ///
    /// # Errors
    /// [`MemberError::NoQuorum`], or [`MemberError::Refused`] if the number is in use or too many tokens are
    /// outstanding.
    pub async fn invite(&self, node: Option<NodeNumber>, ttl: Duration) -> Result<JoinToken, MemberError> {
        let core = self.core.clone();
        self.run(async move {
            let ttl = u64::try_from(ttl.min(limits::TOKEN_TTL_MAX).as_millis()).unwrap_or(0);
            let expires_ms = core.date_ms().saturating_add(ttl);
            let (token, secret_hash) =
                core.transport.keyring().identity().issue_token(core.member_addresses(), expires_ms);
            let command = InternalCommand::Invite { secret_hash, node, expires_ms };
            match core.propose_internal(command, Duration::from_secs(5)).await {
                Some(InternalReply::Done) => Ok(token),
                Some(InternalReply::NodeTaken(node)) => {
                    Err(MemberError::Refused(format!("node ID {node} is already in use")))
                }
                Some(other) => Err(MemberError::Refused(format!("{other:?}"))),
                None => Err(MemberError::NoQuorum),
            }
        })
        .await
        .unwrap_or(Err(MemberError::NoQuorum))
    }

    /// Permanently removes `node` from the cluster.
    pub async fn remove(&self, node: NodeNumber) -> Result<(), MemberError> {
        let core = self.core.clone();
        let removed = self.run(async move { core.remove(node).await }).await;
        removed.unwrap_or(Err(MemberError::NoQuorum))
    }

    /// On the leader: the best leadership transfer target among the eligible voters.
    pub fn successor(&self, is_eligible: impl Fn(NodeNumber) -> bool) -> Option<NodeNumber> {
        core::eligible_successor(&self.core, is_eligible)
    }

    /// Transfers leadership to `node`; a no-op unless this node is the leader.
    pub async fn transfer_leader(&self, node: NodeNumber) {
        let raft = self.core.raft.clone();
        self.run(async move {
            if let Err(error) = raft.trigger().transfer_leader(node).await {
                tracing::warn!(%error, "leadership transfer failed");
            }
        })
        .await;
    }

    /// Takes a snapshot now, so that the log before it can be purged.
    pub async fn trigger_snapshot(&self) {
        let raft = self.core.raft.clone();
        self.run(async move {
            if let Err(error) = raft.trigger().snapshot().await {
                tracing::warn!(%error, "cannot trigger a snapshot");
            }
        })
        .await;
    }

    /// Physically erases from this node's disk everything deleted up to log index `upto`: old versions of rows marked
    /// with [`wipe_later`](strowger_port::Rows::wipe_later), old contact centre state, and the log. Takes seconds to
    /// minutes. Returns false if it must be retried because a node or a backup is still reading that data. Must not be
    /// called concurrently.
    pub async fn wipe(&self, upto: u64) -> Result<bool, StoreError> {
        let core = self.core.clone();
        let wiped = self.run(async move {
            let wiped = wipe::wipe(&core, upto).await;
            if matches!(wiped, Ok(true)) {
                core.wiped.fetch_max(upto, Ordering::Relaxed);
            }
            wiped
        });
        wiped.await.unwrap_or(Err(StoreError::Closed))
    }

    /// The log index up to which deleted data has been erased from this node's disk.
    pub fn wiped_index(&self) -> u64 {
        self.core.wiped.load(Ordering::Relaxed)
    }

    /// Whether rows have been marked for erasure since the last wipe. Blocks on the store.
    pub fn has_pending_wipe(&self) -> Result<bool, StoreError> {
        wipe::has_pending_wipe(&self.core.store)
    }

    pub fn set_handler(&self, handler: Arc<dyn PeerHandler>) {
        self.core.handler.store(Some(Arc::new(handler)));
    }

    /// Sends a request to the daemon of `node`, or to the local handler if that is this node.
    ///
    /// # Errors
    /// [`CallError`]; after [`CallError::Timeout`] the peer may have acted.
    pub async fn call(
        &self,
        node: NodeNumber,
        priority: RequestPriority,
        body: Vec<u8>,
        deadline: Duration,
    ) -> Result<Vec<u8>, CallError> {
        let core = self.core.clone();
        let kind = match priority {
            RequestPriority::Control => StreamKind::Call,
            RequestPriority::Bulk => StreamKind::CallBulk,
        };
        let rpc = self.run(async move {
            if node == core.node {
                let handler = core.handler.load_full().ok_or(CallError::Closed)?;
                let response = tokio::time::timeout(deadline, handler.call(node, priority, body)).await;
                let response = response.map_err(|_| CallError::Timeout(node))?;
                return response.map_err(|reason| CallError::Refused { node, reason });
            }
            core.transport.request(node, kind, &body, deadline).await
        });
        rpc.await.unwrap_or(Err(CallError::Closed))
    }

    /// Queues a one-way message for the daemon of `node`; it may be lost.
    pub fn send(&self, node: NodeNumber, body: Vec<u8>) -> Result<(), CallError> {
        let _guard = self.owner.handle.enter();
        self.core.transport.send(node, body)
    }

    pub(crate) async fn run<T: Send + 'static>(&self, task: impl Future<Output = T> + Send + 'static) -> Option<T> {
        self.owner.handle.spawn(task).await.ok()
    }
}

impl Proposer for Cluster {
    fn propose(&self, command: Vec<u8>, deadline: Duration) -> ProposeFuture<'_> {
        Box::pin(async move { self.propose_indexed(command, deadline).await.0 })
    }

    fn propose_deferred(&self, command: Vec<u8>, deadline: Duration) -> ProposeFuture<'_> {
        let proposed = self.core.propose(command, ProposalOrigin::Local(ProposalPriority::Deferred), deadline);
        Box::pin(async move { proposed.await.0 })
    }

    fn propose_urgent(&self, command: Vec<u8>, deadline: Duration) -> ProposeFuture<'_> {
        let proposed = self.core.propose(command, ProposalOrigin::Urgent, deadline);
        Box::pin(async move { proposed.await.0 })
    }

    fn retry_proposal(&self, request: RequestId, command: Vec<u8>, deadline: Duration) -> ProposeFuture<'_> {
        Box::pin(self.core.retry_proposal(request, command, deadline))
    }
}

/// Locks `data_dir` for this process, until the returned file is dropped.
pub(crate) fn lock(data_dir: &Path) -> Result<File, OpenError> {
    let path = data_dir.join(LOCK_FILE);
    let io_error = StoreError::at(&path);
    let file = File::create(&path).map_err(io_error)?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(std::fs::TryLockError::WouldBlock) => Err(OpenError::Locked(data_dir.to_owned())),
        Err(std::fs::TryLockError::Error(source)) => Err(io_error(source).into()),
    }
}

/// Shuts down the runtime, then joins the threads that hold the store, which closes it.
fn shut_down(runtime: Option<Runtime>, threads: Option<&Threads>) {
    if let Some(runtime) = runtime {
        // Use a separate thread, because the caller may be inside a runtime.
        let shutdown = std::thread::spawn(move || runtime.shutdown_timeout(Duration::from_secs(3)));
        let _ = shutdown.join();
    }
    if threads.is_some_and(|threads| !threads.join(Duration::from_secs(3))) {
        tracing::warn!("store not closed: other handles are still open");
    }
}

async fn start(
    config: ClusterConfig,
    identity: Arc<Identity>,
    machine: Box<dyn Machine>,
    stop: CancellationToken,
    threads: &OnceLock<Arc<Threads>>,
) -> Result<Arc<Core>, OpenError> {
    let group = GroupId::FIRST;
    let settings = raft::settings(&config).map_err(OpenError::Raft)?;
    // Bind TCP and UDP first: an unreachable node must not touch its data.
    let listener = crash_detector::bind(config.listen)?;
    let transport = Transport::bind(identity.clone(), config.listen, config.moved.clone(), stop.clone())?;
    let store_dir = config.data_dir.join(STORE_DIR);
    let incarnations = identity::incarnations(&config.data_dir)?;
    // Opening would create an empty store, and the node would then rejoin without its votes and entries.
    if incarnations > 0 && !store_dir.join("CURRENT").exists() {
        return Err(OpenError::Outdated { store: 0, incarnations });
    }
    let store = Store::open_with(&store_dir, config.store_files_max).map_err(map_store_error)?;
    threads.get_or_init(|| store.threads().clone());
    store.error_latch().data_dir.get_or_init(|| config.data_dir.clone());
    // Compare before incrementing the incarnation: otherwise a stale store would catch up after enough restarts.
    let stored_incarnations = store.incarnations()?;
    if stored_incarnations < incarnations {
        return Err(OpenError::Outdated { store: stored_incarnations, incarnations });
    }
    if let Some(reason) = amnesia::stored_fence(&store)? {
        return Err(OpenError::FencedOff(reason));
    }
    // Update the store before the identity's incarnation file. A crash in between then leaves the store ahead, which is
    // not mistaken for a rollback.
    let incarnation = store.next_incarnation()?;
    identity::record_incarnation(&config.data_dir, incarnation)?;
    let syncs = Arc::new(AtomicU64::new(0));
    let log = LogStore::open(store.clone(), group, syncs.clone())?;
    let outputs = ApplyOutputs::default();
    let applier =
        Applier::start(store.clone(), group, machine, &config.data_dir, outputs.clone(), &config.journal_tables);
    let applier = applier.map_err(map_applier_error)?;
    for (node, address) in &identity.seeds {
        transport.set_address(*node, address);
    }
    let (match_indexes, awaited_commits) = (MatchIndexes::default(), outputs.awaited_commits.clone());
    let network = Network {
        node: identity.node,
        transport: transport.clone(),
        log: log.clone(),
        match_indexes: match_indexes.clone(),
        awaited_commits,
        is_proposer_local: config.is_proposer_local,
    };
    let raft = Raft::new(identity.node, settings, network, log.clone(), applier.clone())
        .await
        // openraft applies committed entries during startup, so an apply error can surface here.
        .map_err(|error| match outputs.unsupported_level.get() {
            Some(level) => OpenError::FencedOff(FenceReason::TooOld(*level)),
            None => OpenError::Raft(error.to_string()),
        })?;
    // Discard any unfinished repair: from now on this node acknowledges entries that the partial copy lacks.
    crate::repair::discard(&config.data_dir)?;
    let (events, _) = broadcast::channel(limits::EVENTS_QUEUED_MAX);
    let core = Arc::new(Core {
        node: identity.node,
        incarnation,
        group,
        data_dir: config.data_dir.clone(),
        raft,
        log,
        match_indexes,
        read_rounds: Default::default(),
        health: Default::default(),
        leader_vote: watch::Sender::new(None),
        applier,
        clock: outputs.clock.clone(),
        outputs,
        syncs,
        transport,
        peers: Arc::new(Peers::new(events.clone())),
        leases: Leases::new(config.timing.lease),
        heartbeats: Arc::new(
            HeartbeatTracker::new(identity.node, BootTime::now()).with_timeout_factor(config.timing.silence_factor),
        ),
        watch_runtime: crash_detector::spawn_thread(store.threads(), stop.clone())?,
        events,
        handler: arc_swap::ArcSwapOption::empty(),
        proposal_queue: ProposalQueue::default(),
        sequence: AtomicU64::new(0),
        commits: CommitHistogram::default(),
        forced_elections: AtomicU64::new(0),
        fenced_off: Mutex::new(None),
        availability: availability::Availability::new(&store),
        repairs: Default::default(),
        ca_locks: Default::default(),
        scrubbed_ms: Mutex::default(),
        stalled: AtomicBool::new(false),
        process: rand::random(),
        amnesia_checked: AtomicBool::new(false),
        has_lost_data: AtomicBool::new(false),
        confirmed_by: Mutex::default(),
        peer_position_lock: Mutex::new(()),
        peers_with_lost_data: Mutex::default(),
        snapshot_lock: tokio::sync::Mutex::new(()),
        membership_lock: tokio::sync::Mutex::new(()),
        wiped: AtomicU64::new(wipe::wiped_index(&store)?),
        stop,
        identity,
        store,
        config,
    });
    bootstrap(&core).await?;
    spawn_tasks(&core, listener);
    Ok(core)
}

/// Maps a store open error. Disk errors may be transient, so they get their own variant.
fn map_store_error(error: StoreError) -> OpenError {
    if error.is_io() {
        return OpenError::FencedOff(FenceReason::Disk(error.to_string()));
    }
    error.into()
}

/// Maps an apply thread startup error, singling out a snapshot installation that cannot be resumed.
fn map_applier_error(error: StoreError) -> OpenError {
    match error {
        StoreError::File { path, source } if path.ends_with(crate::raft::snapshot::STAGED_FILE) => {
            OpenError::Unrepairable { reason: format!("{}: {source}", path.display()) }
        }
        StoreError::UnsupportedLevel(level) => OpenError::FencedOff(FenceReason::TooOld(level)),
        error => error.into(),
    }
}

/// On the first node of a new cluster: writes the initial membership, once.
async fn bootstrap(core: &Arc<Core>) -> Result<(), OpenError> {
    let failed = |error: &dyn std::fmt::Display| OpenError::Raft(error.to_string());
    if !core.identity.founder || core.raft.is_initialized().await.map_err(|e| failed(&e))? {
        return Ok(());
    }
    let peer = raft::Peer { address: core.config.advertise.to_string() };
    let members = std::collections::BTreeMap::from([(core.node, peer)]);
    core.raft.initialize(members).await.map_err(|error| failed(&error))
}

fn spawn_tasks(core: &Arc<Core>, listener: std::net::TcpListener) {
    let (crashes, crash_rx) = mpsc::channel(limits::MEMBERS_MAX);
    let (silent, silent_rx) = mpsc::channel(limits::MEMBERS_MAX);
    let watcher = crash_detector::Watcher {
        member: core.watch_identity(),
        transport: core.transport.clone(),
        peers: core.peers.clone(),
        crashes,
        silent,
    };
    let server = crash_detector::serve_watchers(listener, watcher.member.clone(), core.stop.clone());
    core.watch_runtime.spawn(server);
    core.transport.start(core.clone());
    spawn("raft-metrics", core, move |core| core::follow_raft(core, watcher.clone()));
    spawn("lease-renewal", core, core::renew_leases);
    spawn("cluster-clock", core, crate::clock::steer);
    spawn("lease-check", core, core::check_leases_and_clocks);
    spawn("store-faults", core, core::watch_store_errors);
    spawn("availability", core, availability::report_periodically);
    spawn("log-compaction", core, crate::raft::log_size::enforce_limit);
    spawn("disk-stalls", core, core::watch_disk_stalls);
    spawn("health", core, crate::health::monitor);
    spawn("write-pressure", core, crate::health::watch_write_pressure);
    spawn("learner-promotion", core, membership::promote_learners);
    spawn("peer-discovery", core, membership::announce_self);
    spawn("ca-replication", core, crate::ca_rotation::replicate);
    spawn("amnesia-check", core, amnesia::check);
    spawn("amnesia-report", core, amnesia::report_periodically);
    spawn("proposals", core, propose::run_batcher);
    spawn_consumer("failure-detector", core, (crash_rx, silent_rx), |core, mut inbox| async move {
        let (crash_rx, silent_rx) = &mut *inbox;
        loop {
            tokio::select! {
                () = core.stop.cancelled() => return,
                Some(dead) = crash_rx.recv() => task::spawn(election::on_node_failure(core.clone(), dead)),
                Some(node) = silent_rx.recv() => task::spawn(silence::handle_silence(core.clone(), node)),
            };
        }
    });
}
