//! The parties of a live call, and the parts of one that has ended.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A party that is in a call now.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Party {
    /// Its leg.
    pub leg: String,
    /// `customer`, `extension`, `agent`, `outside` (a number beyond a trunk that we called), or
    /// `supervisor`, who only listens or whispers.
    pub role: String,
    /// Legs that it hears; or `music`, `announcement`, `ringing` or `tone`. Empty while it hears
    /// nothing.
    pub hears: Vec<String>,
    /// State of its leg: `ringing`, `proceeding`, `answered` or `held`.
    pub state: String,
    /// True while it talks with a party that has another codec, so that the exchange decodes the
    /// sound and encodes it again: one has G.722 or Opus, and the other G.711, for example.
    #[serde(default)]
    pub transcoded: bool,
}

/// A supervisor who listens to a call, or has joined it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Listener {
    /// The extension of the supervisor's phone.
    pub extension: String,
    /// `listen`, `whisper`, `join` or `take_over`.
    pub mode: String,
}

/// A part of a call: who did what, with whom, from when to when.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Segment {
    /// `ring`, `queue`, `menu`, `talk`, `hold`, `park`, `consult` (the party asks another one before it
    /// passes the call on), or `conference` (it talks with several others, and each has such a part).
    pub kind: String,
    /// The party whose phones rang, or who waited, talked, held or was parked: a number, or an agent's
    /// name.
    pub party: String,
    /// The other party, the queue, or the menu or flow, such as `menu:main`.
    pub with: Option<String>,
    /// When it began.
    pub from: String,
    /// When it ended.
    pub to: Option<String>,
    /// The party that hung up, declined or passed the other one on; `null` if the exchange ended
    /// it, or if the call simply went on.
    pub ended_by: Option<String>,
    /// The extensions that forwarded the call to the party or queue, the first one first.
    #[serde(default)]
    pub forwarded_by: Vec<String>,
    /// The choices of the party in a menu or flow, in order: keys and digits, without secret ones, and the ids
    /// of what was recorded there.
    #[serde(default)]
    pub keys: Vec<String>,
}

/// A queue left for another destination by rule.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Exit {
    /// The queue.
    pub queue: String,
    /// `max_wait`, `full`, `no_agents` or `key`.
    pub cause: String,
    /// When the caller left it.
    pub at: String,
    /// How long the caller had waited there.
    pub waited_ms: u64,
}
