//! Quality reviews: the routes, and one review with its audio and transcript.

pub mod edits;
pub(super) mod lists;

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use axum::http::HeaderMap;
use axum::response::Response;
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

type Shared = State<Arc<NodeContext>>;
type Detail = Result<Json<api::ReviewDetail>, Refused>;

pub async fn show_review(State(context): Shared, Path(id): Path<String>) -> Detail {
    detail(&context, &find(&context, &id)?)
}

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
