//! The environment of agent, queue and trunk actors: the replicated state, and the port for their side effects.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

pub use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use strowger_model::call::LegTarget;
use strowger_model::ids::{AgentId, CampaignName, Extension, NodeId, QueueName, TenantKey, TrunkName};
use strowger_model::ports::IncarnationNumber;
use strowger_model::time::TimeMs;
use strowger_state::{SharedState, State};
use tokio::sync::{Notify, Semaphore, watch};
use tokio::time::Instant;
pub use tokio_util::sync::CancellationToken;

use crate::command_client::CommandClient;
use crate::connector::Driver;
use crate::hint::{Envelope, Update};
use crate::limits;
use crate::placement::ActorId;
use crate::queue::window::Windows;
use crate::trunk::Registration;
use crate::wake::WakeHub;

/// Periodic work is aligned to this grid, so that hundreds of actors share one wake-up of the runtime.
const TICK_MS: u64 = 500;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Alarm {
    /// The carrier keeps rejecting calls; the last status line.
    TrunkRejects(String),
    /// This percentage of the trunk's audio had a poor MOS in the last minute.
    TrunkQuality(u32),
    /// An unstaffed queue overflows to this unregistered extension.
    QueueDeadEnd(Extension),
}

/// The side effects of actors. The daemon and the simulator implement it.
pub trait Effects: Send + Sync + 'static {
    /// True while this node may act.
    fn has_lease(&self) -> bool;
    /// The wall clock.
    fn now(&self) -> TimeMs;
    /// Changes when log entries were applied.
    fn applied(&self) -> watch::Receiver<u64>;
    /// Sends a message to another node, without confirmation.
    fn send(&self, node: NodeId, envelope: &Envelope);
    /// Raises or clears an alarm about the trunk or queue `name`.
    fn set_alarm(&self, name: &str, alarm: &Alarm, is_active: bool);
    /// Sends OPTIONS to all contacts, each from its service address. Returns the best status; 408 on a timeout.
    fn send_options(
        &self,
        contacts: Vec<(IpAddr, LegTarget)>,
        trunk: Option<TenantKey<TrunkName>>,
    ) -> BoxFuture<'_, u16>;
    /// Maintains a registration and proposes its status. After `unregister` it removes the binding and returns.
    fn register(&self, registration: Registration, unregister: CancellationToken) -> BoxFuture<'_, ()>;
    /// When the agent's next call in one of these campaigns is due.
    fn next_task_due(&self, agent: TenantKey<AgentId>, campaigns: Vec<CampaignName>) -> BoxFuture<'_, Option<TimeMs>>;
    /// Rebuilds missing and stale windows from the stored statistics.
    fn load_windows(&self, windows: Windows) -> BoxFuture<'_, ()>;
    /// A queue's service level over the last half hour, in permille.
    fn service_level(&self, windows: &Windows, queue: &TenantKey<QueueName>) -> Option<u64>;
}

/// The state machine that drives the actors.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// The replicated state. Actors start once it contains this incarnation of the node; until then, its rows may be
    /// stale.
    Replicated(IncarnationNumber),
    /// The local state of a node without quorum. Only trunk registrations run.
    Emergency,
}

/// Shared by the agent, queue and trunk actors of a node.
pub struct ActorContext {
    pub(crate) node: NodeId,
    pub(crate) mode: Mode,
    pub(crate) state: SharedState,
    pub(crate) commands: CommandClient,
    pub(crate) wakes: WakeHub,
    pub(crate) effects: Arc<dyn Effects>,
    pub(crate) probes: Semaphore,
    pub(crate) dials: Semaphore,
    /// Idle dialers queue here for the next change, because a watch channel wakes its receivers in random order.
    pub(crate) idle_dialers: Semaphore,
    /// False while a starting node checks the DNC list for malformed entries. Dialers wait meanwhile.
    pub dnc_checked: watch::Sender<bool>,
    /// Set once the service layer is up. Connector actors wait meanwhile.
    pub connector_driver: watch::Sender<Option<Driver>>,
    /// The rolling statistics of all queues.
    pub windows: Windows,
    /// Notified when a caller's wait exceeds its target in any queue.
    pub threshold_exceeded: Notify,
    without_desktop: Mutex<BTreeMap<TenantKey<AgentId>, Instant>>,
    started: Instant,
}

impl ActorContext {
    pub fn new(
        node: NodeId,
        mode: Mode,
        state: SharedState,
        commands: CommandClient,
        wakes: WakeHub,
        effects: Arc<dyn Effects>,
    ) -> Arc<Self> {
        Arc::new(Self {
            node,
            mode,
            state,
            commands,
            wakes,
            effects,
            probes: Semaphore::new(limits::PROBES_MAX),
            dials: Semaphore::new(limits::DIALS_MAX),
            idle_dialers: Semaphore::new(1),
            dnc_checked: watch::Sender::new(true),
            connector_driver: watch::Sender::new(None),
            windows: Windows::default(),
            threshold_exceeded: Notify::new(),
            without_desktop: Mutex::default(),
            started: Instant::now(),
        })
    }

    /// Waits until the DNC list is safe to dial against.
    pub async fn until_dnc_checked(&self) {
        let mut checked = self.dnc_checked.subscribe();
        let _ = checked.wait_for(|checked| *checked).await;
    }

    /// False if the agent's actor has found that no desktop is open.
    pub fn may_have_desktop(&self, agent: &TenantKey<AgentId>) -> bool {
        !self.without_desktop.lock().contains_key(agent)
    }

    /// True if supervisors should see that the agent has no desktop. A reload or a short outage does not count.
    pub fn lacks_desktop(&self, agent: &TenantKey<AgentId>) -> bool {
        let grace = Duration::from_secs(30).saturating_sub(crate::agent::DESKTOP_TIMEOUT);
        self.without_desktop.lock().get(agent).is_some_and(|since| since.elapsed() >= grace)
    }

    /// True if the actor belongs on this node.
    pub(crate) fn hosts(&self, state: &State, id: &ActorId) -> bool {
        let may_run = match self.mode {
            Mode::Replicated(incarnation) => {
                state.nodes.get(&self.node).is_some_and(|row| row.up && row.incarnation == incarnation)
            }
            Mode::Emergency => matches!(id, ActorId::Trunk(_)),
        };
        may_run && id.node(state) == Some(self.node)
    }

    /// The other live nodes.
    pub(crate) fn peers(&self) -> Vec<(NodeId, IncarnationNumber)> {
        let state = self.state.read();
        let peers = state.nodes.values().filter(|row| row.up && row.id != self.node);
        peers.map(|row| (row.id, row.incarnation)).collect()
    }

    /// Pushes a result to all nodes, this one included.
    pub(crate) fn publish(&self, update: Update) {
        let envelope = Envelope::Update(update.clone());
        if self.effects.has_lease() {
            for (peer, _) in self.peers() {
                self.effects.send(peer, &envelope);
            }
        }
        self.accept(update);
    }

    pub(crate) fn accept(&self, update: Update) {
        match update {
            Update::Window(queue, window) => self.windows.accept(queue, window),
            Update::ThresholdExceeded => self.threshold_exceeded.notify_one(),
            Update::Desktop(agent, true) => drop(self.without_desktop.lock().remove(&agent)),
            Update::Desktop(agent, false) => {
                self.without_desktop.lock().entry(agent).or_insert_with(Instant::now);
            }
        }
    }

    /// The first tick that is more than `delay` from now.
    pub(crate) fn tick_after(&self, delay: Duration) -> Instant {
        let ms = u64::try_from((self.started.elapsed() + delay).as_millis()).unwrap_or(0);
        self.started + Duration::from_millis((ms / TICK_MS + 1) * TICK_MS)
    }
}
