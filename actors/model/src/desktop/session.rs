//! Per-agent desktop state: the last call, help requests, supervisor messages and reviewed recordings. It is part of
//! the agent's row, so a desktop shows the same state on any node.

use serde::{Deserialize, Serialize};

use crate::call::Cause;
use crate::crm::case::CaseChange;
use crate::ids::{CallId, ClientName, CustomerId, QueueName, RecordingId};
use crate::limits;
use crate::outbound::task::{CallTask, NewTask};
use crate::time::TimeMs;

/// The desktop state in an agent's row.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[serde(rename = "Workplace")]
pub struct DesktopSession {
    /// The agent's most recently ended call.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub last: Option<LastCall>,
    /// A help request that no supervisor has responded to yet.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub help: Option<HelpRequest>,
    /// Supervisor messages since sign-in, oldest first.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub messages: Vec<SupervisorMessage>,
    /// Unsaved wrap-up input.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub draft: Option<Box<WrapUpDraft>>,
    /// The agent's recordings that supervisors have marked, oldest first. Some may have been deleted since.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub reviewed: Vec<RecordingId>,
    /// The agent's last unanswered outbound call.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub unanswered: Option<UnansweredCall>,
}

/// An agent's outbound call or consultation that was not answered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Unanswered")]
pub struct UnansweredCall {
    pub call: CallId,
    pub cause: Cause,
    /// When the attempt failed.
    pub at: TimeMs,
}

/// A case and a follow-up call that an agent has drafted during a call or its wrap-up. They are saved when the agent
/// completes the call, or else when wrap-up ends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "TalkDraft")]
pub struct WrapUpDraft {
    pub call: CallId,
    /// The case to open or edit.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub case: Option<CaseChange>,
    /// The follow-up call with the customer.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub next: Option<NewTask>,
}

impl WrapUpDraft {
    pub fn is_empty(&self) -> bool {
        self.case.is_none() && self.next.is_none()
    }
}

/// An agent's most recently ended call, which can still be given an outcome and a note.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "LastTalk")]
pub struct LastCall {
    pub call: CallId,
    /// The remote party's number, with its country code if it has one.
    pub number: String,
    /// The remote party's display name; may be empty.
    pub name: String,
    pub queue: Option<QueueName>,
    pub customer: Option<CustomerId>,
    pub ended_at: TimeMs,
    /// The outcome that the agent has chosen, or [`crate::desktop::notes::NONE_GIVEN`].
    pub outcome: Option<String>,
    /// When wrap-up ends, provided that nothing required is missing.
    #[serde(rename = "wraps_until")]
    pub wrap_up_until: TimeMs,
    /// The queue requires an outcome and none is chosen yet, which extends wrap-up.
    pub awaits_outcome: bool,
    /// Required customer fields that are neither set nor skipped, which extend wrap-up.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub missing_fields: Vec<String>,
    /// The agent has written a note about it.
    pub has_note: bool,
    /// The campaign task that the call was made for.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub task: Option<CallTask>,
    /// The remote number was authenticated, or we dialled it.
    #[serde(rename = "is_proven", default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_number_verified: bool,
    /// The client served, if it has its own outcomes, scripts or FAQ.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub client: Option<ClientName>,
}

impl LastCall {
    pub fn is_incomplete(&self) -> bool {
        self.awaits_outcome || !self.missing_fields.is_empty()
    }

    /// When wrap-up ends if the agent does nothing.
    pub fn wrap_up_ends_at(&self) -> TimeMs {
        let extra = if self.is_incomplete() { limits::OUTCOME_WAIT_MS } else { 0 };
        self.wrap_up_until.plus(extra)
    }
}

/// An agent's request for a supervisor's help.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "HelpWanted")]
pub struct HelpRequest {
    pub at: TimeMs,
    /// The agent's message; may be empty.
    pub text: String,
    /// The queue of the agent's call, if there is one.
    pub queue: Option<QueueName>,
}

/// A message from a supervisor to an agent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Memo")]
pub struct SupervisorMessage {
    pub at: TimeMs,
    /// The name of the supervisor's token.
    pub from: String,
    pub text: String,
}
