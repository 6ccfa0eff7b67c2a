//! What an agent has besides conversations: notices from colleagues, and the draft of a new message.

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use super::message::check_sizes;
use crate::ids::{AccountId, AgentId, CaseId, CustomerId, InteractionId, TenantId};
use crate::keys::tenant_key;
use crate::limits;
use crate::time::TimeMs;

named_enum! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum NoticeCause {
        /// An internal note mentions the agent.
        Mention = "mention",
        /// A conversation of the agent's was merged with another.
        Merge = "merge",
    }
}

/// Points an agent to a conversation. It has no customer data, so it needs neither masking nor erasure.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InboxNotice {
    pub conversation: InteractionId,
    pub cause: NoticeCause,
    /// The agent or user who caused it.
    pub by: String,
    pub at: TimeMs,
}

/// An unsent message that would start a conversation. Its fields are as typed, and may be incomplete.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ComposeDraft {
    /// The idempotency key of the send, so that a draft that outlives it is not sent twice.
    pub dedup: String,
    pub account: AccountId,
    /// Comma-separated, like `cc`.
    pub to: String,
    pub cc: String,
    pub subject: String,
    pub text: String,
    pub customer: Option<CustomerId>,
    pub case: Option<CaseId>,
}

impl ComposeDraft {
    /// True if there is nothing to keep; the desktop fills in the recipient by itself.
    pub fn is_blank(&self) -> bool {
        [&self.cc, &self.subject, &self.text].iter().all(|text| text.trim().is_empty())
    }

    pub(super) fn check(&self) -> Result<(), String> {
        let customer = self.customer.as_ref().map_or("", CustomerId::as_str);
        check_sizes(&[
            ("bytes of text", self.text.len(), limits::BODY_BYTES),
            ("bytes of subject", self.subject.len(), limits::LABEL_BYTES),
            ("bytes of recipients", self.to.len() + self.cc.len(), limits::HEADERS_BYTES),
            ("bytes of ids", self.dedup.len() + self.account.as_str().len() + customer.len(), limits::LABEL_BYTES),
        ])
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ComposeDraftRow {
    pub tenant: TenantId,
    pub saved_at: TimeMs,
    pub draft: ComposeDraft,
}

impl ComposeDraftRow {
    /// It includes the generation of the agent ID, so that a new agent who reuses the ID does not get the draft.
    pub fn key(tenant: &TenantId, agent: &AgentId, generation: u64) -> Vec<u8> {
        tenant_key(tenant, &format!("{agent}/{generation}"))
    }
}
