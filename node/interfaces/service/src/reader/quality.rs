//! Quality reviews, scores and training calls.

use strowger_api as api;
use strowger_model::call::cdr::read_cdr;
use strowger_model::ids::ReviewId;
use strowger_model::quality::score::{ScoreRow, scores};
use strowger_model::quality::store::{ReviewIndex, reviews_by_index};
use strowger_model::quality::{ReviewRequest, ReviewRow, ReviewState};
use strowger_model::recording::RecordingRow;
use strowger_model::security::access::Role;
use strowger_model::time::TimeMs;
use strowger_model::training::TrainingRow;
use strowger_model::transcript::summary::{DraftRating, SummaryRow};
use strowger_platform::masking::HIDDEN;

use super::Reader;
use crate::error::ApiError;
use crate::view;

impl Reader {
    /// Renders a review. During calibration, the principal sees only their own evaluations and comments. The reader
    /// role sees no replies.
    pub fn review(&self, row: &ReviewRow) -> api::ReviewDetail {
        let mut detail = view::quality::detail(&self.site().unwrap_or_default(), row);
        detail.playable = self.review_recording(row).is_ok();
        if row.state == ReviewState::Calibrating {
            detail.evaluations.retain(|evaluation| evaluation.by == self.name);
            detail.comments.retain(|comment| comment.by == self.name);
        }
        if row.state == ReviewState::Pending && matches!(self.role, Role::Admin | Role::Supervisor) {
            let summary = self.row_by_key::<SummaryRow>(&row.work.contact.number().to_be_bytes());
            let ratings = summary.and_then(|mut summary| summary.drafts.remove(&row.id)).unwrap_or_default();
            let view = |DraftRating { criterion, rating, quote }| api::DraftRating { criterion, rating, quote };
            detail.draft = ratings.into_iter().map(view).collect();
        }
        if self.role == Role::Reader {
            detail.replies.clear();
            if self.mask.redacts_names() {
                let feedback = detail.evaluations.iter_mut().map(|evaluation| &mut evaluation.feedback);
                let comments = detail.comments.iter_mut().map(|comment| &mut comment.text);
                for text in feedback.chain(comments).filter(|text| !text.is_empty()) {
                    HIDDEN.clone_into(text);
                }
            }
        }
        detail
    }

    /// The review's recording, if the principal may play it. Agents may not play recordings that include other agents'
    /// parts of the call.
    pub fn review_recording(&self, review: &ReviewRow) -> Result<RecordingRow, ApiError> {
        let agent_may_play = |recording: &RecordingRow| {
            // Playback permission follows the current scorecard, whereas the review's criteria are those stored with
            // it.
            let site = self.site().unwrap_or_default();
            let scorecard = site.quality.scorecards.get(&review.scorecard).unwrap_or(&review.form);
            let cdr = read_cdr(self.rows(), recording.call);
            scorecard.agent_playback && recording.agents.len() == 1 && cdr.is_none_or(|cdr| cdr.transfers.is_empty())
        };
        let recording = review.work.recording.and_then(|id| self.row::<RecordingRow>(id));
        recording
            .filter(|row| self.role != Role::Agent || agent_may_play(row))
            .ok_or_else(|| ApiError::not_found(format!("recording for {}", review.id)))
    }

    /// Refuses a review of work that is out of scope.
    pub fn permit_review(&self, request: &ReviewRequest) -> Result<(), ApiError> {
        let work = self.state().reviewed_work(self.rows(), request);
        let work = work.map_err(|rejection| ApiError::from_rejection(&rejection))?;
        let reason = "may not review work in another queue: specify an agent in your scope";
        self.scope.can_view_work(&work).then_some(()).ok_or_else(|| self.forbid(reason))
    }

    /// The reviews of an index, newest first. Blocks.
    pub fn reviews(&self, index: ReviewIndex<'_>, after: Option<ReviewId>) -> impl Iterator<Item = ReviewRow> {
        reviews_by_index(self.rows(), index, after).filter_map(|row| self.admit(row))
    }

    /// The scores of a period. Blocks.
    pub fn scores(&self, from: TimeMs, to: TimeMs) -> impl Iterator<Item = ScoreRow> {
        scores(self.rows(), from, to).filter_map(|row| self.admit(row))
    }

    pub fn training_call(&self, row: TrainingRow) -> api::TrainingCall {
        view::quality::training_call(self.rows(), row)
    }
}
