//! Conference moderation: waiting for a moderator, ending the conference when the last moderator leaves, and DTMF
//! controls to lock the room and to mute or remove participants.
//!
//! Invariant: a room without a moderator is neither locked nor muted, since no participant could undo that.

use strowger_model::call::{CallRow, Cause};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, LegId};
use strowger_model::ivr::announcement::Announcement;
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::pbx::moderation::{LOCK, MUTE, MUTE_ALL, Moderation, ParticipantState, REMOVE_LAST};
use strowger_model::site::RoomSpec;

use crate::Engine;

impl Engine {
    fn current_room(&self, id: CallId) -> Option<&RoomSpec> {
        let call = self.state.calls.get(&id)?;
        self.site(&call.tenant)?.room(call.room()?)
    }

    /// Registers a party that joined a moderated room.
    pub(crate) fn add_room_participant(&mut self, id: CallId, leg: LegId, is_moderator: bool) -> Option<()> {
        let spec = self.current_room(id).cloned().unwrap_or_default();
        let conference = self.state.calls.get_mut(&id)?.conference_mut()?;
        if spec.moderator_pin.is_some() && conference.moderation.is_none() {
            conference.moderation = Some(Box::new(Moderation {
                language: spec.language,
                participants: conference.parties.iter().map(|leg| (*leg, ParticipantState::default())).collect(),
                // A configuration change does not interrupt a running conference.
                is_waiting: conference.parties.len() == 1,
                ..Moderation::default()
            }));
        }
        let room = conference.moderation.as_mut()?;
        if room.is_waiting && (is_moderator || !spec.wait_for_moderator) {
            room.is_waiting = false;
            room.participants_mut().for_each(|participant| participant.prompt = None);
        }
        let prompt = if room.is_waiting {
            Some(Announcement::WaitingForModerator)
        } else {
            (room.is_all_muted && !is_moderator).then_some(Announcement::Muted)
        };
        room.participants.insert(leg, ParticipantState { is_moderator, prompt, ..ParticipantState::default() });
        if is_moderator {
            self.moderation_event(id, "moderator_joined", leg);
        }
        Some(())
    }

    /// Removes a participant, and handles the last moderator leaving. `end_with_moderator` applies only if `may_end`.
    pub(crate) fn remove_room_participant(&mut self, id: CallId, leg: LegId, may_end: bool) -> Option<()> {
        let spec = self.current_room(id).cloned().unwrap_or_default();
        let until = self.state.meta.now.plus(limits::FINAL_PROMPT_MS);
        let room = self.state.calls.get_mut(&id)?.moderation_mut()?;
        if !room.participants.remove(&leg)?.is_moderator || room.has_moderator() {
            return None;
        }
        // No remaining participant could lift a lock or a mute-all.
        (room.is_locked, room.is_waiting) = (false, spec.wait_for_moderator);
        let was_all_muted = std::mem::take(&mut room.is_all_muted);
        for participant in room.participants_mut() {
            // Participants are never unmuted without an announcement.
            participant.is_muted |= was_all_muted;
            if may_end && spec.end_with_moderator {
                (participant.prompt, participant.disconnect_deadline) = (Some(Announcement::RoomEnded), Some(until));
            } else if spec.wait_for_moderator {
                participant.prompt = Some(Announcement::WaitingForModerator);
            }
        }
        if may_end && spec.end_with_moderator {
            self.state.set_deadline(until, Deadline::Call(id));
        }
        Some(())
    }

    /// Runs a DTMF control; `None` if the leg has no such control.
    pub(crate) fn run_room_control(&mut self, id: CallId, leg: LegId, digits: &str) -> Option<()> {
        self.state.calls.get(&id)?.moderation().filter(|room| room.controls(leg).contains(&digits))?;
        let room = self.state.calls.get_mut(&id)?.moderation_mut()?;
        let (prompt, action) = match digits {
            MUTE if room.is_all_muted && !room.is_moderator(leg) => {
                room.participants.get_mut(&leg)?.prompt = Some(Announcement::AllMuted);
                return Some(());
            }
            MUTE => {
                let participant = room.participants.get_mut(&leg)?;
                participant.is_muted = !participant.is_muted;
                if participant.is_muted { (Announcement::Muted, "muted") } else { (Announcement::Unmuted, "unmuted") }
            }
            LOCK => {
                room.is_locked = !room.is_locked;
                if room.is_locked {
                    (Announcement::RoomLocked, "locked")
                } else {
                    (Announcement::RoomUnlocked, "unlocked")
                }
            }
            MUTE_ALL => {
                room.is_all_muted = !room.is_all_muted;
                let result = if room.is_all_muted {
                    (Announcement::AllMuted, "all_muted")
                } else {
                    (Announcement::AllUnmuted, "all_unmuted")
                };
                for participant in room.participants_mut().filter(|participant| !participant.is_muted) {
                    participant.prompt = Some(result.0);
                }
                result
            }
            REMOVE_LAST => {
                self.remove_last_participant(id);
                return Some(());
            }
            _ => return None,
        };
        room.participants.get_mut(&leg)?.prompt = Some(prompt);
        self.moderation_event(id, action, leg);
        Some(())
    }

    /// A leg's prompt has finished, so it rejoins the conference or is disconnected.
    pub(crate) fn room_prompt_finished(&mut self, id: CallId, leg: LegId) -> Option<()> {
        if self.state.calls.get(&id)?.moderation()?.participants.get(&leg)?.disconnect_deadline.is_some() {
            self.mark_ending(id, leg, Cause::NORMAL);
        } else {
            self.state.calls.get_mut(&id)?.moderation_mut()?.participants.get_mut(&leg)?.prompt = None;
        }
        Some(())
    }

    /// Disconnects the parties whose final prompt has timed out.
    pub(crate) fn handle_participant_deadlines(&mut self, id: CallId) {
        let room = self.state.calls.get(&id).and_then(CallRow::moderation);
        let participants = room.into_iter().flat_map(|room| &room.participants);
        let due = participants
            .filter(|(_, participant)| participant.disconnect_deadline.is_some_and(|at| at <= self.state.meta.now));
        for leg in due.map(|(leg, _)| *leg).collect::<Vec<_>>() {
            self.mark_ending(id, leg, Cause::NORMAL);
        }
    }

    fn remove_last_participant(&mut self, id: CallId) -> Option<()> {
        let until = self.state.meta.now.plus(limits::FINAL_PROMPT_MS);
        let call = self.state.calls.get_mut(&id)?;
        let participants = &call.moderation()?.participants;
        let last = *call
            .conference()?
            .parties
            .iter()
            .rfind(|leg| participants.get(*leg).is_some_and(ParticipantState::is_participant))?;
        let participant = call.moderation_mut()?.participants.get_mut(&last)?;
        (participant.prompt, participant.disconnect_deadline) = (Some(Announcement::RemovedFromRoom), Some(until));
        self.state.set_deadline(until, Deadline::Call(id));
        self.moderation_event(id, "removed", last);
        Some(())
    }

    fn moderation_event(&mut self, id: CallId, action: &str, leg: LegId) {
        self.event("call.moderated", id, [("action", Value::from(action)), ("leg", leg.to_string().into())]);
    }
}
