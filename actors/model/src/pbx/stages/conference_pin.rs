//! Conference PIN entry: its audio and call state.

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{Conference, ConferencePin};
use crate::call::stages::StageView;
use crate::call::{CallRow, Cause, ConfirmationTone, LegRow};
use crate::call_state::CallState;
use crate::ivr::speech::Announcement;
use crate::site::parse_personal_room;

impl StageView for ConferencePin {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Announcing
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, observed: &CallObserved) -> Audio {
        match call.greeting {
            _ if !call.is_caller_leg(leg) => Audio::Silence,
            _ if self.is_told => Audio::Say(self.language, Announcement::PinWrong(self.wrong)),
            Some(greeting) if !observed.greeted => Audio::Prompt(greeting),
            // The greeting has asked for the PIN, which can be typed now.
            Some(_) => Audio::Tone(ConfirmationTone::Done),
            None if self.is_optional => Audio::Say(self.language, Announcement::ModeratorPinAsked),
            None => Audio::Say(self.language, Announcement::PinAsked),
        }
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }
}

impl Cause {
    /// Nobody is in the own room to which a party was to be passed on (Q.850: destination out of order).
    pub const EMPTY_ROOM: Self = Self::new(480, 27);
}

impl CallRow {
    /// The conference room in which the parties of this call are, and how others get in, in words.
    pub fn dial_in_instructions(&self) -> Option<String> {
        let room = self.room()?;
        Some(match parse_personal_room(room) {
            Some((number, owner)) => {
                format!("{owner}'s own conference room: {owner} passes others on to {number}")
            }
            None => format!("the conference room {room}: dial that"),
        })
    }
}

impl Conference {
    /// Somebody has come to the room or gone.
    pub fn note(&mut self, has_gone: bool) {
        self.notices = self.notices.saturating_add(1);
        self.last_has_gone = has_gone;
    }
}
