//! The call state and final disposition of a call that is being cleared.

use crate::call::stages::StageView;
use crate::call::{CallRow, Cause, Disposition};
use crate::call_state::CallState;

/// The call is over; its legs are being ended.
pub struct Clearing;

impl StageView for Clearing {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Clearing
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        false
    }

    fn missing_party(&self, _call: &CallRow) -> Option<&'static str> {
        None
    }
}

impl CallRow {
    /// The disposition and cause to record in the CDR. A caller who is disconnected while waiting in a queue counts as
    /// abandoned, whichever rule ended the call.
    pub fn recorded_ending(&self, ending: (Disposition, Cause)) -> (Disposition, Cause) {
        match ending.0 {
            Disposition::Rejected | Disposition::Failed | Disposition::NoAnswer if self.is_waiting() => {
                (Disposition::Abandoned, ending.1)
            }
            Disposition::Answered if self.is_failed_bot_call() => (Disposition::Failed, ending.1),
            _ => ending,
        }
    }
}
