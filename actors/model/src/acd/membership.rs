//! Per-queue login, pause and penalty. They override an agent's configured queues and temporary assignments until
//! sign-out.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::agent::AgentRow;
use crate::ids::QueueName;
use crate::site::{AgentSpec, Site};
use crate::time::TimeMs;

/// An agent's state in one queue. By default, the agent is logged in and not paused.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueMembership {
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub has_left: bool,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub paused: Option<String>,
    /// When the last pause in this queue started.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub paused_at: Option<TimeMs>,
    /// Ready agents with a lower penalty get offers first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub penalty: u32,
    /// Calls answered since login, or since the queue's counters were reset.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub calls: u64,
    /// The names under which an AMI client added the member.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub labels: MemberLabels,
}

/// AMI's names of a queue member. They do not affect routing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberLabels {
    /// `Interface`.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub interface: Option<String>,
    /// `StateInterface`.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub state_interface: Option<String>,
    /// `MemberName`.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub name: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueLogin {
    /// Joins paused, for this reason.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub paused: Option<String>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub penalty: u32,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub labels: MemberLabels,
    /// The author may temporarily assign the agent to a queue that the agent does not serve.
    #[serde(rename = "may_lend", default, skip_serializing_if = "crate::encoding::is_default")]
    pub may_assign: bool,
}

/// A change of an agent's memberships. Without a queue, it applies to all that the agent has joined.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MembershipChange {
    /// Logs in. A signed-out agent signs in to this queue alone.
    Join(QueueName, Box<QueueLogin>),
    /// Logs out. Leaving the last queue signs the agent out.
    Leave(QueueName),
    /// Pauses for a reason. An agent who is paused in every queue is Not ready.
    Pause(Option<QueueName>, String),
    Unpause(Option<QueueName>),
    Penalty(Option<QueueName>, u32),
    /// Pauses with a reason, or unpauses with `None`, in each of these queues that the agent has joined.
    SetPauses(Vec<QueueName>, Option<String>),
}

/// An agent's per-queue exclusions and penalties, in the form that the dispatcher uses.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QueueOverrides {
    /// Queues that make no offers to the agent.
    pub excluded: BTreeSet<QueueName>,
    /// Penalties above 0.
    pub penalties: BTreeMap<QueueName, u32>,
}

impl QueueMembership {
    /// True unless the agent has left or is paused here.
    pub fn is_active(&self) -> bool {
        !self.has_left && self.paused.is_none()
    }

    pub fn state_name(&self) -> &'static str {
        match (self.has_left, &self.paused) {
            (true, _) => "left",
            (false, Some(_)) => "paused",
            (false, None) => "joined",
        }
    }
}

impl AgentRow {
    /// The agent's queues, without those that the agent has left.
    pub fn joined_queues<'a>(&'a self, spec: Option<&'a AgentSpec>) -> impl Iterator<Item = &'a QueueName> {
        self.queues(spec).filter(move |queue| !self.has_left(queue))
    }

    /// The queues in which the agent's overall state applies: not left, and not paused individually.
    pub fn staffed_queues<'a>(&'a self, spec: Option<&'a AgentSpec>) -> impl Iterator<Item = &'a QueueName> {
        self.joined_queues(spec).filter(move |queue| self.paused.is_some() || self.queue_pause(queue).is_none())
    }

    pub fn has_left(&self, queue: &QueueName) -> bool {
        self.memberships.get(queue).is_some_and(|member| member.has_left)
    }

    /// The reason for a pause in this queue alone, regardless of the agent's overall Not ready state.
    pub fn queue_pause(&self, queue: &QueueName) -> Option<&String> {
        self.memberships.get(queue)?.paused.as_ref()
    }

    /// Computes the agent's exclusions and penalties. Leaving or pausing a queue also excludes any other queue whose
    /// calls reach the agent only by overflowing to that one.
    pub fn queue_overrides(&self, site: &Site, spec: &AgentSpec) -> QueueOverrides {
        let mut overrides = QueueOverrides::default();
        for (queue, member) in &self.memberships {
            if !member.is_active() {
                overrides.excluded.insert(queue.clone());
            } else if member.penalty > 0 {
                overrides.penalties.insert(queue.clone(), member.penalty);
            }
        }
        if !overrides.excluded.is_empty() {
            let mut active = spec.clone();
            active.queues.retain(|queue| !overrides.excluded.contains(queue));
            for (name, queue) in &site.queues {
                if !queue.relax.is_empty()
                    && queue.admits_agent(name, spec, usize::MAX)
                    && !queue.admits_agent(name, &active, usize::MAX)
                    && !self.temporary_assignments.contains_key(name)
                {
                    overrides.excluded.insert(name.clone());
                }
            }
        }
        overrides
    }
}
