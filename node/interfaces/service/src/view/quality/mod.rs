//! API views of quality reviews.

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
pub fn scorecard(name: &str, card: &Scorecard) -> api::Scorecard {
    let title = |title: &str, name: &str| String::from(if title.is_empty() { name } else { title });
    let criteria = card.criteria.iter().map(|one| api::ScorecardCriterion {
        name: one.name.clone(),
        title: title(&one.title, &one.name),
        help: one.help.clone(),
        weight: one.weight,
        scale: one.scale,
        critical: one.critical,
        optional: one.optional,
    });
    api::Scorecard {
        name: name.to_owned(),
        title: title(&card.title, name),
        client: card.client.as_ref().map(ToString::to_string),
        pass_percent: card.pass_percent,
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
        reviewers: reviewers.iter().map(|one| one.by.clone()).collect(),
        score_permille: grade.map(|grade| grade.permille),
        passed: grade.map(|grade| grade.passed),
        critical: grade.is_some_and(|grade| grade.critical),
    }
}

/// A complete review, unredacted.
pub fn detail(site: &Site, row: &ReviewRow) -> api::ReviewDetail {
    let is_call = row.work.channel == VOICE;
    let mut comments: Vec<_> = row.comments.iter().collect();
    comments.sort_by_key(|one| one.position);
    let comments = comments.into_iter().map(|one| api::ReviewComment {
        id: one.id,
        by: one.by.clone(),
        at: one.at.into(),
        at_ms: one.position.filter(|_| is_call),
        message: one.position.filter(|_| !is_call),
        text: one.text.clone(),
    });
    let replies = row.replies.iter().map(|one| api::ReviewReply {
        by: one.by.clone(),
        at: one.at.into(),
        kind: String::from(if one.state == ReviewState::Scored { "answered" } else { one.state.as_str() }),
        text: one.text.clone(),
    });
    api::ReviewDetail {
        summary: summary(site, row),
        form: scorecard(&row.scorecard, &row.form),
        evaluations: row.evaluations.iter().map(evaluation).collect(),
        comments: comments.collect(),
        replies: replies.collect(),
        calibration: calibration(row),
        playable: false,
    }
}

fn evaluation(one: &Evaluation) -> api::ReviewEvaluation {
    api::ReviewEvaluation {
        by: one.by.clone(),
        at: one.at.into(),
        answers: one.answers.clone(),
        score_permille: one.grade.permille,
        passed: one.grade.passed,
        critical: one.grade.critical,
        feedback: one.feedback.clone(),
    }
}

/// The reference is the median, because one reviewer's critical error would skew a mean.
fn calibration(row: &ReviewRow) -> Option<api::CalibrationResult> {
    let all = (row.state == ReviewState::Calibrated).then_some(&row.evaluations)?;
    let mut scores: Vec<u64> = all.iter().map(|one| one.grade.permille).collect();
    scores.sort_unstable();
    let spread = scores.last()? - scores.first()?;
    let median = u64::midpoint(*scores.get((scores.len() - 1) / 2)?, *scores.get(scores.len() / 2)?);
    let disputed = row.form.criteria.iter().filter(|criterion| {
        let ratings: BTreeSet<_> = all.iter().map(|one| criterion.rating(&one.answers)).collect();
        ratings.len() > 1
    });
    Some(api::CalibrationResult {
        median_permille: median,
        spread_permille: spread,
        deviations_permille: all
            .iter()
            .map(|one| (one.by.clone(), one.grade.permille.cast_signed() - median.cast_signed()))
            .collect(),
        disagreements: disputed.map(|criterion| criterion.name.clone()).collect(),
    })
}

/// The number of reviews that await an agent's reply; `None` without scorecards.
pub(super) fn unread(rows: &dyn RowsRead, site: &Site, scope: &AccessScope, agent: &AgentId) -> Option<u64> {
    (!site.quality.scorecards.is_empty()).then(|| {
        let unread = reviews_by_index(rows, ReviewIndex::AgentState(agent, ReviewState::Scored), None).take(UNREAD_MAX);
        unread.filter(|row| scope.sees_work(&row.work)).count() as u64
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
