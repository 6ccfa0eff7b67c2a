//! A call's stay in a queue: its place, the offers to agents, and why it left.

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::ids::{AgentId, BlobId, Extension, QueueName};
use crate::time::TimeMs;

/// A committed choice: this call rings at this agent until then.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Offer {
    pub agent: AgentId,
    /// When it is missed.
    pub until: TimeMs,
}

/// An agent who missed a caller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "PassedOver")]
pub struct SkippedAgent {
    pub agent: AgentId,
    /// Until then the agent is not asked again, even if no other agent is at work; `None`
    /// afterwards.
    pub until: Option<TimeMs>,
}

/// A call's stay in a queue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Visit")]
pub struct QueueEntry {
    pub queue: QueueName,
    /// Place: lower came earlier. Log order of the arrival.
    pub order: u64,
    pub entered_at: TimeMs,
    /// From when on the wait counts for score, turn and steps: `entered_at`, or the entry of
    /// an earlier call whose place was taken up again.
    pub since: TimeMs,
    /// This caller's part of the score, beside the queue's weight and the wait: the weight of the
    /// tier, unless an operator gave another.
    pub priority: i64,
    /// Steps of the queue's rule taken so far; each widens the choice of agents.
    pub step: usize,
    /// The agent who should best serve this caller: the last one who did, or the one who looks
    /// after the customer.
    pub preferred: Option<AgentId>,
    /// Until then only the preferred agent may serve; `None` = anybody suitable.
    pub meant_until: Option<TimeMs>,
    /// The offers under way: one, or several by ring-all.
    pub offers: Vec<Offer>,
    /// Agents who missed this caller. They are asked again only when every other suitable agent at
    /// work has missed the caller too.
    pub passed_over: Vec<SkippedAgent>,
    pub music: Option<BlobId>,
    pub advert: Option<BlobId>,
    /// How often the caller asked for it.
    pub adverts: u32,
    /// The wait that was to be expected when the call entered, ms; compared with the true
    /// one when an agent answers.
    pub expected_ms: Option<u64>,
    /// The extensions that forwarded the call here, the first one first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub forwarded_by: Vec<Extension>,
    /// By how much `priority` is lower than the caller's own: callers who have proved nothing stand behind the
    /// others of their priority.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub put_back: i64,
    /// The caller lost an agent in a failover. The queue's statistics do not count this entry.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_rescue: bool,
    /// Until then no agent is offered the call, so that a routing application can select a destination.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub route_until: Option<TimeMs>,
}

impl QueueEntry {
    /// An entry that has not been offered to any agent.
    pub fn new(queue: QueueName, order: u64, entered_at: TimeMs, since: TimeMs) -> Self {
        Self { queue, order, entered_at, since, ..Self::default() }
    }

    /// The caller's own priority, as lists show it.
    pub fn own_priority(&self) -> i64 {
        self.priority.saturating_add(self.put_back)
    }

    pub fn offer_to(&self, agent: &AgentId) -> Option<&Offer> {
        self.offers.iter().find(|offer| offer.agent == *agent)
    }

    /// How this caller was missed by an agent, if so.
    pub fn missed_by(&self, agent: &AgentId) -> Option<&SkippedAgent> {
        self.passed_over.iter().find(|passed| passed.agent == *agent)
    }
}

named_enum! {
    /// Why a caller left a queue for another destination.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum ExitCause {
        /// The caller had waited as long as the queue lets callers wait.
        MaxWait = "max_wait",
        /// As many waited as the queue takes.
        Full = "full",
        /// No agent who could serve the caller was at work.
        Unstaffed = "no_agents",
        /// The caller pressed the key for it.
        Key = "key",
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
