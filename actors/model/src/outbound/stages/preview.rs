//! The call state while an agent previews a task, and the DTMF digit that dials it.

use crate::call::CallRow;
use crate::call::stage::Preview;
use crate::call::stages::StageView;
use crate::call_state::CallState;
use crate::ivr::announcement::DtmfDigit;

pub const DIAL_DIGIT: char = '1';

impl CallRow {
    /// True until the agent dials or skips a previewed task.
    pub fn is_preview(&self) -> bool {
        self.task.as_ref().is_some_and(|task| task.is_preview) && !self.is_over()
    }

    pub fn is_preview_dial_digit(&self, digit: DtmfDigit) -> bool {
        digit.as_char() == DIAL_DIGIT && self.is_preview()
    }
}

impl StageView for Preview {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Dialling
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }
}
