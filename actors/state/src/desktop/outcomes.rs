//! Whether an agent may end wrap-up.

use strowger_model::acd::agent::AgentRow;
use strowger_model::call::CallRow;
use strowger_model::command::Rejection;
use strowger_model::ids::{AgentId, CallId, QueueName, TenantKey};
use strowger_model::outbound::task::CallTask;
use strowger_model::security::access::Role;

use crate::State;

impl State {
    /// The campaign task that an agent handles on this call: either the agent dialled it, or received it by a transfer
    /// that did not go through a queue.
    pub fn task_handled_by<'c>(
        &self,
        call: &'c CallRow,
        agent: &AgentId,
        queue: Option<&QueueName>,
    ) -> Option<&'c CallTask> {
        let has_received = || self.has_level(3) && queue.is_none() && call.attribution().has_agent(agent.as_str());
        call.task.as_ref().filter(|task| task.agent == *agent || has_received())
    }

    pub fn check_can_end_wrap_up(&self, key: &TenantKey<AgentId>) -> Result<(), Rejection> {
        let needs_outcome = self.agents.get(key).is_some_and(|agent| agent.awaits_outcome());
        let is_supervisor = matches!(self.batch.role, Some(Role::Supervisor | Role::Admin));
        if needs_outcome && !is_supervisor {
            let message = "the last call has no outcome yet: choose one first";
            return Err(Rejection::Conflict(message.to_owned()));
        }
        self.check_required_fields(key)
    }

    pub fn check_required_fields(&self, key: &TenantKey<AgentId>) -> Result<(), Rejection> {
        let missing = self.agents.get(key).map(AgentRow::missing_fields).unwrap_or_default();
        if missing.is_empty() || matches!(self.batch.role, Some(Role::Supervisor | Role::Admin)) {
            return Ok(());
        }
        Err(Rejection::FieldsMissing(missing.join(", ")))
    }

    /// True if this is the agent's live call, last answered call or last unanswered outbound call.
    pub fn is_agents_call(&self, key: &TenantKey<AgentId>, id: CallId) -> bool {
        let Some(agent) = self.agents.get(key) else {
            return false;
        };
        let last = agent.desktop.last.as_ref();
        let unanswered = agent.desktop.unanswered.as_ref();
        let call = self.calls.get(&id).filter(|call| call.tenant == key.0);
        last.is_some_and(|last| last.call == id)
            || unanswered.is_some_and(|unanswered| unanswered.call == id)
            || call.is_some_and(|call| {
                let mut legs = call.legs.iter().filter(|leg| leg.is_live());
                legs.any(|leg| self.is_agent_leg(call, leg, agent))
            })
    }
}
