//! Task responses and their totals per campaign: survey answers, conversions and message delivery.
//!
//! When a task changes, its old contribution to the totals is replaced with the new one, so a corrected outcome or
//! answer is counted only once. The totals contain no free-form answers, and are unaffected by retention and erasure.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::call::data::Variables;
use crate::conversation::{MessageId, MessageStatus};
use crate::desktop::notes::is_in_group;
use crate::outbound::task::Task;
use crate::site::ContentSpec;
use crate::time::TimeMs;

named_enum! {
    /// How far a respondent got.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum SurveyStatus {
        /// Some questions were answered.
        Partial = "partial",
        /// The last question was answered within the quotas.
        Complete = "complete",
        /// Screened out by a full quota.
        OverQuota = "over_quota",
    }
}

/// The SMS or e-mail of a task.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskMessage {
    pub id: MessageId,
    /// When it entered the outbox.
    pub at: TimeMs,
    pub status: MessageStatus,
    /// It has had a temporary error of its own, such as greylisting.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_deferred: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TaskResponse {
    /// The A/B variant.
    pub variant: Option<String>,
    /// An outcome or answer matches the campaign's `conversion`.
    pub meets_goal: bool,
    /// A conversion was reported through the API.
    pub is_reported: bool,
    /// Survey answers by question.
    pub answers: Variables,
    /// How far the respondent got.
    pub survey: Option<SurveyStatus>,
    /// The survey cells (`question=answer`) in which a complete response is counted. A free-form answer is counted
    /// under `question=`.
    pub cells: BTreeSet<String>,
    pub message: Option<TaskMessage>,
}

/// Conversion funnel: the number of tasks at each step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Funnel {
    pub attempted: u64,
    pub reached: u64,
    /// Reached and converted.
    pub converted: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ResponseCounts {
    pub converted: u64,
    pub variants: BTreeMap<String, Funnel>,
    pub surveys: BTreeMap<String, u64>,
    /// Complete responses by cell.
    pub cells: BTreeMap<String, u64>,
    /// Messages by delivery status.
    pub messages: BTreeMap<String, u64>,
    /// Calls by AMD result.
    pub amd: BTreeMap<String, u64>,
    /// Queued messages that are deferred.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub deferred: u64,
}

/// The pacing state of an agentless campaign.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Throttle {
    /// The earliest start of the next task.
    pub next_at: TimeMs,
    /// The limit that stopped the last round.
    pub blocked: Option<String>,
}

impl Task {
    pub fn is_converted(&self) -> bool {
        self.is_reached && (self.response.meets_goal || self.response.is_reported)
            || self.contact_outcome.as_ref().is_some_and(|outcome| outcome.is_conversion)
    }
}

impl ResponseCounts {
    /// Replaces a task's contribution.
    pub fn recount(&mut self, before: Option<&Task>, after: &Task) {
        for (task, sign) in before.map(|task| (task, -1)).into_iter().chain([(after, 1)]) {
            let add = |sum: &mut u64, applies: bool| *sum = sum.saturating_add_signed(sign * i64::from(applies));
            let increment = |sums: &mut BTreeMap<String, u64>, key: &str| {
                add(sums.entry(key.to_owned()).or_default(), true);
                sums.retain(|_, sum| *sum > 0);
            };
            let response = &task.response;
            add(&mut self.converted, task.is_converted());
            if let Some(variant) = &response.variant {
                let funnel = self.variants.entry(variant.clone()).or_default();
                add(&mut funnel.attempted, task.is_attempted());
                add(&mut funnel.reached, task.is_reached);
                add(&mut funnel.converted, task.is_converted());
            }
            if let Some(status) = response.survey {
                increment(&mut self.surveys, status.as_str());
            }
            if let Some(message) = &response.message {
                increment(&mut self.messages, message.status.as_str());
                add(&mut self.deferred, message.is_deferred && message.status == MessageStatus::Queued);
            }
            for cell in &response.cells {
                increment(&mut self.cells, cell);
            }
        }
    }

    pub fn completes(&self) -> u64 {
        self.surveys.get(SurveyStatus::Complete.as_str()).copied().unwrap_or(0)
    }

    /// True once the survey has all the responses it needs.
    pub fn is_quota_met(&self, content: &ContentSpec) -> bool {
        content.quota.is_some_and(|quota| self.completes() >= quota)
    }

    /// True if a respondent with these variables would exceed a quota. A respondent keeps the quota slots already held.
    pub fn is_over_quota(&self, content: &ContentSpec, values: &Variables, response: &TaskResponse) -> bool {
        let is_full = |(cell, quota): (&String, &u64)| {
            is_in_cell(values, cell) && !response.cells.contains(cell) && self.cells.get(cell).unwrap_or(&0) >= quota
        };
        (response.survey != Some(SurveyStatus::Complete) && self.is_quota_met(content))
            || content.quotas.iter().any(is_full)
    }
}

/// True if the variables satisfy `variable=value`.
pub fn is_in_cell(values: &Variables, cell: &str) -> bool {
    cell.split_once('=').is_some_and(|(name, expected)| values.get(name).is_some_and(|value| value == expected))
}

impl ContentSpec {
    /// Assigns the task's A/B variant when an attempt begins, and checks whether a new outcome or answer is a
    /// conversion.
    pub fn score_task(&self, before: &Task, task: &mut Task) {
        let is_sent = before.response.message.is_none() && task.response.message.is_some();
        if is_sent || task.attempts.len() > before.attempts.len() {
            task.response.variant = self.variant_of(before).map(|variant| variant.name.clone());
        }
        if task.attempts != before.attempts || task.response.answers != before.response.answers {
            let outcomes = task.attempts.iter().filter_map(|attempt| attempt.outcome.as_deref());
            task.response.meets_goal = self.meets_goal(outcomes, &task.response.answers);
        }
    }

    /// True if one of the outcomes or answers is a `conversion`.
    pub fn meets_goal<'o>(&self, outcomes: impl Iterator<Item = &'o str> + Clone, answers: &Variables) -> bool {
        let mut goals = self.conversion.iter();
        goals.any(|goal| outcomes.clone().any(|outcome| is_in_group(outcome, goal)) || is_in_cell(answers, goal))
    }
}
