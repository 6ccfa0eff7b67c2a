//! ACD methods of call rows.

use crate::call::{CallRow, Cause, LegRole, LegRow};
use crate::ids::{AgentId, LegId, QueueName};
use crate::time::TimeMs;

impl CallRow {
    /// The queue whose agent last transferred the caller.
    pub fn transferred_from_queue(&self) -> Option<&QueueName> {
        self.transferred_periods().rev().find_map(|period| period.queue.as_ref())
    }
}

/// An agent has a queue caller on hold.
pub struct AgentHold<'c> {
    pub leg: LegId,
    pub agent: &'c AgentId,
    pub since: TimeMs,
}

impl CallRow {
    pub fn agent_hold(&self) -> Option<AgentHold<'_>> {
        let since = self.held_since.filter(|_| self.whisper_leg().is_none())?;
        let mut held = self.connected_legs().filter(|leg| leg.held);
        held.find_map(|leg| match &leg.role {
            LegRole::Agent(agent) => Some(AgentHold { leg: leg.id, agent, since }),
            LegRole::Caller | LegRole::Extension(_) | LegRole::Trunk(..) | LegRole::Supervisor(_) => None,
        })
    }
}

impl Cause {
    /// The extension has reached its limit of queued calls (Q.850: service or option not available).
    pub const QUEUED_CALL_LIMIT: Self = Self::new(403, 63);
}

impl CallRow {
    /// True for the customer's leg in a queue or campaign call.
    pub fn is_acd_customer(&self, leg: &LegRow) -> bool {
        let is_acd = self.task.is_some() || self.attribution().queue().is_some();
        is_acd && (self.is_queue_caller(leg) || matches!(leg.role, LegRole::Trunk(..)))
    }
}
