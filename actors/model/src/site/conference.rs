//! Conference rooms of a site: those who dial the number of one talk with each other.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use super::{RecordRule, Site};
use crate::ids::{BlobId, Extension};
use crate::ivr::speech::Language;
use crate::limits;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct RoomSpec {
    /// Further numbers that lead there, such as one that a carrier sends.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub numbers: BTreeSet<String>,
    /// The keys that everybody types who wants to enter; `None` if nobody has to.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub pin: Option<String>,
    /// Sound that asks for them; without it the exchange does.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub greeting: Option<BlobId>,
    /// Language of what the exchange says itself to those who want to enter.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub language: Language,
    /// Those inside hear a tone when somebody comes or goes.
    #[default(true)]
    pub tones: bool,
    /// How many may be inside at once.
    #[default(limits::CONFERENCE_PARTIES)]
    pub people: usize,
    /// Each extension that dials the number has a room of its own, to which its phone passes others on.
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

/// Stands between the number of a room and the extension whose own room it is. Numbers have no blanks.
const OF: &str = " of ";

/// The number and the extension in the name of an extension's own room; `None` for any other room.
pub fn parse_personal_room(name: &str) -> Option<(&str, &str)> {
    name.split_once(OF)
}

impl RoomSpec {
    /// The name of the room that a party enters by this number, or into which it passes another one on. To
    /// own rooms, only extensions are led.
    pub fn name_for(&self, number: String, by: Option<&Extension>) -> String {
        match by.filter(|_| self.personal) {
            Some(own) => format!("{number}{OF}{own}"),
            None => number,
        }
    }
}

impl Site {
    /// The number of the conference room to which a dialled number leads.
    pub fn room_at(&self, dialled: &str) -> Option<&String> {
        let leads_there = |(number, room): &(&String, &RoomSpec)| *number == dialled || room.numbers.contains(dialled);
        let mut rooms = self.rooms.iter();
        rooms.find(leads_there).map(|(number, _)| number)
    }

    /// The room with this name: its number, or that of an extension's own room.
    pub fn room(&self, name: &str) -> Option<&RoomSpec> {
        let number = parse_personal_room(name).map_or(name, |(number, _)| number);
        self.rooms.get(number)
    }
}
