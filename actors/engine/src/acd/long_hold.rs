//! Handles queue calls that an agent keeps on hold for too long. Supervisors are notified after a threshold and, if
//! configured, the caller returns to the queue ahead of all later arrivals.
//!
//! Invariants: the caller is not taken from an agent who is on another call, because that may be a consultation. Only a
//! hold by the agent counts, not one by the caller.

use strowger_model::call::CallRow;
use strowger_model::deadline::Deadline;
use strowger_model::ids::CallId;
use strowger_model::time::TimeMs;

use crate::Engine;

impl Engine {
    /// When a held caller is due to return to the queue.
    pub(crate) fn hold_deadline(&self, call: &CallRow) -> Option<TimeMs> {
        let since = call.agent_hold()?.since;
        let return_ms = self.queue_spec_of_call(call)?.hold_return_ms;
        (return_ms > 0).then(|| since.plus(return_ms))
    }

    pub(crate) fn arm_hold_timeout(&mut self, id: CallId) {
        let call = self.state.calls.get(&id);
        if let Some(until) = call.and_then(|call| self.hold_deadline(call)) {
            self.state.set_deadline(until, Deadline::Call(id));
        }
    }
}
