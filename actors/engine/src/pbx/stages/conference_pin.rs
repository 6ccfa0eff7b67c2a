//! Entering a conference room, with a PIN if it has one. The first participant waits with music on hold; later calls
//! are merged into that call, on its node ([`join`](crate::call::join)). In a personal room, a guest who is left alone
//! is disconnected.
//!
//! Invariants: a caller gets no conference audio before entering the correct PIN; the digits are never committed, only
//! whether they were correct; the call ends when the last party leaves the room.

use strowger_model::call::stage::{Conference, ConferencePin, InCallDtmfMode, Stage};
use strowger_model::call::{CallRow, Cause, DesiredLegState, Disposition, LegRole, LegRow, ObservedLegState};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, Extension, LegId, TenantId};
use strowger_model::ivr::announcement::Announcement;
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::site::parse_personal_room;

use crate::Engine;
use crate::call::stages::{StageHandler, unanswered_ending};

const REJECTED: (Disposition, Cause) = (Disposition::Rejected, Cause::FORBIDDEN);
const FULL: (Disposition, Cause) = (Disposition::Busy, Cause::BUSY);

impl StageHandler for ConferencePin {
    fn on_caller_answered(&self, engine: &mut Engine, call: CallId) {
        engine.enter_room_if_no_pin(call);
    }

    fn caller_hangup_ending(&self, cause: Cause) -> Option<(Disposition, Cause)> {
        Some(unanswered_ending(cause))
    }

    fn on_deadline(&self, engine: &mut Engine, call: CallId) {
        if self.until > engine.state.meta.now {
            return;
        }
        let row = engine.state.calls.get(&call);
        let mode = row
            .and_then(|row| engine.conference_pin_mode(row, row.caller().filter(|leg| leg.answered_at.is_some())?.id));
        if matches!(mode, Some(InCallDtmfMode::RoomPins { participant, .. }) if participant.is_empty()) {
            engine.enter_room(call, false);
        } else {
            engine.announce_and_hang_up(call, (self.language, Announcement::PinRefused), REJECTED);
        }
    }
}

impl Engine {
    /// The cause for rejecting a transfer into this room by the party at `by`, if any.
    ///
    /// A transfer into a personal room must come from a phone, because an API command could name any extension as `by`.
    /// The personal room must also be occupied, or the guest would wait there alone. Transfers into a locked or full
    /// room are rejected, since the call would end there.
    pub(crate) fn room_transfer_rejection(&self, id: CallId, number: &str, by: Option<&Extension>) -> Option<Cause> {
        let call = self.state.calls.get(&id)?;
        let spec = self.room_spec(&call.tenant, number)?;
        let by_phone = call.transfers.last().is_some_and(|last| last.request != 0);
        if !self.may_enter_rooms(id) || spec.personal && !by_phone {
            return Some(Cause::FORBIDDEN);
        }
        let room = spec.name_for(number.to_owned(), by);
        let room_call = self.call_in_room(&call.tenant, &room);
        if spec.personal && room_call.is_none_or(|room_call| room_call.connected_legs().next().is_none()) {
            return Some(Cause::EMPTY_ROOM);
        }
        let is_locked_or_full = room_call.is_some_and(|room_call| {
            is_locked(room_call)
                || self.is_full_for(call, room_call, participant_capacity(room_call, spec.max_participants))
        });
        is_locked_or_full.then_some(Cause::BUSY)
    }

    /// Whether a room of this `capacity` has no slot for the call's first leg. A single extension may occupy only a few
    /// slots, and never the whole room.
    fn is_full_for(&self, call: &CallRow, room_call: &CallRow, capacity: usize) -> bool {
        let joining = call.caller().map(|first| self.party_at(call, first));
        let extension = joining.and_then(|party| self.personal_extension(&call.tenant, &party));
        let is_same_extension =
            |leg: &&LegRow| extension.is_some() && self.party_at(room_call, leg).extension == extension;
        let slots = room_call.connected_legs().filter(is_same_extension).count();
        let extension_limit = limits::ROOM_SLOTS_PER_EXTENSION.min(capacity.saturating_sub(1));
        room_call.connected_legs().count() >= capacity || slots >= extension_limit
    }

    /// Whether the call's first leg has a role that can be moved into a room's call.
    fn may_enter_rooms(&self, id: CallId) -> bool {
        let call = self.state.calls.get(&id);
        let first = call.and_then(|call| Some(call.role_after_move(call.caller()?)));
        matches!(first, Some(LegRole::Extension(_) | LegRole::Trunk(..)))
    }

    /// Routes a call to a conference room, dialled directly or transferred by the party at `by`. On failure, returns
    /// the call's ending.
    pub(crate) fn route_to_room(
        &mut self,
        id: CallId,
        number: String,
        by: Option<&Extension>,
    ) -> Option<(Disposition, Cause)> {
        let until = self.state.meta.now.plus(limits::PIN_TIMEOUT_MS);
        let tenant = self.state.calls.get(&id)?.tenant.clone();
        let Some(spec) = self.room_spec(&tenant, &number) else {
            return Some((Disposition::Failed, Cause::UNKNOWN_NUMBER));
        };
        let (greeting, language) = (spec.greeting, spec.language);
        let is_optional = spec.pin.is_none() && spec.moderator_pin.is_some();
        let room = spec.name_for(number, by);
        let call = self.state.calls.get_mut(&id)?;
        call.greeting = greeting;
        call.stage = Stage::ConferencePin(ConferencePin {
            room,
            failures: 0,
            announces_failure: false,
            is_optional,
            until,
            language,
        });
        let first = call.legs.first_mut()?;
        first.desired = DesiredLegState::Answer;
        let is_answered = first.observed == ObservedLegState::Answered;
        self.state.set_deadline(until, Deadline::Call(id));
        if is_answered {
            self.enter_room_if_no_pin(id);
        }
        None
    }

    /// Admits an answered caller immediately unless the room has a PIN.
    fn enter_room_if_no_pin(&mut self, id: CallId) {
        let call = self.state.calls.get(&id);
        let needs_pin = call.is_some_and(|call| {
            let first = call.caller().map(|first| first.id);
            first.is_some_and(|first| self.conference_pin_mode(call, first).is_some())
        });
        if !needs_pin {
            self.enter_room(id, false);
        }
    }

    pub(crate) fn room_pin_entered(&mut self, id: CallId, leg: LegId, is_correct: bool) {
        if self.hot_desk_pin_entered(id, leg, is_correct).is_some() {
            return;
        }
        let until = self.state.meta.now.plus(limits::PIN_TIMEOUT_MS);
        let call = self.state.calls.get(&id);
        if call.is_none_or(|call| self.conference_pin_mode(call, leg).is_none()) {
            return;
        }
        if is_correct {
            return self.enter_room(id, false);
        }
        self.event("call.pin_refused", id, []);
        let call = self.state.calls.get_mut(&id);
        let Some(Stage::ConferencePin(pin_entry)) = call.map(|call| &mut call.stage) else {
            return;
        };
        pin_entry.failures += 1;
        pin_entry.announces_failure = true;
        pin_entry.until = until;
        let (language, is_last) = (pin_entry.language, pin_entry.failures >= limits::PIN_ATTEMPTS);
        if is_last {
            self.announce_and_hang_up(id, (language, Announcement::PinRefused), REJECTED);
        } else {
            self.state.set_deadline(until, Deadline::Call(id));
        }
    }

    pub(crate) fn moderator_pin_entered(&mut self, id: CallId, leg: LegId) {
        let mode = self.state.calls.get(&id).and_then(|call| self.conference_pin_mode(call, leg));
        if matches!(mode, Some(InCallDtmfMode::RoomPins { .. })) {
            self.enter_room(id, true);
        }
    }

    fn call_in_room(&self, tenant: &TenantId, room: &str) -> Option<&CallRow> {
        let is_room_call = |call: &&CallRow| call.tenant == *tenant && call.room() == Some(room);
        self.state.calls.values().find(is_room_call)
    }

    fn enter_room(&mut self, id: CallId, is_moderator: bool) {
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let (Stage::ConferencePin(pin_entry), Some(first)) = (&call.stage, call.caller()) else {
            return;
        };
        let (tenant, room, leg) = (call.tenant.clone(), pin_entry.room.clone(), first.id);
        let language = pin_entry.language;
        let capacity = self.room_spec(&tenant, &room).map_or(0, |room| room.max_participants);
        let room_call = self.call_in_room(&tenant, &room);
        if !is_moderator && room_call.is_some_and(is_locked) {
            return self.announce_and_hang_up(id, (language, Announcement::RoomLocked), REJECTED);
        }
        let room_call = room_call.map(|other| {
            let capacity = if is_moderator { capacity } else { participant_capacity(other, capacity) };
            (other.id, self.is_full_for(call, other, capacity))
        });
        match room_call {
            None => {
                self.open_room(id, leg, room);
                self.add_room_participant(id, leg, is_moderator);
            }
            Some((_, true)) => self.announce_and_hang_up(id, (language, Announcement::ConferenceFull), FULL),
            Some((other, _)) if self.may_enter_rooms(id) => {
                self.join_room((id, leg), other);
                self.add_room_participant(other, leg, is_moderator);
            }
            Some(_) => self.reject_with_tone(id),
        }
    }

    /// Opens an empty room: the first participant's call becomes the room's call.
    fn open_room(&mut self, id: CallId, leg: LegId, room: String) {
        self.prepare_room_recording(id, &room);
        let stage = Stage::Conference(Conference { parties: vec![leg], room: Some(room), ..Conference::default() });
        self.set_stage(id, stage);
        self.party_event(id, "call.party_added", leg);
    }

    /// Moves a call's first leg into the room's call, and ends the original call.
    pub(crate) fn join_room(&mut self, (id, leg): (CallId, LegId), other: CallId) {
        let now = self.state.meta.now;
        let role = self.state.calls.get(&id).and_then(|call| {
            let leg = call.leg(leg)?;
            Some(call.role_after_move(leg))
        });
        let Some(role) = role else {
            return;
        };
        let room = self.state.calls.get_mut(&other);
        if let Some(room) = room.filter(|room| room.legs.len() >= limits::LEGS_PER_ROOM) {
            room.legs.retain(LegRow::is_live);
        }
        if self.move_leg((id, leg), other, role).is_none() {
            return;
        }
        self.carry_opt_out(id, other);
        let has_tones = self.room_has_tones(other);
        if let Some(call) = self.state.calls.get_mut(&other) {
            call.answered_at.get_or_insert(now);
            let alone_since = call.talk_ended_at.take().unwrap_or(now);
            call.alone_ms = call.alone_ms.saturating_add(now.since(alone_since));
            if let Stage::Conference(conference) = &mut call.stage {
                conference.parties.push(leg);
                if has_tones {
                    conference.trigger_tone(false);
                }
            }
        }
        self.party_event(other, "call.party_added", leg);
        self.record_join(id, Some(other));
        let ending = (Disposition::Answered, Cause::NORMAL);
        let is_empty = self.state.calls.get(&id).is_some_and(|call| !call.legs.iter().any(LegRow::is_live));
        if is_empty {
            self.close_call(id, ending);
        } else {
            // The transferor's leg still has to be released.
            self.clear_call(id, ending);
        }
    }

    fn room_has_tones(&self, id: CallId) -> bool {
        let call = self.state.calls.get(&id);
        let spec = call.and_then(|call| self.room_spec(&call.tenant, call.room()?));
        spec.is_some_and(|room| room.tones)
    }

    /// Handles a party leaving a room. The last remaining participant gets music on hold.
    pub(crate) fn party_left_room(&mut self, id: CallId, leg: &LegRow) {
        self.remove_room_participant(id, leg.id, true);
        let now = self.state.meta.now;
        let has_tones = self.room_has_tones(id);
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        let was_first = call.is_caller_leg(leg);
        let Stage::Conference(conference) = &mut call.stage else {
            return;
        };
        conference.parties.retain(|id| *id != leg.id);
        if has_tones {
            conference.trigger_tone(true);
        }
        let (first, remaining) = (conference.parties.first().copied(), conference.parties.len());
        let Some(first) = first else {
            return self.clear_call(id, (Disposition::Answered, Cause::NORMAL));
        };
        if was_first {
            call.move_leg_first(first);
        }
        if remaining == 1 {
            call.talk_ended_at = call.answered_at.map(|answered| now.max(answered));
        }
        self.party_event(id, "call.party_left", leg.id);
        if remaining == 1 && self.is_room_guest(id, first) {
            self.clear_call(id, (Disposition::Answered, Cause::NORMAL));
        }
    }

    /// Whether the party is a guest in another extension's personal room, where it must not be left alone.
    fn is_room_guest(&self, id: CallId, leg: LegId) -> bool {
        let call = self.state.calls.get(&id);
        let call = call.filter(|call| call.room().and_then(parse_personal_room).is_some());
        call.is_some_and(|call| {
            let leg = call.leg(leg);
            leg.is_none_or(|leg| self.personal_room(call, leg).is_none())
        })
    }

    /// Emits an event for a party joining or leaving a conference.
    pub(crate) fn party_event(&mut self, id: CallId, kind: &str, leg: LegId) {
        let parties = self.state.calls.get(&id).map_or(0, |call| call.connected_legs().count());
        let parties = u64::try_from(parties).unwrap_or(u64::MAX);
        let fields = [("leg", Value::from(leg.to_string())), ("parties", parties.into())];
        self.event(kind, id, fields);
    }
}

fn is_locked(room_call: &CallRow) -> bool {
    room_call.moderation().is_some_and(|room| room.is_locked)
}

/// The capacity available to ordinary participants: a room that is waiting for a moderator reserves one slot.
fn participant_capacity(room_call: &CallRow, capacity: usize) -> usize {
    let is_waiting = room_call.moderation().is_some_and(|room| room.is_waiting);
    capacity.saturating_sub(usize::from(is_waiting))
}
