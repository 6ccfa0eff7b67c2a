//! Requests that open and change reviews. Each responds with the review as committed.

use axum::Json;
use axum::extract::{Path, State};
use strowger_api as api;
use strowger_core::call::cdr::record_of;
use strowger_core::conversation::read::conversation;
use strowger_core::ids::{AgentId, CallId, InteractionId, ReviewId};
use strowger_core::limits::REVIEW_TEXT_CHARS;
use strowger_core::quality::store::read_review;
use strowger_core::quality::{
    Contact, Origin, ReviewAction, ReviewChange, ReviewRequest, ReviewRow,
};
use strowger_core::state::command::{Command, Reply};
use strowger_platform::fault::{Fault, code};
use strowger_service::NodeContext;
use strowger_service::commit::{commit, stored, unexpected};
use strowger_service::error::{Body, Refused};
use strowger_service::security::principal::{Bearer, scope};
use strowger_service::view::call::summary::clock;

use super::{Detail, Shared, detail, find};
use crate::api::call::cdrs::site;
use crate::api::recording;
use crate::limits;

/// Audio may run this much longer than the call's timestamps say.
const POSITION_SLACK_MS: u64 = 2_000;

pub async fn open_review(State(context): Shared, Body(new): Body<api::NewReview>) -> Detail {
    if site(&context).is_none_or(|site| site.quality.scorecards.is_empty()) {
        let next = "add a [[scorecard]]; see `strowger site explain scorecard`";
        return Err(Fault::new(code::REFUSED, "the site has no scorecard", next).into());
    }
    let request = ReviewRequest {
        contact: contact(&context, &new.contact)?,
        agent: new.agent.map(AgentId::from),
        scorecard: new.scorecard,
        origin: if new.calibration {
            Origin::Calibration
        } else {
            Origin::Manual
        },
        markers: Vec::new(),
    };
    let work = context
        .state
        .read()
        .reviewed_work(&*context.cluster.rows(), &request);
    let work = work.map_err(|refusal| Refused::by_state(&refusal))?;
    if !scope().sees_work(&work) {
        return Err(context.forbid(
            &Bearer::present()?,
            "may not review work in another queue: name the agent of your own",
        ));
    }
    let id = propose(&context, ReviewChange::Open(request)).await?;
    respond(&context, id, None).await
}

/// The contact with this id, if the bearer sees it. A recording stands for its call.
pub(super) fn contact(context: &NodeContext, text: &str) -> Result<Contact, Refused> {
    let (rows, scope) = (context.cluster.rows(), scope());
    let call = |id: CallId| {
        record_of(&*rows, id)
            .filter(|cdr| scope.sees_record(cdr))
            .map(|_| Contact::Call(id))
    };
    let found = if let Ok(id) = text.parse::<InteractionId>() {
        conversation(&*rows, id)
            .filter(|row| scope.sees_conversation(row))
            .map(|_| Contact::Conversation(id))
    } else {
        match recording::find(context, text) {
            Ok(row) if row.training.is_some() => Some(Contact::Training(row.id)),
            Ok(row) => call(row.call),
            Err(_) => text.parse().ok().and_then(call),
        }
    };
    found.ok_or_else(|| {
        let next = "use the call_…, rec_… or int_… id of a contact that has ended";
        Fault::new(
            code::NOT_FOUND,
            format!("no finished call or conversation {text:.64}"),
            next,
        )
        .into()
    })
}

pub async fn score_review(
    State(context): Shared,
    Path(id): Path<String>,
    Body(new): Body<api::NewEvaluation>,
) -> Detail {
    let row = find(&context, &id)?;
    permit_ruling(&context, &row)?;
    if let Err(what) = row.form.grade(&new.answers) {
        return Err(Refused::bad_request(
            what,
            &format!("`strowger review show {}` lists the criteria", row.id),
        ));
    }
    // A revision starts from the previous feedback as shown, with its numbers masked.
    let bearer = Bearer::present()?;
    let previous = row
        .current()
        .or_else(|| row.evaluations.iter().find(|one| one.by == bearer.name))
        .map_or("", |one| one.feedback.as_str());
    let feedback = bearer
        .mask
        .restored(&optional_text(&new.feedback)?, previous);
    let action = ReviewAction::Score {
        answers: new.answers,
        feedback,
        revises: new.revise && row.state.is_published(),
    };
    act(&context, row, action).await
}

/// A client's staff cannot revise or uphold somebody else's score, which may be on the client's statement.
fn permit_ruling(context: &NodeContext, row: &ReviewRow) -> Result<(), Refused> {
    let bearer = Bearer::present()?;
    if bearer.scope.is_clients() && row.current().is_some_and(|score| score.by != bearer.name) {
        return Err(context.forbid(&bearer, "may not revise or uphold another reviewer's score"));
    }
    Ok(())
}

pub async fn add_comment(
    State(context): Shared,
    Path(id): Path<String>,
    Body(new): Body<api::NewReviewComment>,
) -> Detail {
    let row = find(&context, &id)?;
    let position = position(&context, &row, &new)?;
    act(
        &context,
        row,
        ReviewAction::Comment(position, required_text(&new.text)?),
    )
    .await
}

fn position(
    context: &NodeContext,
    row: &ReviewRow,
    new: &api::NewReviewComment,
) -> Result<Option<u64>, Refused> {
    let length_ms = match row.work.contact {
        Contact::Conversation(id) => {
            let last =
                conversation(&*context.cluster.rows(), id).map_or(0, |row| u64::from(row.messages));
            if new.at_ms.is_some() || new.message.is_some_and(|seq| !(1..=last).contains(&seq)) {
                return Err(Refused::bad_request(
                    "the conversation has no such position",
                    &format!("name a message from 1 to {last}"),
                ));
            }
            return Ok(new.message);
        }
        Contact::Call(_) | Contact::Training(_) => {
            let recording = row
                .work
                .recording
                .and_then(|id| context.recordings().row(id));
            recording
                .and_then(|row| Some(row.ended_at?.since(row.began_at)))
                .unwrap_or(row.work.duration_ms)
        }
    };
    if new.message.is_some()
        || new
            .at_ms
            .is_some_and(|at| at > length_ms + POSITION_SLACK_MS)
    {
        return Err(Refused::bad_request(
            "the call has no such position",
            &format!("use a time up to {}", clock(length_ms)),
        ));
    }
    Ok(new.at_ms)
}

pub async fn delete_comment(
    State(context): Shared,
    Path((id, comment)): Path<(String, u64)>,
) -> Detail {
    act(
        &context,
        find(&context, &id)?,
        ReviewAction::DeleteComment(comment),
    )
    .await
}

pub async fn reply_to_review(
    State(context): Shared,
    Path(id): Path<String>,
    Body(new): Body<api::NewReviewReply>,
) -> Detail {
    let (row, bearer) = (find(&context, &id)?, Bearer::present()?);
    permit_ruling(&context, &row)?;
    let action = match (bearer.is_reviewer(), new.dispute) {
        (true, true) => {
            return Err(context.forbid(&bearer, "may not dispute a score: only its agent can"));
        }
        (true, false) => ReviewAction::Respond(required_text(&new.text)?),
        (false, true) => ReviewAction::Dispute(required_text(&new.text)?),
        (false, false) => ReviewAction::Acknowledge(optional_text(&new.text)?),
    };
    act(&context, row, action).await
}

pub async fn close_calibration(State(context): Shared, Path(id): Path<String>) -> Detail {
    act(&context, find(&context, &id)?, ReviewAction::Close).await
}

pub async fn delete_review(
    State(context): Shared,
    Path(id): Path<String>,
) -> Result<Json<serde_json::Value>, Refused> {
    let id = find(&context, &id)?.id;
    propose(&context, ReviewChange::Act(id, ReviewAction::Delete)).await?;
    stored(&context, move |rows| {
        read_review(rows, id).is_none().then_some(())
    })
    .await?;
    Ok(Json(serde_json::json!({ "id": id.to_string() })))
}

async fn act(context: &NodeContext, row: ReviewRow, action: ReviewAction) -> Detail {
    let id = propose(context, ReviewChange::Act(row.id, action)).await?;
    respond(context, id, Some(row)).await
}

async fn propose(context: &NodeContext, change: ReviewChange) -> Result<ReviewId, Refused> {
    match commit(context, &Command::Review(change), limits::COMMIT_DEADLINE).await? {
        Reply::Review(id) => Ok(id),
        other => Err(unexpected(&other)),
    }
}

/// The review, once this node has applied the change.
async fn respond(context: &NodeContext, id: ReviewId, before: Option<ReviewRow>) -> Detail {
    let row = stored(context, move |rows| {
        read_review(rows, id).filter(|row| Some(row) != before.as_ref())
    })
    .await?;
    let late = || {
        Fault::new(
            code::OUTCOME_UNKNOWN,
            format!("{id} was saved, but this node cannot show it yet"),
            "reload the review",
        )
    };
    detail(context, &row.ok_or_else(late)?)
}

fn optional_text(text: &str) -> Result<String, Refused> {
    let length = text.trim().chars().count();
    if length > REVIEW_TEXT_CHARS {
        return Err(Refused::bad_request(
            format!("the text has {length} characters"),
            &format!("use at most {REVIEW_TEXT_CHARS}"),
        ));
    }
    Ok(text.trim().to_owned())
}

fn required_text(text: &str) -> Result<String, Refused> {
    if text.trim().is_empty() {
        return Err(Refused::bad_request(
            "the text is empty",
            "enter a comment or reason",
        ));
    }
    optional_text(text)
}
