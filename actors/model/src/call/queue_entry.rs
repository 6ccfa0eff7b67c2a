//! A call's queue entry: its position, its offers to agents, and its exit.

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::ids::{AgentId, BlobId, Extension, QueueName};
use crate::time::TimeMs;

/// A committed offer of the call to an agent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Offer {
    pub agent: AgentId,
    /// The ring timeout.
    pub until: TimeMs,
}

/// An agent who missed a caller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "PassedOver")]
pub struct SkippedAgent {
    pub agent: AgentId,
    /// The agent gets no new offer until then, even if no other agent is working; `None` afterwards.
    pub until: Option<TimeMs>,
}

/// A call's state in a queue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Visit")]
pub struct QueueEntry {
    pub queue: QueueName,
    /// The arrival order in the log; lower is earlier.
    pub order: u64,
    pub entered_at: TimeMs,
    /// The start of the wait, as used for scoring, ordering and relaxation. It equals `entered_at`, unless the caller
    /// regained the saved position of an earlier call.
    pub since: TimeMs,
    /// The caller's contribution to the score, in addition to the queue weight and wait time: the tier's weight, unless
    /// an operator overrode it.
    pub priority: i64,
    /// The relaxation step reached. Each step widens the agent pool.
    pub step: usize,
    /// The preferred agent: the last one to serve the caller, or the customer's account owner.
    pub preferred: Option<AgentId>,
    /// The caller is reserved for the preferred agent until then; `None` allows any eligible agent.
    #[serde(rename = "meant_until")]
    pub reserved_until: Option<TimeMs>,
    /// The pending offers: one, or several with ring-all.
    pub offers: Vec<Offer>,
    /// Agents who missed this caller. They get another offer only after every other eligible working agent has missed
    /// the caller too.
    #[serde(rename = "passed_over")]
    pub skipped_agents: Vec<SkippedAgent>,
    pub music: Option<BlobId>,
    pub advert: Option<BlobId>,
    /// How often the caller requested the advert.
    pub adverts: u32,
    /// The estimated wait on entry, which is compared with the actual wait at the answer.
    pub expected_ms: Option<u64>,
    /// The extensions that forwarded the call here, oldest first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub forwarded_by: Vec<Extension>,
    /// The amount deducted from `priority`, so that guests queue behind other callers of equal priority.
    #[serde(rename = "put_back", default, skip_serializing_if = "crate::encoding::is_default")]
    pub guest_penalty: i64,
    /// The caller was requeued after losing the agent in a failover. The queue's statistics do not count this entry.
    #[serde(rename = "is_rescue", default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_failover_requeue: bool,
    /// Until then no agent is offered the call, so that a routing application can select a destination.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub route_until: Option<TimeMs>,
    /// The agents whom a routing application prefers, best first. The caller does not wait for them.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub ranked_agents: Vec<AgentId>,
}

impl QueueEntry {
    /// An entry that has not been offered to any agent.
    pub fn new(queue: QueueName, order: u64, entered_at: TimeMs, since: TimeMs) -> Self {
        Self { queue, order, entered_at, since, ..Self::default() }
    }

    /// The priority without the guest penalty, for display.
    pub fn base_priority(&self) -> i64 {
        self.priority.saturating_add(self.guest_penalty)
    }

    pub fn offer_to(&self, agent: &AgentId) -> Option<&Offer> {
        self.offers.iter().find(|offer| offer.agent == *agent)
    }

    /// The agent's entry among those who missed this caller, if any.
    pub fn missed_by(&self, agent: &AgentId) -> Option<&SkippedAgent> {
        self.skipped_agents.iter().find(|skipped| skipped.agent == *agent)
    }
}

named_enum! {
    /// Why a caller left a queue for another destination.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum ExitCause {
        /// The queue's maximum wait expired.
        MaxWait = "max_wait",
        /// The queue was full.
        Full = "full",
        /// No eligible agent was working.
        Unstaffed = "no_agents",
        /// The caller pressed the exit digit.
        #[serde(rename = "Key")]
        ExitDigit = "key",
        /// A command redirected the caller.
        Redirect = "redirect",
    }
}

/// A queue left for another destination.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Exit")]
pub struct QueueExit {
    pub queue: QueueName,
    pub cause: ExitCause,
    pub at: TimeMs,
    pub waited_ms: u64,
}
