//! The state of a call, in one word.

use serde::{Deserialize, Serialize};

/// The state of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "api", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum CallState {
    /// The called party is ringing.
    Ringing,
    /// The transfer target is ringing.
    Transferring,
    /// Waiting in a queue.
    Queued,
    /// Offered to an agent.
    Offered,
    /// Two parties are connected.
    Bridged,
    /// One party is on hold.
    Held,
    /// An announcement is playing.
    Announcing,
    /// Originating the first leg: the customer of a callback, or the extension of a click-to-dial call.
    Dialling,
    /// Ended; the remaining legs are being released.
    Clearing,
    /// Waiting in a parking slot with music on hold.
    Parked,
    /// In an ad hoc conference or a conference room.
    Conference,
    /// The caller is in an IVR menu or flow.
    Menu,
}

impl CallState {
    /// The word.
    pub fn as_str(self) -> &'static str {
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
            assert_eq!(described, state.as_str());
        }
    }
}
