//! Full-text search.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{CustomerId, Timestamp};

/// The kind of a search result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum SearchKind {
    /// A finished call.
    Call,
    /// A wrap-up note, or a note in a customer's contact history.
    Note,
    /// An open or closed conversation.
    Conversation,
    /// A case.
    Case,
    /// The transcript of a recording.
    Transcript,
    /// A campaign's lead.
    Lead,
}

impl SearchKind {
    /// Every kind, with its name.
    pub const ALL: [(Self, &'static str); 6] = [
        (Self::Call, "call"),
        (Self::Note, "note"),
        (Self::Conversation, "conversation"),
        (Self::Case, "case"),
        (Self::Transcript, "transcript"),
        (Self::Lead, "lead"),
    ];
}

/// A search result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SearchHit {
    /// What was found.
    pub kind: SearchKind,
    /// The id of the call, conversation, case, recording, contact or task.
    pub id: String,
    /// The end of a call; otherwise the start.
    pub at: Timestamp,
    /// Its queue.
    pub queue: Option<String>,
    /// Its agent, or the owner of a case.
    pub agent: Option<String>,
    /// The display name of a conversation's `agent`, for agents' tokens.
    pub agent_name: Option<String>,
    /// Its customer's id.
    pub customer: Option<CustomerId>,
    /// A conversation's channel.
    pub channel: Option<String>,
    /// A conversation's subject.
    pub subject: Option<String>,
    /// Plain text around the first term, or the summary of a call.
    pub snippet: String,
}

/// A page of search results.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SearchPage {
    /// Newest first. A page may be empty before the end.
    pub hits: Vec<SearchHit>,
    /// Pass it as `before` to continue; `null` at the end.
    pub cursor: Option<String>,
    /// The kinds that were searched.
    pub kinds: Vec<SearchKind>,
    /// False if the index was unavailable, and the history was scanned.
    pub indexed: bool,
    /// What could not be searched.
    pub warning: Option<String>,
}
