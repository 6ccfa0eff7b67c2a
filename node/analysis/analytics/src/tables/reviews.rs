//! The quality reviews table. It is projected from the score rows, which outlive their reviews and are also what the
//! statistics count.

use strowger_model::ports::RowsRead;
use strowger_model::quality::score::ScoreRow;
use strowger_model::quality::store::read_review;
use strowger_model::quality::{Contact, ReviewRow};

use super::value::{divide, json_object};
use super::{Projector, Row};

table! {
    /// One row per scored quality review, without calibrations and training calls. It outlives the reviewed contact.
    REVIEWS "reviews" from [QualityScore], Score, [on ["review_id"], on ["contact_id"], on ["scored_at"]];
    fn review_row(projector: &Projector, score: &ScoreRow, review: Option<&ReviewRow>, contact: Option<Contact>) {
        /// The ID.
        review_id: Text = score.review,
        /// The `call_id` or `conversation_id`.
        contact_id: Text = contact.map(|contact| contact.to_string()),
        /// `voice`, or the conversation's channel.
        channel: Text = score.channel,
        /// When it was first scored.
        scored_at: Time = score.at,
        /// The local day of `scored_at`.
        local_date: Date = projector.local(score.at).date(),
        /// The reviewed agent.
        agent: Text = score.agent,
        /// The queue.
        queue: Text = score.queue,
        /// The scorecard.
        scorecard: Text = score.scorecard,
        /// The reviewer who gave the current score.
        reviewer: Text = score.reviewer,
        /// `scored`, `acknowledged` or `disputed`; NULL once the contact has been deleted.
        state: Text = review.map(|review| review.state.as_str()),
        /// The score, 0 to 100.
        score_percent: Real = divide(score.grade.permille, 10),
        /// It reached the scorecard's pass mark.
        is_passed: Boolean = score.grade.passed,
        /// It failed a critical criterion.
        is_critical: Boolean = score.grade.critical,
        /// The percentage of each criterion that applied.
        criteria: Json = json_object(score.criteria.iter().map(|(name, grade)| (name, divide(grade.permille, 10).to_string()))),
        /// The client.
        client: Text = score.client,
        _id: Integer = contact.map_or(score.review.0, Contact::number),
    }
}

pub(super) fn project(projector: &Projector, rows: &dyn RowsRead, score: &ScoreRow) -> Row {
    let review = read_review(rows, score.review);
    let contact = score.contact.or(review.as_ref().map(|review| review.work.contact));
    review_row(projector, score, review.as_ref(), contact)
}
