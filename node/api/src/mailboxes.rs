//! Mailboxes and their messages.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A mailbox.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Mailbox {
    /// Its name: the extension or queue.
    pub name: String,
    /// `extension` or `queue`.
    pub of: String,
    /// Messages that nobody has heard.
    pub new: u64,
    /// The others.
    pub heard: u64,
    /// Those of both whose sound no machine has any more.
    #[serde(default)]
    pub lost: u64,
    /// `rec_…`, the greeting that its owner has spoken; `null` if callers hear that of the site or of the exchange.
    /// It is heard and deleted like a message.
    #[serde(default)]
    pub greeting: Option<String>,
}

/// A message in a mailbox.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Message {
    /// `rec_…`, the id of its sound.
    pub id: String,
    /// The mailbox.
    pub mailbox: String,
    /// Caller.
    pub from: String,
    /// Dialled number.
    pub to: String,
    /// The customer who called, if known.
    pub customer: Option<String>,
    /// The call in which it was left.
    pub call: String,
    /// When the caller began to speak.
    pub left_at: String,
    /// How long it lasts.
    pub length_ms: u64,
    /// When somebody heard it first; `null` for a new one.
    pub heard_at: Option<String>,
    /// True if no machine has its sound any more.
    #[serde(default)]
    pub lost: bool,
}

/// The mailbox that is to get a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ForwardMessage {
    /// Its name: an extension or queue.
    pub to: String,
}
