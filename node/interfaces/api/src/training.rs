//! Training calls.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{CallId, RecordingId, ReviewId, Timestamp};

/// A request to ring a trainee.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NewTrainingCall {
    /// Agent id or name.
    pub agent: String,
    /// The name of a `[[training]]` section.
    pub scenario: String,
}

/// A finished training call.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TrainingCall {
    /// `call_…`.
    pub call: CallId,
    /// The trainee.
    pub agent: String,
    /// The scenario.
    pub scenario: String,
    /// When it began to ring.
    pub started_at: Timestamp,
    /// From the answer to the hangup.
    pub duration_ms: u64,
    /// `null` if it was not answered.
    pub recording: Option<RecordingId>,
    /// Its review.
    pub review: Option<ReviewId>,
    /// `null` until it is scored.
    pub score_permille: Option<u64>,
}

/// An agent's training in a period.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TrainingTotals {
    /// The trainee.
    pub agent: String,
    /// Answered training calls.
    pub calls: u64,
    /// Unanswered ones.
    pub missed: u64,
    /// Total training time.
    pub duration_ms: u64,
    /// Calls that have a score.
    pub scored: u64,
    /// Their mean score.
    pub score_permille: Option<u64>,
}
