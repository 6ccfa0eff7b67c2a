//! Attended transfer into a conference room: the transferee replaces the transferor.
//!
//! Invariants: the room's call continues; the transferee is never a moderator; a rejection changes neither call.

use strowger_model::call::{CallRow, Cause, DesiredLegState, LegRole, LegRow};
use strowger_model::ids::{CallId, LegId};
use strowger_model::limits;

use crate::Engine;

impl Engine {
    /// Moves the peer of `leg` into `room` in place of `replaced_leg`, and releases both legs of the transferor.
    pub(crate) fn transfer_into_room(
        &mut self,
        (id, leg): (CallId, LegId),
        (room, replaced_leg): (CallId, LegId),
    ) -> Result<(), Cause> {
        let call = self.state.calls.get(&id).ok_or(Cause::NO_DIALOG)?;
        let room_call = self.state.calls.get(&room).ok_or(Cause::NO_DIALOG)?;
        let transferee = call.peers(leg).next().ok_or(Cause::NO_DIALOG)?;
        let is_removed = room_call
            .moderation()
            .and_then(|moderation| moderation.participants.get(&replaced_leg))
            .is_some_and(|participant| participant.disconnect_deadline.is_some());
        let transferor = room_call
            .connected_legs()
            .find(|leg| leg.id == replaced_leg && leg.desired == DesiredLegState::Answer && !is_removed)
            .ok_or(Cause::NO_DIALOG)?
            .clone();
        if !matches!(call.role_after_move(transferee), LegRole::Extension(_) | LegRole::Trunk(..)) {
            return Err(Cause::FORBIDDEN);
        }
        if !self.room_admits_transferee((call, transferee), room_call, replaced_leg) {
            return Err(Cause::BUSY);
        }
        let transferee = transferee.id;
        self.begin_transfer_ringing(id, leg);
        self.transfer_succeeded(id);
        self.remove_room_participant(room, replaced_leg, false);
        // The transferee joins first, because an empty room is cleared.
        self.join_room((id, transferee), room);
        self.add_room_participant(room, transferee, false);
        self.party_left_room(room, &transferor);
        self.mark_ending(room, replaced_leg, Cause::NORMAL);
        if let Some(conference) = self.state.calls.get_mut(&room).and_then(CallRow::conference_mut) {
            // Participants hear the entry tone.
            conference.is_exit_tone = false;
        }
        Ok(())
    }

    /// Whether the room has space for the transferee once `replaced_leg` leaves. Checks the room lock, the slot
    /// reserved for a moderator, and the limit per extension.
    fn room_admits_transferee(
        &self,
        (call, transferee): (&CallRow, &LegRow),
        room_call: &CallRow,
        replaced_leg: LegId,
    ) -> bool {
        let Some(spec) = room_call.room().and_then(|name| self.site(&room_call.tenant)?.room(name)) else {
            return false;
        };
        let moderation = room_call.moderation();
        let is_locked = moderation.is_some_and(|room| room.is_locked);
        let has_moderator =
            moderation.is_some_and(|room| room_call.peers(replaced_leg).any(|leg| room.is_moderator(leg.id)));
        let reserved = usize::from(spec.wait_for_moderator && !has_moderator);
        let party = self.party_at(call, transferee);
        let extension = self.personal_extension(&call.tenant, &party);
        let is_same_extension =
            |leg: &&LegRow| extension.is_some() && self.party_at(room_call, leg).extension == extension;
        let extension_limit = limits::ROOM_SLOTS_PER_EXTENSION.min(spec.max_participants.saturating_sub(1));
        !is_locked
            && room_call.peers(replaced_leg).count() + reserved < spec.max_participants
            && room_call.peers(replaced_leg).filter(is_same_extension).count() < extension_limit
    }
}
