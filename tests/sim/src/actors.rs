//! Runs the agent, queue, trunk and connector actors in the simulation. Provides their side effects, injects panics,
//! and checks that each actor runs on its assigned node.

use std::net::IpAddr;
use std::time::Duration;

use strowger_actors::context::{Alarm, BoxFuture, CancellationToken, Effects};
use strowger_actors::hint::Envelope;
use strowger_actors::placement::ActorId;
use strowger_actors::queue::window::{Counters, Windows};
use strowger_actors::trunk::Registration;
use strowger_actors::wake::WakeHub;
use strowger_model::call::LegTarget;
use strowger_model::ids::{AgentId, CampaignName, NodeId, QueueName, TenantKey};
use strowger_model::time::TimeMs;
use strowger_model::trunk::TrunkReachability;
use strowger_state::outbound::dialer::next_task_due;
use strowger_state::{SharedState, State};
use tokio::sync::watch;

use crate::node::NodeHandle;
use crate::world::{Event, World};

const DAY_MS: u64 = 86_400_000;

/// Side effects for one incarnation's actors.
pub struct SimEffects {
    pub handle: NodeHandle,
    pub state: SharedState,
    pub wakes: WakeHub,
}

impl Effects for SimEffects {
    fn has_lease(&self) -> bool {
        let (mut world, node) = (self.handle.sim.world(), self.handle.node);
        world.process_mut(node, self.handle.incarnation).is_some() && !world.is_frozen(node) && world.has_lease(node)
    }

    fn now(&self) -> TimeMs {
        TimeMs(self.handle.sim.world().clock(self.handle.node))
    }

    fn applied(&self) -> watch::Receiver<u64> {
        self.wakes.events()
    }

    fn send(&self, node: NodeId, envelope: &Envelope) {
        let mut world = self.handle.sim.world();
        if world.can_reach(self.handle.node, node.0) {
            let delay = world.link_delay();
            world.schedule(delay, Event::Actors(node.0, Box::new(envelope.clone())));
            self.handle.sim.event_added.notify_one();
        }
    }

    fn set_alarm(&self, name: &str, alarm: &Alarm, is_active: bool) {
        self.handle.sim.world().add_trace(&format!("alarm {alarm:?} of {name}: {is_active}"));
    }

    /// While faults are active, one probe in ten is lost.
    fn send_options(
        &self,
        _: Vec<(IpAddr, LegTarget)>,
        _: Option<TenantKey<strowger_model::ids::TrunkName>>,
    ) -> BoxFuture<'_, u16> {
        let mut world = self.handle.sim.world();
        let (status, ms) = if !world.is_settling && world.rng.chance_per_mille(100) { (408, 1_500) } else { (200, 5) };
        Box::pin(async move {
            tokio::time::sleep(Duration::from_millis(ms)).await;
            status
        })
    }

    /// Simulated carriers use IP authentication, so there is nothing to send.
    fn register(&self, _: Registration, unregister: CancellationToken) -> BoxFuture<'_, ()> {
        Box::pin(unregister.cancelled_owned())
    }

    fn next_task_due(&self, agent: TenantKey<AgentId>, campaigns: Vec<CampaignName>) -> BoxFuture<'_, Option<TimeMs>> {
        let world = self.handle.sim.world();
        // No tasks fall due once the faults have stopped, so that the run quiesces.
        let node = world.nodes.get(&self.handle.node).filter(|_| !world.is_settling);
        Box::pin(std::future::ready(node.and_then(|node| next_task_due(&node.disk, &agent, &campaigns))))
    }

    fn load_windows(&self, windows: Windows) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let now = self.now();
            for id in ActorId::entities(&self.state.read()) {
                if let ActorId::Queue(queue) = id {
                    windows.rebuild(queue, (now..now.plus(DAY_MS), Counters::default()), Vec::new(), now);
                }
            }
        })
    }

    /// The simulation has no wallboard.
    fn service_level(&self, _: &Windows, _: &TenantKey<QueueName>) -> Option<u64> {
        None
    }
}

impl World {
    /// Delivers a message between actors. A frozen node drops it.
    pub fn deliver_to_actors(&self, node: u64, envelope: Envelope) {
        let node = self.nodes.get(&node).filter(|node| !node.frozen);
        if let Some(host) = node.and_then(|node| node.process.as_ref()?.actors.as_ref()) {
            host.receive(envelope);
        }
    }

    /// Makes one actor of a node panic.
    pub fn crash_actor(&mut self, node: u64) -> Option<()> {
        let host = self.nodes.get(&node)?.process.as_ref()?.actors.clone()?;
        let (id, _) = self.rng.pick(&host.list())?.clone();
        self.add_trace(&format!("the actor of {} {} panics", id.kind(), id.name()));
        host.crash(&id).then_some(())
    }

    /// Checks that, at quiescence, each actor runs exactly once, on its assigned node, and has done its work. Returns
    /// the violation.
    pub fn check_actors(&self, state: &State) -> Option<String> {
        let entities = ActorId::entities(state);
        for (number, node) in &self.nodes {
            let host = node.process.as_ref()?.actors.as_ref()?;
            let running: Vec<ActorId> = host.list().into_iter().map(|(id, _)| id).collect();
            if !running.iter().eq(entities.iter().filter(|id| id.node(state) == Some(NodeId(*number)))) {
                return Some(format!("node {number} runs {running:?}"));
            }
            let is_done = |id: &ActorId| match id {
                ActorId::Queue(queue) => host
                    .context
                    .windows
                    .current(queue, state.meta.now)
                    .is_some_and(|window| window.trend().next().is_some()),
                ActorId::Trunk(trunk) => state.trunks.get(trunk).is_none_or(|row| {
                    row.destinations.values().all(|to| !to.checked || to.reach == TrunkReachability::Up)
                }),
                ActorId::Agent(_) => state.unreachable_phones.is_empty(),
                ActorId::Connector(account) => {
                    let connected = self.providers.connected_nodes(&account.1);
                    connected.into_iter().map(NodeId).eq(id.node(state))
                        && state.accounts.get(account).is_none_or(|row| row.outbox == 0 && row.next_due.is_none())
                }
                ActorId::Call(_) => true,
            };
            if let Some(id) = entities.iter().find(|id| !is_done(id)) {
                return Some(format!("node {number} lacks the results of {id:?}"));
            }
        }
        None
    }
}
