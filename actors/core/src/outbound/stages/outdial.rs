//! The callee of a campaign or customer-first call rings, without an agent.

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{Outdial, Stage};
use crate::call::stages::StageHandler;
use crate::call::{CallRow, Caller, Cause, DesiredLegState, Disposition, LegRow};
use crate::call_state::CallState;
use crate::ids::{CallId, LegId};
use crate::state::State;
use crate::time::TimeMs;

impl From<Outdial> for Stage {
    fn from(outdial: Outdial) -> Self {
        Self::Outdial(outdial)
    }
}

impl CallRow {
    /// The ring timeout of a call in this stage.
    pub(crate) fn outdial_until(&self) -> Option<TimeMs> {
        match &self.stage {
            Stage::Outdial(stage) => Some(stage.until),
            _ => None,
        }
    }
}

impl StageHandler for Outdial {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Ringing
    }

    fn audio(&self, _call: &CallRow, _leg: &LegRow, _observed: &CallObserved) -> Audio {
        Audio::Silence
    }

    /// The callee would be rung a second time, unless the INVITE is continued (`continuable_leg`).
    fn survives_failover(&self, _call: &CallRow) -> bool {
        false
    }

    fn missing_party(&self, _call: &CallRow) -> Option<&'static str> {
        None
    }

    fn on_answer(&self, state: &mut State, call: CallId, leg: &LegRow) {
        state.callee_answered(call, leg.id);
    }

    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        None
    }

    fn on_leg_ended(&self, state: &mut State, call: CallId, leg: &LegRow) {
        state.attempt_failed(call, leg);
    }

    fn on_deadline(&self, state: &mut State, call: CallId) {
        if self.until <= state.meta.now {
            state.clear_call(call, (Disposition::NoAnswer, Cause::NO_ANSWER));
        }
    }

    fn on_no_response(&self, state: &mut State, call: CallId, leg: LegId) {
        state.attempt_timed_out(call, leg);
    }
}

impl State {
    /// The callee becomes the first leg, which prompts and DTMF refer to.
    fn callee_answered(&mut self, id: CallId, callee: LegId) {
        let Some(call) = self.calls.get_mut(&id) else {
            return;
        };
        call.legs.sort_by_key(|leg| leg.id != callee);
        for leg in call.legs.iter_mut().filter(|leg| leg.is_live()) {
            leg.want = if leg.id == callee {
                DesiredLegState::Answer
            } else {
                DesiredLegState::End(Cause::ELSEWHERE)
            };
        }
        if !call.is_customer_first() {
            self.screen_callee(id);
            return;
        }
        let (tenant, second) = (
            call.tenant.clone(),
            Caller::from_extension(call.from.number.as_str().into()),
        );
        let destination = self.route_dialled(&tenant, &second, &second.number);
        if let Some(ending) = self.route_answered_customer((id, callee), destination) {
            self.fail_call(id, ending);
        }
    }
}
