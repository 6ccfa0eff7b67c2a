//! Blind and attended transfers, in the rows of calls and CDRs.

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::call::Cause;
use crate::ids::{AgentId, CallId, LegId, QueueName};
use crate::time::TimeMs;

/// A transfer that one party of a call asked for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transfer {
    /// The leg of that party.
    pub leg: LegId,
    /// Number of the request within the leg; reports about the transfer name it. 0 if the phone has
    /// not asked: it gets no reports, and is let go as soon as the transfer has succeeded.
    pub request: u32,
    /// Extension of that party, or the agent's name at a device without one.
    pub by: String,
    /// The dialled number.
    pub to: String,
    /// When it was asked for.
    pub at: TimeMs,
    /// How far it has come.
    pub progress: TransferProgress,
    /// When it had come so far.
    pub since: TimeMs,
    /// The talk that it ended.
    pub talk: Option<Talk>,
    /// The call in which the third party was asked first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub consult: Option<CallId>,
    /// The third party is asked in this call, before the other one is passed on.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub asks_first: bool,
}

impl Transfer {
    /// A blind transfer whose target is ringing.
    pub(crate) fn new(leg: LegId, by: String, to: String, at: TimeMs) -> Self {
        Self {
            leg,
            request: 0,
            by,
            to,
            at,
            progress: TransferProgress::Rings,
            since: at,
            talk: None,
            consult: None,
            asks_first: false,
        }
    }
}

named_enum! {
    /// Where a blind transfer goes if its target is busy, unreachable or does not answer.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    pub enum FailedTransfer {
        /// Back to the transferor.
        #[default]
        Recall = "recall",
        /// To the target's voicemail, if it has a mailbox.
        Voicemail = "voicemail",
    }
}

/// How far a transfer has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Progress")]
pub enum TransferProgress {
    /// Phones ring for the party passed on.
    Rings,
    /// Nobody answered, for this reason; the phones of the party that asked ring again.
    Returns(Cause),
    /// It succeeded ([`Cause::NORMAL`]), or failed for this reason.
    Over(Cause),
}

/// The latest talk of a call, or the wait for one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Talk {
    /// The queue it came from.
    pub queue: Option<QueueName>,
    /// When the call entered that queue.
    pub queued_at: Option<TimeMs>,
    /// The agent who answered.
    pub agent: Option<AgentId>,
    /// When it began.
    pub answered_at: Option<TimeMs>,
    /// How long it lasted.
    pub talk_ms: u64,
}

/// An agent who talks with the customer without being the call's agent: in a conference, or on a second line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReceivingAgent {
    /// The agent.
    pub agent: AgentId,
    /// The leg to the agent's extension.
    pub leg: LegId,
    /// The queue from which the customer came; `None` in a campaign call.
    pub queue: Option<QueueName>,
    /// When the agent was connected to the customer.
    pub since: TimeMs,
}

/// A report to the phone that asked for a transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TransferReport {
    /// Number of its request.
    pub request: u32,
    /// SIP status: 100 while phones ring, then the outcome.
    pub status: u16,
}
