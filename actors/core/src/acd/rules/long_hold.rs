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
pub(crate) struct Holding<'c> {
    pub(crate) leg: LegId,
    pub(crate) agent: &'c AgentId,
    since: TimeMs,
}

impl CallRow {
    pub(crate) fn holding(&self) -> Option<Holding<'_>> {
        let since = self.held_since.filter(|_| self.introducing().is_none())?;
        let mut held = self.talking().filter(|leg| leg.held);
        held.find_map(|leg| match &leg.role {
            LegRole::Agent(agent) => Some(Holding {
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
    pub fn held_too_long<'c>(
        &self,
        call: &'c CallRow,
        now: TimeMs,
    ) -> Option<(&'c AgentId, TimeMs)> {
        let held = call.holding()?;
        let max_ms = self.rules_of_queue(call)?.hold_max_ms;
        let max_ms = max_ms.unwrap_or(limits::HOLD_MAX_MS);
        let is_late = max_ms > 0 && now.since(held.since) >= max_ms;
        is_late.then_some((held.agent, held.since))
    }

    /// When a caller on hold goes back to the queue.
    pub(crate) fn held_until(&self, call: &CallRow) -> Option<TimeMs> {
        let since = call.holding()?.since;
        let return_ms = self.rules_of_queue(call)?.hold_return_ms;
        (return_ms > 0).then(|| since.plus(return_ms))
    }

    /// A party has begun or ended a hold.
    pub(crate) fn limit_hold(&mut self, id: CallId) {
        let call = self.calls.get(&id);
        if let Some(until) = call.and_then(|call| self.held_until(call)) {
            self.at(until, Deadline::Call(id));
        }
    }
}
