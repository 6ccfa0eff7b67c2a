//! An extension is called so that it can begin a call: a program dials for it. When one of its
//! phones has answered, it is the caller, and the other side is called.

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{Originating, Stage, TtsPreview};
use crate::call::stages::StageHandler;
use crate::call::{CallRow, Cause, DesiredLegState, Disposition, LegRole, LegRow};
use crate::call_state::CallState;
use crate::ids::{CallId, LegId};
use crate::state::State;
use crate::state::command::Dial;
use crate::time::TimeMs;

impl Stage {
    /// The phones of the extension that is to call ring, until then at most.
    pub(crate) fn originating(until: TimeMs, wish: &Dial) -> Self {
        Self::Originating(Originating {
            until,
            auto_answer: wish.auto_answer,
            called: wish.called,
            plays: wish.plays,
            says: wish.says.clone(),
            report: None,
        })
    }
}

/// How the call ends if nobody takes it: it was the caller's.
const UNTAKEN: (Disposition, Cause) = (Disposition::Abandoned, Cause::NO_ANSWER);

impl StageHandler for Originating {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Dialling
    }

    fn audio(&self, _call: &CallRow, _leg: &LegRow, _observed: &CallObserved) -> Audio {
        Audio::Silence
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }

    fn missing_party(&self, _call: &CallRow) -> Option<&'static str> {
        None
    }

    fn on_answer(&self, state: &mut State, call: CallId, leg: &LegRow) {
        match leg.role {
            LegRole::Extension(_) => state.prompted(call, leg.id, self),
            LegRole::Caller | LegRole::Agent(_) | LegRole::Trunk(..) | LegRole::Supervisor(_) => {
                state.mark_ending(call, leg.id, Cause::ELSEWHERE);
            }
        }
    }

    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        None
    }

    fn on_leg_ended(&self, state: &mut State, call: CallId, ended: &LegRow) {
        let row = state.calls.get(&call);
        let rings = |leg: &LegRow| leg.is_live() && leg.want == DesiredLegState::Alert;
        if row.is_some_and(|row| !row.legs.iter().any(rings)) {
            // A campaign or case would take the refusal for the customer's.
            let is_plain = state.has_level(3)
                && row.is_some_and(|row| row.task.is_none() && row.case.is_none());
            let ending = match ended.cause.filter(|cause| is_plain && cause.status >= 400) {
                Some(cause) if matches!(cause.status, 486 | 600) => (Disposition::Busy, cause),
                Some(cause) => (Disposition::Abandoned, cause),
                None => UNTAKEN,
            };
            state.untaken(call, ending);
        }
    }

    fn on_deadline(&self, state: &mut State, call: CallId) {
        if self.until <= state.meta.now {
            state.untaken(call, UNTAKEN);
        }
    }
}

impl State {
    /// Nobody has picked up at the extension.
    fn untaken(&mut self, id: CallId, ending: (Disposition, Cause)) {
        self.task_offer_missed(id);
        self.clear_call(id, ending);
    }

    /// The extension has answered: it is the caller now. The number is called, a recording played, or a text
    /// spoken.
    fn prompted(&mut self, id: CallId, leg: LegId, wish: &Originating) {
        let now = self.meta.now;
        let Some(call) = self.calls.get_mut(&id) else {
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
