//! The call state of an answered campaign call that is waiting for an agent.

use crate::call::CallRow;
use crate::call::stage::{AwaitingAgent, Stage};
use crate::call::stages::StageView;
use crate::call_state::CallState;
use crate::pbx::calls::is_ringing_leg;

impl CallRow {
    /// True while the callee of an overdial call waits for an agent.
    pub fn is_connecting(&self) -> bool {
        matches!(self.stage, Stage::Connecting(_))
    }

    /// True if no agent's phone rings for that callee.
    pub fn needs_agent(&self) -> bool {
        self.is_connecting() && !self.legs.iter().any(is_ringing_leg)
    }
}

impl StageView for AwaitingAgent {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Dialling
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }
}
