//! Preview dialling: the agent's phone is connected and silent while the agent reads the screen pop. The customer is
//! dialled only on an explicit command or DTMF digit, so an auto-answering phone cannot trigger the call. A hangup or
//! timeout skips the task.

use strowger_model::call::stage::{Preview, Stage};
use strowger_model::call::{CallRow, Cause, Disposition};
use strowger_model::deadline::Deadline;
use strowger_model::ids::CallId;
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::limits;
use strowger_model::outbound::stages::preview::DIAL_DIGIT;

use crate::Engine;
use crate::call::stages::StageHandler;

const SKIPPED: (Disposition, Cause) = (Disposition::Rejected, Cause::REMOVED);

impl StageHandler for Preview {
    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        Some(SKIPPED)
    }

    fn on_deadline(&self, engine: &mut Engine, call: CallId) {
        if self.until <= engine.state.meta.now {
            engine.clear_call(call, SKIPPED);
        }
    }

    fn on_dtmf(&self, engine: &mut Engine, call: CallId, digit: DtmfDigit) {
        if digit.as_char() == DIAL_DIGIT {
            engine.dial_preview(call);
        }
    }
}

impl Engine {
    /// Marks a call as a preview if the agent requested one or the campaign requires it.
    pub(crate) fn mark_preview(&mut self, id: CallId, is_requested: bool) {
        if (is_requested || self.preview_ms(id).is_some())
            && let Some(task) = self.state.calls.get_mut(&id).and_then(|call| call.task.as_mut())
        {
            task.is_preview = true;
        }
    }

    /// Starts the preview once the agent is on the line. Returns false if the call is not a preview and must be dialled
    /// immediately.
    pub(crate) fn begin_preview(&mut self, id: CallId) -> bool {
        let until = self.state.meta.now.plus(self.preview_ms(id).unwrap_or(limits::PREVIEW_MS));
        let Some(call) = self.state.calls.get_mut(&id).filter(|call| call.is_preview()) else {
            return false;
        };
        call.stage = Stage::Preview(Preview { until });
        call.answer_first_leg();
        self.state.set_deadline(until, Deadline::Call(id));
        true
    }

    /// Dials a previewed task: now, or as soon as the agent's phone has answered.
    pub(crate) fn dial_preview(&mut self, id: CallId) -> Option<()> {
        let call = self.state.calls.get_mut(&id)?;
        let task = call.task.as_mut()?;
        task.is_preview = false;
        let number = task.number;
        // If the agent's phone is still ringing, clearing the flag is enough: the customer is dialled when it answers.
        if !call.is_originating() {
            self.restart_ring_timeout(id);
            let ending = self.dial_destination(id, Some(number))?;
            self.clear_call(id, ending);
        }
        Some(())
    }

    /// Ends the previews that may no longer be dialled.
    pub(crate) fn cancel_previews(&mut self, is_cancelled: impl Fn(&CallRow) -> bool) {
        for id in self.state.calls.keys_if(|_, call| call.is_preview() && is_cancelled(call)) {
            self.clear_call(id, SKIPPED);
        }
    }

    fn preview_ms(&self, id: CallId) -> Option<u64> {
        self.campaign_spec(&self.state.calls.get(&id)?.campaign_key()?)?.dialer.preview_ms
    }
}
