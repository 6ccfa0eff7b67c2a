//! The first stage of click-to-dial: the originating extension rings. The phone that answers becomes the caller, and
//! the destination is dialled.

use strowger_model::call::stage::{Originating, Stage, TtsPreview};
use strowger_model::call::{Cause, DesiredLegState, Disposition, LegRole, LegRow};
use strowger_model::ids::{CallId, LegId};

use crate::Engine;
use crate::call::stages::StageHandler;

/// The ending if the originating extension does not answer. It counts as abandoned, since that extension is the caller.
const UNANSWERED: (Disposition, Cause) = (Disposition::Abandoned, Cause::NO_ANSWER);

impl StageHandler for Originating {
    fn on_answer(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        match leg.role {
            LegRole::Extension(_) => engine.originator_answered(call, leg.id, self),
            LegRole::Caller | LegRole::Agent(_) | LegRole::Trunk(..) | LegRole::Supervisor(_) => {
                engine.mark_ending(call, leg.id, Cause::ANSWERED_ELSEWHERE);
            }
        }
    }

    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        None
    }

    fn on_leg_ended(&self, engine: &mut Engine, call: CallId, ended: &LegRow) {
        let row = engine.state.calls.get(&call);
        let is_ringing = |leg: &LegRow| leg.is_live() && leg.desired == DesiredLegState::Alert;
        if row.is_some_and(|row| !row.legs.iter().any(is_ringing)) {
            // Do not report the phone's cause on campaign or case calls, where it would be mistaken for the customer's
            // response.
            let reports_cause = engine.has_level(3) && row.is_some_and(|row| row.task.is_none() && row.case.is_none());
            let ending = match ended.cause.filter(|cause| reports_cause && cause.status >= 400) {
                Some(cause) if matches!(cause.status, 486 | 600) => (Disposition::Busy, cause),
                Some(cause) => (Disposition::Abandoned, cause),
                None => UNANSWERED,
            };
            engine.originator_unanswered(call, ending);
        }
    }

    fn on_deadline(&self, engine: &mut Engine, call: CallId) {
        if self.until <= engine.state.meta.now {
            engine.originator_unanswered(call, UNANSWERED);
        }
    }
}

impl Engine {
    fn originator_unanswered(&mut self, id: CallId, ending: (Disposition, Cause)) {
        self.task_offer_missed(id);
        self.clear_call(id, ending);
    }

    /// Makes the answering leg the caller, then dials the destination or plays the recording or TTS text.
    fn originator_answered(&mut self, id: CallId, leg: LegId, request: &Originating) {
        let now = self.state.meta.now;
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        let Some(index) = call.legs.iter().position(|row| row.id == leg) else {
            return;
        };
        let mut caller = call.legs.remove(index);
        (caller.role, caller.desired) = (LegRole::Caller, DesiredLegState::Answer);
        for other in call.legs.iter_mut().filter(|other| other.is_live()) {
            other.desired = DesiredLegState::End(Cause::ANSWERED_ELSEWHERE);
        }
        call.legs.insert(0, caller);
        if call.is_training() {
            return self.begin_training_script(id);
        }
        if let Some(recording) = request.recording {
            call.stage = Stage::replaying(recording, now);
            return self.mark_recording_heard(recording);
        }
        if let Some(report) = &request.report {
            call.stage = Stage::FeatureCodeResult(report.clone());
            return;
        }
        if let Some(text) = &request.text {
            call.stage = Stage::TtsPreview(TtsPreview { text: text.clone() });
            return;
        }
        if self.begin_preview(id) {
            return;
        }
        self.restart_ring_timeout(id);
        self.task_offer_answered(id);
        if let Some(ending) = self.dial_destination(id, request.called) {
            self.fail_call(id, ending);
        }
    }
}
