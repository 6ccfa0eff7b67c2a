//! Quality scores for statistics, keyed by the time of scoring. Calibrations and training calls produce no score row.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::review::{Contact, ReviewRow};
use super::scorecard::Grade;
use crate::encoding::decode_row;
use crate::ids::{AgentId, ClientName, QueueName, ReviewId};
use crate::ports::{RowsRead, Table};
use crate::scan::scan_all;
use crate::time::TimeMs;

/// A review's result, which is retained after the review itself is deleted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScoreRow {
    pub review: ReviewId,
    /// When it was first scored.
    pub at: TimeMs,
    pub agent: AgentId,
    pub queue: Option<QueueName>,
    pub client: Option<ClientName>,
    /// `voice` or a digital channel.
    pub channel: String,
    pub scorecard: String,
    /// The author of the current score.
    pub reviewer: String,
    pub grade: Grade,
    /// The results of the criteria that applied.
    pub criteria: BTreeMap<String, Grade>,
    /// The reviewed call or conversation, stored from feature level 3. If an agent, queue or client name has been
    /// reused, its id determines which owner of the name the score belongs to.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub contact: Option<Contact>,
}

impl ScoreRow {
    /// The score row of a review; `None` if the review has no published score or is of a training call.
    pub fn from_review(review: &ReviewRow) -> Option<Self> {
        let work = &review.work;
        let evaluation = review.current().filter(|_| !matches!(work.contact, Contact::Training(_)))?;
        let criteria = review.form.criteria.iter();
        Some(Self {
            review: review.id,
            contact: Some(work.contact),
            at: review.scored_at()?,
            agent: work.agent.clone(),
            queue: work.queue.clone(),
            client: work.client.clone(),
            channel: work.channel.clone(),
            scorecard: review.scorecard.clone(),
            reviewer: evaluation.by.clone(),
            grade: evaluation.grade,
            criteria: criteria
                .filter_map(|criterion| Some((criterion.name.clone(), criterion.result(&evaluation.answers)?)))
                .collect(),
        })
    }

    /// Its key in [`Table::QualityScore`].
    pub fn key(&self) -> Vec<u8> {
        [self.at.0.to_be_bytes(), self.review.0.to_be_bytes()].concat()
    }
}

/// The scores given from `from` up to, but excluding, `to`.
pub fn scores<R: RowsRead + ?Sized>(rows: &R, from: TimeMs, to: TimeMs) -> impl Iterator<Item = ScoreRow> {
    scan_all(rows, Table::QualityScore, Vec::new(), Some(from.0.to_be_bytes().to_vec()))
        .filter_map(|(_, value)| decode_row::<ScoreRow>(&value))
        .take_while(move |score| score.at < to)
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScoreSum {
    /// The number of reviews.
    pub reviews: u64,
    /// The sum of their scores.
    pub permille: u64,
    pub passed: u64,
    /// Reviews with a critical error.
    pub critical: u64,
}

impl ScoreSum {
    pub fn count(&mut self, grade: Grade) {
        self.reviews += 1;
        self.permille += grade.permille;
        self.passed += u64::from(grade.passed);
        self.critical += u64::from(grade.critical);
    }

    /// The mean score, in thousandths.
    pub fn mean(&self) -> Option<u64> {
        self.permille.checked_div(self.reviews)
    }

    /// The pass rate, in thousandths.
    pub fn pass_rate(&self) -> Option<u64> {
        (self.passed * 1_000).checked_div(self.reviews)
    }
}

impl FromIterator<ScoreRow> for ScoreSum {
    fn from_iter<I: IntoIterator<Item = ScoreRow>>(rows: I) -> Self {
        let mut sum = Self::default();
        rows.into_iter().for_each(|row| sum.count(row.grade));
        sum
    }
}
