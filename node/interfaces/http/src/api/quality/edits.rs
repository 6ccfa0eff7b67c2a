//! Requests that open and change reviews. Each responds with the review as committed.

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_model::call::cdr::CdrRow;
use strowger_model::command::{Command, Reply};
use strowger_model::conversation::ConversationRow;
use strowger_model::ids::{AgentId, CallId, InteractionId, ReviewId};
use strowger_model::limits::REVIEW_TEXT_CHARS;
use strowger_model::quality::{Contact, Origin, ReviewAction, ReviewChange, ReviewRequest, ReviewRow};
use strowger_model::recording::RecordingRow;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_service::commit::unexpected_reply;
use strowger_service::error::{ApiError, Body};
use strowger_service::idempotency;
use strowger_service::reader::Reader;
use strowger_service::view::call::summary::format_duration;

use super::Detail;

/// Tolerance for comment positions, since the audio may be slightly longer than the call's timestamps indicate.
const POSITION_SLACK_MS: u64 = 2_000;

pub async fn open_review(reader: Reader, Body(new): Body<api::NewReview>) -> Detail {
    if reader.site().ok().is_none_or(|site| site.quality.scorecards.is_empty()) {
        let next = "add a [[scorecard]]; see `strowger site explain scorecard`";
        return Err(ApiError::new(code::REFUSED, "the site has no scorecard", next));
    }
    let request = ReviewRequest {
        contact: find_contact(&reader, &new.contact)?,
        agent: new.agent.map(AgentId::from),
        scorecard: new.scorecard,
        origin: if new.calibration { Origin::Calibration } else { Origin::Manual },
        markers: Vec::new(),
    };
    reader.permit_review(&request)?;
    let id = propose(&reader, ReviewChange::Open(request)).await?;
    respond(&reader, id, None).await
}

/// The contact with this id, if it is visible to the principal. A recording id resolves to its call.
pub(super) fn find_contact(reader: &Reader, text: &str) -> Result<Contact, ApiError> {
    let call = |id: CallId| reader.row::<CdrRow>(id).map(|_| Contact::Call(id));
    let found = if let Ok(id) = text.parse::<InteractionId>() {
        reader.row::<ConversationRow>(id).map(|_| Contact::Conversation(id))
    } else {
        match reader.find_recording(text) {
            Ok(row) if row.training.is_some() => Some(Contact::Training(row.id)),
            Ok(row) => call(row.call),
            Err(_) => text.parse().ok().and_then(call),
        }
    };
    found.ok_or_else(|| {
        let next = "use the call_…, rec_… or int_… id of a contact that has ended";
        ApiError::new(code::NOT_FOUND, format!("no finished call or conversation {text:.64}"), next)
    })
}

pub async fn score_review(reader: Reader, Path(id): Path<String>, Body(new): Body<api::NewEvaluation>) -> Detail {
    let row = reader.find::<ReviewRow>(&id)?;
    permit_revision(&reader, &row)?;
    if let Err(what) = row.form.grade(&new.answers) {
        return Err(ApiError::bad_request(what, &format!("`strowger review show {}` lists the criteria", row.id)));
    }
    // The reviewer edits the previous feedback with its numbers masked, so restore them from the stored text.
    let previous = row
        .current()
        .or_else(|| row.evaluations.iter().find(|evaluation| evaluation.by == reader.name))
        .map_or("", |evaluation| evaluation.feedback.as_str());
    let feedback = reader.mask.restore_masked(&optional_text(&new.feedback)?, previous);
    let action =
        ReviewAction::Score { answers: new.answers, feedback, revises: new.revise && row.state.is_published() };
    act(&reader, row, action).await
}

/// A client's staff cannot revise or uphold another reviewer's score, which may appear on the client's statement.
fn permit_revision(reader: &Reader, row: &ReviewRow) -> Result<(), ApiError> {
    if reader.scope.is_client_scope() && row.current().is_some_and(|score| score.by != reader.name) {
        return Err(reader.forbid("may not revise or uphold another reviewer's score"));
    }
    Ok(())
}

pub async fn add_comment(reader: Reader, Path(id): Path<String>, Body(new): Body<api::NewReviewComment>) -> Detail {
    let row = reader.find::<ReviewRow>(&id)?;
    let position = comment_position(&reader, &row, &new)?;
    act(&reader, row, ReviewAction::Comment(position, required_text(&new.text)?)).await
}

fn comment_position(reader: &Reader, row: &ReviewRow, new: &api::NewReviewComment) -> Result<Option<u64>, ApiError> {
    let length_ms = match row.work.contact {
        Contact::Conversation(id) => {
            let last = reader.row::<ConversationRow>(id).map_or(0, |row| u64::from(row.messages));
            if new.at_ms.is_some() || new.message.is_some_and(|seq| !(1..=last).contains(&seq)) {
                return Err(ApiError::bad_request(
                    "the position is out of range for this conversation",
                    &format!("use a message number from 1 to {last}"),
                ));
            }
            return Ok(new.message);
        }
        Contact::Call(_) | Contact::Training(_) => {
            let recording = row.work.recording.and_then(|id| reader.row::<RecordingRow>(id));
            recording.and_then(|row| Some(row.ended_at?.since(row.started_at))).unwrap_or(row.work.duration_ms)
        }
    };
    if new.message.is_some() || new.at_ms.is_some_and(|at| at > length_ms + POSITION_SLACK_MS) {
        return Err(ApiError::bad_request(
            "the position is out of range for this call",
            &format!("use a time up to {}", format_duration(length_ms)),
        ));
    }
    Ok(new.at_ms)
}

pub async fn delete_comment(reader: Reader, Path((id, comment)): Path<(String, u64)>) -> Detail {
    act(&reader, reader.find::<ReviewRow>(&id)?, ReviewAction::DeleteComment(comment)).await
}

pub async fn reply_to_review(reader: Reader, Path(id): Path<String>, Body(new): Body<api::NewReviewReply>) -> Detail {
    let row = reader.find::<ReviewRow>(&id)?;
    permit_revision(&reader, &row)?;
    let action = match (reader.is_reviewer(), new.dispute) {
        (true, true) => {
            return Err(reader.forbid("may not dispute a score: only its agent can"));
        }
        (true, false) => ReviewAction::Respond(required_text(&new.text)?),
        (false, true) => ReviewAction::Dispute(required_text(&new.text)?),
        (false, false) => ReviewAction::Acknowledge(optional_text(&new.text)?),
    };
    act(&reader, row, action).await
}

pub async fn close_calibration(reader: Reader, Path(id): Path<String>) -> Detail {
    act(&reader, reader.find::<ReviewRow>(&id)?, ReviewAction::Close).await
}

pub async fn delete_review(reader: Reader, Path(id): Path<String>) -> Result<Json<serde_json::Value>, ApiError> {
    let id = reader.find::<ReviewRow>(&id)?.id;
    idempotency::prepare_response(&serde_json::json!({ "id": id.to_string() }));
    propose(&reader, ReviewChange::Act(id, ReviewAction::Delete)).await?;
    reader.wait_stored(move |reader| reader.row::<ReviewRow>(id).is_none().then_some(())).await?;
    Ok(Json(serde_json::json!({ "id": id.to_string() })))
}

async fn act(reader: &Reader, row: ReviewRow, action: ReviewAction) -> Detail {
    let id = propose(reader, ReviewChange::Act(row.id, action)).await?;
    respond(reader, id, Some(row)).await
}

async fn propose(reader: &Reader, change: ReviewChange) -> Result<ReviewId, ApiError> {
    match reader.commit(&Command::Review(change)).await? {
        Reply::Review(id) => Ok(id),
        other => Err(unexpected_reply(&other)),
    }
}

/// Returns the review once this node has applied the change.
async fn respond(reader: &Reader, id: ReviewId, before: Option<ReviewRow>) -> Detail {
    let row = reader
        .wait_stored(move |reader| reader.row::<ReviewRow>(id).filter(|row| Some(row) != before.as_ref()))
        .await?;
    let not_yet_visible = || {
        OperatorError::new(
            code::OUTCOME_UNKNOWN,
            format!("{id} was saved, but this node cannot show it yet"),
            "reload the review",
        )
    };
    Ok(Json(reader.review(&row.ok_or_else(not_yet_visible)?)))
}

fn optional_text(text: &str) -> Result<String, ApiError> {
    let length = text.trim().chars().count();
    if length > REVIEW_TEXT_CHARS {
        return Err(ApiError::bad_request(
            format!("the text has {length} characters"),
            &format!("use at most {REVIEW_TEXT_CHARS}"),
        ));
    }
    Ok(text.trim().to_owned())
}

fn required_text(text: &str) -> Result<String, ApiError> {
    if text.trim().is_empty() {
        return Err(ApiError::bad_request("the text is empty", "enter a comment or reason"));
    }
    optional_text(text)
}
