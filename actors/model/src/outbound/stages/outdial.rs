//! The call state of a campaign call while the callee is being dialled.

use crate::call::CallRow;
use crate::call::stage::{Outdial, Stage};
use crate::call::stages::StageView;
use crate::call_state::CallState;
use crate::time::TimeMs;

impl From<Outdial> for Stage {
    fn from(outdial: Outdial) -> Self {
        Self::Outdial(outdial)
    }
}

impl CallRow {
    /// The ring timeout of a call in this stage.
    pub fn outdial_until(&self) -> Option<TimeMs> {
        match &self.stage {
            Stage::Outdial(stage) => Some(stage.until),
            _ => None,
        }
    }
}

impl StageView for Outdial {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Ringing
    }

    /// The call is dropped on failover, because resuming it would ring the callee a second time. The exception is when
    /// the new owner can continue the pending INVITE (see `continuable_leg`).
    fn survives_failover(&self, _call: &CallRow) -> bool {
        false
    }

    fn missing_party(&self, _call: &CallRow) -> Option<&'static str> {
        None
    }
}
