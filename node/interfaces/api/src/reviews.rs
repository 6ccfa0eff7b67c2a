//! Quality management: scorecards, reviews, calibration and scores.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{ReviewId, Timestamp};

/// An evaluation form.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Scorecard {
    /// Its name in the site configuration.
    pub name: String,
    /// Display name.
    pub title: String,
    /// The client it belongs to; `null` if shared.
    pub client: Option<String>,
    /// The lowest passing score.
    pub pass_percent: u64,
    /// Its questions.
    pub criteria: Vec<ScorecardCriterion>,
}

/// A question on a scorecard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct ScorecardCriterion {
    /// Its key in `answers`.
    pub name: String,
    /// The question.
    pub title: String,
    /// Guidance for reviewers.
    pub help: String,
    /// Relative weight.
    pub weight: u16,
    /// The highest rating; 1 is yes or no.
    pub scale: u16,
    /// A rating of 0 is a critical error, which sets the score to 0.
    pub critical: bool,
    /// N/A is allowed.
    pub optional: bool,
}

/// A review of one agent's part of a call or conversation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct ReviewSummary {
    /// `rev_…`.
    pub id: ReviewId,
    /// `pending`, `scored`, `acknowledged`, `disputed`, `calibrating` or `calibrated`.
    pub state: String,
    /// The call, the conversation, or the recording of a training call.
    pub contact: String,
    /// `voice` or a digital channel.
    pub channel: String,
    /// The agent.
    pub agent: String,
    /// The agent's display name.
    pub agent_name: Option<String>,
    /// The queue.
    pub queue: Option<String>,
    /// The client.
    pub client: Option<String>,
    /// When the contact began.
    pub started_at: Timestamp,
    /// Its talk or handle time.
    pub duration_ms: u64,
    /// `manual`, `calibration`, `sampling:RULE`, `keyword:RULE` or `training:SCENARIO`.
    pub origins: Vec<String>,
    /// The scorecard's name.
    pub scorecard: String,
    /// When the review was opened.
    pub opened_at: Timestamp,
    /// When it was first scored.
    pub scored_at: Option<Timestamp>,
    /// The author of the current score, or the reviewers who have submitted one in a calibration.
    pub reviewers: Vec<String>,
    /// The score; `null` while pending, and for a calibration.
    pub score_permille: Option<u64>,
    /// Whether it reaches the pass mark.
    pub passed: Option<bool>,
    /// Whether there was a critical error.
    pub critical: bool,
}

/// A review with its scorecard, ratings and comments.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct ReviewDetail {
    /// As in lists.
    #[serde(flatten)]
    pub summary: ReviewSummary,
    /// The scorecard as it was when the review was opened.
    pub form: Scorecard,
    /// Oldest first; the last is current. An open calibration shows only the requester's.
    pub evaluations: Vec<ReviewEvaluation>,
    /// By position. An open calibration shows only the requester's.
    pub comments: Vec<ReviewComment>,
    /// Between the agent and reviewers, oldest first. Hidden from readers.
    pub replies: Vec<ReviewReply>,
    /// Generated ratings of a pending review, for reviewers only. They count for nothing until one submits them.
    #[serde(default)]
    #[schema(required)]
    pub draft: Vec<crate::DraftRating>,
    /// The result of a closed calibration.
    pub calibration: Option<CalibrationResult>,
    /// Whether there is a recording that the requester may play.
    pub playable: bool,
}

/// A completed scorecard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct ReviewEvaluation {
    /// The reviewer.
    pub by: String,
    /// When it was submitted.
    pub at: Timestamp,
    /// Ratings by criterion; `null` is N/A.
    pub answers: BTreeMap<String, Option<u8>>,
    /// The score.
    pub score_permille: u64,
    /// Whether it reaches the pass mark.
    pub passed: bool,
    /// Whether there was a critical error.
    pub critical: bool,
    /// Overall feedback.
    pub feedback: String,
}

/// Agreement between reviewers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CalibrationResult {
    /// The median score.
    pub median_permille: u64,
    /// The highest score minus the lowest.
    pub spread_permille: u64,
    /// Each reviewer's score minus the median.
    pub deviations_permille: BTreeMap<String, i64>,
    /// The criteria with different ratings.
    pub disagreements: Vec<String>,
}

/// A comment on a review.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct ReviewComment {
    /// Unique within the review.
    pub id: u64,
    /// The reviewer, or `keyword:RULE`.
    pub by: String,
    /// When it was added.
    pub at: Timestamp,
    /// Its position in the recording.
    pub at_ms: Option<u64>,
    /// The sequence number of its message.
    pub message: Option<u64>,
    /// The text.
    pub text: String,
}

/// A message between the agent and reviewers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct ReviewReply {
    /// The agent or reviewer.
    pub by: String,
    /// When it was sent.
    pub at: Timestamp,
    /// `acknowledged` or `disputed` by the agent, or `answered` by a reviewer.
    pub kind: String,
    /// The text.
    pub text: String,
}

/// A request to open a review.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewReview {
    /// A finished call, its recording, or a closed conversation.
    pub contact: String,
    /// Defaults to the contact's last agent.
    pub agent: Option<String>,
    /// Defaults to the client's only scorecard, or else the only shared one.
    pub scorecard: Option<String>,
    /// Opens a calibration.
    #[serde(default)]
    pub calibration: bool,
}

/// A scorecard submission.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct NewEvaluation {
    /// A rating for every criterion; `null` is N/A.
    pub answers: BTreeMap<String, Option<u8>>,
    /// Overall feedback.
    pub feedback: String,
    /// Required to replace a published score.
    pub revise: bool,
}

/// A new comment, optionally with a position.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewReviewComment {
    /// The text.
    pub text: String,
    /// For a call: the position in the recording.
    pub at_ms: Option<u64>,
    /// For a conversation: the message's sequence number.
    pub message: Option<u64>,
}

/// An agent's acknowledgement or dispute, or a reviewer's answer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct NewReviewReply {
    /// Optional in an acknowledgement.
    pub text: String,
    /// The agent contests the score.
    pub dispute: bool,
}

/// The scores of one group in a period.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct QualityScores {
    /// The group; empty for scores without a queue, team or client.
    pub name: String,
    /// The agent's display name, if grouped by agent.
    pub agent_name: Option<String>,
    /// Reviews scored.
    pub reviews: u64,
    /// Their mean score.
    pub score_permille: Option<u64>,
    /// The pass rate; for a criterion, the proportion rated above 0.
    pub passed_permille: Option<u64>,
    /// Reviews with a critical error.
    pub critical_errors: u64,
}

/// The requester's context for reviews.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct QualityContext {
    /// The requester's name as a reviewer.
    pub name: String,
    /// `admin`, `supervisor`, `reader` or `agent`.
    pub role: String,
    /// The site's time zone.
    pub timezone: String,
    /// The scorecards available for new reviews; none for agents.
    pub scorecards: Vec<Scorecard>,
}
