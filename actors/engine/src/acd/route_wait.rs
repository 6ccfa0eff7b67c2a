//! Adjunct routing: a queue holds each new caller briefly, so that an application can select another destination.

use strowger_model::command::Rejection;
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, QueueName, TenantId, TenantKey};

use crate::Engine;

impl Engine {
    /// Holds a caller who has just entered `queue`, if it has a route wait.
    pub(crate) fn start_route_wait(&mut self, call: CallId, queue: &TenantKey<QueueName>) {
        let wait_ms = self.queue_spec(queue).map_or(0, |spec| spec.route_wait_ms);
        if wait_ms == 0 {
            return;
        }
        let until = self.state.meta.now.plus(wait_ms);
        if let Some(visit) = self.queue_entry_mut(call) {
            visit.route_until = Some(until);
        }
        self.state.set_deadline(until, Deadline::Call(call));
    }

    /// Releases a queued call to the queue's agents.
    pub(crate) fn end_route_wait(
        &mut self,
        tenant: &TenantId,
        call: CallId,
    ) -> Result<(), Rejection> {
        self.check_waits(tenant, call)?;
        if let Some(visit) = self.queue_entry_mut(call) {
            visit.route_until = None;
        }
        Ok(())
    }
}
