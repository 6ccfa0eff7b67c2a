//! The audio and call state of a fax transmission.

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stages::StageView;
use crate::call::{CallRow, LegRow};
use crate::call_state::CallState;
use crate::fax::FaxCall;

impl StageView for FaxCall {
    fn state(&self, _call: &CallRow) -> CallState {
        if self.leg.is_some() { CallState::Announcing } else { CallState::Ringing }
    }

    fn audio(&self, _call: &CallRow, leg: &LegRow, _observed: &CallObserved) -> Audio {
        if self.leg == Some(leg.id) { Audio::Fax } else { Audio::Silence }
    }

    /// The modem's state is lost with its node.
    fn survives_failover(&self, _call: &CallRow) -> bool {
        false
    }

    fn missing_party(&self, call: &CallRow) -> Option<&'static str> {
        (!call.leg(self.leg?).is_some_and(LegRow::is_live)).then_some("fax machine")
    }
}
