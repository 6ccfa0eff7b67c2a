//! The pickup stage: the caller takes over a ringing call, a parked call, or their own call on another phone.
//!
//! The caller is answered first, so that the leg can be moved into the other call. If that call is gone by then, the
//! feature code error tone is played.

use strowger_model::call::stage::{Pickup, Stage};
use strowger_model::call::{Cause, ConfirmationTone, DesiredLegState, Disposition, LegRole, ObservedLegState};
use strowger_model::ids::{CallId, LegId};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::pbx::transfer::TransferProgress;

use crate::Engine;
use crate::call::stages::{StageHandler, unanswered_ending};

impl StageHandler for Pickup {
    fn on_caller_answered(&self, engine: &mut Engine, call: CallId) {
        if !engine.complete_pickup(call, self) {
            engine.reject_with_tone(call);
        }
    }

    fn caller_hangup_ending(&self, cause: Cause) -> Option<(Disposition, Cause)> {
        Some(unanswered_ending(cause))
    }

    fn on_deadline(&self, _engine: &mut Engine, _call: CallId) {}
}

impl Engine {
    pub(crate) fn start_pickup(&mut self, id: CallId, pickup: Pickup) {
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        call.stage = Stage::Pickup(pickup.clone());
        let Some(caller) = call.legs.first_mut() else {
            return;
        };
        caller.desired = DesiredLegState::Answer;
        // A click-to-dial caller has already answered.
        if caller.observed == ObservedLegState::Answered && !self.complete_pickup(id, &pickup) {
            self.reject_with_tone(id);
        }
    }

    /// Plays the error tone, for example when the call to pick up is gone.
    pub(crate) fn reject_with_tone(&mut self, id: CallId) {
        self.set_stage(id, Stage::ErrorTone(ConfirmationTone::Error));
    }

    /// Moves the answered caller into the target call. Returns false if that call is gone or already answered.
    fn complete_pickup(&mut self, id: CallId, pickup: &Pickup) -> bool {
        let Some(caller) = self.state.calls.caller(id) else {
            return false;
        };
        let caller = caller.id;
        let succeeded = match pickup.replaces {
            Some(leg) => self.replace_leg((id, caller), pickup.call, leg),
            None => self.answer_by_pickup((id, caller), pickup.call),
        };
        if succeeded {
            self.record_join(id, Some(pickup.call));
            self.close_call(id, (Disposition::Answered, Cause::NORMAL));
        }
        succeeded
    }

    /// Answers a ringing or parked call with the caller's leg.
    fn answer_by_pickup(&mut self, (id, caller): (CallId, LegId), other: CallId) -> bool {
        let from = self.state.calls.get(&id).map(|call| call.from.clone());
        let Some(extension) = from.and_then(|from| from.extension) else {
            return false;
        };
        let call = self.state.calls.get(&other);
        let call = call.filter(|call| {
            call.is_ringing() || call.parked_slot().is_some() || self.may_pick_up_queued(call, &extension)
        });
        let Some(call) = call else {
            return false;
        };
        let queued_for = call.is_waiting().then(|| (call.tenant.clone(), extension.clone()));
        if self.recalled_from_slot(call).is_some() {
            self.set_transfer_progress(other, TransferProgress::Finished(Cause::NORMAL));
        }
        let by = Value::from(extension.as_str());
        self.event("call.picked_up", other, [("by", by)]);
        if let Some(station) = queued_for {
            return self.pick_up_queued((id, caller), other, &station).is_some();
        }
        let role = LegRole::Extension(extension);
        let Some(leg) = self.move_leg((id, caller), other, role) else {
            return false;
        };
        // As if a phone of the dialled party had answered.
        self.emit_party_event("call.answered", other, leg.id);
        self.connect_answered_leg(other, leg.id);
        true
    }

    /// Replaces another leg of the same party with the caller's. The call continues, and the old leg is released.
    fn replace_leg(&mut self, (id, caller): (CallId, LegId), other: CallId, old: LegId) -> bool {
        let now = self.state.meta.now;
        let call = self.state.calls.get(&other);
        let call = call.filter(|call| call.connected_legs().any(|leg| leg.id == old && leg.is_live()));
        let call = call.filter(|call| call.legs.len() < limits::LEGS_PER_CALL);
        let Some((call, leg)) = call.and_then(|call| Some((call, call.leg(old)?))) else {
            return false;
        };
        let (role, old_role) = (leg.role.clone(), call.role_after_move(leg));
        if self.move_leg((id, caller), other, role).is_none() {
            return false;
        }
        let Some(call) = self.state.calls.get_mut(&other) else {
            return false;
        };
        if let Some(leg) = call.leg_mut(old) {
            (leg.role, leg.desired) = (old_role, DesiredLegState::End(Cause::NORMAL));
        }
        call.replace_party_leg(old, caller);
        call.update_hold_time(now);
        let fields = [("leg", Value::from(caller.to_string()))];
        self.event("call.replaced", other, fields);
        true
    }
}
