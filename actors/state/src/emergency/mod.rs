//! Emergency call queries.

mod callback;
pub mod survivability;

use strowger_model::call::CallRow;
use strowger_model::limits;

use crate::State;

impl State {
    /// True for the oldest [`limits::EMERGENCY_CALLS`] live emergency calls of an extension or trunk. They may use an
    /// address's reserved ports and pre-empt other calls, and are never pre-empted.
    pub fn has_emergency_precedence(&self, call: &CallRow) -> bool {
        let is_same_origin = |other: &CallRow| {
            other.tenant == call.tenant
                && other.from.extension == call.from.extension
                && other.from.trunk == call.from.trunk
        };
        let live = self.emergencies.iter().filter_map(|id| self.calls.get(id));
        let live = live.filter(|other| !other.is_over() && is_same_origin(other));
        let mut first = live.take(limits::EMERGENCY_CALLS);
        first.any(|other| other.id == call.id)
    }
}
