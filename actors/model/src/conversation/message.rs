//! Messages and their attachments.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use super::{FailedRecipient, MailEnvelope};
use crate::ids::{AgentId, AttachmentId, BlobId, InteractionId};
use crate::limits;
use crate::time::TimeMs;

/// The stable id of a message, printed as `int_….3`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MessageId {
    pub conversation: InteractionId,
    /// The sequence number within the conversation, from 1.
    pub seq: u32,
}

impl MessageId {
    pub fn parse(text: &str) -> Option<Self> {
        let (conversation, seq) = text.split_once('.')?;
        Some(Self { conversation: conversation.parse().ok()?, seq: seq.parse().ok()? })
    }
}

impl fmt::Display for MessageId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}.{}", self.conversation, self.seq)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attachment {
    pub id: AttachmentId,
    /// The file name, as the sender gave it.
    pub name: String,
    /// The media type, as the sender gave it.
    pub media_type: String,
    pub bytes: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttachmentRow {
    pub file: Attachment,
    /// Bytes uploaded so far.
    pub stored: u64,
    /// When the upload began.
    pub at: TimeMs,
    /// The token that uploaded it; `None` for a channel.
    pub uploader: Option<String>,
    /// The conversation that it is deleted with. Without one, it expires after a day.
    pub conversation: Option<InteractionId>,
    /// The hash of its file. `None` if the upload is unfinished, or the content is in rows.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub hash: Option<BlobId>,
}

/// The content of an attachment that is stored outside the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttachmentFile {
    pub id: AttachmentId,
    pub bytes: u64,
    /// BLAKE3 of the content.
    pub hash: BlobId,
}

impl AttachmentRow {
    pub fn content_file(&self) -> Option<AttachmentFile> {
        self.hash.map(|hash| self.file.content_file(hash))
    }

    /// True between the reservation of its id and the commit of its file.
    pub fn is_reserved(&self) -> bool {
        self.stored == 0 && self.file.bytes > 0
    }
}

impl Attachment {
    /// The file name of an e-mail as it was received.
    pub const ORIGINAL: &'static str = "original.eml";

    pub fn content_file(&self, hash: BlobId) -> AttachmentFile {
        AttachmentFile { id: self.id, bytes: self.bytes, hash }
    }
}

impl AttachmentFile {
    /// The file of a stored [`AttachmentRow`]. Undecodable rows are left to the scrub.
    pub fn from_row(value: &[u8]) -> Option<Self> {
        crate::encoding::decode::<AttachmentRow>(value).ok()?.content_file()
    }

    pub fn matches(&self, content: &[u8]) -> bool {
        *blake3::hash(content).as_bytes() == self.hash.0
    }
}

/// The body of a message or draft.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "MessageContent")]
pub struct MessageContent {
    /// Plain text.
    pub text: String,
    /// HTML that the channel has sanitised.
    pub html: Option<String>,
    /// The e-mail as it was received.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub original: Option<Attachment>,
    /// Notices about content that the channel could not parse or had to omit.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub notices: Vec<String>,
    /// Completed uploads.
    pub attachments: Vec<Attachment>,
    /// Channel-specific metadata, such as `message-id` and `references`.
    pub headers: BTreeMap<String, String>,
    /// The sender and recipients of an e-mail.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub envelope: Box<MailEnvelope>,
    /// The colleagues whom an internal note notifies.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub mentions: Vec<AgentId>,
}

impl MessageContent {
    /// Marks a notification about a customer to a third party. No other message joins its conversation.
    pub const THIRD_PARTY_HEADER: &'static str = "third-party";

    pub fn text(text: impl Into<String>) -> Self {
        Self { text: text.into(), ..Self::default() }
    }

    /// The attachments and the original.
    pub fn files(&self) -> impl Iterator<Item = &Attachment> {
        self.attachments.iter().chain(&self.original)
    }

    /// True without text, attachments or a forwarded message.
    pub fn is_empty(&self) -> bool {
        self.text.trim().is_empty() && self.attachments.is_empty() && !self.envelope.is_forward
    }

    /// True for a draft that has no recipients either.
    pub fn is_blank(&self) -> bool {
        self.is_empty() && self.envelope.recipients().next().is_none()
    }

    /// Checks the size limits.
    pub fn check(&self) -> Result<(), String> {
        let headers = self
            .headers
            .iter()
            .map(|(name, value)| name.len() + value.len())
            .chain(self.notices.iter().map(String::len))
            .sum();
        let files = self.attachments.iter().fold(0, |sum: u64, file| sum.saturating_add(file.bytes));
        check_sizes(&[
            ("bytes of text", self.text.len(), limits::BODY_BYTES),
            ("bytes of HTML", self.html.as_ref().map_or(0, String::len), limits::BODY_BYTES),
            ("bytes of headers", headers, limits::HEADERS_BYTES),
            ("recipients", self.envelope.recipients().count(), limits::MAIL_RECIPIENTS),
            ("bytes of address", self.envelope.recipients().map(String::len).max().unwrap_or(0), limits::LABEL_BYTES),
            ("mentions", self.mentions.len(), limits::MENTIONS),
            ("attachments", self.attachments.len(), limits::ATTACHMENTS),
            ("bytes of attachments", usize::try_from(files).unwrap_or(usize::MAX), limits::ATTACHMENT_BYTES),
        ])
    }
}

/// Checks (unit, amount, limit) triples.
pub(super) fn check_sizes(sizes: &[(&str, usize, usize)]) -> Result<(), String> {
    match sizes.iter().find(|(_, size, max)| size > max) {
        Some((unit, size, max)) => Err(format!("{size} {unit} exceed the limit of {max}")),
        None => Ok(()),
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Sender")]
pub enum MessageSender {
    /// The external party.
    Customer,
    /// An agent by id, or another user by name.
    Agent(String),
    /// An internal note by that agent or user. The external party never sees it.
    Note(String),
    /// A flow, campaign, survey or acknowledgement.
    #[default]
    Automatic,
}

impl MessageSender {
    pub fn as_str(&self) -> &'static str {
        match self {
            Self::Customer => "customer",
            Self::Agent(_) => "agent",
            Self::Note(_) => "note",
            Self::Automatic => "automatic",
        }
    }

    /// The agent or user.
    pub fn author(&self) -> Option<&str> {
        match self {
            Self::Agent(name) | Self::Note(name) => Some(name),
            Self::Customer | Self::Automatic => None,
        }
    }
}

named_enum! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename = "Status")]
    pub enum MessageStatus {
        /// Inbound, or an internal note.
        Received = "received",
        /// Inbound and unreadable.
        SetAside = "set_aside",
        /// In the outbox.
        Queued = "queued",
        /// Claimed by a connector.
        Sending = "sending",
        /// Accepted by the provider.
        Sent = "sent",
        /// Confirmed by a receipt for every part.
        Delivered = "delivered",
        /// Rejected or undeliverable.
        Failed = "failed",
        /// Possibly sent: the connector failed before it could commit the result.
        Unknown = "unknown",
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    pub id: MessageId,
    /// When it was committed.
    pub at: TimeMs,
    pub sender: MessageSender,
    pub content: MessageContent,
    pub status: MessageStatus,
    /// Why it was quarantined, or why the last attempt failed.
    pub error: Option<String>,
    /// How often it was claimed, not counting provider faults.
    pub attempts: u32,
    /// While in the outbox: the time of the next attempt, or the end of the claim's lease.
    pub due: Option<TimeMs>,
    /// The provider's id of each part, and whether its receipt has arrived.
    pub parts: BTreeMap<String, bool>,
    /// A user has acknowledged the failure.
    pub dismissed: bool,
    /// The ids of the leading parts of an unfinished SMS that the SMSC has accepted. The next attempt skips them.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub accepted: Vec<String>,
    /// The outstanding recipients of a partially delivered e-mail. The next attempt goes only to them.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub undelivered: Vec<FailedRecipient>,
    /// The first log index of its timeline, if it was added to a restored conversation. Another timeline may have sent
    /// a different message under the same `id`.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub timeline: Option<u64>,
}

impl Message {
    /// The id by which bridges and gateways deduplicate it.
    pub fn external_id(&self) -> String {
        self.timeline.map_or_else(|| self.id.to_string(), |timeline| format!("{}-{timeline:x}", self.id))
    }

    /// Stores the ids that an attempt returned. Parts that were accepted earlier keep their receipts.
    pub fn record_part_ids(&mut self, ids: Vec<String>) {
        self.parts.retain(|id, _| self.accepted.contains(id));
        if self.status == MessageStatus::Sent {
            self.parts.retain(|id, _| ids.contains(id));
            self.accepted.clear();
            self.undelivered.clear();
        }
        for id in ids {
            self.parts.entry(id).or_default();
        }
    }

    /// True for a quarantined (`set_aside`), failed or unknown message until it is retried or dismissed.
    pub fn is_problem(&self) -> bool {
        !self.dismissed
            && matches!(self.status, MessageStatus::SetAside | MessageStatus::Failed | MessageStatus::Unknown)
    }
}
