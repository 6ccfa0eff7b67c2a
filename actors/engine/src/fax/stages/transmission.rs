//! The handler for the fax stage, in which either the recipient is ringing or one leg is connected to the modem.

use strowger_model::call::{Cause, Disposition, LegRow};
use strowger_model::fax::FaxCall;
use strowger_model::ids::{CallId, LegId};

use crate::Engine;
use crate::call::stages::StageHandler;
use crate::call::stages::playback::ANSWERED;

impl StageHandler for FaxCall {
    fn on_answer(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        match self.leg {
            None => engine.connect_modem(call, leg.id, self.line.clone(), self.attempt),
            Some(_) => engine.mark_ending(call, leg.id, Cause::ANSWERED_ELSEWHERE),
        }
    }

    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        Some(ANSWERED)
    }

    fn on_leg_ended(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        if self.leg == Some(leg.id) {
            engine.clear_call(call, ANSWERED);
        } else if self.leg.is_none() {
            // Ignore redirects: they could send the document anywhere, and take the call out of this stage.
            if let Some(row) = engine.state.calls.get_mut(&call) {
                row.forward = None;
            }
            engine.attempt_failed(call, leg);
        }
    }

    fn on_deadline(&self, engine: &mut Engine, call: CallId) {
        if self.until <= engine.state.meta.now {
            engine.clear_call(
                call,
                if self.leg.is_some() { ANSWERED } else { (Disposition::NoAnswer, Cause::NO_ANSWER) },
            );
        }
    }

    fn on_no_response(&self, engine: &mut Engine, call: CallId, leg: LegId) {
        engine.attempt_timed_out(call, leg);
    }

    fn on_playback_finished(&self, engine: &mut Engine, call: CallId) {
        engine.clear_call(call, ANSWERED);
    }
}
