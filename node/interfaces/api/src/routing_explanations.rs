//! Explanations of ACD routing decisions.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Timestamp;

/// How and why a call ended, or its current state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Sentence)]
pub struct CallExplanation {
    /// A human-readable summary.
    #[serde(rename = "sentence")]
    pub summary: String,
}

/// An ACD routing decision. There is one per assignment, retained as long as the CDR.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Explanation {
    /// The call.
    pub call: String,
    /// Log index of the assignment.
    pub index: u64,
    /// When it was committed.
    pub at: Timestamp,
    /// Queue.
    pub queue: String,
    /// Strategy of the queue.
    pub strategy: String,
    /// Number of the queue's `relax` steps applied.
    pub relax_step: u64,
    /// Agents the call was offered to; several with `ring-all`.
    pub winners: Vec<String>,
    /// Agents who missed the offer, with the reason, such as `a17 declined`.
    #[serde(default)]
    pub missed: Vec<String>,
    /// Time the caller had waited.
    pub waited_ms: u64,
    /// The caller's score, in thousandths.
    pub score_milli: i64,
    /// The part of the score that is the queue's weight.
    pub weight: i64,
    /// The part of the score that is the caller's priority.
    pub priority: i64,
    /// True if the caller had waited long enough that later arrivals could not overtake.
    pub aged: bool,
    /// True if this was the caller's preferred agent.
    #[serde(rename = "meant")]
    pub preferred: bool,
    /// Eligible agents, in strategy order; may be truncated.
    pub candidates: Vec<EligibleAgent>,
    /// Ineligible agents, with the reason; may be truncated.
    pub excluded: Vec<ExcludedAgent>,
    /// Total eligible agents.
    #[serde(rename = "candidates_in_all")]
    pub total_candidates: u64,
    /// Queue members with the required skills.
    pub members: u64,
    /// Of these, agents signed in with a phone, excluding those Not ready.
    pub working: u64,
    /// Queue members without the required skills.
    #[serde(rename = "unfit")]
    pub unqualified: u64,
}

/// An agent eligible for a call.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = Considered)]
pub struct EligibleAgent {
    /// The agent.
    pub agent: String,
    /// How long the agent had been idle.
    pub idle_ms: u64,
    /// Calls since the agent signed in.
    pub calls: u64,
    /// Talk time since the agent signed in.
    pub talk_ms: u64,
    /// Global sequence number of the agent's previous offer; 0 if none.
    pub last_offer: u64,
}

/// An agent ineligible for a call.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = Excluded)]
pub struct ExcludedAgent {
    /// The agent.
    pub agent: String,
    /// `skills`, `missed_this_caller`, `caller_waits_for_another`, `at_capacity`, `away`, `no_inbox` or the agent's state.
    pub reason: String,
}
