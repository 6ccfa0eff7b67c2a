//! Updates of an agent's per-queue state, with their events.

use strowger_model::acd::membership::QueueMembership;
use strowger_model::ids::{AgentId, QueueName, TenantKey};
use strowger_model::operations::event::Value;

use crate::Engine;

impl Engine {
    pub(crate) fn update_membership(
        &mut self,
        key: &TenantKey<AgentId>,
        queue: &QueueName,
        update: impl FnOnce(&mut QueueMembership),
    ) {
        let Some(agent) = self.state.agents.get_mut(key) else {
            return;
        };
        let member = agent.memberships.entry(queue.clone()).or_default();
        update(member);
        let fields = [
            ("queue", Value::from(queue.as_str())),
            ("state", member.state_name().into()),
            ("reason", Value::from(member.paused.clone())),
            ("penalty", u64::from(member.penalty).into()),
        ];
        self.event("agent.membership", &key.1, fields);
    }

    /// Updates the matching memberships; writes nothing if there are none.
    pub(crate) fn update_memberships(
        &mut self,
        key: &TenantKey<AgentId>,
        matches: fn(&QueueMembership) -> bool,
        update: fn(&mut QueueMembership),
    ) {
        let members = self.state.agents.get(key).into_iter().flat_map(|agent| &agent.memberships);
        let queues: Vec<QueueName> =
            members.filter(|(_, member)| matches(member)).map(|(queue, _)| queue.clone()).collect();
        for queue in &queues {
            self.update_membership(key, queue, update);
        }
    }

    pub(crate) fn clear_queue_pauses(&mut self, key: &TenantKey<AgentId>) {
        self.update_memberships(key, |member| member.paused.is_some(), |member| member.paused = None);
    }

    /// Ends the agent's global Not ready state together with all per-queue pauses. Does nothing if the agent is paused
    /// only in individual queues.
    pub(crate) fn end_not_ready(&mut self, key: &TenantKey<AgentId>) {
        if self.state.agents.get_mut(key).and_then(|agent| agent.paused.take()).is_some() {
            self.clear_queue_pauses(key);
        }
    }

    pub(crate) fn count_member_call(&mut self, key: &TenantKey<AgentId>, queue: &QueueName) {
        if self.has_level(3)
            && let Some(agent) = self.state.agents.get_mut(key).filter(|agent| agent.signed_in)
        {
            agent.memberships.entry(queue.clone()).or_default().calls += 1;
        }
    }

    /// Drops the state in queues that agents no longer serve, after a site change.
    pub(crate) fn prune_memberships(&mut self) {
        let mut stale = Vec::new();
        for (key, agent) in &self.state.agents {
            let spec = self.agent_spec(key);
            for queue in agent.memberships.keys() {
                if !agent.queues(spec).any(|served| served == queue) {
                    stale.push((key.clone(), queue.clone()));
                }
            }
        }
        for (key, queue) in stale {
            if let Some(agent) = self.state.agents.get_mut(&key) {
                agent.memberships.remove(&queue);
            }
        }
    }
}
