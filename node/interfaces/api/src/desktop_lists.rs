//! The agent desktop's directory, consults, customer search, call history and screen pop of conversations.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{CallId, CustomerId, Timestamp};

/// Directory entries that match a search.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskDirectory {
    /// Up to 50 entries: exact matches first, then by availability and name.
    pub entries: Vec<DeskDestination>,
    /// Number of matches, including those not listed.
    pub total: u64,
}

/// A transfer or dial target.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskDestination {
    /// `agent`, `extension`, `queue`, `group`, `ivr` or `room`.
    pub kind: String,
    /// Display name.
    pub name: String,
    /// The value for `to` in commands. `queue:NAME`, for a queue without a number, is valid only in a transfer.
    pub to: String,
    /// An agent's state as in `/v1/agents`; `available`, `talking`, `offered`, `dnd` or `offline` for an extension;
    /// `closed` for a number outside its business hours.
    pub presence: Option<String>,
    /// Callers waiting in a queue.
    pub waiting: Option<u64>,
    /// Ready agents of a queue.
    pub ready: Option<u64>,
}

/// A consult in progress. The call's `with` is the party on hold.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskConsult {
    /// True if this agent is being consulted.
    pub incoming: bool,
    /// The colleague's name or number.
    pub with: String,
    /// True once the consulted party has answered.
    pub answered: bool,
}

/// A participant of a conference.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskParticipant {
    /// Name or number; `null` if withheld.
    pub with: Option<String>,
    /// False while ringing.
    pub answered: bool,
}

/// The screen pop of a digital conversation.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskInteraction {
    /// The linked customer.
    #[serde(rename = "card")]
    pub screen_pop: Option<super::DeskScreenPop>,
    /// The linked case.
    pub case: Option<super::Case>,
    /// The client.
    pub client: Option<super::DeskClient>,
    /// The queue's screen pop URL.
    #[serde(rename = "pop")]
    pub pop_url: Option<String>,
    /// The queue's agent script.
    pub script: Option<super::DeskScript>,
    /// The answers chosen so far.
    pub script_answers: Vec<String>,
    /// The case types.
    pub case_kinds: Vec<super::Kind>,
    /// The outcomes, as `/`-separated paths.
    pub outcomes: Vec<String>,
    /// True if closing needs an outcome.
    pub outcome_required: bool,
    /// Transfer targets. `to` is a queue name or agent id; `presence` is `ready`, `talking`, `paused`, `full` or `signed_out`.
    pub targets: Vec<DeskDestination>,
    /// Display names by agent id.
    pub agent_names: BTreeMap<String, String>,
}

/// The result of an agent's customer search.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskMatches {
    /// Up to ten customers.
    pub customers: Vec<DeskMatch>,
    /// True if there may be further matches.
    pub more: bool,
}

/// A customer found by a search.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskMatch {
    /// Customer id, for `call_customer`.
    pub id: CustomerId,
    /// Name.
    pub name: String,
    /// VIP tier.
    pub tier: Option<String>,
    /// E.164 numbers, primary first.
    pub numbers: Vec<String>,
}

/// A page of an agent's call history.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskHistory {
    /// Calls, newest first. A page may be empty although older calls exist.
    pub calls: Vec<DeskHistoricalCall>,
    /// The `before` cursor of the next page; `null` at the end.
    pub cursor: Option<String>,
}

/// A finished call from the agent's point of view.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = DeskPastCall)]
pub struct DeskHistoricalCall {
    /// `call_…`.
    pub call: CallId,
    /// Start time.
    pub at: Timestamp,
    /// `in`, `out` or `missed`.
    pub kind: String,
    /// The other party's number; `null` if withheld or erased.
    pub number: Option<String>,
    /// The customer's or colleague's name.
    pub name: Option<String>,
    /// The queue in which the agent answered.
    pub queue: Option<String>,
    /// Time for which the agent was connected.
    pub talk_ms: u64,
    /// The agent's outcome.
    pub outcome: Option<String>,
    /// The agent's note.
    pub note: Option<String>,
}
