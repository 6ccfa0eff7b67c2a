//! Call pickup: its audio and call state.

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::Pickup;
use crate::call::stages::StageView;
use crate::call::{CallRow, LegRow};
use crate::call_state::CallState;

impl StageView for Pickup {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Ringing
    }

    fn audio(&self, _call: &CallRow, _leg: &LegRow, _observed: &CallObserved) -> Audio {
        Audio::Silence
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }
}
