//! The first stage of click-to-dial: the originating extension rings. The phone that answers becomes the caller, and
//! the destination is dialled.

use strowger_model::call::stage::{Originating, Stage, TtsPreview};
use strowger_model::call::{Cause, DesiredLegState, Disposition, LegRole, LegRow};
use strowger_model::ids::{CallId, LegId};

use crate::Engine;
use crate::call::stages::StageHandler;

/// The ending if the originating extension does not answer. It counts as abandoned, since that extension is the caller.
const UNTAKEN: (Disposition, Cause) = (Disposition::Abandoned, Cause::NO_ANSWER);

impl StageHandler for Originating {
    fn on_answer(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        match leg.role {
            LegRole::Extension(_) => engine.prompted(call, leg.id, self),
            LegRole::Caller | LegRole::Agent(_) | LegRole::Trunk(..) | LegRole::Supervisor(_) => {
                engine.mark_ending(call, leg.id, Cause::ELSEWHERE);
            }
        }
    }

    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        None
    }

    fn on_leg_ended(&self, engine: &mut Engine, call: CallId, ended: &LegRow) {
        let row = engine.state.calls.get(&call);
        let rings = |leg: &LegRow| leg.is_live() && leg.want == DesiredLegState::Alert;
        if row.is_some_and(|row| !row.legs.iter().any(rings)) {
            // A campaign or case would mistake the phone's rejection for the customer's.
            let is_plain = engine.has_level(3) && row.is_some_and(|row| row.task.is_none() && row.case.is_none());
            let ending = match ended.cause.filter(|cause| is_plain && cause.status >= 400) {
                Some(cause) if matches!(cause.status, 486 | 600) => (Disposition::Busy, cause),
                Some(cause) => (Disposition::Abandoned, cause),
                None => UNTAKEN,
            };
            engine.untaken(call, ending);
        }
    }

    fn on_deadline(&self, engine: &mut Engine, call: CallId) {
        if self.until <= engine.state.meta.now {
            engine.untaken(call, UNTAKEN);
        }
    }
}

impl Engine {
    fn untaken(&mut self, id: CallId, ending: (Disposition, Cause)) {
        self.task_offer_missed(id);
        self.clear_call(id, ending);
    }

    /// Makes the answering leg the caller, then dials the destination or plays the recording or TTS text.
    fn prompted(&mut self, id: CallId, leg: LegId, wish: &Originating) {
        let now = self.state.meta.now;
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        let Some(place) = call.legs.iter().position(|one| one.id == leg) else {
            return;
        };
        let mut own = call.legs.remove(place);
        (own.role, own.want) = (LegRole::Caller, DesiredLegState::Answer);
        for other in call.legs.iter_mut().filter(|other| other.is_live()) {
            other.want = DesiredLegState::End(Cause::ELSEWHERE);
        }
        call.legs.insert(0, own);
        if call.is_training() {
            return self.begin_training_script(id);
        }
        if let Some(recording) = wish.plays {
            call.stage = Stage::replaying(recording, now);
            return self.mark_recording_heard(recording);
        }
        if let Some(report) = &wish.report {
            call.stage = Stage::Reporting(report.clone());
            return;
        }
        if let Some(text) = &wish.says {
            call.stage = Stage::TtsPreview(TtsPreview { text: text.clone() });
            return;
        }
        if self.begin_preview(id) {
            return;
        }
        self.restart_ring_timeout(id);
        self.task_offer_answered(id);
        if let Some(ending) = self.dial_destination(id, wish.called) {
            self.fail_call(id, ending);
        }
    }
}
