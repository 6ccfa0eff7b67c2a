//! API views of quality reviews.

pub mod summary;

use std::collections::BTreeSet;

use strowger_api as api;
use strowger_model::ids::AgentId;
use strowger_model::ports::RowsRead;
use strowger_model::quality::review::{Evaluation, VOICE};
use strowger_model::quality::scorecard::Scorecard;
use strowger_model::quality::store::{ReviewIndex, reviews_by_index};
use strowger_model::quality::{ReviewRow, ReviewState};
use strowger_model::site::Site;
use strowger_model::training::TrainingRow;

use super::acd::agent_name;
use crate::security::access_scope::AccessScope;

/// Caps the desktop's count of unread reviews, which is recomputed after every event.
const UNREAD_MAX: usize = 99;

/// A scorecard, with names in place of missing titles.
pub fn scorecard(name: &str, scorecard: &Scorecard) -> api::Scorecard {
    let title = |title: &str, name: &str| String::from(if title.is_empty() { name } else { title });
    let criteria = scorecard.criteria.iter().map(|criterion| api::ScorecardCriterion {
        name: criterion.name.clone(),
        title: title(&criterion.title, &criterion.name),
        help: criterion.help.clone(),
        weight: criterion.weight,
        scale: criterion.scale,
        critical: criterion.critical,
        optional: criterion.optional,
    });
    api::Scorecard {
        name: name.to_owned(),
        title: title(&scorecard.title, name),
        client: scorecard.client.as_ref().map(ToString::to_string),
        pass_percent: scorecard.pass_percent,
        criteria: criteria.collect(),
    }
}

pub fn summary(site: &Site, row: &ReviewRow) -> api::ReviewSummary {
    let (work, grade) = (&row.work, row.grade());
    let reviewers = row.current().map_or(row.evaluations.as_slice(), std::slice::from_ref);
    api::ReviewSummary {
        id: row.id.into(),
        state: row.state.as_str().to_owned(),
        contact: work.contact.to_string(),
        channel: work.channel.clone(),
        agent: work.agent.to_string(),
        agent_name: agent_name(site, &work.agent),
        queue: work.queue.as_ref().map(ToString::to_string),
        client: work.client.as_ref().map(ToString::to_string),
        started_at: work.started_at.into(),
        duration_ms: work.duration_ms,
        origins: row.origins.iter().map(ToString::to_string).collect(),
        scorecard: row.scorecard.clone(),
        opened_at: row.opened_at.into(),
        scored_at: row.scored_at().map(Into::into),
        reviewers: reviewers.iter().map(|evaluation| evaluation.by.clone()).collect(),
        score_permille: grade.map(|grade| grade.permille),
        passed: grade.map(|grade| grade.passed),
        critical: grade.is_some_and(|grade| grade.critical),
    }
}

/// A complete review, unredacted.
pub fn detail(site: &Site, row: &ReviewRow) -> api::ReviewDetail {
    let is_call = row.work.channel == VOICE;
    let mut comments: Vec<_> = row.comments.iter().collect();
    comments.sort_by_key(|comment| comment.position);
    let comments = comments.into_iter().map(|comment| api::ReviewComment {
        id: comment.id,
        by: comment.by.clone(),
        at: comment.at.into(),
        at_ms: comment.position.filter(|_| is_call),
        message: comment.position.filter(|_| !is_call),
        text: comment.text.clone(),
    });
    let replies = row.replies.iter().map(|reply| api::ReviewReply {
        by: reply.by.clone(),
        at: reply.at.into(),
        kind: String::from(if reply.state == ReviewState::Scored { "answered" } else { reply.state.as_str() }),
        text: reply.text.clone(),
    });
    api::ReviewDetail {
        draft: Vec::new(),
        summary: summary(site, row),
        form: scorecard(&row.scorecard, &row.form),
        evaluations: row.evaluations.iter().map(evaluation).collect(),
        comments: comments.collect(),
        replies: replies.collect(),
        calibration: calibration(row),
        playable: false,
    }
}

fn evaluation(evaluation: &Evaluation) -> api::ReviewEvaluation {
    api::ReviewEvaluation {
        by: evaluation.by.clone(),
        at: evaluation.at.into(),
        answers: evaluation.answers.clone(),
        score_permille: evaluation.grade.permille,
        passed: evaluation.grade.passed,
        critical: evaluation.grade.critical,
        feedback: evaluation.feedback.clone(),
    }
}

/// The result of a calibration. Deviations are measured from the median, because one reviewer marking a critical error
/// would skew a mean.
fn calibration(row: &ReviewRow) -> Option<api::CalibrationResult> {
    let all = (row.state == ReviewState::Calibrated).then_some(&row.evaluations)?;
    let mut scores: Vec<u64> = all.iter().map(|evaluation| evaluation.grade.permille).collect();
    scores.sort_unstable();
    let spread = scores.last()? - scores.first()?;
    let median = u64::midpoint(*scores.get((scores.len() - 1) / 2)?, *scores.get(scores.len() / 2)?);
    let disputed = row.form.criteria.iter().filter(|criterion| {
        let ratings: BTreeSet<_> = all.iter().map(|evaluation| criterion.rating(&evaluation.answers)).collect();
        ratings.len() > 1
    });
    Some(api::CalibrationResult {
        median_permille: median,
        spread_permille: spread,
        deviations_permille: all
            .iter()
            .map(|evaluation| (evaluation.by.clone(), evaluation.grade.permille.cast_signed() - median.cast_signed()))
            .collect(),
        disagreements: disputed.map(|criterion| criterion.name.clone()).collect(),
    })
}

/// The number of reviews that await an agent's reply; `None` without scorecards.
pub(super) fn unread(rows: &dyn RowsRead, site: &Site, scope: &AccessScope, agent: &AgentId) -> Option<u64> {
    (!site.quality.scorecards.is_empty()).then(|| {
        let unread = reviews_by_index(rows, ReviewIndex::AgentState(agent, ReviewState::Scored), None).take(UNREAD_MAX);
        unread.filter(|row| scope.can_view_work(&row.work)).count() as u64
    })
}

pub fn training_call(rows: &dyn RowsRead, row: TrainingRow) -> api::TrainingCall {
    let (review, score_permille) = row.review(rows);
    api::TrainingCall {
        call: row.call.into(),
        agent: row.training.agent.to_string(),
        started_at: row.started_at.into(),
        duration_ms: row.duration_ms,
        recording: row.recording.map(Into::into),
        review: review.map(Into::into),
        score_permille,
        scenario: row.training.scenario,
    }
}
