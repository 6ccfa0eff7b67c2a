//! Quality reviews: the routes, and one review with its audio and transcript.

pub mod edits;
pub(super) mod lists;

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::http::HeaderMap;
use axum::response::Response;
use axum::routing::{delete, get, post};
use axum::{Json, Router};
use strowger_api as api;
use strowger_core::call::cdr::record_of;
use strowger_core::quality::store::read_review;
use strowger_core::quality::{ReviewRow, ReviewState};
use strowger_core::recording::RecordingRow;
use strowger_core::security::access::Role;
use strowger_platform::masking::HIDDEN;
use strowger_service::error::Refused;
use strowger_service::recording::links::word;
use strowger_service::security::principal::{Bearer, about};
use strowger_service::{NodeContext, view};

use super::call::cdrs::site;

type Shared = State<Arc<NodeContext>>;
type Detail = Result<Json<api::ReviewDetail>, Refused>;

pub(super) fn routes() -> Router<Arc<NodeContext>> {
    Router::new()
        .route("/v1/quality", get(lists::quality_context))
        .route("/v1/quality/scores", get(lists::quality_scores))
        .route(
            "/v1/reviews",
            get(lists::list_reviews).post(edits::open_review),
        )
        .route(
            "/v1/reviews/{id}",
            get(show_review).delete(edits::delete_review),
        )
        .route("/v1/reviews/{id}/audio", get(review_audio))
        .route("/v1/reviews/{id}/transcript", get(review_transcript))
        .route("/v1/reviews/{id}/evaluations", post(edits::score_review))
        .route("/v1/reviews/{id}/comments", post(edits::add_comment))
        .route(
            "/v1/reviews/{id}/comments/{comment}",
            delete(edits::delete_comment),
        )
        .route("/v1/reviews/{id}/replies", post(edits::reply_to_review))
        .route("/v1/reviews/{id}/close", post(edits::close_calibration))
}

/// Returns a review with its scorecard, ratings, comments and replies.
#[utoipa::path(get, path = "/v1/reviews/{id}", params(("id" = String, Path)),
    responses((status = 200, body = api::ReviewDetail), (status = 404, body = api::ErrorBody)))]
pub async fn show_review(State(context): Shared, Path(id): Path<String>) -> Detail {
    detail(&context, &find(&context, &id)?)
}

/// Downloads the reviewed call as stereo WAV. Agents can play their own, unless it was transferred.
#[utoipa::path(get, path = "/v1/reviews/{id}/audio", params(("id" = String, Path)),
    responses((status = 200, content_type = "audio/wav"), (status = 404, body = api::ErrorBody),
        (status = 503, body = api::ErrorBody)))]
pub async fn review_audio(
    State(context): Shared,
    Path(id): Path<String>,
    headers: HeaderMap,
) -> Result<Response, Refused> {
    let recording = playable(&context, &find(&context, &id)?)?.id;
    about(&format!("{recording} in {id}"));
    let listener = format!("{} {recording}", word(Bearer::present()?.author));
    super::recording::hear(&context, (recording, listener), &headers).await
}

/// Returns the reviewed call's transcript, to those who may play it.
#[utoipa::path(get, path = "/v1/reviews/{id}/transcript", params(("id" = String, Path)),
    responses((status = 200, body = api::Transcript), (status = 404, body = api::ErrorBody)))]
pub async fn review_transcript(
    State(context): Shared,
    Path(id): Path<String>,
) -> Result<Json<api::Transcript>, Refused> {
    let recording = playable(&context, &find(&context, &id)?)?;
    super::transcript::show(State(context), Path(recording.id.to_string())).await
}

/// A review that the bearer sees.
fn find(context: &NodeContext, id: &str) -> Result<ReviewRow, Refused> {
    let bearer = Bearer::present()?;
    let row = id
        .parse()
        .ok()
        .and_then(|id| read_review(&*context.cluster.rows(), id));
    row.filter(|row| bearer.sees_review(row))
        .ok_or_else(|| Refused::not_found(format!("review {id}")))
}

fn detail(context: &NodeContext, row: &ReviewRow) -> Detail {
    let bearer = Bearer::present()?;
    let mut detail = view::quality::detail(&site(context).unwrap_or_default(), row);
    detail.playable = playable(context, row).is_ok();
    if row.state == ReviewState::Calibrating {
        detail.evaluations.retain(|one| one.by == bearer.name);
        detail.comments.retain(|one| one.by == bearer.name);
    }
    if bearer.role == Role::Reader {
        detail.replies.clear();
        if bearer.mask.hides_names() {
            let feedback = detail.evaluations.iter_mut().map(|one| &mut one.feedback);
            let comments = detail.comments.iter_mut().map(|one| &mut one.text);
            for text in feedback.chain(comments).filter(|text| !text.is_empty()) {
                HIDDEN.clone_into(text);
            }
        }
    }
    Ok(Json(detail))
}

/// The review's recording, if the bearer may play it. An agent never hears what was said in their absence.
fn playable(context: &NodeContext, review: &ReviewRow) -> Result<RecordingRow, Refused> {
    let bearer = Bearer::present()?;
    let agent_may_play = |recording: &RecordingRow| {
        // Access follows the current configuration, unlike the criteria.
        let site = site(context).unwrap_or_default();
        let card = site
            .quality
            .scorecards
            .get(&review.scorecard)
            .unwrap_or(&review.form);
        let cdr = record_of(&*context.cluster.rows(), recording.call);
        card.agent_playback
            && recording.agents.len() == 1
            && cdr.is_none_or(|cdr| cdr.transfers.is_empty())
    };
    let recording = review
        .work
        .recording
        .and_then(|id| context.recordings().row(id));
    recording
        .filter(|row| {
            bearer.scope.sees_recording(row) && (bearer.role != Role::Agent || agent_may_play(row))
        })
        .ok_or_else(|| Refused::not_found(format!("recording for {}", review.id)))
}
