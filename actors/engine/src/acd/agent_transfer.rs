//! Agents who take a queue or campaign call over from a colleague: by blind or attended transfer, after a conference,
//! or from a parking slot. Below feature level 3, only members of the call's queue do.
//!
//! The caller has left the queue with the first answer, and does not come to it again. But the agent serves
//! the caller like any other of that queue: the talk and the answer count for the agent, and wrap-up follows.

use strowger_model::acd::agent::AgentActivity;
use strowger_model::call::LegRole;
use strowger_model::ids::{AgentId, CallId, LegId, QueueName, TenantKey};

use crate::Engine;

impl Engine {
    /// The caller talks with the party at this leg. If that is a signed-in agent, the agent serves the caller from
    /// now on.
    pub(crate) fn assign_transferred_call(&mut self, id: CallId, far: LegId) {
        let Some((key, queue)) = self.takes_over(id, far) else {
            return;
        };
        let activity = self.state.agents.get(&key).map(|agent| &agent.activity);
        if !matches!(activity, Some(AgentActivity::Idle | AgentActivity::WrapUp(_)))
            || self.has_level(3) && self.has_other_campaign_call(&key, id)
        {
            self.add_receiver(id, far);
            return;
        }
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        call.agent = Some(key.1.clone());
        let talks_since = call.answered_at.unwrap_or(self.state.meta.now);
        let Some(leg) = call.leg_mut(far) else {
            return;
        };
        let before = std::mem::replace(&mut leg.role, LegRole::Agent(key.1.clone()));
        self.vacate_leg(id, &before);
        self.count_agent_time(&key);
        if let Some(agent) = self.state.agents.get_mut(&key) {
            agent.activity = AgentActivity::Talking(id);
            agent.serving = queue;
            // The agent has the own caller back, and is asked for the outcome when that talk is over.
            agent.workplace.last.take_if(|last| last.call == id);
        }
        self.record_missing_outcome(&key);
        // The answer of an agent who was in the conference is counted already.
        let receiver = self.remove_receiver(id, far, talks_since);
        if receiver.is_none_or(|receiver| receiver.agent != key.1) {
            self.count_received(id, &key);
        }
    }

    /// The agent who receives the caller at this leg, and the queue from which the caller came.
    fn takes_over(&self, id: CallId, far: LegId) -> Option<(TenantKey<AgentId>, Option<QueueName>)> {
        let call = self.state.calls.get(&id)?;
        let is_served = call.visit.is_some() || call.agent.is_some();
        // Of several, the caller may have left, and colleagues talk on.
        if is_served || !call.is_acd_customer(call.caller()?) {
            return None;
        }
        let queue = call.transferred_from_queue();
        let leg = call.leg(far).filter(|leg| leg.is_live())?;
        if !matches!(leg.role, LegRole::Extension(_)) {
            return None;
        }
        let key = (call.tenant.clone(), self.agent_of_leg(call, leg)?);
        let spec = self.agent_spec(&key)?;
        let is_member = self.state.agents.get(&key)?.queues(Some(spec)).any(|own| Some(own) == queue);
        (is_member || self.has_level(3)).then(|| (key, queue.cloned()))
    }
}
