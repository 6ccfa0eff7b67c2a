//! Silent monitoring, whisper and barge-in, in the row of a call.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::ids::{Extension, LegId, QueueName, TokenId};
use crate::time::TimeMs;

named_enum! {
    /// How far a supervisor takes part in a talk.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename = "Listens")]
    pub enum MonitorMode {
        /// Hears everybody, and is not heard.
        #[default]
        Hears = "listen",
        /// Is heard by the agent alone.
        Whispers = "whisper",
        /// Talks with everybody.
        Joins = "join",
        /// Talks in the place of the agent, who is let go.
        TakesOver = "take_over",
    }
}

/// A supervisor who takes part in a call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Listener")]
pub struct CallMonitor {
    /// The extension of the supervisor's phone.
    pub at: Extension,
    /// How far.
    pub mode: MonitorMode,
    /// The only leg that hears a whisper; `None` follows the agent.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub whisper_to: Option<LegId>,
    /// The agent's phone and lists may say so.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_shown: bool,
    /// The phone is asked to answer by itself. Only an administrator may open the microphone of a phone at
    /// which somebody else may sit.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub auto_answer: bool,
    /// The queues to which the supervisor's token is limited; none means no limit.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub queues: BTreeSet<QueueName>,
    /// The name of that token. Empty if no person or program gave the command.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub by: String,
    /// Its id; `None` for the admin token.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub token: Option<TokenId>,
    /// Since when the supervisor hears this call; `None` until the phone has answered.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub since: Option<TimeMs>,
    /// The people of the house who could be heard so far: agents by their ids, others by their extensions.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub heard: BTreeSet<String>,
}
