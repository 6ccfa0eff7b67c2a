//! The externally visible state of a call.

use serde::{Deserialize, Serialize};

use crate::named_enum;

named_enum! {
    /// The state of a call.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
    #[cfg_attr(feature = "api", derive(utoipa::ToSchema))]
    #[serde(rename_all = "snake_case")]
    pub enum CallState {
        /// The called party is ringing.
        Ringing = "ringing",
        /// The transfer target is ringing.
        Transferring = "transferring",
        /// Waiting in a queue.
        Queued = "queued",
        /// Offered to an agent.
        Offered = "offered",
        /// Two parties are connected.
        Bridged = "bridged",
        /// One party is on hold.
        Held = "held",
        /// An announcement is playing.
        Announcing = "announcing",
        /// Originating the first leg: the customer of a callback, or the extension of a click-to-dial call.
        Dialling = "dialling",
        /// Ended; the remaining legs are being released.
        Clearing = "clearing",
        /// Waiting in a parking slot with music on hold.
        Parked = "parked",
        /// In an ad hoc conference or a conference room.
        Conference = "conference",
        /// The caller is in an IVR menu or flow.
        Menu = "menu",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn as_str_matches_serialized_name() {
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
            let serialized = serde_json::to_value(state).expect("serializable state");
            assert_eq!(serialized, state.as_str());
        }
    }
}
