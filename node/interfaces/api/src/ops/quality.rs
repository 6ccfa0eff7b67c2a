//! Operations for quality reviews.

use serde::Deserialize;
use utoipa::{IntoParams, ToSchema};

use crate::*;

operations! {
    /// Lists reviews, newest first. Agents and readers get only scored ones.
    review_list(): GET "/v1/reviews" query(ReviewFilter, ReviewQuery) -> [ReviewSummary],
        "review list" [Queues, Client, Own], Standard, errors [400],
        ui [Fields("started_at agent state score_permille queue scorecard")];
    /// Returns a review with its scorecard, ratings, comments and replies.
    review_show(id): GET "/v1/reviews/{id}" -> ReviewDetail,
        "review show" [Queues, Client, Own], Standard, errors [404];
    /// Downloads the reviewed call as stereo WAV. Agents can play their own, unless it was transferred.
    review_playback(id): GET "/v1/reviews/{id}/audio" -> ("audio/wav"),
        "review playback" [Queues, Client, Own], Standard, errors [404, 503];
    /// Returns the reviewed call's transcript. Requires permission to play the recording.
    review_transcript(id): GET "/v1/reviews/{id}/transcript" -> Transcript,
        "review transcript" [Queues, Client, Own], Standard, errors [404];
    /// Opens a review or calibration, or returns the existing one for this contact, agent and scorecard.
    review_add(): POST "/v1/reviews" body(NewReview) -> ReviewDetail,
        "review add" [Queues, No, No], Standard, errors [404, 409, 503];
    /// Submits the scorecard. This publishes a review to its agent; in a calibration it replaces the reviewer's own score.
    review_score(id): POST "/v1/reviews/{id}/evaluations" body(NewEvaluation) -> ReviewDetail,
        "review score" [Queues, No, No], Standard, errors [400, 404, 409];
    /// Adds a comment, at a position in the recording or on a message.
    review_comment(id): POST "/v1/reviews/{id}/comments" body(NewReviewComment) -> ReviewDetail,
        "review comment" [Queues, No, No], Standard, errors [400, 404, 409];
    /// Deletes one of the requester's comments. Administrators can delete any.
    review_remove_comment(id, comment: u64): DELETE "/v1/reviews/{id}/comments/{comment}" -> ReviewDetail,
        "review remove comment" [Queues, No, No], Standard, errors [404, 409];
    /// Acknowledges or disputes a score as its agent. A reviewer's reply upholds the score and returns it to the agent.
    review_reply(id): POST "/v1/reviews/{id}/replies" body(NewReviewReply) -> ReviewDetail,
        "review reply" [Queues, No, Own], Standard, errors [400, 404, 409];
    /// Closes a calibration, which reveals every reviewer's ratings.
    review_close(id): POST "/v1/reviews/{id}/close" -> ReviewDetail,
        "review close" [Queues, No, No], Standard, errors [404, 409], ui [Destructive];
    /// Deletes an unscored review. Administrators can also delete a scored one, which withdraws its score.
    review_remove(id): DELETE "/v1/reviews/{id}" -> _,
        "review remove" [Queues, No, No], Standard, errors [404, 409];
    /// Returns mean scores, pass rates and critical errors, by the date of scoring.
    review_scores(): GET "/v1/quality/scores" query(ReviewFilter, ScoresQuery) -> [QualityScores],
        "review scores" [Queues, Queues, Own], Standard, errors [400],
        ui [Title("Quality scores"), Fields("name reviews score_permille passed_permille critical_errors")];
    /// Returns the requester's reviewer name, role and available scorecards.
    review_context(): GET "/v1/quality" -> QualityContext,
        "review context" [Queues, Client, Own], Standard, ui [Hidden];
}

/// Filters of reviews and scores.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ReviewFilter {
    /// Only this agent.
    pub agent: Option<String>,
    /// Only this queue.
    pub queue: Option<String>,
    /// Only this client.
    pub client: Option<String>,
    /// Only this scorecard.
    pub scorecard: Option<String>,
    /// Only scores that count in this period, such as `7d` or `2026-11`. Statistics default to `30d`.
    pub period: Option<String>,
}

/// Further filters and paging of the review list.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ReviewQuery {
    /// `pending`, `scored`, `acknowledged`, `disputed`, `calibrating` or `calibrated`.
    pub state: Option<String>,
    /// Only reviews of this call, recording or conversation.
    pub contact: Option<String>,
    /// Continue after this review.
    pub after: Option<String>,
    /// Default 100, maximum 1,000.
    pub limit: Option<usize>,
}

/// The grouping of scores.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ScoresQuery {
    /// Defaults to `agent`.
    #[serde(default)]
    #[param(inline)]
    pub by: ScoresBy,
}

/// The grouping dimension of scores.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum ScoresBy {
    /// The agent.
    #[default]
    Agent,
    /// The agent's current team.
    Team,
    /// The queue.
    Queue,
    /// The client.
    Client,
    /// The channel.
    Channel,
    /// The scorecard.
    Scorecard,
    /// The criterion, as `SCORECARD/NAME`.
    Criterion,
    /// The reviewer.
    Reviewer,
    /// The local day of scoring.
    Day,
    /// One row for all.
    Total,
}
