//! Why a caller had to wait, determined on entering the queue.

use serde::{Deserialize, Serialize};

use crate::ids::{AgentId, SkillName};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Hindrance")]
pub enum WaitReason {
    /// No eligible agent was working.
    #[serde(rename = "NobodyAtWork")]
    Unstaffed,
    /// All eligible agents were busy, or other callers were ahead.
    AllBusy,
    /// Agents of the queue were ready, but lacked these skills.
    Skills(Vec<SkillName>),
    /// The caller was temporarily reserved for this agent.
    #[serde(rename = "Kept")]
    Reserved(AgentId),
}
