//! A click-to-dial call that rings its originator: its audio and call state.

use crate::call::CallRow;
use crate::call::stage::{Originating, Stage};
use crate::call::stages::StageView;
use crate::call_state::CallState;
use crate::command::Dial;
use crate::time::TimeMs;

impl Stage {
    pub fn originating(until: TimeMs, request: &Dial) -> Self {
        Self::Originating(Originating {
            until,
            auto_answer: request.auto_answer,
            called: request.called,
            recording: request.recording,
            text: request.text.clone(),
            report: None,
        })
    }
}

impl StageView for Originating {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Dialling
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }

    fn missing_party(&self, _call: &CallRow) -> Option<&'static str> {
        None
    }
}
