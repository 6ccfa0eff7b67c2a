//! A conference: its audio and call state.

use std::collections::BTreeSet;

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{Conference, Stage};
use crate::call::stages::StageView;
use crate::call::{CallRow, Cause, ConfirmationTone, LegRow};
use crate::call_state::CallState;
use crate::ids::LegId;
use crate::limits;

impl Cause {
    /// A consultation became a three-way conference (Q.850: normal, unspecified).
    pub const JOINED: Self = Self::new(200, 31);
}

impl StageView for Conference {
    fn state(&self, call: &CallRow) -> CallState {
        match (call.is_multiparty(), call.is_held()) {
            (true, _) => CallState::Conference,
            (false, true) => CallState::Held,
            (false, false) => CallState::Bridged,
        }
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, observed: &CallObserved) -> Audio {
        if leg.held || !self.parties.contains(&leg.id) {
            return Audio::Silence;
        }
        if let Some(room) = &self.moderation {
            if let Some(prompt) = room.participants.get(&leg.id).and_then(|seat| seat.prompt) {
                return Audio::Say(room.language, prompt);
            }
            if room.is_waiting {
                return call.hold_music.map_or(Audio::Silence, Audio::Music);
            }
        }
        let observed_leg = observed.legs.get(&leg.id);
        if observed_leg.is_some_and(|observed_leg| observed_leg.last_conference_tone < self.tone_count) {
            let tone = if self.is_exit_tone { ConfirmationTone::Error } else { ConfirmationTone::Success };
            return Audio::ConferenceTone(tone, self.tone_count);
        }
        let mut others = self.others(call, leg.id);
        // A moderated room always uses the mixer, because a plain bridge cannot be muted in one direction only.
        if let Some(room) = self.moderation.as_ref().filter(|_| !others.is_empty()) {
            others.retain(|other| room.is_audible(*other));
            return Audio::Mix(others);
        }
        match others.first() {
            None => call.hold_music.map_or(Audio::Silence, Audio::Music),
            // Two parties use a plain bridge, which is cheaper than mixing.
            Some(other) if self.parties.len() == 2 => Audio::Bridge(*other),
            Some(_) => Audio::Mix(others),
        }
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }

    fn missing_party(&self, call: &CallRow) -> Option<&'static str> {
        let is_live = |leg: &LegId| call.leg(*leg).is_some_and(LegRow::is_live);
        let has_caller = call.caller().is_some_and(|caller| self.parties.contains(&caller.id));
        let min_parties = if self.room.is_some() { 1 } else { 2 };
        let all_live = self.parties.iter().all(is_live) && self.parties.len() >= min_parties;
        (!(all_live && has_caller)).then_some("parties")
    }
}

impl Conference {
    /// The other parties whose audio this leg receives.
    pub fn others(&self, call: &CallRow, leg: LegId) -> BTreeSet<LegId> {
        let others = self.parties.iter().filter(|id| **id != leg);
        let is_audible = |id: &&LegId| {
            let row = call.leg(**id);
            row.is_some_and(|row| row.is_live() && !row.held)
        };
        others.filter(is_audible).copied().collect()
    }
}

impl CallRow {
    pub fn conference(&self) -> Option<&Conference> {
        match &self.stage {
            Stage::Conference(conference) => Some(conference),
            _ => None,
        }
    }

    pub fn conference_mut(&mut self) -> Option<&mut Conference> {
        match &mut self.stage {
            Stage::Conference(conference) => Some(conference),
            _ => None,
        }
    }

    /// True for a call with more than two parties, or in a conference room.
    pub fn is_multiparty(&self) -> bool {
        let conference = self.conference();
        conference.is_some_and(|conference| conference.room.is_some() || conference.parties.len() > 2)
    }

    /// The name of this call's conference room, if any.
    pub fn room(&self) -> Option<&str> {
        self.conference()?.room.as_deref()
    }

    /// The number of join and leave tones triggered in the room.
    pub fn join_leave_tones(&self) -> u32 {
        self.conference().map_or(0, |conference| conference.tone_count)
    }

    /// Turns a connected call into a conference, so that a party can be added. `None` if the call is not connected, is
    /// full, is an emergency call, or the agent's whisper announcement is still playing.
    pub fn ensure_conference(&mut self) -> Option<&mut Conference> {
        let all_answered = self.connected_legs().all(|leg| leg.answered_at.is_some());
        let is_eligible = self.whisper_leg().is_none() && self.emergency.is_none();
        let parties: Vec<LegId> = self.connected_legs().map(|leg| leg.id).collect();
        let has_capacity = (1..limits::CONFERENCE_PARTIES).contains(&parties.len());
        if !(all_answered && is_eligible && has_capacity) {
            return None;
        }
        if self.conference().is_none() {
            self.stage = Stage::Conference(Conference { parties, ..Conference::default() });
        }
        self.conference_mut()
    }

    /// Replaces a party's leg when it moves to another phone.
    pub fn replace_party_leg(&mut self, old: LegId, new: LegId) {
        if self.is_first_leg(old) {
            self.move_leg_first(new);
        } else if self.conference().is_none() {
            self.stage = Stage::bridged(new);
        }
        if let Stage::Conference(conference) = &mut self.stage {
            let matching = conference.parties.iter_mut().filter(|id| **id == old);
            matching.for_each(|id| *id = new);
        }
        if let Some(room) = self.moderation_mut()
            && let Some(seat) = room.participants.remove(&old)
        {
            room.participants.insert(new, seat);
        }
    }

    pub fn is_first_leg(&self, leg: LegId) -> bool {
        self.caller().is_some_and(|first| first.id == leg)
    }
}
