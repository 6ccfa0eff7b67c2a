//! An agent holds a caller of a queue, and perhaps forgets the caller. After a while supervisors are
//! told. If the site says so, the caller goes back to the queue, before all who came later.
//!
//! Invariants: an agent who is in another call may ask somebody there, and keeps the caller; only the
//! agent's hold counts, not that of the caller.

use strowger_model::call::CallRow;
use strowger_model::deadline::Deadline;
use strowger_model::ids::CallId;
use strowger_model::time::TimeMs;

use crate::Engine;

impl Engine {
    /// When a caller on hold goes back to the queue.
    pub(crate) fn hold_deadline(&self, call: &CallRow) -> Option<TimeMs> {
        let since = call.agent_hold()?.since;
        let return_ms = self.rules_of_queue(call)?.hold_return_ms;
        (return_ms > 0).then(|| since.plus(return_ms))
    }

    pub(crate) fn arm_hold_timeout(&mut self, id: CallId) {
        let call = self.state.calls.get(&id);
        if let Some(until) = call.and_then(|call| self.hold_deadline(call)) {
            self.state.set_deadline(until, Deadline::Call(id));
        }
    }
}
