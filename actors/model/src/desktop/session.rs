//! The last talk of an agent, a call for help, messages of supervisors and the recordings on which they have left a
//! mark, as the agent's screen shows them.
//! They are a part of the agent's row, so that a screen at another node shows the same.

use serde::{Deserialize, Serialize};

use crate::call::Cause;
use crate::crm::case::CaseChange;
use crate::ids::{CallId, ClientName, CustomerId, QueueName, RecordingId};
use crate::limits;
use crate::outbound::task::{CallTask, NewTask};
use crate::time::TimeMs;

/// The part of an agent's row for the agent's screen.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[serde(rename = "Workplace")]
pub struct DesktopSession {
    /// The talk that ended last.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub last: Option<LastTalk>,
    /// The agent has called for a supervisor, and none has reacted yet.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub help: Option<HelpRequest>,
    /// Messages of supervisors since sign-in, oldest first.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub messages: Vec<Memo>,
    /// The agent has begun to write something that belongs to the end of a talk.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub draft: Option<Box<WrapUpDraft>>,
    /// Recordings of own talks on which supervisors have left a mark, the latest one last. Some may be deleted
    /// by now.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub reviewed: Vec<RecordingId>,
    /// The last call that the agent has made in vain.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub unanswered: Option<UnansweredCall>,
}

/// A party that an agent has called, for a talk or in one, and that has not answered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Unanswered")]
pub struct UnansweredCall {
    pub call: CallId,
    /// Why the party has not answered.
    pub cause: Cause,
    /// Since when that is known.
    pub at: TimeMs,
}

/// A case and a next call that an agent has begun to write, in a talk or in its wrap-up. They are written with the end
/// of the talk, or when wrap-up ends without that.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "TalkDraft")]
pub struct WrapUpDraft {
    pub call: CallId,
    /// The case that is to be opened or changed.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub case: Option<CaseChange>,
    /// The next call with the customer.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub next: Option<NewTask>,
}

impl WrapUpDraft {
    /// True if nothing is written there any more.
    pub fn is_empty(&self) -> bool {
        self.case.is_none() && self.next.is_none()
    }
}

/// The talk of an agent that ended last. An outcome and a note can still be given for it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastTalk {
    pub call: CallId,
    /// The number at the other end, with its country code if it has one.
    pub number: String,
    /// The name that the other end gave; may be empty.
    pub name: String,
    pub queue: Option<QueueName>,
    pub customer: Option<CustomerId>,
    pub ended_at: TimeMs,
    /// The outcome that the agent has chosen, or [`crate::desktop::notes::NONE_GIVEN`].
    pub outcome: Option<String>,
    /// When wrap-up ends, once no outcome is missing.
    pub wraps_until: TimeMs,
    /// The queue wants an outcome, and the agent has not chosen any: wrap-up goes on.
    pub awaits_outcome: bool,
    /// Required customer fields that are neither set nor skipped: wrap-up goes on.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub missing_fields: Vec<String>,
    /// The agent has written a note about it.
    pub has_note: bool,
    /// The task of a campaign for which the agent had called.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub task: Option<CallTask>,
    /// The other end has proved the number, or was called there.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_proven: bool,
    /// The client served, if it has its own outcomes, scripts or FAQ.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub client: Option<ClientName>,
}

impl LastTalk {
    pub fn is_incomplete(&self) -> bool {
        self.awaits_outcome || !self.missing_fields.is_empty()
    }

    /// When wrap-up ends if the agent does nothing.
    pub fn wrap_up_ends_at(&self) -> TimeMs {
        let extra = if self.is_incomplete() { limits::OUTCOME_WAIT_MS } else { 0 };
        self.wraps_until.plus(extra)
    }
}

/// An agent's call for a supervisor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "HelpWanted")]
pub struct HelpRequest {
    pub at: TimeMs,
    /// A sentence of the agent; may be empty.
    pub text: String,
    /// The queue of the agent's call, if there is one.
    pub queue: Option<QueueName>,
}

/// A message of a supervisor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Memo {
    pub at: TimeMs,
    /// The name of the supervisor's token.
    pub from: String,
    pub text: String,
}
