//! Dial-in conference rooms.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use super::{RecordRule, Site};
use crate::ids::{BlobId, Extension};
use crate::ivr::announcement::Language;
use crate::limits;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct RoomSpec {
    /// Additional numbers that route to the room, such as a DID.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub numbers: BTreeSet<String>,
    /// The participant PIN; `None` if none is required.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub pin: Option<String>,
    /// The PIN prompt; `None` uses the system prompt.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub greeting: Option<BlobId>,
    /// The language of system prompts.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub language: Language,
    /// Plays entry and exit tones.
    #[default(true)]
    pub tones: bool,
    #[default(limits::CONFERENCE_PARTIES)]
    #[serde(rename = "people")]
    pub max_participants: usize,
    /// Gives each extension that dials the number a personal room, into which it can transfer other parties.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub personal: bool,
    /// The PIN that makes a participant a moderator.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub moderator_pin: Option<String>,
    /// Participants hear music while no moderator is present.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub wait_for_moderator: bool,
    /// The conference ends when the last moderator leaves.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub end_with_moderator: bool,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub record: Option<RecordRule>,
}

/// Separates the room number from the owner's extension in a personal room's name. Numbers contain no spaces.
const OWNER_SEPARATOR: &str = " of ";

/// Splits a personal room's name into number and extension; `None` for a shared room.
pub fn parse_personal_room(name: &str) -> Option<(&str, &str)> {
    name.split_once(OWNER_SEPARATOR)
}

impl RoomSpec {
    /// The name of the room that a party joins, or transfers a call to, by dialling this number. Only extensions get
    /// personal rooms.
    pub fn name_for(&self, number: String, extension: Option<&Extension>) -> String {
        match extension.filter(|_| self.personal) {
            Some(owner) => format!("{number}{OWNER_SEPARATOR}{owner}"),
            None => number,
        }
    }
}

impl Site {
    /// The primary number of the conference room that a dialled number routes to.
    pub fn room_at(&self, dialled: &str) -> Option<&String> {
        let is_match = |(number, room): &(&String, &RoomSpec)| *number == dialled || room.numbers.contains(dialled);
        let mut rooms = self.rooms.iter();
        rooms.find(is_match).map(|(number, _)| number)
    }

    /// Looks up a room by its number or by a personal room name.
    pub fn room(&self, name: &str) -> Option<&RoomSpec> {
        let number = parse_personal_room(name).map_or(name, |(number, _)| number);
        self.rooms.get(number)
    }
}
