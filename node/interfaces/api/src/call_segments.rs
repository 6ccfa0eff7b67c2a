//! The parties of a live call, and the segments of an ended one.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{LegId, Timestamp};

/// A current party to a call.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Party {
    /// Its leg.
    pub leg: LegId,
    /// `customer`, `extension`, `agent`, `outside` (an external number called over a trunk) or `supervisor`
    /// (listening or whispering).
    pub role: String,
    /// Legs that it hears; or `music`, `announcement`, `ringing` or `tone`. Empty while it hears
    /// nothing.
    #[serde(rename = "hears")]
    pub audio_sources: Vec<String>,
    /// State of its leg: `ringing`, `proceeding`, `answered` or `held`.
    pub state: String,
    /// True while its audio is transcoded, for example between G.722 or Opus and G.711.
    #[serde(default)]
    pub transcoded: bool,
}

/// A supervisor monitoring or barging into a call.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename = "Listener")]
#[schema(as = Listener)]
pub struct CallMonitor {
    /// The extension of the supervisor's phone.
    pub extension: String,
    /// `listen`, `whisper`, `join` or `take_over`.
    pub mode: String,
}

/// A call segment: one party's activity over a period.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Segment {
    /// `ring`, `queue`, `menu`, `talk`, `hold`, `park`, `consult` (before an attended transfer) or `conference`
    /// (one segment per participant).
    pub kind: String,
    /// The segment's party: a number or agent name.
    pub party: String,
    /// The other party, the queue, or the IVR menu or flow, such as `menu:main`.
    pub with: Option<String>,
    /// Start time.
    pub from: Timestamp,
    /// When it ended.
    pub to: Option<Timestamp>,
    /// The party that hung up, declined or transferred; `null` if the PBX ended the segment or the call continued.
    pub ended_by: Option<String>,
    /// Extensions that forwarded the call here, in order.
    #[serde(default)]
    pub forwarded_by: Vec<String>,
    /// IVR input, in order: DTMF digits, excluding masked ones, and ids of recorded answers.
    #[serde(rename = "keys", default)]
    pub input: Vec<String>,
}

/// A queue overflow or exit.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Exit {
    /// The queue.
    pub queue: String,
    /// `max_wait`, `full`, `no_agents`, `key` or `redirect`.
    pub cause: String,
    /// When the caller left it.
    pub at: Timestamp,
    /// How long the caller had waited there.
    pub waited_ms: u64,
}
