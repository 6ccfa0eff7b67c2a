//! A voicemail played to an agent before a callback: its audio and call state.

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{Stage, VoicemailPreview};
use crate::call::stages::StageView;
use crate::call::{CallRow, LegRow};
use crate::call_state::CallState;
use crate::ivr::announcement::Announcement;

impl StageView for VoicemailPreview {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Announcing
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, _observed: &CallObserved) -> Audio {
        match self.missing {
            _ if !call.is_caller_leg(leg) => Audio::Silence,
            Some(language) => Audio::Say(language, Announcement::AudioMissing),
            None => Audio::Replay(self.message, 0, 0),
        }
    }

    /// A preview is not resumed after a failover; the callback is offered again instead.
    fn survives_failover(&self, _call: &CallRow) -> bool {
        false
    }

    fn missing_party(&self, _call: &CallRow) -> Option<&'static str> {
        None
    }
}

impl CallRow {
    pub fn is_voicemail_preview(&self) -> bool {
        matches!(self.stage, Stage::VoicemailPreview(_))
    }
}
