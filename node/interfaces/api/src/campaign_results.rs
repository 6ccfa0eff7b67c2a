//! The results of a campaign: conversions, A/B variants, survey answers, message delivery and AMD.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{InteractionId, Timestamp};

/// A campaign's results since its start, including expired tasks.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CampaignResults {
    /// Converted tasks.
    pub converted: u64,
    /// The conversion rate of reached tasks; `null` if none was reached, or the campaign tracks no conversions.
    pub conversion: Option<PercentEstimate>,
    /// The arms of the A/B test; the first is the control.
    pub variants: Vec<VariantResult>,
    /// The survey's questions.
    pub questions: Vec<String>,
    /// Survey responses by status: `complete`, `partial` or `over_quota`.
    pub responses: BTreeMap<String, u64>,
    /// The number of complete responses that ends the survey.
    pub quota: Option<u64>,
    /// The answers of complete responses, and quota cells.
    pub answers: Vec<AnswerCount>,
    /// SMS or e-mail messages by delivery status.
    pub messages: BTreeMap<String, u64>,
    /// Calls by AMD result: `human`, `machine` or `unknown`.
    pub amd: BTreeMap<String, u64>,
}

/// A percentage with its 95 % confidence interval.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PercentEstimate {
    /// The observed value.
    pub percent: f64,
    /// The lower bound.
    pub low: f64,
    /// The upper bound.
    pub high: f64,
}

impl std::fmt::Display for PercentEstimate {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { percent, low, high } = self;
        if out.sign_plus() {
            write!(out, "{percent:+.1} [{low:+.1}, {high:+.1}]")
        } else {
            write!(out, "{percent:.1}% [{low:.1}, {high:.1}]")
        }
    }
}

/// One arm of an A/B test.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct VariantResult {
    /// Its name.
    pub variant: String,
    /// Tasks attempted.
    pub attempted: u64,
    /// Tasks that reached their recipient.
    pub reached: u64,
    /// Tasks that converted.
    pub converted: u64,
    /// Converted per reached, with the Wilson interval; `null` if nobody was reached.
    pub conversion: Option<PercentEstimate>,
    /// The difference from the control in percentage points, with Newcombe's interval.
    pub difference: Option<PercentEstimate>,
    /// `control`, `better`, `worse` or `inconclusive`.
    pub verdict: String,
}

/// How many complete responses have one answer.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct AnswerCount {
    /// The question, or a field with a quota.
    pub question: String,
    /// The answer; `null` for free answers, which are stored on the tasks.
    pub answer: Option<String>,
    /// Responses.
    pub count: u64,
    /// Their percentage of all complete responses.
    pub percent: f64,
    /// The cell's quota.
    pub quota: Option<u64>,
}

/// The result of a task.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct TaskResponse {
    /// The A/B variant, from the first attempt on.
    pub variant: Option<String>,
    /// True if it counts as a conversion.
    pub converted: bool,
    /// `complete`, `partial` or `over_quota`.
    pub survey: Option<String>,
    /// Survey answers by question. A spoken answer is a recording id.
    pub answers: BTreeMap<String, String>,
    /// The conversation with its SMS or e-mail.
    pub interaction: Option<InteractionId>,
    /// When that message was queued.
    pub sent_at: Option<Timestamp>,
    /// Its delivery status.
    pub delivery: Option<String>,
}

/// A conversion that happened outside the call, such as an online order.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TaskConversion {
    /// False withdraws an earlier report.
    pub converted: bool,
}
