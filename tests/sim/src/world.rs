//! The simulated environment: everything outside the production code, driven by one event queue on virtual time.
//!
//! There is one thread, one lock and one RNG. The production code runs as tasks on a paused clock between events, and
//! reaches the world only through its ports. Events for a frozen node are deferred until it resumes, like messages in
//! the socket buffers of a stopped process.

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use strowger_actors::hint::Envelope;
use strowger_model::ids::{CallId, LegId};
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::apply_faults::ApplyFaults;
use crate::channels::providers::Providers;
use crate::checks::Checks;
use crate::customers::oracle::Oracle;
use crate::delivery::Ledger;
use crate::erasure::Erasure;
use crate::event_readers::Readers;
use crate::faults::Fault;
use crate::legs::FromPbx;
use crate::node::Node;
use crate::phones::{FarEnd, FromPhone, Phone, PhoneAction};
use crate::plan::Plan;
use crate::raft::{Message, Raft};
use crate::rng::Rng;
use crate::trace::Trace;

/// A simulation event.
#[derive(Clone, Debug)]
pub enum Event {
    /// A Raft message arrives at a node, or a local Raft step completes.
    Raft(u64, Message),
    /// The cluster's own timers: heartbeats, leases, elections.
    Heartbeat,
    /// A node's process starts.
    Start(u64),
    /// A frozen node resumes.
    Thaw(u64),
    /// A fault is injected.
    Fault(Fault),
    /// A panic or read error is drawn, or its repair advances.
    ApplyFault,
    /// A new call.
    Call,
    /// An operator or agent action.
    OperatorAction,
    /// An agent's CRM action.
    CrmAction,
    /// A customer writes, or an agent works on a conversation.
    ChannelAction,
    /// An administrator requests an erasure.
    Erase,
    /// A node restarts at the current feature level.
    Upgrade(u64),
    /// A phone sends or retransmits a message.
    PhoneSend(u64, FromPhone, u32),
    /// The message arrives at the node that has bound the far end's service address.
    ToPbx(u64, FromPhone),
    /// The message arrives at this node, directly or forwarded.
    ToNode(u64, u64, FromPhone, bool),
    /// A node incarnation sends or retransmits a message.
    PbxSend(Sender, FromPbx, u32),
    /// That message arrives at the phone.
    ToPhone(u64, FromPbx),
    /// A phone's scheduled action is due.
    PhoneAction(u64, PhoneAction),
    /// A leg's signalling or media timer fires.
    LegTimer(Sender, LegTimer),
    /// The periodic property checks run.
    Check,
    /// A message between actors arrives at a node.
    Actors(u64, Box<Envelope>),
}

/// A node incarnation and one of its legs.
#[derive(Clone, Copy, Debug)]
pub struct Sender {
    pub node: u64,
    pub incarnation: u64,
    pub leg: LegId,
    /// The simulation's id for the far end.
    pub far: u64,
}

/// Signalling and media timers.
#[derive(Clone, Debug)]
pub enum LegTimer {
    /// Playback has finished.
    Played(u64),
    /// The leg did not end in time.
    HangupTimeout,
    /// Retransmit our 200.
    RetransmitOk(u32),
    /// Refresh the session.
    Refresh,
    /// The late-answer notice to an agent has finished.
    NoticePlayed,
    /// Retry the leg lookup for a message whose leg was not found.
    RetryLookup(FromPhone, u32),
    /// An outgoing leg got no response within its trunk's failover timeout.
    TrunkTimeout,
    /// An INVITE transaction has timed out.
    InviteTimeout,
    /// Respond to the far end's BYE, whether or not it is committed.
    RespondToBye,
    /// A phone that lost its dialog answers the redial.
    Recovered,
    /// Delete an ended leg.
    Drop,
}

/// Everything outside the production code.
pub struct World {
    /// The parameters of this run.
    pub plan: Plan,
    /// The start of virtual time.
    pub started_at: Instant,
    pub rng: Rng,
    pub trace: Trace,
    /// The Raft model.
    pub raft: Raft,
    /// Nodes by number.
    pub nodes: BTreeMap<u64, Node>,
    /// Blocked links by direction, and when they recover.
    pub partitions: BTreeMap<(u64, u64), u64>,
    /// False crash detections caused by a firewall. Maps `(observer, node)` to the incarnation that appears dead and
    /// the time of the detection.
    pub false_positives: BTreeMap<(u64, u64), (u64, u64)>,
    /// The node that has bound each service address.
    pub route: BTreeMap<IpAddr, u64>,
    /// Phones of agents, extensions and trunks.
    pub phones: BTreeMap<String, Phone>,
    /// Far ends by number.
    pub far_ends: BTreeMap<u64, FarEnd>,
    /// The far end of every outgoing leg.
    pub far_end_by_leg: BTreeMap<LegId, u64>,
    /// INVITEs awaiting admission.
    pub admissions: VecDeque<(u64, u64, u64)>,
    /// Panics and read errors.
    pub apply_faults: ApplyFaults,
    /// The state of the property checks.
    pub checks: Checks,
    /// The event stream readers.
    pub readers: Readers,
    /// The expected customer state.
    pub oracle: Oracle,
    /// Injected system clock errors.
    pub clocks: crate::clocks::Clocks,
    /// The providers of the channel accounts.
    pub providers: Providers,
    /// Acknowledged messages and leads.
    pub ledger: Ledger,
    /// Requested erasures, by customer.
    pub erasures: BTreeMap<u64, Erasure>,
    /// Faults and new callers have stopped.
    pub is_settling: bool,
    /// Calls that were admitted.
    pub arrived: BTreeMap<CallId, u64>,
    /// The last far end number assigned.
    pub last_far: u64,
    /// Every log entry, if the plan retains them.
    pub log: crate::decisions::Log,
    /// A backup that is yet to be restored, and when it was taken.
    pub backup: Option<(crate::disk::Disk, u64)>,
    queue: BTreeMap<(u64, u64), Event>,
    sequence: u64,
}

/// The world, shared by the tasks of every node.
#[derive(Clone)]
pub struct Sim {
    world: Arc<Mutex<World>>,
    /// Notified when an event is scheduled that may precede all others.
    pub event_added: Arc<Notify>,
}

impl Sim {
    /// Creates the initial world for `plan`.
    pub fn new(plan: Plan) -> Self {
        let world = World {
            started_at: Instant::now(),
            rng: Rng::new(plan.seed),
            trace: Trace::new(plan.full_trace),
            raft: Raft::new(plan.nodes),
            nodes: (1..=plan.nodes).map(|n| (n, Node::new(plan.first_level))).collect(),
            partitions: BTreeMap::new(),
            clocks: crate::clocks::Clocks::default(),
            false_positives: BTreeMap::new(),
            route: BTreeMap::new(),
            phones: BTreeMap::new(),
            far_ends: BTreeMap::new(),
            far_end_by_leg: BTreeMap::new(),
            admissions: VecDeque::new(),
            apply_faults: ApplyFaults::new(plan.seed),
            checks: Checks::default(),
            readers: Readers::new(plan.seed),
            oracle: Oracle::default(),
            providers: Providers::default(),
            ledger: Ledger::default(),
            erasures: BTreeMap::new(),
            is_settling: false,
            arrived: BTreeMap::new(),
            last_far: 0,
            log: Vec::new(),
            backup: None,
            queue: BTreeMap::new(),
            sequence: 0,
            plan,
        };
        Self { world: Arc::new(Mutex::new(world)), event_added: Arc::new(Notify::new()) }
    }

    /// Locks the world. The lock is never held across an await.
    pub fn world(&self) -> MutexGuard<'_, World> {
        self.world.lock()
    }

    /// Processes events until time `until`, or until a property is violated.
    pub async fn run_until(&self, until: u64) {
        loop {
            let (now, next, has_violation) = {
                let world = self.world();
                (world.now(), world.next_at(), world.checks.has_violation())
            };
            if now >= until || has_violation {
                return;
            }
            let at = next.unwrap_or(until).min(until);
            if at > now {
                let started = self.world().started_at;
                tokio::select! {
                    biased;
                    () = self.event_added.notified() => {}
                    () = tokio::time::sleep_until(started + Duration::from_millis(at)) => {}
                }
                continue;
            }
            let event = self.world().pop();
            if let Some(event) = event {
                self.handle(event).await;
            }
        }
    }

    async fn handle(&self, event: Event) {
        match event {
            Event::Start(node) => crate::node::start(self, node).await,
            Event::Raft(node, message) => self.world().handle_raft_message(node, message),
            Event::Heartbeat => self.world().heartbeat(),
            Event::Thaw(node) => self.world().thaw(node),
            Event::Fault(fault) => self.world().inject_fault(fault),
            Event::ApplyFault => crate::apply_faults::step(self),
            Event::Call => self.world().place_call(),
            Event::OperatorAction => crate::operators::operate(self),
            Event::CrmAction => crate::customers::agent_actions::step(self),
            Event::ChannelAction => crate::channels::step(self),
            Event::Erase => crate::erasure::request(self),
            Event::Upgrade(node) => self.world().upgrade(node),
            Event::PhoneSend(far, message, attempt) => {
                self.world().send_from_phone(far, message, attempt);
            }
            Event::ToPbx(far, message) => self.world().deliver_to_pbx(far, &message),
            Event::ToNode(node, far, message, forwarded) => {
                self.world().deliver_to_node(node, far, &message, forwarded);
            }
            Event::PbxSend(sender, message, attempt) => self.world().transmit(sender, message, attempt),
            Event::ToPhone(far, message) => self.world().deliver_to_phone(far, message),
            Event::PhoneAction(far, action) => self.world().perform_phone_action(far, action),
            Event::LegTimer(sender, timer) => self.world().on_timer(sender, timer),
            Event::Actors(node, envelope) => self.world().deliver_to_actors(node, *envelope),
            Event::Check => self.world().run_periodic_checks(),
        }
        crate::admission::spawn_pending(self);
    }
}

impl World {
    /// Virtual time, in ms since the start.
    pub fn now(&self) -> u64 {
        let since = Instant::now().duration_since(self.started_at);
        u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
    }

    /// Schedules an event in `ms` milliseconds.
    pub fn schedule(&mut self, ms: u64, event: Event) {
        let at = self.now() + ms;
        self.sequence += 1;
        self.queue.insert((at, self.sequence), event);
    }

    /// When the next event is due.
    fn next_at(&self) -> Option<u64> {
        self.queue.keys().next().map(|(at, _)| *at)
    }

    fn pop(&mut self) -> Option<Event> {
        self.queue.pop_first().map(|(_, event)| event)
    }

    /// Adds a line to the trace.
    pub fn add_trace(&mut self, text: &str) {
        let now = self.now();
        self.trace.line(now, text);
    }

    /// True if messages from `from` arrive at `to`.
    pub fn can_reach(&self, from: u64, to: u64) -> bool {
        let until = self.partitions.get(&(from, to));
        until.is_none_or(|until| *until <= self.now())
    }

    /// True if messages arrive in both directions.
    pub fn is_linked(&self, a: u64, b: u64) -> bool {
        self.can_reach(a, b) && self.can_reach(b, a)
    }

    /// Latency of a message between nodes, in ms. It is constant once fault injection has stopped, which saves timer
    /// wake-ups.
    pub fn link_delay(&mut self) -> u64 {
        if self.is_settling { 1 } else { self.rng.range(1, 3) }
    }
}
