//! Attended transfer into a conference room: the transferee takes the transferor's seat.
//!
//! Invariants: the room's call continues; the transferee is never a moderator; a rejection changes neither call.

use strowger_model::call::{CallRow, Cause, DesiredLegState, LegRole, LegRow};
use strowger_model::ids::{CallId, LegId};
use strowger_model::limits;

use crate::Engine;

impl Engine {
    /// Moves the peer of `leg` into `room` in place of the leg `seat`, and releases both legs of the transferor.
    pub(crate) fn transfer_into_room(
        &mut self,
        (id, leg): (CallId, LegId),
        (room, seat): (CallId, LegId),
    ) -> Result<(), Cause> {
        let call = self.state.calls.get(&id).ok_or(Cause::NO_DIALOG)?;
        let inside = self.state.calls.get(&room).ok_or(Cause::NO_DIALOG)?;
        let guest = call.peers(leg).next().ok_or(Cause::NO_DIALOG)?;
        let is_removed =
            inside.moderation().and_then(|one| one.seats.get(&seat)).is_some_and(|one| one.leaves_by.is_some());
        let transferor = inside
            .connected_legs()
            .find(|one| one.id == seat && one.want == DesiredLegState::Answer && !is_removed)
            .ok_or(Cause::NO_DIALOG)?
            .clone();
        if !matches!(call.role_after_move(guest), LegRole::Extension(_) | LegRole::Trunk(..)) {
            return Err(Cause::FORBIDDEN);
        }
        if !self.room_admits_transferee((call, guest), inside, seat) {
            return Err(Cause::BUSY);
        }
        let guest = guest.id;
        self.begin_transfer_ringing(id, leg);
        self.transfer_succeeded(id);
        self.vacate_seat(room, seat, false);
        // The transferee joins first, because an empty room is cleared.
        self.join_room((id, guest), room);
        self.take_seat(room, guest, false);
        self.party_left_room(room, &transferor);
        self.mark_ending(room, seat, Cause::NORMAL);
        if let Some(conference) = self.state.calls.get_mut(&room).and_then(CallRow::conference_mut) {
            // Participants hear the entry tone.
            conference.last_has_gone = false;
        }
        Ok(())
    }

    /// Applies the lock, the seat reserved for a moderator and the limit per extension, with `seat` counted as free.
    fn room_admits_transferee(&self, (call, guest): (&CallRow, &LegRow), inside: &CallRow, seat: LegId) -> bool {
        let Some(spec) = inside.room().and_then(|name| self.site(&inside.tenant)?.room(name)) else {
            return false;
        };
        let moderation = inside.moderation();
        let is_locked = moderation.is_some_and(|room| room.is_locked);
        let has_moderator = moderation.is_some_and(|room| inside.peers(seat).any(|one| room.is_moderator(one.id)));
        let reserved = usize::from(spec.wait_for_moderator && !has_moderator);
        let party = self.party_at(call, guest);
        let own = self.personal_extension(&call.tenant, &party);
        let is_own = |leg: &&LegRow| own.is_some() && self.party_at(inside, leg).extension == own;
        let own_limit = limits::ROOM_PLACES_PER_EXTENSION.min(spec.people.saturating_sub(1));
        !is_locked
            && inside.peers(seat).count() + reserved < spec.people
            && inside.peers(seat).filter(is_own).count() < own_limit
    }
}
