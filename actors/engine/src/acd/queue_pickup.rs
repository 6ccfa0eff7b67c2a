//! Pickup of a queued call that is being offered to an agent. The queue counts it as answered, and no missed offer is
//! recorded.

use strowger_model::acd::agent::AgentActivity;
use strowger_model::call::{CallRow, Disposition, LegRole};
use strowger_model::ids::{CallId, Extension, LegId, TenantKey};

use crate::Engine;

impl Engine {
    /// Whether extension `by` may pick up this waiting call. It may not if the extension, or the agent signed in there,
    /// serves only other clients.
    pub(crate) fn may_pick_up_queued(&self, call: &CallRow, by: &Extension) -> bool {
        let site = self.site(&call.tenant).filter(|_| self.has_level(3) && call.is_waiting());
        let Some((site, queue_entry)) = site.zip(call.queue_entry.as_ref()) else {
            return false;
        };
        let client = site.client_of_queue(&queue_entry.queue);
        let agent = self.agent_at(&(call.tenant.clone(), by.clone())).and_then(|key| self.state.agents.get(&key));
        let queues = agent.into_iter().flat_map(|agent| agent.queues(site.agents.get(&agent.id)));
        let mut served = queues.map(|queue| site.client_of_queue(queue)).peekable();
        match site.extensions.get(by).and_then(|spec| spec.client.as_ref()) {
            Some(assigned) => client == Some(assigned),
            None => served.peek().is_none() || served.any(|assigned| assigned.is_none() || assigned == client),
        }
    }

    /// Connects a waiting caller to the leg that picks up. If an agent is signed in at that extension, they become the
    /// call's agent, or a secondary agent (see `secondary_agents`) if they are busy with another call.
    pub(crate) fn pick_up_queued(
        &mut self,
        picker: (CallId, LegId),
        id: CallId,
        station: &TenantKey<Extension>,
    ) -> Option<()> {
        let agent = self.signed_in_at(station).map(|agent| (station.0.clone(), agent));
        let agent = agent.filter(|key| {
            let is_free = self.state.agents.get(key).is_some_and(|row| match row.activity {
                AgentActivity::Idle | AgentActivity::WrapUp(_) => true,
                AgentActivity::Offered(call) => call == id,
                AgentActivity::Talking(_) => false,
            });
            is_free && !self.has_other_campaign_call(key, id)
        });
        let role = match &agent {
            Some(key) => LegRole::Agent(key.1.clone()),
            None => LegRole::Extension(station.1.clone()),
        };
        let leg = self.move_leg(picker, id, role)?.id;
        let queue_entry = self.queue_entry_mut(id)?;
        queue_entry.offers.clear();
        queue_entry.skipped_agents.clear();
        let queue = queue_entry.queue.clone();
        if let Some(key) = agent {
            self.count_agent_time(&key);
            let row = self.state.agents.get_mut(&key)?;
            (row.activity, row.serving) = (AgentActivity::Talking(id), Some(queue));
            row.desktop.last.take_if(|last| last.call == id);
            self.record_missing_outcome(&key);
            self.state.calls.get_mut(&id)?.agent = Some(key.1);
            self.commit_queue_answer(id);
        } else {
            self.count_wait_estimate_error(id);
            self.dequeue_call(id, Disposition::Answered);
        }
        self.supersede_callback(id);
        self.emit_party_event("call.answered", id, leg);
        self.bridge(id, leg);
        self.add_receiver(id, leg);
        Some(())
    }
}
