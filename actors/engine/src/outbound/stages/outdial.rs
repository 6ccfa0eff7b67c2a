//! Rings the callee of a campaign or customer-first call, before any agent is involved.

use strowger_model::call::stage::Outdial;
use strowger_model::call::{Caller, Cause, DesiredLegState, Disposition, LegRow};
use strowger_model::ids::{CallId, LegId};

use crate::Engine;
use crate::call::stages::StageHandler;

impl StageHandler for Outdial {
    fn on_answer(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        engine.callee_answered(call, leg.id);
    }

    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        None
    }

    fn on_leg_ended(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        engine.attempt_failed(call, leg);
    }

    fn on_deadline(&self, engine: &mut Engine, call: CallId) {
        if self.until <= engine.state.meta.now {
            engine.clear_call(call, (Disposition::NoAnswer, Cause::NO_ANSWER));
        }
    }

    fn on_no_response(&self, engine: &mut Engine, call: CallId, leg: LegId) {
        engine.attempt_timed_out(call, leg);
    }
}

impl Engine {
    /// Makes the answering callee the first leg, because prompts and DTMF input use that leg.
    fn callee_answered(&mut self, id: CallId, callee: LegId) {
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        call.legs.sort_by_key(|leg| leg.id != callee);
        for leg in call.legs.iter_mut().filter(|leg| leg.is_live()) {
            leg.desired = if leg.id == callee {
                DesiredLegState::Answer
            } else {
                DesiredLegState::End(Cause::ANSWERED_ELSEWHERE)
            };
        }
        if !call.is_customer_first() {
            self.screen_callee(id);
            return;
        }
        let (tenant, second_party) = (call.tenant.clone(), Caller::from_extension(call.from.number.as_str().into()));
        let destination = self.route_dialled(&tenant, &second_party, &second_party.number);
        if let Some(ending) = self.route_answered_customer((id, callee), destination) {
            self.fail_call(id, ending);
        }
    }
}
