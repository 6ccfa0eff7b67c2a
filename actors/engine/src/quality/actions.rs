//! Review actions: score, comment, acknowledge, dispute, close and delete.

use strowger_model::command::{Rejection, Reply};
use strowger_model::ids::ReviewId;
use strowger_model::limits;
use strowger_model::ports::{Rows, Table};
use strowger_model::quality::review::{Evaluation, ReviewReply};
use strowger_model::quality::score::ScoreRow;
use strowger_model::quality::store::{read_review, review_key};
use strowger_model::quality::{ReviewAction, ReviewChange, ReviewRow, ReviewState};
use strowger_model::security::access::Role;

use crate::Engine;

/// The event type of a change, or why it is refused.
type EditResult = Result<&'static str, String>;

impl Engine {
    pub(crate) fn change_review(&mut self, rows: &mut dyn Rows, change: ReviewChange) -> Reply {
        let changed = match change {
            ReviewChange::Open(request) => self.open_review(rows, request),
            ReviewChange::Act(id, action) => self.act_on_review(rows, id, action),
        };
        changed.map_or_else(Reply::Refused, Reply::Review)
    }

    fn act_on_review(
        &mut self,
        rows: &mut dyn Rows,
        id: ReviewId,
        action: ReviewAction,
    ) -> Result<ReviewId, Rejection> {
        let mut row = read_review(&*rows, id).ok_or_else(|| Rejection::NotFound(format!("review {id}")))?;
        let is_delete = action == ReviewAction::Delete;
        let event = self.edit_review(&mut row, action).map_err(Rejection::Conflict)?;
        let score = ScoreRow::from_review(&row)
            .map(|score| ScoreRow { contact: score.contact.filter(|_| self.has_level(3)), ..score });
        match score {
            Some(score) if is_delete => self.writer(rows).delete(Table::QualityScore, &score.key()),
            Some(score) => self.writer(rows).put(Table::QualityScore, &score.key(), &score),
            None => {}
        }
        if is_delete {
            self.writer(rows).delete(Table::Review, &review_key(id));
        } else {
            self.save_review(rows, &row);
        }
        self.review_event(event, &row);
        Ok(id)
    }

    fn edit_review(&self, row: &mut ReviewRow, action: ReviewAction) -> EditResult {
        let (by, at) = (self.state.batch.author.clone().unwrap_or_default(), self.state.meta.now);
        let is_admin = self.state.batch.role == Some(Role::Admin);
        let agent = row.work.agent.to_string();
        let reply = |by, state, text| ReviewReply { by, at, state, text };
        match action {
            ReviewAction::Score { answers, feedback, revises } => {
                let grade = row.form.grade(&answers)?;
                add_evaluation(row, Evaluation { by, at, answers, grade, feedback }, revises)
            }
            ReviewAction::Comment(position, text) => {
                ensure_capacity(row.comments.len(), limits::REVIEW_COMMENTS, "comments")?;
                row.push_comment(by, at, position, text);
                Ok("review.updated")
            }
            ReviewAction::DeleteComment(id) => {
                let index = row.comments.iter().position(|comment| comment.id == id && (is_admin || comment.by == by));
                row.comments.remove(index.ok_or_else(|| format!("the review has no comment {id} by {by}"))?);
                Ok("review.updated")
            }
            ReviewAction::Acknowledge(text) => {
                add_reply(row, reply(agent, ReviewState::Acknowledged, text)).and(Ok("review.acknowledged"))
            }
            ReviewAction::Dispute(text) => {
                add_reply(row, reply(agent, ReviewState::Disputed, text)).and(Ok("review.disputed"))
            }
            ReviewAction::Respond(text) => {
                add_reply(row, reply(by, ReviewState::Scored, text)).and(Ok("review.answered"))
            }
            ReviewAction::Close if row.state != ReviewState::Calibrating => {
                Err(format!("{} is not an open calibration", row.id))
            }
            ReviewAction::Close if row.evaluations.len() < 2 => {
                Err("a calibration needs scores from at least two reviewers".to_owned())
            }
            ReviewAction::Close => {
                row.state = ReviewState::Calibrated;
                Ok("review.calibrated")
            }
            ReviewAction::Delete if is_admin || row.evaluations.is_empty() => Ok("review.deleted"),
            ReviewAction::Delete => Err("only an administrator can delete a review that has a score".to_owned()),
        }
    }
}

fn add_evaluation(row: &mut ReviewRow, evaluation: Evaluation, revises: bool) -> EditResult {
    if let Some(current) = row.current().filter(|_| !revises) {
        return Err(format!("{} has already scored this review: submit a revision to replace the score", current.by));
    }
    let event = match row.state {
        ReviewState::Calibrated => return Err("the calibration is closed".to_owned()),
        ReviewState::Calibrating => {
            row.evaluations.retain(|earlier| earlier.by != evaluation.by);
            "review.updated"
        }
        ReviewState::Pending | ReviewState::Scored | ReviewState::Acknowledged | ReviewState::Disputed => {
            row.state = ReviewState::Scored;
            "review.scored"
        }
    };
    ensure_capacity(row.evaluations.len(), limits::REVIEW_EVALUATIONS, "evaluations")?;
    row.evaluations.push(evaluation);
    Ok(event)
}

fn add_reply(row: &mut ReviewRow, reply: ReviewReply) -> Result<(), String> {
    if !row.state.is_published() {
        return Err(format!("{} has no score to reply to", row.id));
    }
    // The reply limit does not apply to replies that settle the review: a response to a dispute, or the acknowledgement
    // of a score.
    let settles = matches!(
        (row.state, reply.state),
        (ReviewState::Disputed, ReviewState::Scored) | (ReviewState::Scored, ReviewState::Acknowledged)
    );
    if !settles {
        ensure_capacity(row.replies.len(), limits::REVIEW_REPLIES, "replies")?;
    }
    row.state = reply.state;
    row.replies.push(reply);
    Ok(())
}

fn ensure_capacity(count: usize, limit: usize, what: &str) -> Result<(), String> {
    if count >= limit {
        return Err(format!("the review has reached its limit of {limit} {what}"));
    }
    Ok(())
}
