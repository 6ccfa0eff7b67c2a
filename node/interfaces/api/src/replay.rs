//! Replay of the contact centre's state at a past instant.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Timestamp;

/// Who was waiting at an instant, and what each signed-in agent was doing.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Replay {
    /// The instant.
    pub at: Timestamp,
    /// The UTC offset of the site's time zone at that instant.
    pub utc_offset_s: i32,
    /// Waiting calls and web chats, longest wait first.
    pub waiting: Vec<ReplayWait>,
    /// Signed-in agents.
    pub agents: Vec<ReplayAgent>,
    /// Why rows may be missing: `catching_up`, `no_quorum`, `expired` or `agent_states`. Empty if complete.
    pub gaps: Vec<String>,
}

/// A call or web chat in a replay.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct ReplayContact {
    /// The call or interaction ID.
    pub id: String,
    /// `voice` or `chat`.
    pub channel: String,
    /// Its queue at the time.
    pub queue: Option<String>,
    /// The customer's number.
    pub number: Option<String>,
    /// The customer's name.
    pub name: Option<String>,
}

/// A wait in a queue, including ring time.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct ReplayWait {
    /// Who was waiting.
    pub contact: ReplayContact,
    /// The wait up to the instant.
    pub wait_ms: u64,
    /// The whole wait, if it has ended.
    pub total_ms: Option<u64>,
    /// How it ended: `answered`, `abandoned`, `overflowed`, `callback_taken` or `node_lost`.
    pub result: Option<String>,
}

/// An agent in a replay.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct ReplayAgent {
    /// The agent's ID.
    pub id: String,
    /// True if the agent has since been removed. The ID may now be someone else's.
    pub former: bool,
    /// The current name, unless `former`.
    pub name: Option<String>,
    /// The current team, likewise.
    pub team: Option<String>,
    /// The current queues, likewise.
    pub queues: Vec<String>,
    /// `ready`, `offered`, `talking`, `held`, `wrap_up`, `paused` or `no_phone`.
    pub state: String,
    /// The reason code of a pause.
    pub reason: Option<String>,
    /// The time in that state up to the instant.
    pub state_ms: u64,
    /// The whole time in that state, if it has ended.
    pub total_ms: Option<u64>,
    /// The call or chat that the agent was offered or handling.
    pub contact: Option<ReplayContact>,
}
