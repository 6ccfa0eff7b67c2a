//! Routing explanations, which record why a caller was offered to an agent. Each is written with the assignment, and
//! retained as long as the CDR.
//!
//! Invariant: an encoded explanation has at most [`limits::EXPLANATION_BYTES`] bytes. Agents that do not fit are
//! dropped from the lists, but still included in the counts.

use serde::{Deserialize, Serialize};

use super::agent::AgentState;
use crate::ids::{AgentId, CallId, LegId, QueueName, TenantId};
use crate::keys::append;
use crate::limits;
use crate::site::Strategy;
use crate::time::TimeMs;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Exclusion {
    /// A queue member who lacks the required skills.
    Skills,
    /// Missed this caller.
    Missed,
    /// Not ready, but in this state.
    State(AgentState),
    /// The caller is temporarily reserved for another agent.
    #[serde(rename = "Meant")]
    ReservedForOther,
    Capacity,
    /// Has let too many conversations time out.
    Away,
    /// Has no connected inbox, which chat requires.
    NoInbox,
}

impl Exclusion {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Skills => "skills",
            Self::Missed => "missed_this_caller",
            Self::State(state) => state.as_str(),
            Self::Capacity => "at_capacity",
            Self::Away => "away",
            Self::NoInbox => "no_inbox",
            Self::ReservedForOther => "caller_waits_for_another",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Considered")]
pub struct CandidateAgent {
    pub agent: AgentId,
    pub idle_ms: u64,
    /// Calls since sign-in.
    pub calls: u64,
    /// Talk time since sign-in, ms.
    pub talk_ms: u64,
    /// The sequence number of the previous offer; 0 if none.
    pub last_offer: u64,
}

/// Agent counts, including agents that were truncated from the lists.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Counts")]
pub struct CandidateCounts {
    /// Could have taken the caller.
    pub candidates: u32,
    /// Eligible by queue and skills.
    pub members: u32,
    /// Members who are signed in, unpaused and reachable.
    pub working: u32,
    /// Queue members who lack the required skills.
    #[serde(rename = "unfit")]
    pub unskilled: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Explanation")]
pub struct RoutingExplanation {
    /// Log index of the assignment.
    pub index: u64,
    /// When it was committed.
    pub at: TimeMs,
    pub call: CallId,
    /// The first leg of the offer.
    pub leg: LegId,
    pub tenant: TenantId,
    pub queue: QueueName,
    /// The relaxation step.
    pub step: u32,
    pub strategy: Strategy,
    /// The caller's score, in thousandths.
    pub score: i64,
    /// The queue's contribution to the score.
    pub weight: i64,
    /// The caller's contribution to the score.
    pub priority: i64,
    pub waited_ms: u64,
    /// Past the ageing ceiling, and so served before all non-aged callers.
    pub aged: bool,
    /// The caller was reserved for this agent.
    #[serde(rename = "meant")]
    pub is_reserved: bool,
    /// The scores of a routing application chose the agent, rather than the strategy.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_scored: bool,
    /// The agents who got the offer; several with ring-all.
    pub winners: Vec<AgentId>,
    /// All eligible, ready agents in strategy order, winners first.
    pub candidates: Vec<CandidateAgent>,
    /// The excluded agents, with the reason.
    pub excluded: Vec<(AgentId, Exclusion)>,
    pub counts: CandidateCounts,
}

/// The worst-case encoded size, excluding the lists and the tenant and queue names.
const FIXED_BYTES: usize = 300;
/// The encoded size of a candidate, excluding the agent id.
const CANDIDATE_BYTES: usize = 80;
/// The encoded size of an exclusion, excluding the agent id.
const EXCLUDED_BYTES: usize = 24;
/// The encoded size of a winner, excluding the agent id.
const WINNER_BYTES: usize = 3;

impl RoutingExplanation {
    /// Truncates the lists to the size limit. Winners have priority, then candidates, which may use half of the
    /// remaining space, then exclusions.
    pub fn truncate(&mut self) {
        let fixed = FIXED_BYTES + self.tenant.as_str().len() + self.queue.as_str().len();
        let mut budget = limits::EXPLANATION_BYTES.saturating_sub(fixed);
        truncate_to_budget(&mut self.winners, &mut budget, |agent| agent.as_str().len() + WINNER_BYTES);
        let mut candidate_budget = budget / 2;
        let allotted = candidate_budget;
        truncate_to_budget(&mut self.candidates, &mut candidate_budget, |agent| {
            agent.agent.as_str().len() + CANDIDATE_BYTES
        });
        budget -= allotted - candidate_budget;
        truncate_to_budget(&mut self.excluded, &mut budget, |(agent, _)| agent.as_str().len() + EXCLUDED_BYTES);
    }

    /// The row key: call, then leg.
    pub fn key(&self) -> Vec<u8> {
        append(self.call.0.to_be_bytes().to_vec(), self.leg.0.to_be_bytes())
    }
}

/// Truncates `list` to fit `budget`, and deducts the bytes used.
fn truncate_to_budget<T>(list: &mut Vec<T>, budget: &mut usize, bytes: impl Fn(&T) -> usize) {
    let fits = list.iter().take_while(|item| match budget.checked_sub(bytes(item)) {
        Some(rest) => {
            *budget = rest;
            true
        }
        None => false,
    });
    let count = fits.count();
    list.truncate(count);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::encoding::encode_row;

    #[test]
    fn worst_case_explanation_fits_size_limit() {
        let long = |n: usize| AgentId::from(format!("{n:0>256}"));
        let short = |n: usize| AgentId::from(format!("a{n}"));
        let names: [&dyn Fn(usize) -> AgentId; 2] = [&long, &short];
        for name in names {
            let mut explanation = RoutingExplanation {
                index: u64::MAX,
                at: TimeMs(u64::MAX),
                call: CallId(u64::MAX),
                leg: LegId(u64::MAX),
                tenant: TenantId::from("t".repeat(256)),
                queue: QueueName::from("q".repeat(256)),
                step: u32::MAX,
                strategy: Strategy::RingAll,
                score: i64::MIN,
                weight: i64::MIN,
                priority: i64::MIN,
                waited_ms: u64::MAX,
                aged: true,
                is_reserved: true,
                is_scored: true,
                winners: (0..64).map(name).collect(),
                candidates: (0..64)
                    .map(|n| CandidateAgent {
                        agent: name(n),
                        idle_ms: u64::MAX,
                        calls: u64::MAX,
                        talk_ms: u64::MAX,
                        last_offer: u64::MAX,
                    })
                    .collect(),
                excluded: (0..64).map(|n| (name(n), Exclusion::State(AgentState::NoPhone))).collect(),
                counts: CandidateCounts {
                    candidates: u32::MAX,
                    members: u32::MAX,
                    working: u32::MAX,
                    unskilled: u32::MAX,
                },
            };
            explanation.truncate();
            assert!(!explanation.winners.is_empty());
            let bytes = encode_row(&explanation).len();
            assert!(bytes <= limits::EXPLANATION_BYTES, "{bytes}");
        }
    }
}
