//! Mailboxes and their messages.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{CallId, CustomerId, RecordingId, Timestamp};

/// A voicemail box.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Mailbox {
    /// Name: the extension or queue.
    pub name: String,
    /// `extension` or `queue`.
    #[serde(rename = "of")]
    pub owner_kind: String,
    /// New messages.
    pub new: u64,
    /// Played messages.
    #[serde(rename = "heard")]
    pub played: u64,
    /// Messages, new or played, whose audio is lost on all nodes.
    #[serde(default)]
    pub lost: u64,
    /// The personal greeting, `rec_…`; `null` if the configured or built-in one is used. Play or delete it like a
    /// message.
    #[serde(default)]
    pub greeting: Option<String>,
    /// The recorded busy greeting.
    #[serde(default)]
    pub busy_greeting: Option<String>,
    /// The recorded temporary greeting, which overrides the others.
    #[serde(default)]
    pub temporary_greeting: Option<String>,
    /// True if a PIN set by phone overrides the site file's.
    #[serde(default)]
    pub pin_changed: bool,
}

/// A voicemail message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Message)]
pub struct VoicemailMessage {
    /// Recording id, `rec_…`.
    pub id: RecordingId,
    /// The voicemail box.
    pub mailbox: String,
    /// Caller.
    pub from: String,
    /// Dialled number.
    pub to: String,
    /// The customer who called, if known.
    pub customer: Option<CustomerId>,
    /// The call in which it was left.
    pub call: CallId,
    /// When recording started.
    pub left_at: Timestamp,
    /// Duration.
    pub length_ms: u64,
    /// When it was first played; `null` if new.
    #[serde(rename = "heard_at")]
    pub played_at: Option<Timestamp>,
    /// True if its audio is lost on all nodes.
    #[serde(default)]
    pub lost: bool,
    /// True if it does not expire.
    #[serde(default)]
    pub kept: bool,
}

/// A request to forward a voicemail.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = ForwardMessage)]
pub struct ForwardVoicemail {
    /// Destination voicemail box: an extension or queue.
    pub to: String,
}
