//! The audio and call state while the abandon message is played to a callee for whom no agent was available.

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{AbandonMessage, AbandonStep, Stage};
use crate::call::stages::StageView;
use crate::call::{CallRow, LegRow};
use crate::call_state::CallState;
use crate::ivr::announcement::{Announcement, DtmfDigit};
use crate::time::TimeMs;

/// The digit that the prompt `opt-out-offer` names.
const OPT_OUT_DIGIT: char = '9';

impl Audio {
    /// True if the start of this audio must be reported to the engine.
    pub fn may_be_abandon_message(&self) -> bool {
        matches!(self, Self::MenuPrompt(_, 0) | Self::Say(_, Announcement::NoAgent))
    }
}

impl CallRow {
    /// The start of the callee's wait, if the abandon message is to be timed.
    pub fn abandon_wait_start(&self) -> Option<TimeMs> {
        let Stage::AbandonMessage(stage) = &self.stage else {
            return None;
        };
        stage.waiting_since
    }

    /// True if this digit adds the callee to the do-not-call list.
    pub fn accepts_opt_out(&self, digit: DtmfDigit) -> bool {
        digit.as_char() == OPT_OUT_DIGIT && matches!(self.stage, Stage::AbandonMessage(_))
    }
}

impl StageView for AbandonMessage {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Announcing
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, _observed: &CallObserved) -> Audio {
        match self.step {
            _ if !call.is_caller_leg(leg) => Audio::Silence,
            AbandonStep::Message(Some(message)) => Audio::MenuPrompt(message, 0),
            AbandonStep::Message(None) => Audio::Say(self.language, Announcement::NoAgent),
            AbandonStep::Offer => Audio::Say(self.language, Announcement::OptOutOffer),
            AbandonStep::Input => Audio::Silence,
        }
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }
}
