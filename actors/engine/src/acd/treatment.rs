//! The whisper announcement for an agent, and the cancellation of a caller's offers.

use strowger_model::ids::{AgentId, BlobId, CallId, QueueName, TenantKey};

use crate::Engine;

impl Engine {
    /// The announcement that agents hear before they hear a caller of the queue.
    pub(crate) fn whisper_announcement(&self, queue: &TenantKey<QueueName>) -> Option<BlobId> {
        self.queue_spec(queue)?.agent_announcement
    }

    pub(crate) fn queue_and_position(&self, id: CallId) -> Option<(TenantKey<QueueName>, u64)> {
        let call = self.state.calls.get(&id)?;
        let place = self.queue_position(call)?;
        let queue = call.visit.as_ref()?.queue.clone();
        Some(((call.tenant.clone(), queue), place))
    }

    pub(crate) fn cancel_offers(&mut self, id: CallId) {
        let visit = self.state.calls.visit(id);
        let offers = visit.into_iter().flat_map(|visit| &visit.offers);
        let offered: Vec<AgentId> = offers.map(|offer| offer.agent.clone()).collect();
        for agent in &offered {
            self.end_offer(id, agent);
        }
    }
}
