//! Strangers in queues from whom nothing has come get only what the other callers leave over.

use strowger_model::acd::agent::AgentActivity;
use strowger_model::acd::dispatch::AgentSearch;
use strowger_model::call::{CallRow, Cause, Disposition, QueueEntry};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{AgentId, CallId, QueueName, TenantKey};
use strowger_model::limits;
use strowger_model::time::TimeMs;

use crate::Engine;

impl Engine {
    /// The rule for silent strangers. In each queue, one of them at a time may have an agent: the one who has
    /// waited longest, after [`limits::SILENT_LOOK_MS`], and an agent whom no other caller could have. The others
    /// wait. After [`limits::UNHEARD_MS`] their calls end, but not that of the next one while an agent is free.
    ///
    /// This runs when all other callers have been served, so an agent who is free then is left over. True if
    /// anything has changed.
    pub(crate) fn assign_silent_guests(&mut self) -> bool {
        let mut has_changed = false;
        for id in std::mem::take(&mut self.state.batch.silent) {
            has_changed |= self.look_at_silent(id);
        }
        has_changed
    }

    fn look_at_silent(&mut self, id: CallId) -> bool {
        let now = self.state.meta.now;
        let call = self.state.calls.get(&id).filter(|call| call.is_waiting());
        let Some(call) = call.filter(|call| call.silent_guest_leg().is_some()) else {
            return false;
        };
        let Some(visit) = &call.visit else {
            return false;
        };
        let waited_ms = now.since(visit.entered_at);
        if waited_ms < limits::SILENT_LOOK_MS {
            return false;
        }
        let queue = (call.tenant.clone(), visit.queue.clone());
        let is_rung = !visit.offers.is_empty();
        let left_over = self.left_over_for(call, visit, &queue);
        if !is_rung && left_over.is_none() && waited_ms >= limits::UNHEARD_MS {
            self.clear_call(id, (Disposition::Abandoned, Cause::UNHEARD));
            return true;
        }
        // All are looked at together, so that many of them cost no more entries of the log than one.
        let pause_ms = limits::SILENT_LOOK_MS;
        let next = TimeMs(now.0 - now.0 % pause_ms + pause_ms);
        self.state.set_deadline(next, Deadline::Call(id));
        let free = left_over.filter(|_| !self.serves_silent(&queue));
        let Some((search, agents)) = free else {
            return false;
        };
        self.offer_call(id, &search, &agents);
        true
    }

    /// The free agents for a silent stranger who is the next one in a queue.
    fn left_over_for(
        &self,
        call: &CallRow,
        visit: &QueueEntry,
        queue: &TenantKey<QueueName>,
    ) -> Option<(AgentSearch, Vec<AgentId>)> {
        let silent = self.waiting_calls(queue).filter(|call| call.silent_guest_leg().is_some());
        let mut unrung = silent.filter(|call| {
            let visit = call.visit.as_ref();
            visit.is_some_and(|visit| visit.offers.is_empty())
        });
        unrung.next().filter(|next| next.id == call.id)?;
        let search = AgentSearch::Pool(self.state.dispatch.pool_of(queue, visit.step)?);
        let agents = self.select_agents(&search, call.id);
        (!agents.is_empty()).then_some((search, agents))
    }

    /// True while a silent stranger of a queue rings at an agent or talks with one.
    fn serves_silent(&self, queue: &TenantKey<QueueName>) -> bool {
        self.state.agents.values().any(|agent| {
            let (AgentActivity::Offered(call) | AgentActivity::Talking(call)) = &agent.activity else {
                return false;
            };
            let call = self.state.calls.get(call).filter(|call| call.tenant == queue.0);
            let silent = call.filter(|call| call.silent_guest_leg().is_some());
            let visit = silent.and_then(|call| call.visit.as_ref());
            visit.is_some_and(|visit| visit.queue == queue.1)
        })
    }
}
