//! Operations for training calls.

use serde::Deserialize;
use utoipa::IntoParams;

use crate::*;

operations! {
    /// Rings a trainee with a scripted caller, and returns the id of the call.
    training_call(): POST "/v1/training/calls" body(NewTrainingCall) -> _,
        "training call" [Internal, No, Own], Standard, errors [400, 404, 409, 503];
    /// Lists finished training calls, newest first.
    training_list(): GET "/v1/training/calls" query(TrainingQuery) -> [TrainingCall],
        "training list" [Internal, Internal, Own], Standard, errors [400],
        ui [Title("Training calls"), Key("call"), Fields("started_at agent scenario duration_ms score_permille")];
    /// Returns training time and mean score by agent.
    training_report(): GET "/v1/training/report" query(TrainingQuery) -> [TrainingTotals],
        "training report" [Internal, Internal, Own], Standard, errors [400],
        ui [Title("Training report"), Fields("agent calls missed duration_ms score_permille")];
}

/// Training filters.
#[derive(Debug, Deserialize, IntoParams)]
pub struct TrainingQuery {
    /// Filter by agent.
    pub agent: Option<String>,
    /// Started at or after this time; by default, 30 days before the end.
    pub from: Option<String>,
    /// Started before this time.
    pub to: Option<String>,
}
