//! Call pickup: its audio and call state.

use crate::call::CallRow;
use crate::call::stage::Pickup;
use crate::call::stages::StageView;
use crate::call_state::CallState;

impl StageView for Pickup {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Ringing
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }
}
