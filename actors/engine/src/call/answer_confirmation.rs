//! Answer confirmation ("press 1 to accept"), which prevents a mobile's voicemail from answering a call.
//!
//! The stage sees the answer only once the digit is pressed, so the other phones keep ringing until then.

use strowger_model::call::Cause;
use strowger_model::call::external_leg::ACCEPT;
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, LegId};
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::limits;

use crate::Engine;
use crate::call::stages::handler;

impl Engine {
    /// Defers a leg's answer until it is confirmed. `None` if it needs no confirmation.
    pub(crate) fn await_confirmation(&mut self, id: CallId, leg: LegId) -> Option<()> {
        self.state.calls.leg(id, leg)?.external.as_ref()?.confirm?;
        let row = self.state.calls.leg_mut(id, leg)?;
        row.external.as_mut()?.connected_at = row.answered_at.take();
        self.set_deadline_in(limits::CONFIRM_ANSWER_MS, Deadline::Call(id));
        Some(())
    }

    /// Accepts or declines the call. `None` if the digit does neither.
    pub(crate) fn handle_confirmation_digit(&mut self, id: CallId, leg: LegId, digit: DtmfDigit) -> Option<()> {
        self.state.calls.leg(id, leg).filter(|row| row.is_confirmation_digit(digit))?;
        if digit.as_char() == ACCEPT {
            let now = self.state.meta.now;
            let call = self.state.calls.get_mut(&id)?;
            let stage = call.stage.clone();
            let row = call.leg_mut(leg)?;
            row.answered_at = Some(now);
            let row = row.clone();
            self.arm_duration_limit(id, leg);
            self.emit_party_event("call.answered", id, leg);
            handler(&stage).on_answer(self, id, &row);
        } else {
            self.mark_ending(id, leg, Cause::BUSY);
        }
        Some(())
    }

    pub(crate) fn on_confirmation_deadline(&mut self, id: CallId) {
        let is_due = |at| self.state.meta.now.since(at) >= limits::CONFIRM_ANSWER_MS;
        let legs = self.state.calls.legs(id);
        let due: Vec<LegId> = legs
            .filter(|leg| leg.is_confirming() && leg.connected_at().is_some_and(is_due))
            .map(|leg| leg.id)
            .collect();
        for leg in due {
            self.mark_ending(id, leg, Cause::NO_ANSWER);
        }
    }
}
