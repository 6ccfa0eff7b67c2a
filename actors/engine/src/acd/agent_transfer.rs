//! Assigns a queue or campaign call to an agent who receives it from a colleague: by blind or attended transfer, after
//! a conference, or from a parking slot. Below feature level 3, only members of the call's queue qualify.
//!
//! The caller left the queue when first answered and does not re-enter it. The receiving agent still handles the call
//! like any other from that queue: the answer and talk time count for that agent, and wrap-up follows.

use strowger_model::acd::agent::AgentActivity;
use strowger_model::call::LegRole;
use strowger_model::ids::{AgentId, CallId, LegId, QueueName, TenantKey};

use crate::Engine;

impl Engine {
    /// Called when the caller is connected to `far_leg`. If that is a signed-in agent, the call is assigned to them.
    pub(crate) fn assign_transferred_call(&mut self, id: CallId, far_leg: LegId) {
        let Some((key, queue)) = self.receiving_agent(id, far_leg) else {
            return;
        };
        let activity = self.state.agents.get(&key).map(|agent| &agent.activity);
        if !matches!(activity, Some(AgentActivity::Idle | AgentActivity::WrapUp(_)))
            || self.has_level(3) && self.has_other_campaign_call(&key, id)
        {
            self.add_receiver(id, far_leg);
            return;
        }
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        call.agent = Some(key.1.clone());
        let connected_at = call.answered_at.unwrap_or(self.state.meta.now);
        let Some(leg) = call.leg_mut(far_leg) else {
            return;
        };
        let previous_role = std::mem::replace(&mut leg.role, LegRole::Agent(key.1.clone()));
        self.free_leg_extension(id, &previous_role);
        self.count_agent_time(&key);
        if let Some(agent) = self.state.agents.get_mut(&key) {
            agent.activity = AgentActivity::Talking(id);
            agent.serving = queue;
            // If the caller has returned to the same agent, discard the earlier wrap-up. The agent is asked for the
            // outcome when this conversation ends.
            agent.desktop.last.take_if(|last| last.call == id);
        }
        self.record_missing_outcome(&key);
        // If the agent was in the conference, the answer is already counted.
        let receiver = self.remove_receiver(id, far_leg, connected_at);
        if receiver.is_none_or(|receiver| receiver.agent != key.1) {
            self.count_received(id, &key);
        }
    }

    /// The agent who receives the caller on this leg, and the queue that the caller came from.
    fn receiving_agent(&self, id: CallId, far_leg: LegId) -> Option<(TenantKey<AgentId>, Option<QueueName>)> {
        let call = self.state.calls.get(&id)?;
        let has_queue_or_agent = call.queue_entry.is_some() || call.agent.is_some();
        // In a conference, the customer may have left while colleagues keep talking.
        if has_queue_or_agent || !call.is_acd_customer(call.caller()?) {
            return None;
        }
        let queue = call.transferred_from_queue();
        let leg = call.leg(far_leg).filter(|leg| leg.is_live())?;
        if !matches!(leg.role, LegRole::Extension(_)) {
            return None;
        }
        let key = (call.tenant.clone(), self.agent_of_leg(call, leg)?);
        let spec = self.agent_spec(&key)?;
        let is_member = self.state.agents.get(&key)?.queues(Some(spec)).any(|member_queue| Some(member_queue) == queue);
        (is_member || self.has_level(3)).then(|| (key, queue.cloned()))
    }
}
