//! Operator and agent actions, submitted at any node: sign-in and sign-out, pause and ready, node drains and site
//! changes.

use std::sync::Arc;
use std::time::Duration;

use strowger_actors::command_client::CommandClient;
use strowger_model::acd::membership::MembershipChange;
use strowger_model::command::{Action, Command, Reply, SiteApply, SiteDelta};
use strowger_model::ids::NodeId;
use strowger_state::State;

use crate::customers;
use crate::site;
use crate::world::{Event, Sim, World};

/// Maximum interval between actions, in ms.
const INTERVAL_MS_MAX: u64 = 4_000;
pub const PROPOSE_TIMEOUT: Duration = Duration::from_secs(3);

impl World {
    /// A random live node and its incarnation.
    pub fn any_node(&mut self) -> Option<(u64, u64)> {
        let alive: Vec<(u64, u64)> =
            self.nodes.iter().filter_map(|(n, node)| Some((*n, node.process.as_ref()?.incarnation))).collect();
        self.rng.pick(&alive).copied()
    }
}

impl Sim {
    /// Proposes the command that `choose` derives from the state of a random node. A failure is not retried.
    pub fn propose_at_any_node(&self, choose: impl FnOnce(&mut World, u64, &State) -> Option<Command>) {
        let mut world = self.world();
        let Some((node, incarnation)) = world.any_node() else {
            return;
        };
        let Some(process) = world.process_mut(node, incarnation) else {
            return;
        };
        let (state, commands) = (process.state.clone(), process.commands.clone());
        if let Some(command) = choose(&mut world, node, &state.read()) {
            tokio::spawn(async move { commands.propose(&command, PROPOSE_TIMEOUT).await });
        }
    }
}

/// Performs one action and schedules the next.
pub fn operate(sim: &Sim) {
    {
        let mut world = sim.world();
        let pause = world.rng.range(1, INTERVAL_MS_MAX);
        world.schedule(pause, Event::OperatorAction);
    }
    sim.propose_at_any_node(|world, _, state| choose(world, state));
    sim.propose_at_any_node(|world, _, state| {
        (!world.is_settling && state.has_level(3)).then(|| crate::idempotency::retry(world))
    });
}

/// Wraps an action in a command.
pub fn act(action: Action) -> Option<Command> {
    Some(Command::Act { id: String::new(), tenant: site::tenant(), action })
}

fn choose(world: &mut World, state: &State) -> Option<Command> {
    if let Some(report) = crate::zones::report(&world.plan, state) {
        return Some(report);
    }
    if world.plan.originates && !world.is_settling && world.rng.chance_per_mille(700) {
        return Some(crate::call_control::originate(world));
    }
    let agents: Vec<_> = state.agents.values().collect();
    let agent = world.rng.pick(&agents).map(|row| (*row).clone())?;
    if agent.paused.is_some() || agent.manual_wrap_up.is_some() || !agent.signed_in {
        let agent = agent.id;
        let extension = None;
        return act(match state.agents[&(site::tenant(), agent.clone())].signed_in {
            true => Action::Ready { agent },
            false => Action::SignIn { agent, extension },
        });
    }
    if world.is_settling && agent.memberships.values().any(|member| !member.is_active()) {
        // Signing in again rejoins every queue.
        return act(Action::SignIn { agent: agent.id, extension: None });
    }
    if world.is_settling {
        // Undrain any node that is still draining.
        let draining = state.nodes.values().find(|node| node.draining);
        let node = draining.map(|node| node.id)?;
        return act(Action::Drain { node, on: false });
    }
    if world.plan.kill_every_ms.is_some() {
        return None;
    }
    match world.rng.range(0, 99) {
        6..=13 if state.has_level(3) && world.plan.customers == 0 => {
            let spec = state.site(&agent.tenant)?.agents.get(&agent.id);
            let queues: Vec<_> = agent.queues(spec).cloned().collect();
            let queue = world.rng.pick(&queues)?.clone();
            let change = match world.rng.range(0, 2) {
                _ if agent.has_left(&queue) => MembershipChange::Join(queue, Box::default()),
                _ if agent.queue_pause(&queue).is_some() => MembershipChange::Unpause(Some(queue)),
                0 => MembershipChange::Leave(queue),
                1 => MembershipChange::Pause(Some(queue), String::from("tea")),
                _ => MembershipChange::Penalty(Some(queue), 1),
            };
            act(Action::Membership(agent.id, change))
        }
        0..=9 => act(Action::SignOut { agent: agent.id }),
        19 if state.has_level(3) && world.plan.customers == 0 => act(Action::StartWrapUp { agent: agent.id }),
        10..=19 => act(Action::Pause { agent: agent.id, reason: String::from("tea") }),
        20..=24 => {
            let calls: Vec<_> = state.calls.keys().copied().collect();
            let call = *world.rng.pick(&calls)?;
            act(Action::Hangup { call })
        }
        25..=29 => {
            let calls: Vec<_> = state.calls.keys().copied().collect();
            let call = *world.rng.pick(&calls)?;
            if state.has_level(4) && state.meta.index.is_multiple_of(2) {
                let agents = state.agents.keys().rev().take(3).map(|(_, agent)| agent.clone()).collect();
                return act(Action::RankAgents { call, agents });
            }
            let weight = 5;
            act(Action::Prioritize { call, weight })
        }
        30..=34 => {
            let callbacks: Vec<_> = state.callbacks.keys().copied().collect();
            let callback = *world.rng.pick(&callbacks)?;
            act(Action::CancelCallback { callback })
        }
        35..=41 => {
            let node = NodeId(world.rng.range(1, world.plan.nodes));
            let on = state.nodes.values().all(|node| !node.draining);
            let draining = state.nodes.values().find(|node| node.draining);
            let node = draining.map_or(node, |node| node.id);
            act(Action::Drain { node, on })
        }
        // The campaign checks treat every trunk leg as a call to a customer.
        46..=54 if state.has_level(3) && world.plan.customers == 0 => crate::follow_me::change(world),
        55..=64 if state.has_level(3) && world.plan.customers == 0 => crate::call_control::command(world, state),
        42..=44 => change_site(world, state),
        45 if state.has_level(3) => Some(Command::SipPasswordReset {
            tenant: site::tenant(),
            extension: site::TEMP_EXTENSION.into(),
            sealed: vec![1],
            former: None,
        }),
        65..=79 if state.has_level(3) => crate::voicemail::change(world, state),
        80..=99 if state.has_level(3) => crate::jobs::change(world),
        _ => None,
    }
}

/// Applies the next version of the site.
pub fn change_site(world: &World, state: &State) -> Option<Command> {
    let active = state.sites.get(&site::tenant())?;
    let version = active.version;
    let apply = SiteApply {
        site: Arc::new(site::site(&world.plan, version, state.meta.feature_level)),
        text: String::new(),
        base: version,
        secrets: Vec::new(),
        times: customers::site::times(&world.plan),
    };
    Some(if state.has_level(3) {
        Command::SiteDelta(Box::new(SiteDelta::new(active, apply)))
    } else {
        Command::SiteApply(apply)
    })
}

/// Applies the initial site and imports its customers.
pub async fn bootstrap(sim: Sim) {
    loop {
        let first = {
            let mut world = sim.world();
            let site = Arc::new(site::site(&world.plan, 0, world.plan.first_level));
            let times = customers::site::times(&world.plan);
            world.any_node().and_then(|(node, incarnation)| {
                let commands: CommandClient = world.process_mut(node, incarnation)?.commands.clone();
                Some((commands, site, times))
            })
        };
        if let Some((commands, site, times)) = first {
            let command =
                Command::SiteApply(SiteApply { site, text: String::new(), base: 0, secrets: Vec::new(), times });
            if matches!(commands.propose(&command, PROPOSE_TIMEOUT).await, Ok(Reply::Site { .. })) {
                return customers::agent_actions::import_customers(&sim).await;
            }
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}
