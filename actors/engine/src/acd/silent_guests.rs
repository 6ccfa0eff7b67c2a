//! Queued guests who have sent no media are offered only to agents that no other caller needs.

use strowger_model::acd::agent::AgentActivity;
use strowger_model::acd::dispatch::AgentSearch;
use strowger_model::call::{CallRow, Cause, Disposition, QueueEntry};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{AgentId, CallId, QueueName, TenantKey};
use strowger_model::limits;
use strowger_model::time::TimeMs;

use crate::Engine;

impl Engine {
    /// Routes silent guests. A guest is offered only after waiting [`limits::SILENT_GUEST_POLL_MS`], and only to an
    /// agent that no other caller can use. Each queue serves one silent guest at a time, the longest waiting first.
    /// After [`limits::GUEST_MEDIA_TIMEOUT_MS`] a silent guest's call is cleared, unless it is being offered, or is
    /// next in line and an agent is free.
    ///
    /// This runs after all other callers have been assigned, so any agent still free is spare. Returns whether anything
    /// changed.
    pub(crate) fn assign_silent_guests(&mut self) -> bool {
        let mut has_changed = false;
        for id in std::mem::take(&mut self.state.batch.silent_guest_checks) {
            has_changed |= self.poll_silent_guest(id);
        }
        has_changed
    }

    fn poll_silent_guest(&mut self, id: CallId) -> bool {
        let now = self.state.meta.now;
        let call = self.state.calls.get(&id).filter(|call| call.is_waiting());
        let Some(call) = call.filter(|call| call.silent_guest_leg().is_some()) else {
            return false;
        };
        let Some(queue_entry) = &call.queue_entry else {
            return false;
        };
        let waited_ms = now.since(queue_entry.entered_at);
        if waited_ms < limits::SILENT_GUEST_POLL_MS {
            return false;
        }
        let queue = (call.tenant.clone(), queue_entry.queue.clone());
        let is_offered = !queue_entry.offers.is_empty();
        let spare = self.spare_agents_for(call, queue_entry, &queue);
        if !is_offered && spare.is_none() && waited_ms >= limits::GUEST_MEDIA_TIMEOUT_MS {
            self.clear_call(id, (Disposition::Abandoned, Cause::GUEST_TIMEOUT));
            return true;
        }
        // Align the polls to a common grid, so that one log entry handles all silent guests.
        let interval_ms = limits::SILENT_GUEST_POLL_MS;
        let next = TimeMs(now.0 - now.0 % interval_ms + interval_ms);
        self.state.set_deadline(next, Deadline::Call(id));
        let free = spare.filter(|_| !self.is_serving_silent_guest(&queue));
        let Some((search, agents)) = free else {
            return false;
        };
        self.offer_call(id, &search, &agents);
        true
    }

    /// The spare agents for a silent guest, if that guest is next in line.
    fn spare_agents_for(
        &self,
        call: &CallRow,
        queue_entry: &QueueEntry,
        queue: &TenantKey<QueueName>,
    ) -> Option<(AgentSearch, Vec<AgentId>)> {
        let silent = self.waiting_calls(queue).filter(|call| call.silent_guest_leg().is_some());
        let mut unoffered = silent.filter(|call| {
            let queue_entry = call.queue_entry.as_ref();
            queue_entry.is_some_and(|queue_entry| queue_entry.offers.is_empty())
        });
        unoffered.next().filter(|next| next.id == call.id)?;
        let search = AgentSearch::Pool(self.state.dispatch.pool_of(queue, queue_entry.step)?);
        let agents = self.select_agents(&search, call.id);
        (!agents.is_empty()).then_some((search, agents))
    }

    /// Whether a silent guest from this queue is being offered to or connected with an agent.
    fn is_serving_silent_guest(&self, queue: &TenantKey<QueueName>) -> bool {
        self.state.agents.values().any(|agent| {
            let (AgentActivity::Offered(call) | AgentActivity::Talking(call)) = &agent.activity else {
                return false;
            };
            let call = self.state.calls.get(call).filter(|call| call.tenant == queue.0);
            let silent = call.filter(|call| call.silent_guest_leg().is_some());
            let queue_entry = silent.and_then(|call| call.queue_entry.as_ref());
            queue_entry.is_some_and(|queue_entry| queue_entry.queue == queue.1)
        })
    }
}
