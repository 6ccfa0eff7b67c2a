//! A fax call: the recipient rings, or one leg is connected to the modem.

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stages::StageHandler;
use crate::call::stages::playback::ANSWERED;
use crate::call::{CallRow, Cause, Disposition, LegRow};
use crate::call_state::CallState;
use crate::fax::FaxCall;
use crate::ids::{CallId, LegId};
use crate::state::State;

impl StageHandler for FaxCall {
    fn state(&self, _call: &CallRow) -> CallState {
        if self.leg.is_some() {
            CallState::Announcing
        } else {
            CallState::Ringing
        }
    }

    fn audio(&self, _call: &CallRow, leg: &LegRow, _observed: &CallObserved) -> Audio {
        if self.leg == Some(leg.id) {
            Audio::Fax
        } else {
            Audio::Silence
        }
    }

    /// The modem's state is lost with its node.
    fn survives_failover(&self, _call: &CallRow) -> bool {
        false
    }

    fn missing_party(&self, call: &CallRow) -> Option<&'static str> {
        (!call.leg(self.leg?).is_some_and(LegRow::is_live)).then_some("fax machine")
    }

    fn on_answer(&self, state: &mut State, call: CallId, leg: &LegRow) {
        match self.leg {
            None => state.connect_modem(call, leg.id, self.line.clone(), self.attempt),
            Some(_) => state.mark_ending(call, leg.id, Cause::ELSEWHERE),
        }
    }

    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        Some(ANSWERED)
    }

    fn on_leg_ended(&self, state: &mut State, call: CallId, leg: &LegRow) {
        if self.leg == Some(leg.id) {
            state.clear_call(call, ANSWERED);
        } else if self.leg.is_none() {
            // A redirect could lead a document anywhere, and out of this stage.
            if let Some(row) = state.calls.get_mut(&call) {
                row.forward = None;
            }
            state.attempt_failed(call, leg);
        }
    }

    fn on_deadline(&self, state: &mut State, call: CallId) {
        if self.until <= state.meta.now {
            state.clear_call(
                call,
                if self.leg.is_some() {
                    ANSWERED
                } else {
                    (Disposition::NoAnswer, Cause::NO_ANSWER)
                },
            );
        }
    }

    fn on_no_response(&self, state: &mut State, call: CallId, leg: LegId) {
        state.attempt_timed_out(call, leg);
    }

    fn on_playback_finished(&self, state: &mut State, call: CallId) {
        state.clear_call(call, ANSWERED);
    }
}
