//! Consultation for an attended transfer on a single line, started by feature code or from the desktop. The other party
//! gets music on hold.
//!
//! This stage covers collecting the digits of the number to consult, and the consultation itself once it is answered.
//! In between, while the consulted party rings, the call is in the ringing stage, as for any transfer.
//!
//! Invariants: if the consultation fails, the initiator is reconnected to the held party; if one of the three hangs up,
//! the other two are bridged. All three can also be merged into a conference (see `conference`).

use strowger_model::call::stage::{Consulting, Stage};
use strowger_model::call::{Cause, Disposition, LegRole, LegRow};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, LegId};
use strowger_model::limits;
use strowger_model::pbx::transfer::TransferProgress;

use crate::Engine;
use crate::call::stages::StageHandler;
use crate::pbx::transfer::TransferMode;

impl StageHandler for Consulting {
    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        None
    }

    fn on_leg_ended(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        let row = engine.state.calls.get(&call);
        let was_on_hold = row.is_some_and(|row| row.is_caller_leg(leg));
        match self.consulted {
            Some(consulted) if was_on_hold => engine.held_party_left(call, self.initiator, consulted),
            Some(consulted) if leg.id == self.initiator => engine.complete_attended_transfer(call, consulted),
            Some(consulted) if leg.id == consulted => {
                engine.recall_transfer(call, Cause::CANCELLED);
            }
            // No party has been consulted yet, so the call ends like any bridged call.
            None if was_on_hold || leg.id == self.initiator => {
                engine.reconnect_held_party(call, self.initiator);
                engine.bridged_leg_ended(call, leg);
            }
            _ => {}
        }
    }

    fn on_deadline(&self, engine: &mut Engine, call: CallId) {
        if self.consulted.is_none() && self.until <= engine.state.meta.now {
            engine.reconnect_held_party(call, self.initiator);
        }
    }
}

impl Engine {
    /// Handles in-call DTMF: the transfer code (which starts or cancels a consultation, or recalls a transferred
    /// party), the join, record and secure DTMF codes, or the number to consult.
    pub(crate) fn handle_in_call_digits(&mut self, id: CallId, leg: LegId, digits: String) {
        if self.run_room_control(id, leg, &digits).is_some() {
            return;
        }
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let codes = self.site(&call.tenant).map(|site| &site.codes);
        let matches = |code: Option<&String>| !digits.is_empty() && code == Some(&digits);
        let is_transfer_code = matches(codes.map(|codes| &codes.transfer));
        let is_join_code = matches(codes.map(|codes| &codes.join));
        let is_record_code = matches(codes.map(|codes| &codes.record));
        if call.is_dialling_consult(leg) {
            self.reconnect_held_party(id, leg);
            if !is_transfer_code && !digits.is_empty() {
                self.handle_refer(id, (leg, 0), digits, TransferMode::AttendedInCall);
            }
        } else if is_join_code && call.consulting_leg() == Some(leg) {
            self.merge_consultation(id);
        } else if is_transfer_code && (call.consulting_leg() == Some(leg) || call.transferor_leg() == Some(leg)) {
            self.cancel_consult(id);
        } else if is_transfer_code {
            self.await_consult_digits(id, leg);
        } else if self.room_opt_out_digit(call, leg).as_ref() == Some(&digits) {
            self.opt_out_of_recording(id);
        } else if is_record_code {
            self.toggle_recording(id, leg);
        } else {
            self.handle_secure_dtmf_code(id, leg, &digits);
        }
    }

    /// Holds the other party while this leg dials the number to consult.
    fn await_consult_digits(&mut self, id: CallId, leg: LegId) {
        let now = self.state.meta.now;
        let until = now.plus(limits::CONSULT_DIAL_MS);
        let call = self.state.calls.get(&id);
        let call = call.filter(|call| self.can_consult(call, leg));
        let other = call.and_then(|call| call.peers(leg).next());
        let Some(other) = other.map(|other| other.id) else {
            return;
        };
        self.cancel_conference_invites(id);
        self.release_command_hold(id, leg);
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        call.move_leg_first(other);
        call.stage = Stage::Consulting(Consulting { initiator: leg, consulted: None, until });
        call.update_hold_time(now);
        self.state.set_deadline(until, Deadline::Call(id));
    }

    /// Reconnects the leg with the held party once digit collection has ended.
    fn reconnect_held_party(&mut self, id: CallId, leg: LegId) {
        let now = self.state.meta.now;
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        call.stage = Stage::bridged(leg);
        // Without an earlier transfer, the caller goes back to being the first leg.
        let is_caller_leg = call.leg(leg).is_some_and(|leg| leg.role == LegRole::Caller);
        let other = call.caller().map(|other| other.id);
        if let Some(other) = other.filter(|_| is_caller_leg && call.transfers.is_empty()) {
            call.move_leg_first(leg);
            call.stage = Stage::bridged(other);
        }
        call.update_hold_time(now);
    }

    /// Ends the initiator's talk time and the hold time.
    fn end_consultation(&mut self, id: CallId) {
        let now = self.state.meta.now;
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        call.stage = Stage::ringing(now);
        call.update_hold_time(now);
        if let Some(last) = call.transfers.last_mut() {
            last.at = now;
        }
    }

    pub(crate) fn complete_attended_transfer(&mut self, id: CallId, consulted: LegId) {
        self.end_consultation(id);
        self.bridge(id, consulted);
    }

    pub(crate) fn cancel_consult(&mut self, id: CallId) {
        let call = self.state.calls.get(&id);
        let consulted = call.and_then(|call| call.consult_peer(call.consulting_leg()?));
        if let Some(consulted) = consulted.map(|consulted| consulted.id) {
            self.mark_ending(id, consulted, Cause::NORMAL);
        }
        self.recall_transfer(id, Cause::CANCELLED);
    }

    /// Bridges the other two parties after the held party has hung up.
    fn held_party_left(&mut self, id: CallId, initiator: LegId, consulted: LegId) {
        let now = self.state.meta.now;
        self.end_consultation(id);
        // Reorder first: the talk time of an agent on the first leg would keep running.
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.move_leg_first(consulted);
        }
        self.end_transferor_segment(id);
        self.set_transfer_progress(id, TransferProgress::Finished(Cause::CANCELLED));
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        call.stage = Stage::bridged(initiator);
        call.answered_at = Some(now);
        call.update_hold_time(now);
    }
}
