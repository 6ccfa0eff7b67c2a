//! Messages in mailboxes, as rows.
//!
//! The sound of a message is kept like that of a call: sealed, in files of two nodes, under the id of the
//! message. So each message has a row among the recordings too, which has the key of its sound
//! ([`RecordingRow`]). Both rows are deleted together.

use serde::{Deserialize, Serialize};

use crate::call::Caller;
use crate::ids::{BlobId, CallId, CustomerId, MailboxName, RecordingId, TenantId};
use crate::ivr::speech::Language;
use crate::limits;
use crate::operations::removed::Removal;
use crate::recording::RecordingRow;
use crate::time::TimeMs;
use crate::voicemail::prompts::VoicemailPrompt;

pub type VoicemailKey = (TenantId, MailboxName, RecordingId);

/// A message in a mailbox, or the greeting that its owner has spoken.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "MessageRow")]
pub struct VoicemailRow {
    /// Its id, which is that of its sound.
    pub id: RecordingId,
    pub tenant: TenantId,
    pub mailbox: MailboxName,
    pub from: Caller,
    /// The number that the caller had dialled.
    pub to: String,
    /// The customer who called, if known.
    pub customer: Option<CustomerId>,
    pub call: CallId,
    /// When the caller began to speak.
    pub left_at: TimeMs,
    /// When the caller had finished; `None` while that is not so.
    pub ended_at: Option<TimeMs>,
    /// When somebody heard it first.
    pub heard_at: Option<TimeMs>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_greeting: bool,
    /// True while it is still to be sent by e-mail.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_to_mail: bool,
    /// No node of the exchange had its sound any more when it was to be heard, or when the exchange was restored.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_lost: bool,
    /// Set while its mailbox is removed from the site. Only a rollback makes it accessible again.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub removal: Option<Removal>,
    /// Which greeting it is, if it is one.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub greeting: GreetingKind,
    /// Exempt from `mailbox_days`.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_kept: bool,
    /// Recorded, but hidden until its audio has been checked for speech.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_unscreened: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum GreetingKind {
    /// Plays unless another one applies.
    #[default]
    Unavailable,
    /// Plays when the extension is busy or on DND.
    Busy,
    /// Overrides the others until it is deleted.
    Temporary,
}

impl VoicemailRow {
    pub fn key(&self) -> VoicemailKey {
        (self.tenant.clone(), self.mailbox.clone(), self.id)
    }

    /// True for a message that is complete and delivered.
    pub fn is_message(&self) -> bool {
        self.is_recorded_message() && !self.is_unscreened
    }

    /// True for a complete message, even before screening.
    pub fn is_recorded_message(&self) -> bool {
        self.ended_at.is_some() && !self.is_greeting
    }

    /// How long it lasts, ms; 0 while the caller speaks.
    pub fn length_ms(&self) -> u64 {
        self.ended_at.map_or(0, |end| end.since(self.left_at))
    }

    /// How much of the time for all messages it takes, ms: while the caller speaks, as much as it may become.
    pub fn quota_ms(&self) -> u64 {
        self.ended_at.map_or(limits::MESSAGE_MS_MAX, |_| self.length_ms())
    }

    pub fn recording(&self) -> RecordingRow {
        RecordingRow {
            from: self.from.number.clone(),
            to: self.to.clone(),
            ended_at: self.ended_at,
            is_message: true,
            ..RecordingRow::empty(self.id, self.call, self.tenant.clone(), self.left_at)
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct VoicemailCounts {
    pub new: usize,
    pub heard: usize,
}

/// The sound of a caller who speaks into a mailbox, or for a flow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Spoken")]
pub struct CallerRecording {
    /// The message or greeting that it becomes.
    pub recording: RecordingId,
    pub since: TimeMs,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "MailSound")]
pub enum MailboxAudio {
    /// Words of the exchange, one after the other.
    Words(Language, Vec<VoicemailPrompt>),
    /// A greeting of the site.
    Site(BlobId),
    /// A message, or a greeting that the owner has spoken.
    Spoken(RecordingId),
    /// The tone behind which the caller speaks.
    Tone,
}
