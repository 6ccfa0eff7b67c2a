//! A party of a talk asks a third one before it passes the other one on, with one phone and one
//! line: it has dialled a code, or somebody at a screen has said so. Meanwhile the other party hears
//! music.
//!
//! While phones ring for the question, the call rings as for any transfer. This stage comes before,
//! when the number is being dialled, and after, when the third party has answered.
//!
//! Invariants: if the question leads nowhere, the party that asks talks with the one on hold again;
//! if one of the three hangs up, the two others talk with each other. All three may talk together
//! instead (`conference`).

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{Consulting, InCallDtmfMode, Stage};
use crate::call::stages::StageHandler;
use crate::call::{
    CallRow, Cause, ConfirmationTone, DesiredLegState, Disposition, LegRole, LegRow,
};
use crate::call_state::CallState;
use crate::ids::{CallId, LegId};
use crate::limits;
use crate::pbx::rules::transfer::TransferMode;
use crate::pbx::transfer::TransferProgress;
use crate::state::{Deadline, State};

impl StageHandler for Consulting {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Held
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, _observed: &CallObserved) -> Audio {
        match call.consult_peer(leg.id) {
            _ if leg.held => Audio::Silence,
            _ if call.is_caller_leg(leg) => call.hold_audio(),
            Some(other) if other.held => call.hold_audio(),
            Some(other) => Audio::Bridge(other.id),
            // The number can be dialled now.
            None if leg.id == self.asks => Audio::Tone(ConfirmationTone::Done),
            None => Audio::Silence,
        }
    }

    fn survives_failover(&self, call: &CallRow) -> bool {
        let mut others = [Some(self.asks), self.asked].into_iter().flatten();
        others.all(|leg| call.leg(leg).is_some_and(LegRow::is_resumable))
    }

    fn missing_party(&self, call: &CallRow) -> Option<&'static str> {
        if !call.caller().is_some_and(LegRow::is_live) {
            return Some("party on hold");
        }
        let mut others = [Some(self.asks), self.asked].into_iter().flatten();
        let are_here = others.all(|leg| call.leg(leg).is_some_and(LegRow::is_live));
        (!are_here).then_some("party that asks or is asked")
    }

    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        None
    }

    fn on_leg_ended(&self, state: &mut State, call: CallId, leg: &LegRow) {
        let row = state.calls.get(&call);
        let was_on_hold = row.is_some_and(|row| row.is_caller_leg(leg));
        match self.asked {
            Some(asked) if was_on_hold => state.left_on_hold(call, self.asks, asked),
            Some(asked) if leg.id == self.asks => state.complete_attended_transfer(call, asked),
            Some(asked) if leg.id == asked => {
                state.recall_transfer(call, Cause::CANCELLED);
            }
            // Nobody is asked yet: the talk of the two ends as any other.
            None if was_on_hold || leg.id == self.asks => {
                state.talk_again(call, self.asks);
                state.bridged_leg_ended(call, leg);
            }
            _ => {}
        }
    }

    fn on_deadline(&self, state: &mut State, call: CallId) {
        if self.asked.is_none() && self.until <= state.meta.now {
            state.talk_again(call, self.asks);
        }
    }
}

impl CallRow {
    /// The leg of a party that asks another one before it passes the first party of the call on. It
    /// dials the number, hears the ringing tone, or talks there.
    pub fn consulting_leg(&self) -> Option<LegId> {
        if let Stage::Consulting(consulting) = &self.stage {
            return Some(consulting.asks);
        }
        let asks = self.transfers.last().is_some_and(|last| last.asks_first);
        self.transferor_leg().filter(|_| asks)
    }

    /// The leg of a party that passes another one on and has not hung up, while phones ring for that one. It can
    /// still take the other one back.
    pub fn transferor_leg(&self) -> Option<LegId> {
        let last = self.transfers.last().filter(|_| self.is_ringing())?;
        let rings = last.progress == TransferProgress::Rings;
        let leg = self.leg(last.leg).filter(|_| rings)?;
        (leg.is_live() && leg.want == DesiredLegState::Answer).then_some(leg.id)
    }

    /// For the party that asks: the leg of the one that has answered it; and the other way round.
    pub fn consult_peer(&self, leg: LegId) -> Option<&LegRow> {
        let Stage::Consulting(Consulting { asks, asked, .. }) = &self.stage else {
            return None;
        };
        let asked = (*asked)?;
        let other = if leg == *asks {
            asked
        } else if leg == asked {
            *asks
        } else {
            return None;
        };
        self.leg(other)
    }

    /// True while the phone of a leg dials the number of the party that is to be asked.
    pub fn is_dialling_consult(&self, leg: LegId) -> bool {
        matches!(&self.stage, Stage::Consulting(one) if one.asks == leg && one.asked.is_none())
    }
}

impl State {
    /// True if the keys of this phone can begin a question. Those of a device that the site knows by
    /// its address alone cannot: anybody may press them at a door station.
    fn may_ask(&self, call: &CallRow, leg: LegId) -> bool {
        let party = call.leg(leg).map(|leg| self.party_at(call, leg));
        let extension = party.and_then(|party| party.extension);
        let is_device = |own| self.is_fixed_device(&(call.tenant.clone(), own));
        // An outside phone has proved no identity, and must not get dial tone.
        let is_external = call.leg(leg).is_some_and(|leg| leg.external.is_some());
        !is_external && self.can_transfer(call, leg) && !extension.is_some_and(is_device)
    }

    /// The meaning of the keys that the phone of a leg presses now; `None` if they are for the other
    /// party alone.
    pub fn in_call_dial_mode(&self, call: &CallRow, leg: LegId) -> Option<InCallDtmfMode> {
        if call.is_dialling_consult(leg) {
            return Some(InCallDtmfMode::Number);
        }
        if let Some(pin) = self.hot_desk_pin(call, leg) {
            return Some(InCallDtmfMode::AgentPin(pin.clone()));
        }
        if let Some(mode) = self.pin_for(call, leg) {
            return Some(mode);
        }
        let codes = &self.site(&call.tenant)?.codes;
        let asks = call.consulting_leg() == Some(leg);
        let takes_back = asks || call.transferor_leg() == Some(leg);
        let own = [
            (&codes.transfer, takes_back || self.may_ask(call, leg)),
            (&codes.join, asks),
            (&codes.record, self.can_toggle_recording(call, leg)),
        ];
        let own = own
            .into_iter()
            .filter(|(code, may)| *may && !code.is_empty());
        let own = own.map(|(code, _)| code.clone());
        let controls = call
            .moderation()
            .into_iter()
            .flat_map(|room| room.controls(leg));
        let own = own.chain(controls.map(|code| (*code).to_owned()));
        let own = own.chain(self.room_opt_out_digit(call, leg));
        let own: Vec<String> = own.chain(self.secure_dtmf_codes(call, leg)).collect();
        (!own.is_empty()).then_some(InCallDtmfMode::Codes(own))
    }

    /// A phone has dialled something during a talk: the code that begins a question and ends it, or takes
    /// back a party that was passed on, the one that joins the three, the one that records, one that asks for secret
    /// digits, or the number of the party to be asked.
    pub(crate) fn handle_in_call_digits(&mut self, id: CallId, leg: LegId, digits: String) {
        if self.run_room_control(id, leg, &digits).is_some() {
            return;
        }
        let Some(call) = self.calls.get(&id) else {
            return;
        };
        let codes = self.site(&call.tenant).map(|site| &site.codes);
        let is = |code: Option<&String>| !digits.is_empty() && code == Some(&digits);
        let is_code = is(codes.map(|codes| &codes.transfer));
        let joins = is(codes.map(|codes| &codes.join));
        let records = is(codes.map(|codes| &codes.record));
        if call.is_dialling_consult(leg) {
            self.talk_again(id, leg);
            if !is_code && !digits.is_empty() {
                self.handle_refer(id, (leg, 0), digits, TransferMode::Here);
            }
        } else if joins && call.consulting_leg() == Some(leg) {
            self.conference_consulted(id);
        } else if is_code
            && (call.consulting_leg() == Some(leg) || call.transferor_leg() == Some(leg))
        {
            self.cancel_consult(id);
        } else if is_code {
            self.await_number(id, leg);
        } else if self.room_opt_out_digit(call, leg).as_ref() == Some(&digits) {
            self.opt_out_of_recording(id);
        } else if records {
            self.toggle_recording(id, leg);
        } else {
            self.handle_secure_dtmf_code(id, leg, &digits);
        }
    }

    /// The other party is on hold until this phone has dialled the number of a third.
    fn await_number(&mut self, id: CallId, leg: LegId) {
        let now = self.meta.now;
        let until = now.plus(limits::ASKED_DIALLED_MS);
        let call = self.calls.get(&id);
        let call = call.filter(|call| self.may_ask(call, leg));
        let other = call.and_then(|call| call.peers(leg).next());
        let Some(other) = other.map(|other| other.id) else {
            return;
        };
        self.cancel_conference_invites(id);
        self.release_command_hold(id, leg);
        let Some(call) = self.calls.get_mut(&id) else {
            return;
        };
        call.move_leg_first(other);
        call.stage = Stage::Consulting(Consulting {
            asks: leg,
            asked: None,
            until,
        });
        call.update_hold_time(now);
        self.set_deadline(until, Deadline::Call(id));
    }

    /// No number was dialled, or it is dialled now: the phone is connected with the party on hold.
    fn talk_again(&mut self, id: CallId, leg: LegId) {
        let now = self.meta.now;
        let Some(call) = self.calls.get_mut(&id) else {
            return;
        };
        call.stage = Stage::bridged(leg);
        // Nobody was passed on yet, so the caller has the first place in the row.
        let is_callers = call.leg(leg).is_some_and(|leg| leg.role == LegRole::Caller);
        let other = call.caller().map(|other| other.id);
        if let Some(other) = other.filter(|_| is_callers && call.transfers.is_empty()) {
            call.move_leg_first(leg);
            call.stage = Stage::bridged(other);
        }
        call.update_hold_time(now);
    }

    /// The talk of the party that asks counts up to now, and so does the hold.
    fn end_question(&mut self, id: CallId) {
        let now = self.meta.now;
        let Some(call) = self.calls.get_mut(&id) else {
            return;
        };
        call.stage = Stage::ringing(now);
        call.update_hold_time(now);
        if let Some(last) = call.transfers.last_mut() {
            last.at = now;
        }
    }

    /// The party on hold and the one that was asked talk with each other from now on.
    pub(crate) fn complete_attended_transfer(&mut self, id: CallId, asked: LegId) {
        self.end_question(id);
        self.bridge(id, asked);
    }

    /// The party that asks, or has passed the other one on, goes back to the one on hold.
    pub(crate) fn cancel_consult(&mut self, id: CallId) {
        let call = self.calls.get(&id);
        let asked = call.and_then(|call| call.consult_peer(call.consulting_leg()?));
        if let Some(asked) = asked.map(|asked| asked.id) {
            self.mark_ending(id, asked, Cause::NORMAL);
        }
        self.recall_transfer(id, Cause::CANCELLED);
    }

    /// The party on hold has hung up. The two others talk on.
    fn left_on_hold(&mut self, id: CallId, asks: LegId, asked: LegId) {
        let now = self.meta.now;
        self.end_question(id);
        // First, because the talk of an agent who comes first in the row would go on.
        if let Some(call) = self.calls.get_mut(&id) {
            call.move_leg_first(asked);
        }
        self.end_transferor_talk(id);
        self.set_transfer_progress(id, TransferProgress::Over(Cause::CANCELLED));
        let Some(call) = self.calls.get_mut(&id) else {
            return;
        };
        call.stage = Stage::bridged(asks);
        call.answered_at = Some(now);
        call.update_hold_time(now);
    }
}
