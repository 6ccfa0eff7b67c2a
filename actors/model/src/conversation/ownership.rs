//! Conversation state that outlives an agent's session: who owns the conversation, and how it has been counted in the
//! statistics.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use super::{ConversationPhase, ConversationRow, Medium};
use crate::ids::{AgentId, HoursName, QueueName};
use crate::statistics::counters::{StatsEvent, Subject};
use crate::time::TimeMs;

/// The agent who is responsible for a conversation, whether signed in or not.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConversationOwner {
    pub agent: AgentId,
    /// The generation of the agent ID, so that a new agent who later reuses the ID does not inherit the conversation.
    #[serde(rename = "custody")]
    pub generation: u64,
}

named_enum! {
    /// Why a conversation needs an agent again.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum ReopenCause {
        /// An inbound message.
        Reply = "reply",
        /// A reply was rejected or has bounced.
        Bounce = "bounce",
        Snooze = "snooze",
        /// It cannot stay pending, and is unanswered or has a draft.
        Timeout = "timeout",
        /// It was assigned to its owner.
        Assigned = "assigned",
    }
}

/// Tracks how a conversation has been counted in the statistics, from feature level 3.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConversationCounts {
    /// The queues in which it counts as offered.
    pub queues: BTreeSet<QueueName>,
    /// The latest queue entry is not counted: it re-entered one of `queues`, or was retracted.
    pub is_revisit: bool,
    pub is_accepted: bool,
    pub is_handled: bool,
    /// The interval and subjects that count its outcome. Not a `TimeMs`, because intervals ignore clock steps.
    pub outcome: Option<(u64, Vec<Subject>)>,
    /// The interval and subjects in which it counts as handled.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub handled: Option<(u64, Vec<Subject>)>,
    /// The interval and subject of each queue entry and exit, so that spam and duplicates can be retracted.
    #[serde(rename = "facts", default, skip_serializing_if = "crate::encoding::is_default")]
    pub counted_events: Vec<(u64, Subject, StatsEvent)>,
    /// The account's business hours, and their total closed time when the first response became due.
    pub closed_baseline: Option<(HoursName, u64)>,
}

impl ConversationRow {
    pub fn owner_id(&self) -> Option<&AgentId> {
        self.owner.as_ref().map(|owner| &owner.agent)
    }

    /// True for the assignee, and for the owner of an open conversation.
    pub fn is_held_by(&self, agent: &AgentId) -> bool {
        self.assignee() == Some(agent) || self.closed().is_none() && self.owner_id() == Some(agent)
    }

    /// True for a chat with a waiting visitor, which has no owner and cannot be parked.
    pub fn is_live_chat(&self) -> bool {
        self.medium() == Medium::Chat && !self.offline
    }

    /// True while it is pending or snoozed.
    pub fn is_parked(&self) -> bool {
        matches!(self.phase, ConversationPhase::Pending(_) | ConversationPhase::Snoozed(_))
    }

    pub fn snoozed_until(&self) -> Option<TimeMs> {
        let ConversationPhase::Snoozed(until) = self.phase else {
            return None;
        };
        Some(until)
    }

    /// True while it is reserved for an owner who may be busy or signed out.
    pub fn is_assigned(&self) -> bool {
        self.reopened == Some(ReopenCause::Assigned)
            && self.queue_entry().is_some_and(|entry| entry.reserved_until.is_some())
    }

    /// True if it adds to its queue's length. A handover between agents does not.
    pub fn counts_as_queued(&self) -> bool {
        self.queue_entry().is_some() && !(self.counts.is_revisit && self.is_assigned())
    }

    /// The number of its messages, which is 0 once a merge has moved them.
    pub fn stored_messages(&self) -> u32 {
        self.merged_into.map_or(self.messages, |_| 0)
    }

    /// True if a conversation with this e-mail address was merged into it.
    pub fn has_merged_address(&self, address: &str) -> bool {
        self.medium() == Medium::Email
            && address.contains('@')
            && self.merged.values().any(|merged| merged.eq_ignore_ascii_case(address))
    }
}
