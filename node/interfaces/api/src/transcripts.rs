//! Call transcripts.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{CallId, RecordingId, Timestamp};

/// The transcript of a recording.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Transcript {
    /// `rec_…`.
    pub recording: RecordingId,
    /// The call.
    pub call: CallId,
    /// Start of the recording.
    pub began_at: Timestamp,
    /// The last queue of the call.
    pub queue: Option<String>,
    /// Agents who handled the call.
    pub agents: Vec<String>,
    /// `pending`, `done` or `failed`.
    pub state: String,
    /// Why it failed, or cannot proceed.
    pub error: Option<String>,
    /// The keyword rules that matched.
    pub keywords: Vec<String>,
    /// In order of their start. In a search result, the first match of each term.
    pub segments: Vec<TranscriptSegment>,
}

/// What one speaker said between two pauses.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TranscriptSegment {
    /// `customer` or `agent`.
    pub speaker: String,
    /// Offset in the audio.
    pub start_ms: u64,
    /// Offset of its end.
    pub end_ms: u64,
    /// The recognised text.
    pub text: String,
}

/// A page of search results.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TranscriptPage {
    /// Newest first. A page may be empty before the end.
    pub transcripts: Vec<Transcript>,
    /// Pass it as `before` to continue; `null` at the end.
    pub cursor: Option<String>,
}

/// The summary of a call or conversation, written by a language model.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ContactSummary {
    /// The call or conversation.
    pub contact: String,
    /// Plain text.
    pub text: String,
    /// The suggested outcome, which is never applied automatically.
    pub outcome: Option<String>,
    /// The model that generated it.
    pub model: String,
    /// The agent or user who last corrected the text.
    pub corrected_by: Option<String>,
    /// The conversation was reopened after the correction, so later messages are not covered.
    pub outdated: bool,
}

/// A correction of a summary.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SummaryCorrection {
    /// The new text, of at most 2,000 bytes.
    pub text: String,
}

/// A generated answer of a scorecard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DraftRating {
    /// The criterion's name.
    pub criterion: String,
    /// The suggested rating.
    pub rating: u8,
    /// The passage of the masked transcript on which it rests.
    pub quote: String,
}
