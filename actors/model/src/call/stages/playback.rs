//! Stages in which only the caller hears audio.

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stages::StageView;
use crate::call::{CallRow, LegRow};
use crate::call_state::CallState;

/// A stage in which only the caller hears audio. It survives failover.
pub(crate) trait PlaybackAudio {
    fn playback_audio(&self, call: &CallRow, observed: &CallObserved) -> Audio;
}

impl<T: PlaybackAudio> StageView for T {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Announcing
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, observed: &CallObserved) -> Audio {
        if call.is_caller_leg(leg) { self.playback_audio(call, observed) } else { Audio::Silence }
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }
}
