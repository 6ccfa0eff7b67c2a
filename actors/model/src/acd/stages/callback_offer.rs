//! A callback offered to an agent: its audio and call state.

use crate::call::CallRow;
use crate::call::stage::CallbackOffer;
use crate::call::stages::StageView;
use crate::call_state::CallState;

impl StageView for CallbackOffer {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Offered
    }

    /// The callback is offered again instead.
    fn survives_failover(&self, _call: &CallRow) -> bool {
        false
    }

    fn missing_party(&self, _call: &CallRow) -> Option<&'static str> {
        None
    }
}
