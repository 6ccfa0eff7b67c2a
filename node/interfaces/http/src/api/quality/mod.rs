//! Quality reviews: the routes, and the handlers that read a single review, its audio and its transcript.

pub mod edits;
pub(super) mod lists;

use axum::Json;
use axum::extract::Path;
use axum::http::HeaderMap;
use axum::response::Response;
use strowger_api as api;
use strowger_service::error::ApiError;
use strowger_service::reader::Reader;
use strowger_service::recording::links::author_key;
use strowger_service::security::principal::set_audit_target;

routes! {
    review_list => lists::list_reviews,
    review_show => show_review,
    review_playback => review_audio,
    review_transcript => review_transcript,
    review_add => edits::open_review,
    review_score => edits::score_review,
    review_comment => edits::add_comment,
    review_remove_comment => edits::delete_comment,
    review_reply => edits::reply_to_review,
    review_close => edits::close_calibration,
    review_remove => edits::delete_review,
    review_scores => lists::quality_scores,
    review_context => lists::quality_context,
}

type Detail = Result<Json<api::ReviewDetail>, ApiError>;

pub async fn show_review(reader: Reader, Path(id): Path<String>) -> Detail {
    Ok(Json(reader.review(&reader.find(&id)?)))
}

pub async fn review_audio(reader: Reader, Path(id): Path<String>, headers: HeaderMap) -> Result<Response, ApiError> {
    let recording = reader.review_recording(&reader.find(&id)?)?.id;
    set_audit_target(&format!("{recording} in {id}"));
    let audit_key = format!("{} {recording}", author_key(reader.author));
    super::recording::serve_audio(&reader, (recording, audit_key), &headers).await
}

pub async fn review_transcript(reader: Reader, Path(id): Path<String>) -> Result<Json<api::Transcript>, ApiError> {
    let recording = reader.review_recording(&reader.find(&id)?)?;
    super::transcript::show(reader, Path(recording.id.to_string())).await
}
