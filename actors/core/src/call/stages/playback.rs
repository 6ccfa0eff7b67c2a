//! The part that all stages have in common in which the exchange plays something to the caller, who talks with
//! nobody: a tone, an announcement, a text, a recording, or the words of a mailbox.

use super::Step;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::{CallRow, Cause, Disposition, LegRow};
use crate::call_state::CallState;
use crate::ids::CallId;
use crate::ivr::speech::Key;
use crate::state::State;

/// How a call ends that the exchange has answered, by either side.
pub(crate) const ANSWERED: (Disposition, Cause) = (Disposition::Answered, Cause::NORMAL);

/// A stage in which the caller alone hears something. Another node can go on with it.
pub(crate) trait Announces {
    /// The sound that the caller hears.
    fn sound(&self, call: &CallRow, observed: &CallObserved) -> Audio;

    /// How the call ends when the caller hangs up, or has heard all of the last sound.
    fn ending(&self, _cause: Cause) -> (Disposition, Cause) {
        ANSWERED
    }

    /// True if the call ends behind the sound.
    fn is_last(&self) -> bool {
        true
    }

    /// A deadline of the call has passed: one of this stage, or of an earlier one.
    fn expires(&self, _state: &mut State, _call: CallId) {}

    /// The caller has pressed a key.
    fn pressed(&self, _state: &mut State, _call: CallId, _key: Key) {}
}

impl<T: Announces> Step for T {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Announcing
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, observed: &CallObserved) -> Audio {
        if call.is_callers(leg) {
            self.sound(call, observed)
        } else {
            Audio::Silence
        }
    }

    fn survives_takeover(&self, _call: &CallRow) -> bool {
        true
    }

    fn caller_left(&self, cause: Cause) -> Option<(Disposition, Cause)> {
        Some(self.ending(cause))
    }

    fn due(&self, state: &mut State, call: CallId) {
        self.expires(state, call);
    }

    fn played(&self, state: &mut State, call: CallId) {
        if self.is_last() {
            state.clear_call(call, self.ending(Cause::NORMAL));
        }
    }

    fn key(&self, state: &mut State, call: CallId, key: Key) {
        self.pressed(state, call, key);
    }
}
