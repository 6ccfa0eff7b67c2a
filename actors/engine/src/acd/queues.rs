//! Updates which agents may serve a waiting caller as time passes: the wait for adjunct routing, skill relaxation, and
//! the reservation for a preferred agent.

use strowger_model::call::QueueEntry;
use strowger_model::command::Rejection;
use strowger_model::deadline::Deadline;
use strowger_model::ids::{AgentId, CallId, QueueName, TenantId, TenantKey};
use strowger_model::operations::event::Value;

use crate::Engine;

impl Engine {
    pub(crate) fn queue_entry_mut(&mut self, call: CallId) -> Option<&mut QueueEntry> {
        self.state.calls.get_mut(&call)?.queue_entry.as_mut()
    }

    /// Drops the reservation for a preferred agent who is no longer eligible: a relaxation step or a site change may
    /// require other skills.
    pub(crate) fn drop_ineligible_preference(&mut self, call: CallId) {
        let Some(row) = self.state.calls.get(&call) else {
            return;
        };
        let Some(queue_entry) = row.queue_entry.as_ref().filter(|queue_entry| queue_entry.reserved_until.is_some())
        else {
            return;
        };
        let queue = (row.tenant.clone(), queue_entry.queue.clone());
        let pool = self.pool_at(&queue, queue_entry.step);
        let is_eligible =
            queue_entry.preferred.as_ref().is_some_and(|agent| pool.is_some_and(|pool| pool.working.contains(agent)));
        if is_eligible {
            return;
        }
        if let Some(queue_entry) = self.queue_entry_mut(call) {
            queue_entry.reserved_until = None;
        }
    }

    /// Applies the skill relaxation steps that the wait has reached, and schedules the next one.
    pub(crate) fn advance_skill_relaxation(&mut self, call: CallId) {
        let now = self.state.meta.now;
        let Some(row) = self.state.calls.get(&call).filter(|row| row.is_waiting()) else {
            return;
        };
        let Some(queue_entry) = &row.queue_entry else { return };
        let Some(spec) = self.queue_spec(&(row.tenant.clone(), queue_entry.queue.clone())) else {
            return;
        };
        let step = spec.step_at(now.since(queue_entry.since));
        let next = spec.relax.get(step).map(|step| queue_entry.since.plus(step.after_ms));
        let rule = spec.skills_at(step).to_string();
        let changed = step != queue_entry.step;
        if let Some(due) = next {
            self.state.set_deadline(due, Deadline::Call(call));
        }
        if !changed {
            return;
        }
        if let Some(queue_entry) = self.queue_entry_mut(call) {
            queue_entry.step = step;
        }
        self.drop_ineligible_preference(call);
        let step = u64::try_from(step).unwrap_or(u64::MAX);
        let fields = [("step", Value::from(step)), ("skills", rule.into())];
        self.event("call.relaxed", call, fields);
    }

    /// Adjunct routing: holds a caller who has just entered `queue`, if it has a route wait, so that an application
    /// can select another destination.
    pub(crate) fn start_route_wait(&mut self, call: CallId, queue: &TenantKey<QueueName>) {
        let wait_ms = self.queue_spec(queue).map_or(0, |spec| spec.route_wait_ms);
        if wait_ms == 0 {
            return;
        }
        let until = self.state.meta.now.plus(wait_ms);
        if let Some(queue_entry) = self.queue_entry_mut(call) {
            queue_entry.route_until = Some(until);
        }
        self.state.set_deadline(until, Deadline::Call(call));
    }

    /// Releases a queued call to the queue's agents, optionally with an order of preference.
    pub(crate) fn end_route_wait(
        &mut self,
        tenant: &TenantId,
        call: CallId,
        ranked: Option<Vec<AgentId>>,
    ) -> Result<(), Rejection> {
        self.check_waiting(tenant, call)?;
        if let Some(queue_entry) = self.queue_entry_mut(call) {
            queue_entry.route_until = None;
            if let Some(ranked) = ranked {
                queue_entry.ranked_agents = ranked;
            }
        }
        Ok(())
    }
}
