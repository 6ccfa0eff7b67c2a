//! Call recording queries.

mod control;
mod policy;
mod replicas;

use strowger_model::call::CallRow;
use strowger_model::ids::LegId;
use strowger_model::limits;

use crate::State;

impl State {
    /// The digit with which an external participant can opt out now.
    pub fn room_opt_out_digit(&self, call: &CallRow, leg: LegId) -> Option<String> {
        let since = *call.recording.room.as_ref()?.notified.get(&leg)?;
        let digit = self.site(&call.tenant)?.recordings.opt_out_digit?;
        let is_allowed = call.recording.id.is_some()
            && call.is_external_leg(call.leg(leg)?)
            && self.meta.now.since(since) <= limits::RECORDING_OPT_OUT_MS;
        is_allowed.then(|| digit.as_char().to_string())
    }
}
