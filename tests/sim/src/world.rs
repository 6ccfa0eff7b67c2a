//! The world of one run: everything outside the exchange's own code, driven by one queue of
//! events on virtual time.
//!
//! There is one thread, one lock and one random generator. The exchange's code runs as tasks on
//! a paused clock between the events, and reaches the world only through its ports. Events for
//! a frozen node wait until it goes on, like messages in the sockets of a stopped process.

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use strowger_actors::hint::Envelope;
use strowger_model::ids::{CallId, LegId};
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::agreement::{Agreement, Message};
use crate::apply_faults::ApplyFaults;
use crate::chance::Chance;
use crate::channels::providers::Providers;
use crate::checks::Checks;
use crate::customers::books::Books;
use crate::delivery::Ledger;
use crate::erasure::Erasure;
use crate::exchange::FromExchange;
use crate::faults::Fault;
use crate::node::Node;
use crate::phones::{Far, FromPhone, Habit, Phone};
use crate::plan::Plan;
use crate::readers::Readers;
use crate::trace::Trace;

/// An event of the world.
#[derive(Clone, Debug)]
pub enum Event {
    /// A message of Raft arrives at a node, or a step of its own is finished.
    Agreement(u64, Message),
    /// The cluster's own timers: heartbeats, leases, elections.
    Heartbeat,
    /// A node's process starts.
    Start(u64),
    /// A frozen node goes on.
    Thaw(u64),
    /// A fault happens.
    Fault(Fault),
    /// A panic or read error is drawn, or its repair goes on.
    ApplyFault,
    /// A new call.
    Call,
    /// An operator or agent does something.
    Operate,
    /// An agent does something about a customer.
    Work,
    /// A customer writes, or an agent works on a conversation.
    Converse,
    /// An administrator requests an erasure.
    Erase,
    /// A node restarts at the current feature level.
    Upgrade(u64),
    /// A phone sends a message, or repeats it.
    ToExchange(u64, FromPhone, u32),
    /// The message arrives at the node that has bound the far end's service address.
    Arrive(u64, FromPhone),
    /// The message arrives at this node, forwarded by another one or not.
    AtNode(u64, u64, FromPhone, bool),
    /// An incarnation of a node sends a message, or repeats it.
    Leave(Sender, FromExchange, u32),
    /// That message arrives at the phone.
    ToPhone(u64, FromExchange),
    /// A planned action of a phone is due.
    Habit(u64, Habit),
    /// A timer of an incarnation's signalling is due.
    Duty(Sender, Duty),
    /// All properties are checked.
    Look,
    /// A message between actors arrives at a node.
    Actors(u64, Box<Envelope>),
}

/// An incarnation of a node, and one of its legs.
#[derive(Clone, Copy, Debug)]
pub struct Sender {
    /// The node.
    pub node: u64,
    /// Its incarnation.
    pub life: u64,
    /// The leg.
    pub leg: LegId,
    /// The far end.
    pub far: u64,
}

/// Timers of signalling and media.
#[derive(Clone, Debug)]
pub enum Duty {
    /// A sound has ended.
    Played(u64),
    /// The time is over within which a leg had to end.
    Force,
    /// Our 200 is repeated.
    Repeat(u32),
    /// The session is refreshed.
    Refresh,
    /// The late-answer notice to an agent is over.
    Parted,
    /// A message for a leg that is not here looks for it again.
    Seek(FromPhone, u32),
    /// An outgoing leg has received no response at all within the time its trunk allows.
    Silent,
    /// An INVITE has received no final answer.
    Unanswered,
    /// A far end's BYE is answered, committed or not.
    AnswerBye,
    /// A phone that lost its dialog answers the redial.
    Recovered,
    /// A leg that is over is deleted.
    Drop,
}

/// Everything outside the exchange's code.
pub struct World {
    /// The parameters of this run.
    pub plan: Plan,
    /// The start of virtual time.
    pub began: Instant,
    /// The random generator.
    pub chance: Chance,
    /// The trace.
    pub trace: Trace,
    /// The stand-in for Raft.
    pub agreement: Agreement,
    /// Nodes by number.
    pub nodes: BTreeMap<u64, Node>,
    /// Directions in which no message gets through, and until when.
    pub cuts: BTreeMap<(u64, u64), u64>,
    /// By observer and node: the incarnation that a firewall made look dead, and when.
    pub wrong_verdicts: BTreeMap<(u64, u64), (u64, u64)>,
    /// The node that has bound each service address.
    pub route: BTreeMap<IpAddr, u64>,
    /// Phones of agents, extensions and trunks.
    pub phones: BTreeMap<String, Phone>,
    /// Far ends by number.
    pub fars: BTreeMap<u64, Far>,
    /// The far end of each leg that was ever rung.
    pub far_of: BTreeMap<LegId, u64>,
    /// INVITEs whose admission is to be started.
    pub admissions: VecDeque<(u64, u64, u64)>,
    /// Panics and read errors.
    pub apply_faults: ApplyFaults,
    /// The results of the checks.
    pub checks: Checks,
    /// The readers of events.
    pub readers: Readers,
    /// Everything that was committed about customers.
    pub books: Books,
    /// The errors of the system clocks.
    pub clocks: crate::clocks::Clocks,
    /// The providers of the channel accounts.
    pub providers: Providers,
    /// Acknowledged messages and leads.
    pub ledger: Ledger,
    /// Requested erasures, by customer.
    pub erasures: BTreeMap<u64, Erasure>,
    /// There are no more faults and new callers.
    pub calm: bool,
    /// Calls that were admitted.
    pub arrived: BTreeMap<CallId, u64>,
    /// Last number given to a far end.
    pub last_far: u64,
    /// Every entry of the log, when the plan keeps them.
    pub log: crate::decisions::Log,
    queue: BTreeMap<(u64, u64), Event>,
    sequence: u64,
}

/// The world, shared by the tasks of every node.
#[derive(Clone)]
pub struct Sim {
    world: Arc<Mutex<World>>,
    /// Notified when an event is added that comes before all others.
    pub stirred: Arc<Notify>,
}

impl Sim {
    /// The start of the run that `plan` describes.
    pub fn new(plan: Plan) -> Self {
        let world = World {
            began: Instant::now(),
            chance: Chance::new(plan.seed),
            trace: Trace::new(plan.whole_trace),
            agreement: Agreement::new(plan.nodes),
            nodes: (1..=plan.nodes).map(|n| (n, Node::new(plan.first_level))).collect(),
            cuts: BTreeMap::new(),
            clocks: crate::clocks::Clocks::default(),
            wrong_verdicts: BTreeMap::new(),
            route: BTreeMap::new(),
            phones: BTreeMap::new(),
            fars: BTreeMap::new(),
            far_of: BTreeMap::new(),
            admissions: VecDeque::new(),
            apply_faults: ApplyFaults::new(plan.seed),
            checks: Checks::default(),
            readers: Readers::new(plan.seed),
            books: Books::default(),
            providers: Providers::default(),
            ledger: Ledger::default(),
            erasures: BTreeMap::new(),
            calm: false,
            arrived: BTreeMap::new(),
            last_far: 0,
            log: Vec::new(),
            queue: BTreeMap::new(),
            sequence: 0,
            plan,
        };
        Self { world: Arc::new(Mutex::new(world)), stirred: Arc::new(Notify::new()) }
    }

    /// The world. The lock is never held across an await.
    pub fn world(&self) -> MutexGuard<'_, World> {
        self.world.lock()
    }

    /// Runs the events until `until`, or until a property is broken.
    pub async fn play(&self, until: u64) {
        loop {
            let (now, next, broken) = {
                let world = self.world();
                (world.now(), world.next_at(), world.checks.is_broken())
            };
            if now >= until || broken {
                return;
            }
            let at = next.unwrap_or(until).min(until);
            if at > now {
                let began = self.world().began;
                tokio::select! {
                    biased;
                    () = self.stirred.notified() => {}
                    () = tokio::time::sleep_until(began + Duration::from_millis(at)) => {}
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
            Event::Agreement(node, message) => self.world().agreement_message(node, message),
            Event::Heartbeat => self.world().heartbeat(),
            Event::Thaw(node) => self.world().thaw(node),
            Event::Fault(fault) => self.world().fault(fault),
            Event::ApplyFault => crate::apply_faults::step(self),
            Event::Call => self.world().somebody_calls(),
            Event::Operate => crate::operators::operate(self),
            Event::Work => crate::customers::work::work(self),
            Event::Converse => crate::channels::step(self),
            Event::Erase => crate::erasure::request(self),
            Event::Upgrade(node) => self.world().upgrade(node),
            Event::ToExchange(far, message, attempt) => {
                self.world().send(far, message, attempt);
            }
            Event::Arrive(far, message) => self.world().arrive(far, &message),
            Event::AtNode(node, far, message, forwarded) => {
                self.world().arrive_at(node, far, &message, forwarded);
            }
            Event::Leave(sender, message, attempt) => self.world().leave(sender, message, attempt),
            Event::ToPhone(far, message) => self.world().reach_phone(far, message),
            Event::Habit(far, habit) => self.world().habit(far, habit),
            Event::Duty(sender, duty) => self.world().duty(sender, duty),
            Event::Actors(node, envelope) => self.world().reach_actors(node, *envelope),
            Event::Look => self.world().look(),
        }
        crate::admission::begin(self);
    }
}

impl World {
    /// Virtual time, ms since the beginning.
    pub fn now(&self) -> u64 {
        let since = Instant::now().duration_since(self.began);
        u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
    }

    /// Adds an event that is due in `ms` milliseconds.
    pub fn after(&mut self, ms: u64, event: Event) {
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
    pub fn note(&mut self, text: &str) {
        let now = self.now();
        self.trace.line(now, text);
    }

    /// True if messages from `from` arrive at `to`.
    pub fn is_open(&self, from: u64, to: u64) -> bool {
        let until = self.cuts.get(&(from, to));
        until.is_none_or(|until| *until <= self.now())
    }

    /// True if messages arrive in both directions.
    pub fn is_linked(&self, a: u64, b: u64) -> bool {
        self.is_open(a, b) && self.is_open(b, a)
    }

    /// How long a message between nodes takes, in ms. Jitter ends with the faults, which saves timer wake-ups.
    pub fn travel(&mut self) -> u64 {
        if self.calm { 1 } else { self.chance.within(1, 3) }
    }
}
