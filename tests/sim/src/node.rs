//! A node: a persistent disk and a series of process incarnations. Each runs the real state machine, actors, cluster
//! jobs and wake dispatcher. Simulated messages replace the daemon's sockets.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use strowger_actors::call::CallContext;
use strowger_actors::call_limiter::CallLimiter;
use strowger_actors::call_registry::CallRegistry;
use strowger_actors::command_client::CommandClient;
use strowger_actors::context::{ActorContext, Mode};
use strowger_actors::host::ActorHost;
use strowger_actors::membership::{ClusterJobs, LIVENESS_POLL_INTERVAL, Membership};
use strowger_actors::wake::WakeHub;
use strowger_actors::wake_dispatcher::WakeDispatcher;
use strowger_engine::PbxMachine;
use strowger_lease::{ClusterClock, Degradation, HeartbeatTracker, Leases, OutlierDetector};
use strowger_model::command::{Command, Reply};
use strowger_model::ids::{LegId, NodeId};
use strowger_model::ports::{Machine, Outcome, Proposal, ProposeFuture, Proposer, RequestId};
use strowger_model::time::TimeMs;
use strowger_state::SharedState;
use tokio::sync::oneshot;
use tokio::task::AbortHandle;
use tokio::time::Instant;

use crate::actors::SimEffects;
use crate::disk::Disk;
use crate::legs::{Leg, SimLegs};
use crate::liveness::{Revalidation, boot_time};
use crate::raft::{Message, Origin, ProposalResult};
use crate::world::{Event, Sim, World};
use crate::{channels, customers, erasure, operators, site};

/// After this time an attempt's outcome is unknown, as in the cluster crate.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);
/// Delay between attempts, as in the cluster crate.
const RETRY_DELAY: Duration = Duration::from_millis(20);
/// Time for the other nodes to detect a process exit, in ms.
const CRASH_DETECTION_MS: u64 = 20;
/// Interval at which addresses and orphaned legs are reconciled without a wake-up.
const RECONCILE_INTERVAL: Duration = Duration::from_secs(1);
/// Call limit per simulated node.
const CALLS_MAX: usize = 500;

/// A node.
pub struct Node {
    /// Rows, and the last entry applied.
    pub disk: Disk,
    /// The latest incarnation number.
    pub incarnation: u64,
    /// The highest feature level that its build supports.
    pub level: u32,
    /// The running process, if any.
    pub process: Option<Process>,
    /// The process is suspended.
    pub frozen: bool,
    /// Events deferred until the process resumes.
    pub deferred: Vec<Event>,
    /// The system clock's offset from true time, in ms.
    pub clock_offset_ms: i64,
    /// The disk is slow until this time.
    pub slow_until: u64,
    crashed_at: u64,
    /// The host is down too, so the other nodes get no notification of the exit.
    pub silent: bool,
}

impl Node {
    /// A node that has not been started yet.
    pub fn new(level: u32) -> Self {
        Self {
            disk: Disk::default(),
            incarnation: 0,
            level,
            process: None,
            frozen: false,
            deferred: Vec::new(),
            clock_offset_ms: 0,
            slow_until: 0,
            crashed_at: 0,
            silent: false,
        }
    }

    /// True once the other nodes have detected the crash.
    pub fn is_crash_detected(&self, now: u64) -> bool {
        !self.silent && now >= self.crashed_at + CRASH_DETECTION_MS
    }
}

/// The in-memory state of one node incarnation.
pub struct Process {
    pub incarnation: u64,
    /// This process's view of cluster time.
    pub clock: ClusterClock,
    /// The real state machine.
    pub machine: PbxMachine,
    /// The state shared with readers.
    pub state: SharedState,
    /// Leader-granted leases, using the cluster's real code.
    pub leases: Leases,
    /// The short leases from the voters, also using the real code.
    pub heartbeats: HeartbeatTracker,
    /// A revalidation that waits for the log to be applied.
    pub revalidation: Option<Revalidation>,
    pub detector: OutlierDetector,
    /// The detector's current verdict.
    pub degradation: Option<Degradation>,
    /// Call actors.
    pub call_registry: Option<CallRegistry>,
    /// All actors.
    pub actors: Option<Arc<ActorHost>>,
    /// Admission control.
    pub limiter: CallLimiter,
    /// Proposes commands.
    pub commands: CommandClient,
    /// Bound service addresses.
    pub bound: BTreeSet<IpAddr>,
    pub legs: BTreeMap<LegId, Leg>,
    /// Orphaned legs whose far ends have been sent a BYE or CANCEL.
    pub terminating: BTreeSet<LegId>,
    /// Orphaned legs whose far ends have responded.
    pub released: BTreeSet<LegId>,
    /// INVITEs whose calls are being committed, by far end.
    pub admitting: BTreeSet<u64>,
    /// Rejected INVITEs. A retransmission gets the same response.
    pub rejected: BTreeMap<u64, RejectedInvite>,
    waiters: BTreeMap<u64, oneshot::Sender<ProposalResult>>,
    last_token: u64,
    /// The sequence number of the last request.
    pub sequence: u64,
    tasks: Vec<AbortHandle>,
}

/// A task's handle to its node incarnation.
#[derive(Clone)]
pub struct NodeHandle {
    pub sim: Sim,
    pub node: u64,
    pub incarnation: u64,
}

impl NodeHandle {
    /// Runs `action` on this incarnation's process, unless it has ended.
    pub fn with<T>(&self, action: impl FnOnce(&mut Process) -> T) -> Option<T> {
        self.sim.world().process_mut(self.node, self.incarnation).map(action)
    }

    /// Proposes a command from this incarnation; `None` without a reply.
    pub async fn propose(&self, command: &Command) -> Option<Reply> {
        let commands = self.with(|process| process.commands.clone())?;
        commands.propose(command, operators::PROPOSE_TIMEOUT).await.ok()
    }
}

impl World {
    /// The process of an incarnation, if it is still alive.
    pub fn process_mut(&mut self, node: u64, incarnation: u64) -> Option<&mut Process> {
        let process = self.nodes.get_mut(&node)?.process.as_mut()?;
        (process.incarnation == incarnation).then_some(process)
    }

    /// Delivers the result of a proposal attempt.
    pub fn complete_attempt(&mut self, origin: Origin, result: ProposalResult) {
        if let Some(process) = self.process_mut(origin.node, origin.incarnation)
            && let Some(sender) = process.waiters.remove(&origin.token)
        {
            // The proposer may have given up.
            let _ = sender.send(result);
        }
    }

    /// Kills a process without notifying its peers. With `is_power_loss`, unsynced rows are lost too.
    pub fn kill(&mut self, number: u64, is_power_loss: bool, silent: bool) {
        let now = self.now();
        let unsynced = self.nodes.get(&number).map_or(0, |node| node.disk.unsynced());
        let lost = if is_power_loss { self.rng.range(0, u64::try_from(unsynced).unwrap_or(0)) } else { 0 };
        let Some(node) = self.nodes.get_mut(&number) else {
            return;
        };
        let Some(process) = node.process.take() else {
            return;
        };
        node.disk.lose(usize::try_from(lost).unwrap_or(0));
        (node.crashed_at, node.silent, node.frozen) = (now, silent, false);
        node.deferred.clear();
        for task in &process.tasks {
            task.abort();
        }
        if let Some(host) = &process.actors {
            host.kill_all();
        }
        // The last messages it received may be lost with it.
        for far in process.legs.values().filter_map(|sim_leg| sim_leg.far) {
            if let Some(far) = self.far_ends.get_mut(&far).filter(|far| !far.is_live()) {
                far.is_end_lost = true;
            }
        }
        let applied = node.disk.applied;
        self.raft.leader.take_if(|leader| *leader == number);
        if let Some(member) = self.raft.members.get_mut(&number) {
            member.leader = None;
            member.commit = applied;
        }
        self.add_trace(&format!("node {number} crashes, losing the rows of {lost} entries"));
    }

    /// Suspends a process for `ms` milliseconds.
    pub fn freeze(&mut self, number: u64, ms: u64) {
        if let Some(node) = self.nodes.get_mut(&number)
            && node.process.is_some()
            && !node.frozen
        {
            node.frozen = true;
            self.add_trace(&format!("node {number} is frozen for {ms} ms"));
            self.schedule(ms, Event::Thaw(number));
        }
    }

    /// Resumes a process, and delivers all its deferred events immediately.
    pub fn thaw(&mut self, number: u64) {
        let Some(node) = self.nodes.get_mut(&number) else {
            return;
        };
        if !std::mem::take(&mut node.frozen) {
            return;
        }
        let deferred = std::mem::take(&mut node.deferred);
        self.add_trace(&format!("node {number} resumes with {} deferred events", deferred.len()));
        for event in deferred {
            self.schedule(0, event);
        }
    }
}

pub struct RejectedInvite {
    pub status: u16,
    /// Set once the far end has acknowledged it.
    pub is_acked: Arc<AtomicBool>,
}

/// Submits an incarnation's commands to the simulated Raft.
struct SimProposer(NodeHandle);

impl SimProposer {
    async fn attempt(&self, proposal: Proposal, until: Instant) -> Option<ProposalResult> {
        let result = {
            let mut world = self.0.sim.world();
            let (sender, result) = oneshot::channel();
            let process = world.process_mut(self.0.node, self.0.incarnation)?;
            process.last_token += 1;
            let origin = Origin { node: self.0.node, incarnation: self.0.incarnation, token: process.last_token };
            process.waiters.insert(origin.token, sender);
            let message = Message::Propose(origin, proposal);
            world.schedule(0, Event::Raft(self.0.node, message));
            result
        };
        self.0.sim.event_added.notify_one();
        let until = until.min(Instant::now() + ATTEMPT_TIMEOUT);
        match tokio::time::timeout_at(until, result).await {
            Ok(Ok(result)) => Some(result),
            _ => None,
        }
    }
}

impl SimProposer {
    async fn propose_with_retries(&self, proposal: Proposal, deadline: Duration) -> Outcome {
        let until = Instant::now() + deadline;
        let request = proposal.request;
        let mut may_be_appended = false;
        loop {
            match self.attempt(proposal.clone(), until).await {
                Some(ProposalResult::Applied(reply)) => return Outcome::Committed(reply),
                Some(ProposalResult::NotAppended) => {}
                None => may_be_appended = true,
            }
            if Instant::now() + RETRY_DELAY >= until {
                return if may_be_appended { Outcome::Unknown(request) } else { Outcome::NoQuorum };
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }
}

impl Proposer for SimProposer {
    fn propose(&self, command: Vec<u8>, deadline: Duration) -> ProposeFuture<'_> {
        Box::pin(async move {
            let sequence = self.0.with(|process| {
                process.sequence += 1;
                process.sequence
            });
            let Some(sequence) = sequence else {
                return std::future::pending().await;
            };
            let request = RequestId { node: self.0.node, incarnation: self.0.incarnation, sequence };
            let command = self.0.sim.world().announce_own_level(self.0.node, command);
            self.propose_with_retries(Proposal { request, command }, deadline).await
        })
    }

    fn retry_proposal(&self, request: RequestId, command: Vec<u8>, deadline: Duration) -> ProposeFuture<'_> {
        Box::pin(async move {
            match self.propose_with_retries(Proposal { request, command }, deadline).await {
                Outcome::NoQuorum => Outcome::Unknown(request),
                outcome => outcome,
            }
        })
    }
}

/// One incarnation's view of cluster membership.
struct SimMembership(NodeHandle);

impl Membership for SimMembership {
    fn incarnation(&self) -> u64 {
        self.0.incarnation
    }

    fn lease_valid(&self) -> bool {
        let world = self.0.sim.world();
        !world.is_frozen(self.0.node) && world.has_lease(self.0.node)
    }

    fn relinquish_lease(&self, declared: TimeMs) {
        let mut world = self.0.sim.world();
        let now = world.boot_time();
        if let Some(process) = world.process_mut(self.0.node, self.0.incarnation) {
            process.leases.relinquish(declared.0, now);
        }
    }

    fn is_leader(&self) -> bool {
        self.0.sim.world().is_leader(self.0.node)
    }

    fn is_caught_up_leader(&self) -> bool {
        self.0.sim.world().is_caught_up_leader(self.0.node)
    }

    fn expired_incarnation(&self, node: NodeId) -> Option<u64> {
        let mut world = self.0.sim.world();
        if let Some((incarnation, _)) = world.false_positives.get(&(self.0.node, node.0)) {
            return Some(*incarnation);
        }
        let expired = world.expired_incarnation(self.0.node, node.0);
        if expired.is_some() {
            world.check_lease_expired(self.0.node, node.0);
        }
        expired
    }

    fn now(&self) -> TimeMs {
        TimeMs(self.0.sim.world().clock(self.0.node))
    }

    fn fence(&self, index: u64) {
        self.0.sim.world().fence_diverged(self.0.node, index);
    }
}

/// Starts an incarnation of a node.
pub async fn start(sim: &Sim, number: u64) {
    let (state, wakes, context, handle) = {
        let mut world = sim.world();
        if world.apply_faults.is_corrupt(number) {
            return;
        }
        let lease = Duration::from_millis(500);
        let now = world.now();
        let Some(node) = world.nodes.get_mut(&number) else {
            return;
        };
        if node.process.is_some() {
            return;
        }
        node.incarnation += 1;
        node.crashed_at = now;
        let handle = NodeHandle { sim: sim.clone(), node: number, incarnation: node.incarnation };
        let (state, wakes) = (SharedState::default(), WakeHub::default());
        let machine = PbxMachine::new(state.clone(), Box::new(wakes.clone()));
        let mut machine = machine.for_node(NodeId(number));
        machine.restore(&node.disk);
        let leases = Leases::new(lease);
        // The process does not know which leaders its previous incarnation acknowledged, or when.
        leases.set_uncertain_until(boot_time(now));
        let commands = CommandClient::new(Arc::new(SimProposer(handle.clone()))).gated_by(state.clone());
        let context = CallContext {
            state: state.clone(),
            commands: commands.clone(),
            legs: Arc::new(SimLegs(handle.clone())),
            node: NodeId(number),
        };
        node.process = Some(Process {
            incarnation: node.incarnation,
            machine,
            state: state.clone(),
            leases,
            detector: OutlierDetector::new(1),
            degradation: None,
            heartbeats: HeartbeatTracker::new(number, boot_time(now)),
            clock: ClusterClock::default(),
            revalidation: None,
            call_registry: None,
            actors: None,
            limiter: CallLimiter::new(CALLS_MAX),
            commands,
            bound: BTreeSet::new(),
            legs: BTreeMap::new(),
            terminating: BTreeSet::new(),
            released: BTreeSet::new(),
            admitting: BTreeSet::new(),
            rejected: BTreeMap::new(),
            waiters: BTreeMap::new(),
            last_token: 0,
            sequence: 0,
            tasks: Vec::new(),
        });
        let incarnation = node.incarnation;
        world.clock_applied(number);
        world.add_trace(&format!("node {number} starts incarnation {incarnation}"));
        (state, wakes, context, handle)
    };
    let commands = context.commands.clone();
    let Ok(call_registry) = CallRegistry::start(NodeId(number), context).await else {
        return;
    };
    let effects = Arc::new(SimEffects { handle: handle.clone(), state: state.clone(), wakes: wakes.clone() });
    let context = ActorContext::new(
        NodeId(number),
        Mode::Replicated(handle.incarnation),
        state.clone(),
        commands.clone(),
        wakes.clone(),
        effects,
    );
    context.connector_driver.send_replace(Some(channels::connector::driver(handle.clone())));
    let Ok(host) = ActorHost::start(context, call_registry.clone()).await else {
        return;
    };
    let cluster_jobs = ClusterJobs {
        witness: false,
        node: NodeId(number),
        address: site::node_address(number),
        version: "simulated",
        state: state.clone(),
        commands,
        cluster: Arc::new(SimMembership(handle.clone())),
    };
    let limiter = handle.with(|process| process.limiter.clone());
    let Some(limiter) = limiter else { return };
    let dispatcher = WakeDispatcher {
        node: NodeId(number),
        incarnation: handle.incarnation,
        state,
        call_registry: call_registry.clone(),
        limiter,
    };
    let mut tasks = vec![
        tokio::spawn(Arc::clone(&host).run()).abort_handle(),
        tokio::spawn(run_cluster_jobs(cluster_jobs.clone())).abort_handle(),
        tokio::spawn(cluster_jobs.clone().run_ticks(wakes.clone())).abort_handle(),
        tokio::spawn(cluster_jobs.run_hash_comparison()).abort_handle(),
        tokio::spawn(dispatcher.clone().dispatch(wakes.clone())).abort_handle(),
        tokio::spawn(dispatcher.sweep()).abort_handle(),
        tokio::spawn(run_reconciler(handle.clone(), wakes)).abort_handle(),
        tokio::spawn(run_leg_releaser(handle.clone())).abort_handle(),
        tokio::spawn(crate::slow_nodes::report(handle.clone())).abort_handle(),
    ];
    let has_customers = handle.sim.world().plan.customers > 0;
    if has_customers {
        tasks.push(tokio::spawn(customers::segmentation::run(handle.clone())).abort_handle());
    }
    if handle.sim.world().plan.channels {
        tasks.push(tokio::spawn(erasure::job::run(handle.clone())).abort_handle());
    }
    handle.with(|process| {
        process.call_registry = Some(call_registry);
        process.tasks = tasks;
        process.actors = Some(host);
    });
}

/// Runs the cluster jobs by polling, as the daemon does in the absence of events.
async fn run_cluster_jobs(cluster_jobs: ClusterJobs) {
    loop {
        cluster_jobs.announce_up().await;
        cluster_jobs.declare_dead_nodes().await;
        cluster_jobs.raise_feature_level().await;
        tokio::time::sleep(LIVENESS_POLL_INTERVAL).await;
    }
}

/// Keeps the bound addresses in sync with the owned ones, and terminates orphaned legs.
async fn run_reconciler(handle: NodeHandle, wakes: WakeHub) {
    let mut changed = wakes.cluster();
    loop {
        {
            let mut world = handle.sim.world();
            if !world.is_frozen(handle.node) {
                world.reconcile_addresses(handle.node, handle.incarnation);
                world.terminate_orphaned_legs(handle.node, handle.incarnation);
            }
        }
        handle.sim.event_added.notify_one();
        tokio::select! {
            biased;
            _ = changed.changed() => {}
            () = tokio::time::sleep(RECONCILE_INTERVAL) => {}
        }
    }
}

/// Reports orphaned legs whose far ends have responded.
async fn run_leg_releaser(handle: NodeHandle) {
    loop {
        tokio::time::sleep(Duration::from_millis(50)).await;
        let pending = handle.with(|process| {
            let state = process.state.read();
            process.released.retain(|leg| state.orphaned_legs.contains_key(leg));
            (process.released.iter().copied().collect::<Vec<_>>(), process.commands.clone())
        });
        let Some((legs, commands)) = pending else {
            return;
        };
        if !legs.is_empty() {
            // Retried until the rows are deleted.
            let _ = commands.propose(&Command::Released { legs }, Duration::from_secs(1)).await;
        }
    }
}

impl World {
    fn reconcile_addresses(&mut self, number: u64, incarnation: u64) {
        let Some(process) = self.process_mut(number, incarnation) else {
            return;
        };
        let owned: BTreeSet<IpAddr> = {
            let state = process.state.read();
            let node = state.nodes.get(&NodeId(number));
            let up = node.is_some_and(|node| node.up && node.incarnation == incarnation);
            let rows = state.addresses.values();
            rows.filter(|row| up && row.holder == Some(NodeId(number))).map(|row| row.address).collect()
        };
        let before = std::mem::replace(&mut process.bound, owned.clone());
        for address in before.difference(&owned) {
            self.add_trace(&format!("node {number} releases {address}"));
            if self.route.get(address) == Some(&number) {
                self.route.remove(address);
                // Another node that has the address announces it again.
                let mut others = self.nodes.keys().copied();
                if let Some(other) = others.find(|other| self.has_bound(*other, *address)) {
                    self.route.insert(*address, other);
                }
            }
        }
        for address in &owned {
            let is_new = !before.contains(address);
            if is_new {
                self.add_trace(&format!("node {number} binds {address}"));
            }
            let routed_to = self.route.get(address).copied();
            // This node's rows may be stale, so another node may really hold the address. If that node has a lease, it
            // sees the conflicting announcement and re-announces the address; otherwise it releases it
            // (`telephony::interface` in the daemon).
            let keeps_route = routed_to.is_some_and(|other| {
                self.has_bound(other, *address) && !self.is_frozen(other) && self.has_lease(other)
            });
            if !keeps_route && (is_new || self.has_lease(number)) {
                self.route.insert(*address, number);
            }
        }
    }

    /// True if the node's current process has bound the address.
    pub fn has_bound(&self, node: u64, address: IpAddr) -> bool {
        let process = self.nodes.get(&node).and_then(|node| node.process.as_ref());
        process.is_some_and(|process| process.bound.contains(&address))
    }
}
