//! The state of a moderated conference room, and its keypad controls.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::call::CallRow;
use crate::ids::LegId;
use crate::ivr::announcement::{Announcement, Language};
use crate::time::TimeMs;

pub const MUTE: &str = "*1";
pub const LOCK: &str = "*2";
pub const REMOVE_LAST: &str = "*3";
pub const MUTE_ALL: &str = "*5";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Moderation {
    pub language: Language,
    /// All participants, including moderators.
    #[serde(rename = "seats")]
    pub participants: BTreeMap<LegId, ParticipantState>,
    /// Participants hear music until a moderator arrives.
    pub is_waiting: bool,
    /// Only moderators may enter.
    pub is_locked: bool,
    /// Only moderators are audible.
    pub is_all_muted: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Seat")]
pub struct ParticipantState {
    /// Entered the moderator PIN.
    pub is_moderator: bool,
    /// Self-muted.
    pub is_muted: bool,
    /// A prompt that plays instead of the conference audio.
    pub prompt: Option<Announcement>,
    /// If set, the leg is disconnected after the prompt, or at this time at the latest.
    #[serde(rename = "leaves_by")]
    pub disconnect_deadline: Option<TimeMs>,
}

impl Moderation {
    pub fn has_moderator(&self) -> bool {
        self.participants.values().any(|participant| participant.is_moderator)
    }

    pub fn is_moderator(&self, leg: LegId) -> bool {
        self.participants.get(&leg).is_some_and(|participant| participant.is_moderator)
    }

    /// True if the others hear this leg.
    pub(crate) fn is_audible(&self, leg: LegId) -> bool {
        self.participants.get(&leg).is_some_and(|participant| {
            !participant.is_muted
                && participant.disconnect_deadline.is_none()
                && (participant.is_moderator || !self.is_all_muted)
        })
    }

    /// The keypad controls of a leg.
    pub fn controls(&self, leg: LegId) -> &'static [&'static str] {
        match self.participants.get(&leg) {
            Some(participant) if participant.is_moderator => &[MUTE, LOCK, REMOVE_LAST, MUTE_ALL],
            Some(participant) if participant.disconnect_deadline.is_none() => &[MUTE],
            Some(_) | None => &[],
        }
    }

    /// The participants who are neither moderators nor being disconnected.
    pub fn participants_mut(&mut self) -> impl Iterator<Item = &mut ParticipantState> {
        self.participants.values_mut().filter(|participant| participant.is_participant())
    }
}

impl ParticipantState {
    pub fn is_participant(&self) -> bool {
        !self.is_moderator && self.disconnect_deadline.is_none()
    }
}

impl CallRow {
    /// The state of its room, if that is moderated.
    pub fn moderation(&self) -> Option<&Moderation> {
        self.conference()?.moderation.as_deref()
    }

    pub fn moderation_mut(&mut self) -> Option<&mut Moderation> {
        self.conference_mut()?.moderation.as_deref_mut()
    }
}
