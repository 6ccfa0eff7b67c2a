//! The audio and call state of a callback while it is offered to an agent.

use crate::call::CallRow;
use crate::call::stage::CallbackOffer;
use crate::call::stages::StageView;
use crate::call_state::CallState;

impl StageView for CallbackOffer {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Offered
    }

    /// This call is dropped on failover, and the callback is offered again.
    fn survives_failover(&self, _call: &CallRow) -> bool {
        false
    }

    fn missing_party(&self, _call: &CallRow) -> Option<&'static str> {
        None
    }
}
