//! The history of agent states, for the reporting database.

use serde::{Deserialize, Serialize};

use crate::acd::agent::AgentState;
use crate::ids::{AgentId, QueueName, TenantId};
use crate::time::TimeMs;

/// Signed-in time in one state. It is written when the statistics count that time, so the two agree.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AgentSpanRow {
    /// The log index, and the position among that entry's spans.
    pub id: u64,
    /// The agent's tenant.
    pub tenant: TenantId,
    /// The agent.
    pub agent: AgentId,
    /// The state.
    pub state: AgentState,
    /// The start.
    pub from: TimeMs,
    /// The end.
    pub to: TimeMs,
    /// The reason of a pause.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub reason: Option<String>,
    /// The pause counts as work.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_productive: bool,
    /// The queue of an offer or wrap-up.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub queue: Option<QueueName>,
}
