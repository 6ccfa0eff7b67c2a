//! Why a caller was offered to these agents and not to others.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The end of a call and its reason, or its present state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Sentence {
    /// One sentence for people.
    pub sentence: String,
}

/// Why a call was offered to these agents. There is one explanation for each assignment, kept for
/// as long as the record of the call.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Explanation {
    /// The call.
    pub call: String,
    /// Log index of the assignment.
    pub index: u64,
    /// When it was committed.
    pub at: String,
    /// Queue.
    pub queue: String,
    /// Strategy of the queue.
    pub strategy: String,
    /// Steps of the queue's `relax` that had passed.
    pub relax_step: u64,
    /// Agents the call was offered to; several with `ring-all`.
    pub winners: Vec<String>,
    /// Those of them who did not take the call, each with the reason in words, such as `a17 declined`.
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
    /// True when the caller had waited so long that nobody who came later may go first.
    pub aged: bool,
    /// True when the caller was waiting for this very agent.
    pub meant: bool,
    /// Agents who could have taken the call, in the order of the strategy; only the first ones.
    pub candidates: Vec<Considered>,
    /// Agents who could not, with the reason; only the first ones.
    pub excluded: Vec<Excluded>,
    /// Number of all agents who could have taken the call.
    pub candidates_in_all: u64,
    /// Number of agents who serve the queue and have the skills.
    pub members: u64,
    /// Number of those who were signed in, not paused and had a phone.
    pub working: u64,
    /// Number of agents who serve the queue without the skills it asks for.
    pub unfit: u64,
}

/// An agent who could have taken a call.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Considered {
    /// The agent.
    pub agent: String,
    /// How long the agent had been idle.
    pub idle_ms: u64,
    /// Calls since the agent signed in.
    pub calls: u64,
    /// Talk time since the agent signed in.
    pub talk_ms: u64,
    /// Number of the agent's last offer before this one, counted over all agents; 0 if none.
    pub last_offer: u64,
}

/// An agent who could not take a call.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Excluded {
    /// The agent.
    pub agent: String,
    /// `skills`, `missed_this_caller`, `caller_waits_for_another` or the agent's state.
    pub reason: String,
}
