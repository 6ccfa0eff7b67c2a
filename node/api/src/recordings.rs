//! Recordings of calls.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A recording of a call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Recording {
    /// `rec_…`.
    pub id: String,
    /// Position in the list; give it as `before` to read on.
    pub cursor: String,
    /// The call.
    pub call: String,
    /// Caller.
    pub from: String,
    /// Dialled number.
    pub to: String,
    /// The last queue of the call.
    pub queue: Option<String>,
    /// The agents who talked.
    pub agents: Vec<String>,
    /// The value of a flow for which the caller has said it, such as `complaint`; `null` for a talk.
    #[serde(default)]
    pub answers: Option<String>,
    /// When it began.
    pub began_at: String,
    /// When its call ended; `null` while that goes on.
    pub ended_at: Option<String>,
    /// True if it is kept until somebody lets it go.
    pub held: bool,
    /// The mark and the sentence that a supervisor has left on it.
    pub review: Option<RecordingReview>,
    /// How many nodes have all of its sound on their disks, those that are off included; `null` in lists,
    /// and until the first one has noted it, some seconds after the end of the call.
    #[serde(default)]
    pub copies: Option<u64>,
    /// True if no machine has its sound any more.
    #[serde(default)]
    pub lost: bool,
    /// Its length, as the nodes that are up have it; `null` in lists, and if no node has its sound.
    #[serde(default)]
    pub length_ms: Option<u64>,
    /// The places where sound is missing; empty in lists.
    #[serde(default)]
    pub gaps: Vec<RecordingGap>,
    /// Its path in the archive; `null` until it is archived.
    #[serde(default)]
    pub archived_as: Option<String>,
}

/// A mark and a sentence on a recording.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RecordingReview {
    /// From 1, the worst, to 5.
    pub mark: u8,
    /// The sentence; may be empty.
    pub text: String,
    /// The name of the supervisor's token.
    pub by: String,
    /// When it was left.
    pub at: String,
}

/// A place of a recording where sound is missing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RecordingGap {
    /// Where it is.
    pub at_ms: u64,
    /// How much is missing. At most two seconds of silence stand for it.
    pub missing_ms: u64,
    /// `takeover` (another node took the call over) or `pause` (somebody had paused the recording, or
    /// nobody talked).
    pub cause: String,
}

/// A mark and a sentence to be left on a recording.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ReviewWish {
    /// From 1, the worst, to 5.
    pub mark: u8,
    /// The sentence.
    #[serde(default)]
    pub text: String,
}

/// Whether a recording is to be kept, however old it gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HoldWish {
    /// True to keep it until further notice.
    pub on: bool,
}

/// A link with which a browser plays a recording without a token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RecordingLink {
    /// Its path, the same on every node.
    pub path: String,
    /// When it stops working.
    pub expires_at: String,
}
