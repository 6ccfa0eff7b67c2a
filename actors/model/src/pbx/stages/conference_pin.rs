//! Conference PIN entry: its audio and call state.

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{Conference, ConferencePin};
use crate::call::stages::StageView;
use crate::call::{CallRow, Cause, ConfirmationTone, LegRow};
use crate::call_state::CallState;
use crate::ivr::announcement::Announcement;
use crate::site::parse_personal_room;

impl StageView for ConferencePin {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Announcing
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, observed: &CallObserved) -> Audio {
        match call.greeting {
            _ if !call.is_caller_leg(leg) => Audio::Silence,
            _ if self.announces_failure => Audio::Say(self.language, Announcement::PinWrong(self.failures)),
            Some(greeting) if !observed.greeted => Audio::Prompt(greeting),
            // The greeting has already prompted for the PIN.
            Some(_) => Audio::Tone(ConfirmationTone::Success),
            None if self.is_optional => Audio::Say(self.language, Announcement::ModeratorPinPrompt),
            None => Audio::Say(self.language, Announcement::PinPrompt),
        }
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }
}

impl Cause {
    /// The personal room that a call was transferred to is empty (Q.850: destination out of order).
    pub const EMPTY_ROOM: Self = Self::new(480, 27);
}

impl CallRow {
    /// Describes this call's conference room and how to join it.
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
    /// Triggers a join or leave tone.
    pub fn trigger_tone(&mut self, is_leave: bool) {
        self.tone_count = self.tone_count.saturating_add(1);
        self.is_exit_tone = is_leave;
    }
}
