//! An agent's complete wrap-up, as one command.

use serde::{Deserialize, Serialize};

use crate::crm::OfferResult;
use crate::crm::case::CaseChange;
use crate::ids::{AgentId, CallId};
use crate::outbound::task::NewTask;

/// A call's wrap-up, which is applied atomically.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "TalkEnd")]
pub struct WrapUpSubmission {
    pub call: CallId,
    /// The handling agent; `None` if another author submits it for the whole call.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub agent: Option<AgentId>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub outcome: Option<String>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub note: Option<String>,
    /// The customer's response to the offer in the screen pop.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub offer: Option<OfferResult>,
    /// A case to open or update.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub case: Option<CaseChange>,
    /// A follow-up campaign call. If this call was for the same campaign, its task continues.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub next: Option<NewTask>,
    /// Also ends the agent's wrap-up.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_done: bool,
}
