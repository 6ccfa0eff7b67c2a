//! The part that all stages have in common in which the exchange plays something to the caller, who talks with
//! nobody: a tone, an announcement, a text, a recording, or the words of a mailbox.

use super::StageHandler;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::{CallRow, Cause, Disposition, LegRow};
use crate::call_state::CallState;
use crate::ids::CallId;
use crate::ivr::speech::DtmfDigit;
use crate::state::State;

/// How a call ends that the exchange has answered, by either side.
pub(crate) const ANSWERED: (Disposition, Cause) = (Disposition::Answered, Cause::NORMAL);

/// A stage in which the caller alone hears something. Another node can go on with it.
pub(crate) trait PlaybackStage {
    /// The sound that the caller hears.
    fn playback_audio(&self, call: &CallRow, observed: &CallObserved) -> Audio;

    /// How the call ends when the caller hangs up, or has heard all of the last sound.
    fn ending(&self, _cause: Cause) -> (Disposition, Cause) {
        ANSWERED
    }

    /// True if the call ends behind the sound.
    fn ends_call(&self) -> bool {
        true
    }

    /// A deadline of the call has passed: one of this stage, or of an earlier one.
    fn on_timeout(&self, _state: &mut State, _call: CallId) {}

    /// The caller has pressed a key.
    fn on_digit(&self, _state: &mut State, _call: CallId, _key: DtmfDigit) {}
}

impl<T: PlaybackStage> StageHandler for T {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Announcing
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, observed: &CallObserved) -> Audio {
        if call.is_caller_leg(leg) {
            self.playback_audio(call, observed)
        } else {
            Audio::Silence
        }
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }

    fn caller_hangup_ending(&self, cause: Cause) -> Option<(Disposition, Cause)> {
        Some(self.ending(cause))
    }

    fn on_deadline(&self, state: &mut State, call: CallId) {
        self.on_timeout(state, call);
    }

    fn on_playback_finished(&self, state: &mut State, call: CallId) {
        if self.ends_call() {
            state.clear_call(call, self.ending(Cause::NORMAL));
        }
    }

    fn on_dtmf(&self, state: &mut State, call: CallId, key: DtmfDigit) {
        self.on_digit(state, call, key);
    }
}
