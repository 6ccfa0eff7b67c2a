//! The rows of conversations and channel accounts, and an agent's inbox.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use super::{ConversationCounts, ConversationOwner, InboxNotice, Medium, ReopenCause};
use crate::call::QueueEntry;
use crate::crm::Direction;
use crate::desktop::notes::AgentScriptPath;
use crate::ids::{
    AccountId, AgentId, CallId, CampaignName, CaseId, ClientName, CustomerId, InteractionId, QueueName, TenantId,
};
use crate::time::TimeMs;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Party")]
pub struct ConversationParty {
    /// Where replies go: an e-mail address, an E.164 number, or the id of a visitor or messenger user.
    /// Except in web chat, an e-mail address or number also identifies the customer.
    pub address: String,
    /// The display name, as claimed.
    pub name: String,
    /// An unverified e-mail address or number. It is shown to agents and never identifies a customer.
    pub claimed: String,
}

named_enum! {
    /// Why a conversation was closed.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum CloseReason {
        /// By an agent or supervisor.
        Resolved = "resolved",
        /// The customer left before an agent accepted it.
        Abandoned = "abandoned",
        Idle = "idle",
        /// It never needed an agent, like a notification or an opt-out.
        Automatic = "automatic",
        /// It was imported from a mailbox as history.
        Imported = "imported",
        /// Its message is unreadable.
        SetAside = "set_aside",
        /// Marked as spam, by a person or a rule.
        Spam = "spam",
        /// Its messages have moved to another conversation.
        Merged = "merged",
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "ConversationPhase")]
pub enum ConversationPhase {
    /// Held until business hours begin, or until its queue exists again.
    Deferred,
    /// In its queue, and possibly offered.
    Waiting(Box<QueueEntry>),
    /// With its agent, since this time.
    Active(TimeMs),
    /// Closed at this time.
    Closed(TimeMs, CloseReason),
    /// Waiting for the external party, since this time.
    Pending(TimeMs),
    /// Snoozed until this time.
    Snoozed(TimeMs),
}

/// A conversation, without its messages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConversationRow {
    /// Its id, which is also that of its timeline entry.
    pub id: InteractionId,
    pub tenant: TenantId,
    pub account: AccountId,
    /// The direction of the first message.
    pub direction: Direction,
    pub party: ConversationParty,
    /// The subject; may be empty.
    pub subject: String,
    pub phase: ConversationPhase,
    /// The current or last queue.
    pub queue: QueueName,
    /// Every queue it has been in.
    pub queues: BTreeSet<QueueName>,
    /// The current or last agent.
    pub agent: Option<AgentId>,
    /// Every agent who has accepted it.
    pub agents: BTreeSet<AgentId>,
    /// The agent who last accepted it or was assigned it. A transfer to a queue clears it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub owner: Option<ConversationOwner>,
    /// Why it needs an agent again, until it is answered, parked or closed.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub reopened: Option<ReopenCause>,
    /// Added to the weight of the customer's tier in every queue.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub priority: i64,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub merged_into: Option<InteractionId>,
    /// The conversations that were merged into it, with their parties' addresses.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub merged: BTreeMap<InteractionId, String>,
    /// Free-form labels, in lower case.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub labels: BTreeSet<String>,
    /// Statistics bookkeeping.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub counts: ConversationCounts,
    /// The client of its first queue.
    pub client: Option<ClientName>,
    /// The customer, who may have been merged into another since.
    pub customer: Option<CustomerId>,
    /// The customer's VIP tier.
    pub tier: Option<String>,
    pub case: Option<CaseId>,
    /// `case` was opened from this conversation, rather than linked to it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub opened_case: bool,
    pub campaign: Option<CampaignName>,
    /// Its agent is offered no calls.
    pub blocks_calls: bool,
    /// It is an offline message, which needs a reply even after the customer has left.
    pub offline: bool,
    /// The customer has ended it; the agent is wrapping up.
    pub customer_left: bool,
    /// When the chat visitor disconnected.
    #[serde(rename = "gone_at", default, skip_serializing_if = "crate::encoding::is_default")]
    pub disconnected_at: Option<TimeMs>,
    pub started_at: TimeMs,
    /// The time of the last message or acceptance.
    pub updated_at: TimeMs,
    /// When the customer started waiting for a reply.
    pub unanswered_since: Option<TimeMs>,
    /// The time to the first reply by a person, ms.
    pub first_response_ms: Option<u64>,
    /// Completed time in queues, ms.
    pub wait_ms: u64,
    /// Completed time with agents, ms.
    pub handle_ms: u64,
    /// The sequence number of its last message.
    pub messages: u32,
    pub attachment_bytes: u64,
    pub outcome: Option<String>,
    /// The closing note.
    pub note: String,
    /// The answers to the agent script. The next agent continues from them.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub script: Option<Box<AgentScriptPath>>,
    /// The survey question was sent and is unanswered.
    pub survey_pending: bool,
    /// The survey question was sent, so it is not sent again.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub survey_sent: bool,
    /// The survey score, 1 to 5.
    pub score: Option<u8>,
    /// Its next deadline.
    pub due: Option<TimeMs>,
    /// Incremented on every change, including changes to its messages.
    pub revision: u64,
}

impl ConversationRow {
    pub fn medium(&self) -> Medium {
        self.account.medium()
    }

    pub fn queue_entry(&self) -> Option<&QueueEntry> {
        let ConversationPhase::Waiting(entry) = &self.phase else {
            return None;
        };
        Some(entry)
    }

    pub fn closed(&self) -> Option<(TimeMs, CloseReason)> {
        let ConversationPhase::Closed(at, reason) = self.phase else {
            return None;
        };
        Some((at, reason))
    }

    /// True if it currently blocks call offers to its agent.
    pub fn is_blocking(&self) -> bool {
        self.blocks_calls && self.disconnected_at.is_none()
    }

    pub fn is_active(&self) -> bool {
        matches!(self.phase, ConversationPhase::Active(_))
    }

    /// The agent who handles it or is offered it.
    pub fn assignee(&self) -> Option<&AgentId> {
        let offered = self.queue_entry().and_then(|entry| entry.offers.first());
        offered.map(|offer| &offer.agent).or(self.agent.as_ref().filter(|_| self.is_active()))
    }

    pub fn awaiting_reply_since(&self) -> Option<TimeMs> {
        self.unanswered_since.filter(|_| self.offline || !self.customer_left)
    }

    pub fn state(&self) -> &'static str {
        match &self.phase {
            ConversationPhase::Deferred => "deferred",
            ConversationPhase::Waiting(entry) if !entry.offers.is_empty() => "offered",
            ConversationPhase::Waiting(_) if self.is_assigned() => "assigned",
            ConversationPhase::Waiting(_) => "waiting",
            ConversationPhase::Pending(_) => "pending",
            ConversationPhase::Snoozed(_) => "snoozed",
            ConversationPhase::Active(_) => "active",
            ConversationPhase::Closed(..) => "closed",
        }
    }

    /// Its key in the ACD. Calls and conversations are minted from one sequence, so their ids never collide.
    pub fn routing_id(&self) -> CallId {
        CallId(self.id.0)
    }
}

/// The replicated state of a channel account. It is kept when the account is removed from the site, so that a site
/// rollback can resume where it left off.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountRow {
    pub tenant: TenantId,
    pub id: AccountId,
    /// The connector's position in its source, such as UIDVALIDITY and UID.
    pub cursor: Option<String>,
    /// A restore has moved the cursor back, and the connector has not set it since.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_rewound: bool,
    /// The last attempt failed with a provider fault.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_probing: bool,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub mail_import: Option<super::MailImport>,
    pub outbox: u64,
    /// When the first outbox message is due.
    pub next_due: Option<TimeMs>,
    /// The number of undismissed quarantined, failed and unknown messages.
    pub problems: u64,
    pub attachment_bytes: u64,
}

/// The capacity that one conversation takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Slot")]
pub struct InboxSlot {
    pub medium: Medium,
    pub blocks_calls: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inbox {
    /// Offered and active conversations.
    pub slots: BTreeMap<InteractionId, InboxSlot>,
    /// Consecutive timeouts.
    pub missed: u32,
    /// Too many timeouts: no more offers until the agent presses Ready. Calls are not affected.
    pub away: bool,
    /// A desktop or API client is subscribed, which chat offers require.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_connected: bool,
    /// Presence is assumed: the agent took chats below feature level 3, possibly through an API client that reports no
    /// presence.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_assumed: bool,
    /// Undismissed notices, oldest first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub notices: Vec<InboxNotice>,
    /// The time of the last offer.
    pub offered_at: TimeMs,
    /// The sequence number of the last offer.
    pub last_offer: u64,
    /// Conversations accepted since sign-in.
    pub accepted: u64,
    /// Their handle time, ms.
    pub handle_ms: u64,
}

impl Inbox {
    /// Offered and active conversations of a channel.
    pub fn load(&self, medium: Medium) -> usize {
        self.slots.values().filter(|slot| slot.medium == medium).count()
    }

    pub fn blocks_calls(&self) -> bool {
        self.slots.values().any(|slot| slot.blocks_calls)
    }

    /// Clears the away state after agent activity.
    pub fn mark_present(&mut self) {
        (self.missed, self.away) = (0, false);
    }
}
