//! An agent holds a caller of a queue, and perhaps forgets the caller. After a while supervisors are
//! told. If the site says so, the caller goes back to the queue, before all who came later.
//!
//! Invariants: an agent who is in another call may ask somebody there, and keeps the caller; only the
//! agent's hold counts, not that of the caller.

use crate::call::{CallRow, LegRole};
use crate::ids::{AgentId, CallId, LegId};
use crate::limits;
use crate::site::QueueSpec;
use crate::state::{Deadline, State};
use crate::time::TimeMs;

/// An agent holds the caller of a queue.
pub(crate) struct AgentHold<'c> {
    pub(crate) leg: LegId,
    pub(crate) agent: &'c AgentId,
    since: TimeMs,
}

impl CallRow {
    pub(crate) fn agent_hold(&self) -> Option<AgentHold<'_>> {
        let since = self.held_since.filter(|_| self.whisper_leg().is_none())?;
        let mut held = self.connected_legs().filter(|leg| leg.held);
        held.find_map(|leg| match &leg.role {
            LegRole::Agent(agent) => Some(AgentHold {
                leg: leg.id,
                agent,
                since,
            }),
            LegRole::Caller
            | LegRole::Extension(_)
            | LegRole::Trunk(..)
            | LegRole::Supervisor(_) => None,
        })
    }
}

impl State {
    /// The rules of the queue from which the caller came.
    fn rules_of_queue(&self, call: &CallRow) -> Option<&QueueSpec> {
        let visit = call.visit.as_ref()?;
        self.queue_spec(&(call.tenant.clone(), visit.queue.clone()))
    }

    /// The agent who holds the caller of a queue for longer than the queue allows, and since when.
    pub fn overdue_hold<'c>(
        &self,
        call: &'c CallRow,
        now: TimeMs,
    ) -> Option<(&'c AgentId, TimeMs)> {
        let held = call.agent_hold()?;
        let max_ms = self.rules_of_queue(call)?.hold_max_ms;
        let max_ms = max_ms.unwrap_or(limits::HOLD_MAX_MS);
        let is_late = max_ms > 0 && now.since(held.since) >= max_ms;
        is_late.then_some((held.agent, held.since))
    }

    /// When a caller on hold goes back to the queue.
    pub(crate) fn hold_deadline(&self, call: &CallRow) -> Option<TimeMs> {
        let since = call.agent_hold()?.since;
        let return_ms = self.rules_of_queue(call)?.hold_return_ms;
        (return_ms > 0).then(|| since.plus(return_ms))
    }

    /// A party has begun or ended a hold.
    pub(crate) fn arm_hold_timeout(&mut self, id: CallId) {
        let call = self.calls.get(&id);
        if let Some(until) = call.and_then(|call| self.hold_deadline(call)) {
            self.set_deadline(until, Deadline::Call(id));
        }
    }
}
