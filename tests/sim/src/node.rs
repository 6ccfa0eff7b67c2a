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
use strowger_actors::membership::{ClusterJobs, LOOK, Membership};
use strowger_actors::wake::WakeHub;
use strowger_actors::wake_dispatcher::WakeDispatcher;
use strowger_engine::ExchangeMachine;
use strowger_lease::{ClusterClock, HeartbeatTracker, Leases};
use strowger_model::command::{Command, Reply};
use strowger_model::ids::{LegId, NodeId};
use strowger_model::ports::{Machine, Outcome, Proposal, ProposeFuture, Proposer, RequestId};
use strowger_model::time::TimeMs;
use strowger_state::SharedState;
use tokio::sync::oneshot;
use tokio::task::AbortHandle;
use tokio::time::Instant;

use crate::actors::SimEffects;
use crate::agreement::{Answer, Message, Origin};
use crate::disk::Disk;
use crate::exchange::{Entry, SimLegs};
use crate::liveness::{Check, boot_time};
use crate::world::{Event, Sim, World};
use crate::{channels, customers, erasure, operators, site};

/// After this time an attempt's outcome is unknown, as in the cluster crate.
const ATTEMPT_MAX: Duration = Duration::from_secs(2);
/// Delay between attempts, as in the cluster crate.
const RETRY_PAUSE: Duration = Duration::from_millis(20);
/// Time for the other nodes to detect a process exit, in ms.
const NOTICED: u64 = 20;
/// Interval at which addresses and orphaned legs are reconciled without a wake-up.
const SETTLE: Duration = Duration::from_secs(1);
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
    pub life: Option<Life>,
    /// The process is suspended.
    pub frozen: bool,
    /// Events deferred until the process resumes.
    pub held: Vec<Event>,
    /// The system clock's offset from true time, in ms.
    pub clock_offset_ms: i64,
    /// The disk is slow until this time.
    pub slow_until: u64,
    died_at: u64,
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
            life: None,
            frozen: false,
            held: Vec::new(),
            clock_offset_ms: 0,
            slow_until: 0,
            died_at: 0,
            silent: false,
        }
    }

    /// True once the other nodes have detected the crash.
    pub fn is_noticed(&self, now: u64) -> bool {
        !self.silent && now >= self.died_at + NOTICED
    }
}

/// The in-memory state of one node incarnation.
pub struct Life {
    pub incarnation: u64,
    /// This process's view of cluster time.
    pub clock: ClusterClock,
    /// The real state machine.
    pub machine: ExchangeMachine,
    /// The state shared with readers.
    pub state: SharedState,
    /// Leader-granted leases, using the cluster's real code.
    pub leases: Leases,
    /// The short leases from the voters, also using the real code.
    pub pulses: HeartbeatTracker,
    /// A revalidation that waits for the log to be applied.
    pub check: Option<Check>,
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
    pub legs: BTreeMap<LegId, Entry>,
    /// Orphaned legs whose far ends have been sent a BYE or CANCEL.
    pub told: BTreeSet<LegId>,
    /// Orphaned legs whose far ends have responded.
    pub released: BTreeSet<LegId>,
    /// INVITEs whose calls are being committed, by far end.
    pub admitting: BTreeSet<u64>,
    /// Rejected INVITEs. A retransmission gets the same response.
    pub refused: BTreeMap<u64, Refusal>,
    waits: BTreeMap<u64, oneshot::Sender<Answer>>,
    tokens: u64,
    /// The sequence number of the last request.
    pub sequence: u64,
    tasks: Vec<AbortHandle>,
}

/// A task's handle to its node incarnation.
#[derive(Clone)]
pub struct Lived {
    pub sim: Sim,
    pub node: u64,
    pub life: u64,
}

impl Lived {
    /// Runs `action` on this incarnation's process, unless it has ended.
    pub fn with<T>(&self, act: impl FnOnce(&mut Life) -> T) -> Option<T> {
        self.sim.world().life(self.node, self.life).map(act)
    }

    /// Proposes a command from this incarnation; `None` without a reply.
    pub async fn propose(&self, command: &Command) -> Option<Reply> {
        let commands = self.with(|life| life.commands.clone())?;
        commands.propose(command, operators::WAIT).await.ok()
    }
}

impl World {
    /// The process of an incarnation, if it is still alive.
    pub fn life(&mut self, node: u64, life: u64) -> Option<&mut Life> {
        let own = self.nodes.get_mut(&node)?.life.as_mut()?;
        (own.incarnation == life).then_some(own)
    }

    /// Delivers the result of a proposal attempt.
    pub fn attempt_over(&mut self, origin: Origin, answer: Answer) {
        if let Some(life) = self.life(origin.node, origin.life)
            && let Some(tell) = life.waits.remove(&origin.token)
        {
            // The proposer may have given up.
            let _ = tell.send(answer);
        }
    }

    /// Kills a process without notifying its peers. With `is_power_loss`, unsynced rows are lost too.
    pub fn kill(&mut self, number: u64, power: bool, silent: bool) {
        let now = self.now();
        let unsynced = self.nodes.get(&number).map_or(0, |node| node.disk.unsynced());
        let lost = if power { self.chance.within(0, u64::try_from(unsynced).unwrap_or(0)) } else { 0 };
        let Some(node) = self.nodes.get_mut(&number) else {
            return;
        };
        let Some(life) = node.life.take() else {
            return;
        };
        node.disk.lose(usize::try_from(lost).unwrap_or(0));
        (node.died_at, node.silent, node.frozen) = (now, silent, false);
        node.held.clear();
        for task in &life.tasks {
            task.abort();
        }
        if let Some(host) = &life.actors {
            host.kill_all();
        }
        // The last messages it received may be lost with it.
        for far in life.legs.values().filter_map(|entry| entry.far) {
            if let Some(far) = self.fars.get_mut(&far).filter(|far| !far.is_live()) {
                far.unheard = true;
            }
        }
        let applied = node.disk.applied;
        self.agreement.leader.take_if(|leader| *leader == number);
        if let Some(member) = self.agreement.members.get_mut(&number) {
            member.leader = None;
            member.commit = applied;
        }
        self.note(&format!("node {number} crashes, losing the rows of {lost} entries"));
    }

    /// Suspends a process for `ms` milliseconds.
    pub fn freeze(&mut self, number: u64, ms: u64) {
        if let Some(node) = self.nodes.get_mut(&number)
            && node.life.is_some()
            && !node.frozen
        {
            node.frozen = true;
            self.note(&format!("node {number} is frozen for {ms} ms"));
            self.after(ms, Event::Thaw(number));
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
        let held = std::mem::take(&mut node.held);
        self.note(&format!("node {number} resumes with {} deferred events", held.len()));
        for event in held {
            self.after(0, event);
        }
    }
}

pub struct Refusal {
    pub status: u16,
    /// Set once the far end has acknowledged it.
    pub known: Arc<AtomicBool>,
}

/// Submits an incarnation's commands to the simulated Raft.
struct Door(Lived);

impl Door {
    async fn attempt(&self, proposal: Proposal, until: Instant) -> Option<Answer> {
        let answer = {
            let mut world = self.0.sim.world();
            let (tell, answer) = oneshot::channel();
            let life = world.life(self.0.node, self.0.life)?;
            life.tokens += 1;
            let origin = Origin { node: self.0.node, life: self.0.life, token: life.tokens };
            life.waits.insert(origin.token, tell);
            let message = Message::Propose(origin, proposal);
            world.after(0, Event::Agreement(self.0.node, message));
            answer
        };
        self.0.sim.stirred.notify_one();
        let until = until.min(Instant::now() + ATTEMPT_MAX);
        match tokio::time::timeout_at(until, answer).await {
            Ok(Ok(answer)) => Some(answer),
            _ => None,
        }
    }
}

impl Door {
    async fn propose_as(&self, proposal: Proposal, deadline: Duration) -> Outcome {
        let until = Instant::now() + deadline;
        let request = proposal.request;
        let mut perhaps = false;
        loop {
            match self.attempt(proposal.clone(), until).await {
                Some(Answer::Applied(reply)) => return Outcome::Committed(reply),
                Some(Answer::NotAppended) => {}
                None => perhaps = true,
            }
            if Instant::now() + RETRY_PAUSE >= until {
                return if perhaps { Outcome::Unknown(request) } else { Outcome::NoQuorum };
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }
}

impl Proposer for Door {
    fn propose(&self, command: Vec<u8>, deadline: Duration) -> ProposeFuture<'_> {
        Box::pin(async move {
            let sequence = self.0.with(|life| {
                life.sequence += 1;
                life.sequence
            });
            let Some(sequence) = sequence else {
                return std::future::pending().await;
            };
            let request = RequestId { node: self.0.node, incarnation: self.0.life, sequence };
            let command = self.0.sim.world().announce_own_level(self.0.node, command);
            self.propose_as(Proposal { request, command }, deadline).await
        })
    }

    fn retry_proposal(&self, request: RequestId, command: Vec<u8>, deadline: Duration) -> ProposeFuture<'_> {
        Box::pin(async move {
            match self.propose_as(Proposal { request, command }, deadline).await {
                Outcome::NoQuorum => Outcome::Unknown(request),
                outcome => outcome,
            }
        })
    }
}

/// One incarnation's view of cluster membership.
struct Member(Lived);

impl Membership for Member {
    fn incarnation(&self) -> u64 {
        self.0.life
    }

    fn lease_valid(&self) -> bool {
        let world = self.0.sim.world();
        !world.is_frozen(self.0.node) && world.has_lease(self.0.node)
    }

    fn surrender_lease(&self, declared: TimeMs) {
        let mut world = self.0.sim.world();
        let now = world.boot_time();
        if let Some(life) = world.life(self.0.node, self.0.life) {
            life.leases.surrender(declared.0, now);
        }
    }

    fn is_leader(&self) -> bool {
        self.0.sim.world().leads(self.0.node)
    }

    fn is_caught_up_leader(&self) -> bool {
        self.0.sim.world().leads_up_to_date(self.0.node)
    }

    fn expired_incarnation(&self, node: NodeId) -> Option<u64> {
        let mut world = self.0.sim.world();
        if let Some((incarnation, _)) = world.wrong_verdicts.get(&(self.0.node, node.0)) {
            return Some(*incarnation);
        }
        let over = world.surely_over(self.0.node, node.0);
        if over.is_some() {
            world.check_over(self.0.node, node.0);
        }
        over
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
    let (state, wakes, context, lived) = {
        let mut world = sim.world();
        if world.apply_faults.is_damaged(number) {
            return;
        }
        let lease = Duration::from_millis(500);
        let now = world.now();
        let Some(node) = world.nodes.get_mut(&number) else {
            return;
        };
        if node.life.is_some() {
            return;
        }
        node.incarnation += 1;
        node.died_at = now;
        let lived = Lived { sim: sim.clone(), node: number, life: node.incarnation };
        let (state, wakes) = (SharedState::default(), WakeHub::default());
        let machine = ExchangeMachine::new(state.clone(), Box::new(wakes.clone()));
        let mut machine = machine.for_node(NodeId(number));
        machine.restore(&node.disk);
        let leases = Leases::new(lease);
        // Confirmations given by an earlier incarnation are unknown.
        leases.set_uncertain_until(boot_time(now));
        let commands = CommandClient::new(Arc::new(Door(lived.clone()))).gated_by(state.clone());
        let context = CallContext {
            state: state.clone(),
            commands: commands.clone(),
            legs: Arc::new(SimLegs(lived.clone())),
            node: NodeId(number),
        };
        node.life = Some(Life {
            incarnation: node.incarnation,
            machine,
            state: state.clone(),
            leases,
            pulses: HeartbeatTracker::new(number, boot_time(now)),
            clock: ClusterClock::default(),
            check: None,
            call_registry: None,
            actors: None,
            limiter: CallLimiter::new(CALLS_MAX),
            commands,
            bound: BTreeSet::new(),
            legs: BTreeMap::new(),
            told: BTreeSet::new(),
            released: BTreeSet::new(),
            admitting: BTreeSet::new(),
            refused: BTreeMap::new(),
            waits: BTreeMap::new(),
            tokens: 0,
            sequence: 0,
            tasks: Vec::new(),
        });
        let life = node.incarnation;
        world.clock_applied(number);
        world.note(&format!("node {number} starts incarnation {life}"));
        (state, wakes, context, lived)
    };
    let commands = context.commands.clone();
    let Ok(call_registry) = CallRegistry::start(NodeId(number), context).await else {
        return;
    };
    let effects = Arc::new(SimEffects { lived: lived.clone(), state: state.clone(), wakes: wakes.clone() });
    let context = ActorContext::new(
        NodeId(number),
        Mode::Replicated(lived.life),
        state.clone(),
        commands.clone(),
        wakes.clone(),
        effects,
    );
    context.connector_driver.send_replace(Some(channels::connector::driver(lived.clone())));
    let Ok(host) = ActorHost::start(context, call_registry.clone()).await else {
        return;
    };
    let cluster_duties = ClusterJobs {
        witness: false,
        node: NodeId(number),
        address: site::node_address(number),
        version: "simulated",
        state: state.clone(),
        commands,
        cluster: Arc::new(Member(lived.clone())),
    };
    let limiter = lived.with(|life| life.limiter.clone());
    let Some(limiter) = limiter else { return };
    let dispatcher = WakeDispatcher {
        node: NodeId(number),
        incarnation: lived.life,
        state,
        call_registry: call_registry.clone(),
        limiter,
    };
    let mut tasks = vec![
        tokio::spawn(Arc::clone(&host).run()).abort_handle(),
        tokio::spawn(keep(cluster_duties.clone())).abort_handle(),
        tokio::spawn(cluster_duties.clone().run_ticks(wakes.clone())).abort_handle(),
        tokio::spawn(cluster_duties.run_hash_comparison()).abort_handle(),
        tokio::spawn(dispatcher.clone().dispatch(wakes.clone())).abort_handle(),
        tokio::spawn(dispatcher.sweep()).abort_handle(),
        tokio::spawn(settle(lived.clone(), wakes)).abort_handle(),
        tokio::spawn(release(lived.clone())).abort_handle(),
    ];
    let has_customers = lived.sim.world().plan.customers > 0;
    if has_customers {
        tasks.push(tokio::spawn(customers::sorting::keep(lived.clone())).abort_handle());
    }
    if lived.sim.world().plan.channels {
        tasks.push(tokio::spawn(erasure::job::run(lived.clone())).abort_handle());
    }
    lived.with(|life| {
        life.call_registry = Some(call_registry);
        life.tasks = tasks;
        life.actors = Some(host);
    });
}

/// Runs the cluster jobs by polling, as the daemon does in the absence of events.
async fn keep(cluster_duties: ClusterJobs) {
    loop {
        cluster_duties.announce_up().await;
        cluster_duties.declare_dead_nodes().await;
        cluster_duties.raise_feature_level().await;
        tokio::time::sleep(LOOK).await;
    }
}

/// Keeps the bound addresses in sync with the owned ones, and terminates orphaned legs.
async fn settle(lived: Lived, wakes: WakeHub) {
    let mut changed = wakes.cluster();
    loop {
        {
            let mut world = lived.sim.world();
            if !world.is_frozen(lived.node) {
                world.settle_addresses(lived.node, lived.life);
                world.tell_orphaned_legs(lived.node, lived.life);
            }
        }
        lived.sim.stirred.notify_one();
        tokio::select! {
            biased;
            _ = changed.changed() => {}
            () = tokio::time::sleep(SETTLE) => {}
        }
    }
}

/// Reports orphaned legs whose far ends have responded.
async fn release(lived: Lived) {
    loop {
        tokio::time::sleep(Duration::from_millis(50)).await;
        let waiting = lived.with(|life| {
            let state = life.state.read();
            life.released.retain(|leg| state.orphaned_legs.contains_key(leg));
            (life.released.iter().copied().collect::<Vec<_>>(), life.commands.clone())
        });
        let Some((legs, commands)) = waiting else {
            return;
        };
        if !legs.is_empty() {
            // Retried until the rows are deleted.
            let _ = commands.propose(&Command::Released { legs }, Duration::from_secs(1)).await;
        }
    }
}

impl World {
    fn settle_addresses(&mut self, number: u64, life: u64) {
        let Some(own) = self.life(number, life) else {
            return;
        };
        let held: BTreeSet<IpAddr> = {
            let state = own.state.read();
            let node = state.nodes.get(&NodeId(number));
            let up = node.is_some_and(|node| node.up && node.incarnation == life);
            let rows = state.addresses.values();
            rows.filter(|row| up && row.holder == Some(NodeId(number))).map(|row| row.address).collect()
        };
        let before = std::mem::replace(&mut own.bound, held.clone());
        for address in before.difference(&held) {
            self.note(&format!("node {number} releases {address}"));
            if self.route.get(address) == Some(&number) {
                self.route.remove(address);
                // Another node that has the address announces it again.
                let mut others = self.nodes.keys().copied();
                if let Some(other) = others.find(|other| self.has_bound(*other, *address)) {
                    self.route.insert(*address, other);
                }
            }
        }
        for address in &held {
            let fresh = !before.contains(address);
            if fresh {
                self.note(&format!("node {number} binds {address}"));
            }
            let answers = self.route.get(address).copied();
            // The rows may be stale: a holder with a lease sees the conflicting announcement and re-announces the
            // address, while one without a lease releases it (`telephony::interface` in the daemon).
            let stays = answers.is_some_and(|other| {
                self.has_bound(other, *address) && !self.is_frozen(other) && self.has_lease(other)
            });
            if !stays && (fresh || self.has_lease(number)) {
                self.route.insert(*address, number);
            }
        }
    }

    /// True if the node's current process has bound the address.
    pub fn has_bound(&self, node: u64, address: IpAddr) -> bool {
        let life = self.nodes.get(&node).and_then(|node| node.life.as_ref());
        life.is_some_and(|life| life.bound.contains(&address))
    }
}
