//! Recordings of calls.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{CallId, CustomerId, RecordingId, Timestamp};

/// A recording of a call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Recording {
    /// `rec_…`.
    pub id: RecordingId,
    /// Pagination cursor; pass it as `before`.
    pub cursor: String,
    /// The call.
    pub call: CallId,
    /// Caller.
    pub from: String,
    /// Dialled number.
    pub to: String,
    /// The last queue of the call.
    pub queue: Option<String>,
    /// Agents who handled the call.
    pub agents: Vec<String>,
    /// Customer id, once the call has ended.
    #[serde(default)]
    pub customer: Option<CustomerId>,
    /// Customer name, if the token may see it.
    #[serde(default)]
    pub name: Option<String>,
    /// The call's outcome.
    #[serde(default)]
    pub outcome: Option<String>,
    /// The IVR flow variable it was recorded for, such as `complaint`; `null` for a conversation.
    #[serde(rename = "answers", default)]
    pub variable: Option<String>,
    /// Start time.
    pub began_at: Timestamp,
    /// When the call ended; `null` while in progress.
    pub ended_at: Option<Timestamp>,
    /// True if under legal hold.
    pub held: bool,
    /// The supervisor's score and comment.
    pub review: Option<RecordingReview>,
    /// Nodes with a complete replica, including offline ones; `null` in lists, and until the first is reported a
    /// few seconds after the call.
    #[serde(rename = "copies", default)]
    pub replicas: Option<u64>,
    /// True if its audio is lost on all nodes.
    #[serde(default)]
    pub lost: bool,
    /// True if all or part of it is silence, because a party supported only G.729.
    #[serde(default)]
    pub silent: bool,
    /// Duration available on running nodes; in lists, the stored duration. `null` if no node has the audio.
    #[serde(default)]
    pub length_ms: Option<u64>,
    /// Gaps in the audio; empty in lists.
    #[serde(default)]
    pub gaps: Vec<RecordingGap>,
    /// Its path in the archive; `null` until it is archived.
    #[serde(default)]
    pub archived_as: Option<String>,
    /// The scenario, for a training call.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub training: Option<String>,
}

/// A recording's score and comment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RecordingReview {
    /// Score from 1 (worst) to 5.
    #[serde(rename = "mark")]
    pub score: u8,
    /// Comment; may be empty.
    pub text: String,
    /// The name of the supervisor's token.
    pub by: String,
    /// When it was scored.
    pub at: Timestamp,
}

/// The header of an audio download that gives the length of its damaged parts, if there are any.
pub const DAMAGED_MS_HEADER: &str = "strowger-damaged-ms";

/// A gap in a recording.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RecordingGap {
    /// Offset in the recording.
    pub at_ms: u64,
    /// Missing duration, replaced by at most two seconds of silence.
    pub missing_ms: u64,
    /// `takeover` (failover to another node), `pause` (recording paused, or no conversation in progress) or `damage`.
    pub cause: String,
}

/// A request to score a recording.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = ReviewWish)]
pub struct RecordingReviewRequest {
    /// Score from 1 (worst) to 5.
    #[serde(rename = "mark")]
    pub score: u8,
    /// Comment.
    #[serde(default)]
    pub text: String,
}

/// A request to set or release a legal hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = HoldWish)]
pub struct LegalHoldRequest {
    /// True to exempt the recording from retention until released.
    pub on: bool,
}

/// A playback link that requires no token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RecordingLink {
    /// Its path, the same on every node.
    pub path: String,
    /// Expiry time.
    pub expires_at: Timestamp,
}
