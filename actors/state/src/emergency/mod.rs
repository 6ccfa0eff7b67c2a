//! Emergency calls: queries of the state.

mod callback;
pub mod survivability;

use strowger_model::call::CallRow;
use strowger_model::limits;

use crate::State;

impl State {
    /// True for the oldest live emergency calls of an extension, or of all callers over a trunk:
    /// [`limits::EMERGENCY_CALLS`] of them get the last ports of an address, may end other calls, and are not ended
    /// for others.
    pub fn has_emergency_precedence(&self, call: &CallRow) -> bool {
        let is_same_line = |other: &CallRow| {
            other.tenant == call.tenant
                && other.from.extension == call.from.extension
                && other.from.trunk == call.from.trunk
        };
        let live = self.emergencies.iter().filter_map(|id| self.calls.get(id));
        let live = live.filter(|other| !other.is_over() && is_same_line(other));
        let mut first = live.take(limits::EMERGENCY_CALLS);
        first.any(|other| other.id == call.id)
    }
}
