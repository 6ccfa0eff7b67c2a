//! The history of agent states, for the reporting database.

use serde::{Deserialize, Serialize};

use crate::acd::agent::AgentState;
use crate::ids::{AgentId, QueueName, TenantId};
use crate::time::TimeMs;

/// A period that a signed-in agent spent in one state. It is written when that period is added to the statistics, so
/// that both report the same totals.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AgentSpanRow {
    /// Combines the log index with the span's position within that log entry.
    pub id: u64,
    pub tenant: TenantId,
    pub agent: AgentId,
    pub state: AgentState,
    pub from: TimeMs,
    pub to: TimeMs,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub reason: Option<String>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_productive: bool,
    /// The queue of an offer or wrap-up.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub queue: Option<QueueName>,
}
