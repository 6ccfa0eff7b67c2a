//! The state of a call, in one word.

use serde::{Deserialize, Serialize};

/// The state of a call, as lists name it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "api", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum CallState {
    /// Phones of the dialled party ring.
    Ringing,
    /// Phones ring for a party that was passed on.
    Transferring,
    /// It waits in a queue.
    Queued,
    /// It rings at an agent.
    Offered,
    /// Two parties talk.
    Bridged,
    /// One of two parties holds the other.
    Held,
    /// The caller is being told something.
    Announcing,
    /// The exchange calls the party that is to call: the customer of a callback, or the extension
    /// for which a program dials.
    Dialling,
    /// It is over; far ends are being told.
    Clearing,
    /// A party hears music at a parking place until somebody dials that place.
    Parked,
    /// Several parties talk, or are in a conference room.
    Conference,
    /// The caller is in a menu or flow.
    Menu,
}

impl CallState {
    /// The word.
    pub fn word(self) -> &'static str {
        match self {
            Self::Ringing => "ringing",
            Self::Transferring => "transferring",
            Self::Queued => "queued",
            Self::Offered => "offered",
            Self::Bridged => "bridged",
            Self::Held => "held",
            Self::Announcing => "announcing",
            Self::Dialling => "dialling",
            Self::Clearing => "clearing",
            Self::Parked => "parked",
            Self::Conference => "conference",
            Self::Menu => "menu",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_those_of_the_description() {
        let all = [
            CallState::Ringing,
            CallState::Transferring,
            CallState::Queued,
            CallState::Offered,
            CallState::Bridged,
            CallState::Held,
            CallState::Announcing,
            CallState::Dialling,
            CallState::Clearing,
            CallState::Parked,
            CallState::Conference,
            CallState::Menu,
        ];
        for state in all {
            let described = serde_json::to_value(state).expect("a word");
            assert_eq!(described, state.word());
        }
    }
}
