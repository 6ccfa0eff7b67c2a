//! State shared by the tasks of one node, and the tasks that keep it up to date.

use std::collections::{BTreeSet, HashMap};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use arc_swap::ArcSwapOption;
use openraft::type_config::async_runtime::watch::WatchReceiver;
use parking_lot::Mutex;
use strowger_lease::{ClusterClock, HeartbeatTracker, LeaseRequest, LeaseResponse, Leases};
use strowger_port::{IncarnationNumber, NodeNumber};
use strowger_supervisor::task;
use tokio::sync::{broadcast, watch};
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::availability::Availability;
use crate::cluster::PeerHandler;
use crate::commit_latency::CommitHistogram;
use crate::config::ClusterConfig;
use crate::event::{ClusterEvent, ClusterStats, FenceReason, Liveness};
use crate::identity::Identity;
use crate::limits;
use crate::liveness::clocks::ClockConverter;
use crate::liveness::crash_detector::Watcher;
use crate::liveness::election::Position;
use crate::liveness::{BootTime, Peers, previous_leases, silence};
use crate::proposal_queue::ProposalQueue;
use crate::raft::deferred_replication::MatchIndexes;
use crate::raft::log::LogStore;
use crate::raft::machine::{Applier, ApplyOutputs};
use crate::raft::{Raft, StoredMembership, Vote, wall_clock_ms};
use crate::store::Store;
use crate::store::keys::GroupId;
use crate::ticker;
use crate::transport::Transport;
use crate::transport::wire::StreamKind;

pub struct Core {
    pub config: ClusterConfig,
    /// As loaded at startup. The current CAs are in the transport's keyring.
    pub identity: Arc<Identity>,
    pub(crate) ca_locks: crate::ca_rotation::CaLocks,
    pub node: NodeNumber,
    pub incarnation: IncarnationNumber,
    pub group: GroupId,
    pub store: Arc<Store>,
    pub data_dir: PathBuf,
    pub raft: Raft,
    pub log: LogStore,
    pub match_indexes: MatchIndexes,
    pub(crate) read_rounds: crate::read_index::ReadRounds,
    pub(crate) health: crate::health::Health,
    /// The highest vote seen in an append request. Raft reports a new leader only after syncing that vote, and on a slow
    /// disk this node's lease would expire meanwhile.
    pub leader_vote: watch::Sender<Option<Vote>>,
    pub applier: Applier,
    pub outputs: ApplyOutputs,
    pub syncs: Arc<AtomicU64>,
    pub transport: Arc<Transport>,
    pub peers: Arc<Peers>,
    pub leases: Leases,
    pub heartbeats: Arc<HeartbeatTracker>,
    /// The crash detector's runtime.
    pub watch_runtime: tokio::runtime::Handle,
    pub clock: Arc<ClusterClock>,
    pub events: broadcast::Sender<ClusterEvent>,
    pub handler: ArcSwapOption<Arc<dyn PeerHandler>>,
    /// Proposals waiting to be appended or forwarded to the leader.
    pub proposal_queue: ProposalQueue,
    pub sequence: AtomicU64,
    pub commits: CommitHistogram,
    pub forced_elections: AtomicU64,
    pub fenced_off: Mutex<Option<FenceReason>>,
    pub(crate) availability: Availability,
    pub(crate) repairs: crate::repair::source::Sessions,
    /// When the last scrub completed, in ms since 1970 UTC.
    pub scrubbed_ms: Mutex<Option<u64>>,
    /// Disk I/O has stalled, so this node's state is out of date.
    pub stalled: AtomicBool,
    /// Distinguishes this process from any other with the same incarnation number.
    pub process: u64,
    pub amnesia_checked: AtomicBool,
    /// True when a peer has found that this node lacks data it had acknowledged.
    pub has_lost_data: AtomicBool,
    /// Peers that found nothing missing in this node's data.
    pub confirmed_by: Mutex<BTreeSet<NodeNumber>>,
    /// Held while the last known position of a peer is compared and stored.
    pub peer_position_lock: Mutex<()>,
    /// Peers that came back with less data than they had acknowledged.
    pub peers_with_lost_data: Mutex<BTreeSet<NodeNumber>>,
    /// Held while a snapshot is received.
    pub snapshot_lock: tokio::sync::Mutex<()>,
    /// Held while the membership is changed.
    pub membership_lock: tokio::sync::Mutex<()>,
    /// Data that was deleted up to this log index has been erased from the disk.
    pub wiped: AtomicU64,
    pub stop: CancellationToken,
}

impl Core {
    /// Waits for the next tick of a periodic task; false once the node stops or is fenced.
    pub(crate) async fn next_tick(&self, ticks: &mut tokio::time::Interval) -> bool {
        self.next_tick_even_if_fenced(ticks).await && self.fenced_off.lock().is_none()
    }

    /// Like [`Self::next_tick`], but false only once the node stops.
    pub(crate) async fn next_tick_even_if_fenced(&self, ticks: &mut tokio::time::Interval) -> bool {
        tokio::select! {
            () = self.stop.cancelled() => false,
            _ = ticks.tick() => true,
        }
    }

    /// Waits for the next cluster event or for shutdown, for at most [`limits::EVENT_TIMEOUT`].
    pub(crate) async fn next_event(&self, events: &mut broadcast::Receiver<ClusterEvent>) {
        tokio::select! {
            () = self.stop.cancelled() => {}
            _ = events.recv() => {}
            () = tokio::time::sleep_until(ticker::aligned_deadline(limits::EVENT_TIMEOUT)) => {}
        }
    }

    /// The current leader, as far as this node knows.
    pub fn leader(&self) -> Option<NodeNumber> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        self.newer_leader(&metrics.vote).or(metrics.current_leader)
    }

    /// A leader that has contacted this node, and was elected after `vote`.
    pub(crate) fn newer_leader(&self, vote: &Vote) -> Option<NodeNumber> {
        self.leader_vote.borrow().filter(|seen| seen > vote).map(|seen| seen.leader_id.node_id)
    }

    pub(crate) fn observe_leader_vote(&self, vote: Vote) {
        self.leader_vote.send_if_modified(|seen| {
            let is_newer = Some(vote) > *seen;
            if is_newer {
                *seen = Some(vote);
            }
            is_newer
        });
    }

    /// The RTT added to election timeouts to allow for distant peers.
    pub fn round_trip(&self) -> Duration {
        let worst = self.transport.worst_rtt();
        worst.unwrap_or_default().min(limits::ELECTION_RTT_MAX)
    }

    /// True while this node leads and has applied an entry of its own term. Then it has also
    /// applied every entry that earlier leaders committed.
    pub fn is_caught_up_leader(&self) -> bool {
        let last_applied_leader = *self.outputs.last_applied_leader.lock();
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.current_leader == Some(self.node)
            && self.newer_leader(&metrics.vote).is_none()
            && last_applied_leader == Some(metrics.vote.leader_id)
    }

    /// Whether `node` is alive, as far as this node knows.
    pub fn liveness(&self, node: NodeNumber) -> Liveness {
        if node == self.node {
            return Liveness::Alive { incarnation: self.incarnation };
        }
        self.peers.liveness(node).unwrap_or_else(|| Liveness::Suspect { since: Instant::now() })
    }

    /// True while this node holds the leader's lease.
    pub fn lease_valid(&self) -> bool {
        !self.store.error_latch().fenced.is_cancelled()
            // A node with a stalled disk applies nothing, so it could miss its own `NodeDown`.
            && !self.stalled.load(Ordering::Relaxed)
            && (self.leases.is_valid(BootTime::now()) || self.is_single_voter_leader())
    }

    /// How long this node may act without another renewal; zero if it may not act.
    pub fn lease_remaining(&self) -> Duration {
        let leader_lease = if !self.lease_valid() {
            Duration::ZERO
        } else if self.is_single_voter_leader() {
            self.leases.length()
        } else {
            self.leases.time_left(BootTime::now())
        };
        leader_lease.min(self.heartbeats.lease_remaining(BootTime::now()))
    }

    /// True while a quorum has confirmed this leader recently enough to accept new work.
    pub fn can_lead(&self) -> bool {
        !self.stalled.load(Ordering::Relaxed)
            && (!self.leases.confirmed_remaining(BootTime::now()).is_zero() || self.is_single_voter_leader())
    }

    /// True on the leader of a cluster with one voter, which is a quorum by itself.
    fn is_single_voter_leader(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let mut configs = metrics.membership_config.membership().get_joint_config().iter();
        metrics.current_leader == Some(self.node)
            && configs.len() > 0
            // During joint consensus, a quorum is needed in both voter sets.
            && configs.all(|voters| voters.iter().eq([&self.node]))
    }

    /// A single-voter leader confirms itself, since no acknowledgement will arrive.
    fn confirm_if_single_voter(&self, now: BootTime) {
        if self.is_single_voter_leader() {
            self.leases.confirm(now);
        }
    }

    /// Why this node is fenced. A store error takes effect immediately, before Raft has been stopped.
    pub fn fence_reason(&self) -> Option<FenceReason> {
        let reason = self.fenced_off.lock().clone();
        reason.or_else(|| self.store.error_latch().fence_reason())
    }

    /// Stops voting and serving until a restart or, after corruption or divergence, a repair.
    pub fn fence_off(self: &Arc<Self>, reason: FenceReason) {
        {
            let mut fenced = self.fenced_off.lock();
            if fenced.is_some() {
                return;
            }
            *fenced = Some(reason.clone());
        }
        self.store.error_latch().fenced.cancel();
        if matches!(reason, FenceReason::Diverged { .. }) {
            // Persist a fence marker. Diverged rows have valid checksums, so nothing else would stop the node from
            // restarting with them.
            self.store.error_latch().persist(&reason);
        }
        tracing::error!(%reason, "node is self-fencing");
        let _ = self.events.send(ClusterEvent::FencedOff(reason));
        let core = self.clone();
        task::spawn(async move {
            if let Err(error) = core.raft.shutdown().await {
                tracing::warn!(%error, "Raft shutdown failed");
            }
        });
    }

    pub fn stats(&self) -> ClusterStats {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let last = metrics.last_log_index.unwrap_or(0);
        let replication = metrics.replication.iter().flatten();
        let lag = replication
            .filter(|(node, _)| **node != self.node)
            .map(|(node, at)| (*node, last.saturating_sub(at.as_ref().map_or(0, |id| id.index))))
            .collect();
        ClusterStats {
            term: metrics.current_term,
            leader: self.newer_leader(&metrics.vote).or(metrics.current_leader),
            applied: *self.outputs.applied.borrow(),
            last_log: last,
            lag,
            entries: self.outputs.stats.entries.load(Ordering::Relaxed),
            proposals: self.outputs.stats.proposals.load(Ordering::Relaxed),
            watched: self.peers.watched(),
            syncs: self.syncs.load(Ordering::Relaxed),
            store_memory: self.store.memory(),
            forced_elections: self.forced_elections.load(Ordering::Relaxed),
            snapshots_installed: self.outputs.stats.installed.load(Ordering::Relaxed),
            snapshots_started: self.outputs.stats.started.load(Ordering::Relaxed),
            clock_offset_ms: self.leases.own_offset(),
            commits: self.commits.stats(),
            vitals: self.health.vitals(),
            write_pressure: self.health.write_pressure(),
        }
    }

    pub fn grant_lease(&self, from: NodeNumber, request: &LeaseRequest) -> LeaseResponse {
        let granted = self.peers.unless_declaring_down(from, request.incarnation, || {
            if self.fenced_off.lock().is_some() || self.stalled.load(Ordering::Relaxed) {
                return Duration::ZERO;
            }
            let now = BootTime::now();
            self.confirm_if_single_voter(now);
            self.leases.grant(from, request.offset_ms, now)
        });
        let remaining = granted.unwrap_or_default();
        LeaseResponse {
            // Truncation is the safe direction: the node's lease must not outlast the one recorded here.
            remaining_ms: u64::try_from(remaining.as_millis()).unwrap_or(0),
            lease_ms: u64::try_from(self.leases.length().as_millis()).unwrap_or(0),
            wall_ms: wall_clock_ms(),
            stamp_ms: Some(self.exchange_clocks(from, request)),
        }
    }

    pub async fn wait_leader_change(&self, leader: NodeNumber) {
        let (mut metrics, mut seen) = (self.raft.server_metrics(), self.leader_vote.subscribe());
        loop {
            let (vote, current) = {
                let latest = metrics.borrow_and_update();
                (latest.vote, latest.current_leader)
            };
            if self.newer_leader(&vote).or(current) != Some(leader) {
                return;
            }
            tokio::select! {
                _ = seen.changed() => {}
                changed = metrics.changed() => if changed.is_err() {
                    // Raft has stopped, so the leader can no longer change.
                    return std::future::pending().await;
                },
            }
        }
    }

    /// After a lease lapse, waits until this node has applied everything that was in the leader's log at the first new
    /// grant. Returns false on timeout; the wait then resumes with the next grant.
    async fn catch_up(&self, gap: &mut Option<LeaseGap>, grant: LeaseGrant) -> bool {
        let timeout = self.leases.length() / 2;
        // If this response arrived before the previous lease expired, the leader saw no gap, and the log index fetched
        // earlier is still valid.
        let is_continuous = |gap: &LeaseGap| gap.leader == grant.leader && grant.received <= gap.until;
        let target_index = match gap.take_if(|gap| is_continuous(gap)) {
            Some(gap) => gap.end,
            None => {
                let (leader, kind) = (grant.leader, StreamKind::Position);
                let rpc = self.transport.rpc::<_, Position>(leader, kind, &(), timeout);
                let Ok(Position(end)) = rpc.await else {
                    return false;
                };
                end.map_or(0, |id| id.index)
            }
        };
        let mut applied = self.outputs.applied.subscribe();
        let reached = tokio::time::timeout(timeout, applied.wait_for(|applied| *applied >= target_index));
        let reached = matches!(reached.await, Ok(Ok(_)));
        if !reached {
            self.availability.set_target(target_index);
        }
        *gap = (!reached).then(|| LeaseGap {
            leader: grant.leader,
            end: target_index,
            until: grant.sent.plus(grant.remaining),
        });
        reached
    }
}

struct LeaseGrant {
    leader: NodeNumber,
    sent: BootTime,
    received: BootTime,
    remaining: Duration,
}

/// Catch-up state after a lease lapse: the leader grants leases again, but this node has not yet applied its log.
struct LeaseGap {
    /// The leader that has granted leases since then.
    leader: NodeNumber,
    /// The log index that must be applied before this node acts again.
    end: u64,
    /// Expiry of the last lease granted.
    until: BootTime,
}

/// Renews the lease with the leader and compares clocks with it. A fenced node stops renewing, so its lease expires and
/// it can be declared down. After a lapse, a node acts again only once it has applied all entries committed meanwhile,
/// since one of them may have declared it down.
pub async fn renew_leases(core: Arc<Core>) {
    let mut gap = None;
    let mut revalidation: Option<tokio::task::JoinHandle<()>> = None;
    let mut ticks = ticker::aligned_interval(limits::LEASE_RENEWAL);
    // The leader that renewed the lease on the previous tick; `None` if this tick's renewal must not be skipped.
    let mut skippable_leader = None;
    while core.next_tick(&mut ticks).await {
        // Let the lease expire, so that the other nodes can take over from a node whose disk has stalled.
        if core.stalled.load(Ordering::Relaxed) {
            continue;
        }
        let Some(leader) = core.leader().filter(|leader| *leader != core.node) else {
            continue;
        };
        if skippable_leader.take() == Some(leader)
            && core.leases.time_left(BootTime::now()) >= limits::RENEWAL_SKIP_THRESHOLD
        {
            continue;
        }
        let offset_ms = core.leases.own_offset();
        let request = LeaseRequest { incarnation: core.incarnation, offset_ms, system_ms: Some(wall_clock_ms()) };
        let sent = BootTime::now();
        let sent_wall = wall_clock_ms();
        let rpc = core.transport.rpc::<_, LeaseResponse>(leader, StreamKind::Lease, &request, core.leases.length() / 2);
        let response = tokio::select! {
            response = rpc => response,
            // Abandon the request, so that the new leader gets one promptly.
            () = core.wait_leader_change(leader) => continue,
        };
        let Ok(response) = response else { continue };
        core.follow_clock(&response, sent);
        let received = BootTime::now();
        let rtt = received.since(sent);
        // The leader read its clock at about the middle of the round trip.
        let local_ms = sent_wall.saturating_add(u64::try_from(rtt.as_millis() / 2).unwrap_or(0));
        let offset = i64::try_from(local_ms).unwrap_or(0) - i64::try_from(response.wall_ms).unwrap_or(0);
        let remaining = Duration::from_millis(response.remaining_ms);
        let had_lapsed = !remaining.is_zero() && core.leases.record_lapse(received);
        let grant = LeaseGrant { leader, sent, received, remaining };
        // After a lapse, the log may hold this node's `NodeDown`, so the grant counts only once that log is applied.
        if !had_lapsed || core.catch_up(&mut gap, grant).await {
            core.leases.on_granted(sent, remaining, offset);
        }
        let length = Duration::from_millis(response.lease_ms);
        core.leases.observe_length(length);
        // Revalidation is triggered by a lease grant, so never skip a renewal while one is needed.
        skippable_leader = (!core.needs_revalidation()).then_some(leader);
        let is_revalidating = revalidation.as_ref().is_some_and(|revalidation| !revalidation.is_finished());
        if !remaining.is_zero() && !is_revalidating && core.needs_revalidation() {
            // The leader's lease runs for `length` from its last quorum confirmation, so this is a lower bound on that
            // time, on our clock.
            let confirmed = sent.plus(remaining).minus(length);
            let revalidating = silence::revalidate(core.clone(), leader, confirmed);
            revalidation = Some(task::spawn(revalidating));
        }
    }
}

/// Watches Raft's metrics for changes of leader, quorum confirmations and members.
pub async fn follow_raft(core: Arc<Core>, watcher: Watcher) {
    let mut metrics = core.raft.metrics();
    let mut last_leader = (None, 0);
    let mut members = Arc::new(StoredMembership::default());
    let mut watches: HashMap<NodeNumber, DropGuard> = HashMap::new();
    let mut clocks = ClockConverter::new();
    loop {
        clocks.sample();
        // The metrics change several times for each entry, so do little here.
        let (leader, acked, running, membership) = {
            let latest = metrics.borrow_and_update();
            let acked = latest.last_quorum_acked.map(|at| *at);
            let leader = (latest.current_leader, latest.current_term);
            let membership = latest.membership_config.clone();
            (leader, acked, latest.running_state.clone(), membership)
        };
        if leader != last_leader {
            // The leases are reset even if this node was elected again: another node may have led meanwhile.
            core.leases.set_leading(false, BootTime::now());
        }
        core.leases.set_leading(leader.0 == Some(core.node), BootTime::now());
        if let Some(at) = acked.and_then(|at| clocks.to_boot_time(at)) {
            core.leases.confirm(at);
        }
        if leader != last_leader {
            last_leader = leader;
            let _ = core.events.send(ClusterEvent::Leader { node: leader.0, term: leader.1 });
        }
        if membership != members {
            // Old and new quorums may not overlap, so there may be leases that this node does not know of.
            core.leases.set_uncertain_until(BootTime::now());
            let voters = membership.membership().get_joint_config();
            core.match_indexes.set_voters(voters.clone());
            watch_members(&core, &membership, &mut watches, &watcher);
            members = membership;
            let _ = core.events.send(ClusterEvent::Membership);
        }
        if let Err(error) = running
            && !core.stop.is_cancelled()
        {
            // Raft ends when applying fails. Report that cause, because the operator needs
            // it.
            let store_error = core.store.error_latch().fence_reason();
            let too_old = core.outputs.unsupported_level.get().copied().map(FenceReason::TooOld);
            let reason = store_error.or(too_old);
            core.fence_off(reason.unwrap_or_else(|| FenceReason::Raft(error.to_string())));
        }
        tokio::select! {
            () = core.stop.cancelled() => return,
            changed = metrics.changed() => if changed.is_err() { return },
        }
    }
}

/// Runs one crash detector task for each other member.
fn watch_members(
    core: &Arc<Core>,
    members: &StoredMembership,
    watches: &mut HashMap<NodeNumber, DropGuard>,
    watcher: &Watcher,
) {
    let current: BTreeSet<NodeNumber> = members.nodes().map(|(node, _)| *node).collect();
    watches.retain(|node, _| {
        let is_member = current.contains(node);
        if !is_member {
            core.peers.forget(*node);
        }
        is_member
    });
    for (node, peer) in members.nodes().filter(|(node, _)| **node != core.node) {
        core.transport.set_address(*node, &peer.address);
        watches.entry(*node).or_insert_with(|| {
            let stop = core.stop.child_token();
            let _runtime = core.watch_runtime.enter();
            let args = (watcher.clone(), *node, stop.clone());
            strowger_supervisor::spawn("peer-watch", &args, |(watcher, node, stop)| watcher.watch(node, stop));
            stop.drop_guard()
        });
    }
}

/// On the leader: detects expired leases and clock skew.
pub async fn check_leases_and_clocks(core: Arc<Core>) {
    let mut ticks = ticker::aligned_interval(limits::LEASE_MARGIN);
    let mut events = core.events.subscribe();
    let mut alarmed = BTreeSet::new();
    let mut last_step_down: Option<Instant> = None;
    while core.next_tick_even_if_fenced(&mut ticks).await {
        if core.leader() != Some(core.node) {
            core.peers.clear_lease_expiries();
            // Clock skew is now monitored by the new leader.
            alarmed.clear();
            // Every leader change emits an event, and there is nothing to check until then.
            core.next_event(&mut events).await;
            continue;
        }
        let now = BootTime::now();
        core.confirm_if_single_voter(now);
        core.revalidate_as_leader();
        previous_leases::poll_voters(&core).await;
        // Read again, because the poll may have taken a round trip.
        let now = BootTime::now();
        for member in core.members() {
            if member.node != core.node && core.leases.has_expired(member.node, now) {
                core.peers.mark_lease_expired(member.node);
            }
        }
        for (node, offset_ms) in core.leases.offsets_from_median(core.node) {
            if offset_ms.abs() <= limits::CLOCK_OFFSET_MAX_MS {
                if alarmed.remove(&node) {
                    tracing::info!(node, offset_ms, "clock skew resolved");
                }
            } else if alarmed.insert(node) {
                tracing::error!(node, offset_ms, "SW0405: clock skew relative to the majority of nodes");
            }
            let is_skewed = offset_ms.abs() > limits::CLOCK_OFFSET_MAX_MS;
            let is_recent = |at: Instant| at.elapsed() < limits::STEP_DOWN_RETRY_INTERVAL;
            if is_skewed && node == core.node && !last_step_down.is_some_and(is_recent) {
                last_step_down = Some(Instant::now());
                step_down(&core).await;
            }
        }
    }
}

/// The eligible live voter with the most complete log that is neither degraded nor has clock skew.
pub fn eligible_successor(core: &Core, is_eligible: impl Fn(NodeNumber) -> bool) -> Option<NodeNumber> {
    let skewed: BTreeSet<NodeNumber> = core
        .leases
        .offsets_from_median(core.node)
        .into_iter()
        .filter(|(_, offset)| offset.abs() > limits::CLOCK_OFFSET_MAX_MS)
        .map(|(node, _)| node)
        .collect();
    core.pick_successor(|node| !skewed.contains(&node) && !core.health.is_peer_degraded(node) && is_eligible(node))
}

async fn step_down(core: &Core) {
    if let Some(successor) = eligible_successor(core, |_| true)
        && let Err(error) = core.raft.trigger().transfer_leader(successor).await
    {
        tracing::warn!(%error, "leadership transfer failed");
    }
}

/// Gives up the lease and leadership while disk I/O is stalled. A node whose writes hang applies nothing, but as leader
/// it would keep sending heartbeats, which need no disk.
pub async fn watch_disk_stalls(core: Arc<Core>) {
    let mut ticks = ticker::aligned_interval(limits::DISK_CHECK_INTERVAL);
    while core.next_tick_even_if_fenced(&mut ticks).await {
        let stalled = core.store.oldest_write_age() > limits::DISK_STALL_MAX;
        if core.stalled.swap(stalled, Ordering::Relaxed) == stalled {
            continue;
        }
        if stalled {
            tracing::error!("SW0408: disk I/O stalled; failing over to other nodes");
        } else {
            tracing::info!("disk I/O recovered");
        }
        // Without heartbeats from a stalled leader, the followers time out and elect another.
        core.raft.runtime_config().heartbeat(!stalled);
    }
}

pub async fn watch_store_errors(core: Arc<Core>) {
    let mut errors = core.store.error_latch().watch();
    loop {
        if let Some(reason) = core.store.error_latch().fence_reason() {
            return core.fence_off(reason);
        }
        tokio::select! {
            () = core.stop.cancelled() => return,
            changed = errors.changed() => if changed.is_err() { return },
        }
    }
}
