//! QueueAdd, QueueRemove, QueuePause and QueuePenalty.

use std::sync::Arc;

use strowger_api::Action;
use strowger_model::ids::QueueName;

use super::Manager;
use super::members::{Member, matches_interface, memberships};
use super::message::{Request, parse_bool};
use super::response::{Failure, Outcome, Response};
use crate::view::Agent;

impl Manager {
    pub(super) async fn queue_add(&self, request: &Request, response: &mut Response) -> Outcome {
        let name = request.get("Queue").ok_or("'Queue' not specified.")?;
        let interface = request.get("Interface").ok_or("'Interface' not specified.")?;
        let queue = self.find_queue(name)?.ok_or("Unable to add interface to queue: No such queue")?;
        let agent = match (self.find_agent(interface, request)?, request.get("StateInterface")) {
            (None, Some(device)) => self.find_agent(device, request)?,
            (agent, _) => agent,
        };
        let agent = agent.ok_or("Unable to add interface: no agent has this extension or id")?;
        if Member::new(&agent, &queue).is_some() {
            return Err("Unable to add interface: Already there".into());
        }
        let text = |header| request.get(header).map(str::to_owned);
        let join = Action::QueueJoin {
            agent: agent.id.to_string(),
            queue: queue.to_string(),
            penalty: request.get("Penalty").and_then(|penalty| penalty.parse().ok()).unwrap_or(0),
            paused: request.get("Paused").and_then(parse_bool) == Some(true),
            reason: text("Reason"),
            interface: text("Interface"),
            state_interface: text("StateInterface"),
            member_name: text("MemberName"),
        };
        self.change_member(&agent, join).await?;
        response.done("Added interface to queue")
    }

    pub(super) async fn queue_remove(&self, request: &Request, response: &mut Response) -> Outcome {
        let (name, interface) =
            request.get("Queue").zip(request.get("Interface")).ok_or("Need 'Queue' and 'Interface' parameters.")?;
        let queue = self.find_queue(name)?.ok_or("Unable to remove interface from queue: No such queue")?;
        let (agent, _) = self.find_member(interface, request)?.ok_or("Unable to remove interface: Not there")?;
        let leave = Action::QueueLeave { agent: agent.id.to_string(), queue: queue.to_string() };
        self.change_member(&agent, leave).await?;
        response.done("Removed interface from queue")
    }

    pub(super) async fn queue_pause(&self, request: &Request, response: &mut Response) -> Outcome {
        let paused = request.get("Paused").and_then(parse_bool);
        let (interface, paused) =
            request.get("Interface").zip(paused).ok_or("Need 'Interface' and 'Paused' parameters.")?;
        let (agent, queue) = self.find_member(interface, request)?.ok_or("Interface not found")?;
        let pause = Action::QueuePause {
            agent: agent.id.to_string(),
            queue,
            paused,
            reason: request.get("Reason").map(str::to_owned),
        };
        self.change_member(&agent, pause).await?;
        response.done(match paused {
            true => "Interface paused successfully",
            false => "Interface unpaused successfully",
        })
    }

    pub(super) async fn queue_penalty(&self, request: &Request, response: &mut Response) -> Outcome {
        let (interface, penalty) =
            request.get("Interface").zip(request.get("Penalty")).ok_or("Need 'Interface' and 'Penalty' parameters.")?;
        let ((agent, queue), penalty) = self
            .find_member(interface, request)?
            .zip(penalty.parse::<u32>().ok())
            .ok_or("Invalid interface, queuename or penalty")?;
        let change = Action::QueuePenalty { agent: agent.id.to_string(), queue, penalty };
        self.change_member(&agent, change).await?;
        response.done("Interface penalty set successfully")
    }

    async fn change_member(&self, agent: &Agent, action: Action) -> Outcome {
        let is_per_queue = self.cti.context.has_level(3);
        if !is_per_queue {
            return self.change_member_at_level_2(agent, action).await;
        }
        self.session.command(action).await?;
        Ok(())
    }

    /// Finds a queue that is in scope or served by the token's agent. Case-insensitive as in Asterisk, but an exact
    /// match wins.
    fn find_queue(&self, name: &str) -> Outcome<Option<QueueName>> {
        let reader = self.session.reader()?;
        let (site, token_agent) = (reader.site()?, reader.own_agent());
        let found = site.queues.keys().filter(|queue| {
            queue.as_str().eq_ignore_ascii_case(name)
                && match &token_agent {
                    Some(agent) => agent.queues(site.agents.get(&agent.id)).any(|served| served == *queue),
                    None => reader.scope.has_queue(queue),
                }
        });
        Ok(found.max_by_key(|queue| queue.as_str() == name).cloned())
    }

    /// Finds a member of the queue in the `Queue` header, and returns it with the queue name. Without the header, any
    /// queue matches.
    fn find_member(&self, interface: &str, request: &Request) -> Outcome<Option<(Arc<Agent>, Option<String>)>> {
        let Some(agent) = self.find_agent(interface, request)? else {
            return Ok(None);
        };
        let Some(name) = request.get("Queue") else {
            let is_member = memberships(&agent).next().is_some();
            return Ok(is_member.then_some((agent, None)));
        };
        let queue = self.find_queue(name)?.filter(|queue| Member::new(&agent, queue).is_some());
        Ok(queue.map(|queue| (agent, Some(queue.to_string()))))
    }

    /// Finds the agent for an AMI interface. If several agents share a phone, prefers the one who is signed in, then
    /// the one matching `MemberName`.
    fn find_agent(&self, interface: &str, request: &Request) -> Outcome<Option<Arc<Agent>>> {
        let mut agents = self.session.agents();
        let is_labelled = |agent: &Agent| {
            agent.memberships.values().any(|member| member.labels.interface.as_deref() == Some(interface))
        };
        // The interface label given in QueueAdd is free text, so it is used only if no agent's extension or ID matches.
        match agents.iter().any(|agent| matches_interface(agent, interface)) {
            true => agents.retain(|agent| matches_interface(agent, interface)),
            false => agents.retain(|agent| is_labelled(agent)),
        }
        if agents.len() < 2 {
            return Ok(agents.pop());
        }
        let is_named = |agent: &Agent| {
            request.get("MemberName").is_some_and(|name| name == agent.name || name == agent.id.as_str())
        };
        let found = agents.iter().find(|agent| agent.signed_in).or_else(|| agents.iter().find(|agent| is_named(agent)));
        found
            .cloned()
            .map(Some)
            .ok_or_else(|| Failure(format!("Several agents share {interface}: use the interface Agent/ID")))
    }
}
