//! Why a caller had to wait, as it was when the caller came to the queue.

use serde::{Deserialize, Serialize};

use crate::ids::{AgentId, SkillName};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Hindrance")]
pub enum WaitReason {
    /// Nobody who may serve was at work.
    NobodyAtWork,
    /// All who may serve were busy, or others had come before.
    AllBusy,
    /// Agents of the queue were free, but did not have these skills.
    Skills(Vec<SkillName>),
    /// The caller was kept for this agent for a while.
    Kept(AgentId),
}
