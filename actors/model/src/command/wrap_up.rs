//! All that an agent has to say when a talk is over, as one command.

use serde::{Deserialize, Serialize};

use crate::crm::OfferResult;
use crate::crm::case::CaseChange;
use crate::ids::{AgentId, CallId};
use crate::outbound::task::NewTask;

/// The end of the work on a talk: everything in it is written, or nothing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "TalkEnd")]
pub struct WrapUpSubmission {
    pub call: CallId,
    /// The agent whose talk it was; `None` = somebody else writes about the whole call.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub agent: Option<AgentId>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub outcome: Option<String>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub note: Option<String>,
    /// The customer's answer to the offer on the card.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub offer: Option<OfferResult>,
    /// A case that is opened or changed.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub case: Option<CaseChange>,
    /// The next call with the customer for a campaign. If the talk was a call for the same campaign, its task goes on.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub next: Option<NewTask>,
    /// The agent's wrap-up ends.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_done: bool,
}
