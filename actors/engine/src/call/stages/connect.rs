//! Connects two parties on answer.

use strowger_model::call::stage::{Consulting, Stage};
use strowger_model::call::{CallRow, Cause, DesiredLegState};
use strowger_model::ids::{CallId, LegId};
use strowger_model::operations::event::Value;

use crate::Engine;

impl Engine {
    /// Bridges the caller with `far_leg`; other phones stop ringing.
    pub(crate) fn bridge(&mut self, id: CallId, far_leg: LegId) {
        let now = self.state.meta.now;
        self.transfer_succeeded(id);
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        call.stage = Stage::bridged(far_leg);
        let rule = call.leg(far_leg).and_then(|leg| leg.record);
        call.recording.inherited = call.recording.inherited.max(rule);
        call.answered_at.get_or_insert(now);
        let caller_leg = call.caller().map(|leg| leg.id);
        for leg in &mut call.legs {
            if Some(leg.id) == caller_leg || leg.id == far_leg {
                leg.desired = DesiredLegState::Answer;
            } else if leg.is_live() && leg.desired != DesiredLegState::Answer && !leg.is_monitor() {
                leg.desired = DesiredLegState::End(Cause::ANSWERED_ELSEWHERE);
            }
        }
        self.assign_transferred_call(id, far_leg);
        let call = self.state.calls.get(&id);
        let agent = call.and_then(|call| call.agent.as_ref().map(ToString::to_string));
        self.event("call.bridged", id, [("leg", far_leg.to_string().into()), ("agent", agent.into())]);
    }

    /// Connects an answered leg to the consulting party if there is one, otherwise to the caller or transferee.
    pub(crate) fn connect_answered_leg(&mut self, id: CallId, leg: LegId) {
        let now = self.state.meta.now;
        let rule = self
            .state
            .calls
            .get(&id)
            .and_then(|call| self.site(&call.tenant)?.ring_groups.get(&call.ring_group()?.name)?.record);
        self.add_leg_record_rule(id, leg, rule);
        let consulting = self.state.calls.get(&id).and_then(CallRow::consulting_leg);
        let Some(initiator) = consulting else {
            return self.bridge(id, leg);
        };
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        call.stage = Stage::Consulting(Consulting { initiator, consulted: Some(leg), until: now });
        for row in call.legs.iter_mut().filter(|leg| leg.is_live()) {
            if row.id == leg {
                row.desired = DesiredLegState::Answer;
            } else if row.desired != DesiredLegState::Answer && !row.is_monitor() {
                row.desired = DesiredLegState::End(Cause::ANSWERED_ELSEWHERE);
            }
        }
        call.update_hold_time(now);
        let fields = [("leg", Value::from(leg.to_string()))];
        self.event("call.consulted", id, fields);
    }
}
