//! Voicemail message rows.
//!
//! A message's audio is stored like a call recording: encrypted, on two nodes, under the message id. Each message
//! therefore also has a [`RecordingRow`], which holds the encryption key. Both rows are deleted together.

use serde::{Deserialize, Serialize};

use crate::call::Caller;
use crate::ids::{BlobId, CallId, CustomerId, MailboxName, RecordingId, TenantId};
use crate::ivr::announcement::Language;
use crate::limits;
use crate::operations::removed_objects::Removal;
use crate::recording::RecordingRow;
use crate::time::TimeMs;
use crate::voicemail::prompts::VoicemailPrompt;

pub type VoicemailKey = (TenantId, MailboxName, RecordingId);

/// A voicemail message, or a greeting recorded by the mailbox owner.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "MessageRow")]
pub struct VoicemailRow {
    /// Also the id of its recording.
    pub id: RecordingId,
    pub tenant: TenantId,
    pub mailbox: MailboxName,
    pub from: Caller,
    /// The number that the caller had dialled.
    pub to: String,
    /// The customer who called, if known.
    pub customer: Option<CustomerId>,
    pub call: CallId,
    /// When recording started.
    pub left_at: TimeMs,
    /// When recording ended; `None` while it is in progress.
    pub ended_at: Option<TimeMs>,
    /// When it was first played.
    #[serde(rename = "heard_at")]
    pub played_at: Option<TimeMs>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_greeting: bool,
    /// True until it has been e-mailed.
    #[serde(rename = "is_to_mail", default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_mail_due: bool,
    /// Its audio was missing on every node at playback or after a restore.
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
    #[serde(rename = "is_unscreened", default, skip_serializing_if = "crate::encoding::is_default")]
    pub awaits_silence_check: bool,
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
        self.is_recorded_message() && !self.awaits_silence_check
    }

    /// True for a complete message, even before its silence check.
    pub fn is_recorded_message(&self) -> bool {
        self.ended_at.is_some() && !self.is_greeting
    }

    /// The duration in ms; 0 while recording.
    pub fn length_ms(&self) -> u64 {
        self.ended_at.map_or(0, |end| end.since(self.left_at))
    }

    /// The storage quota it uses, in ms. While recording, it reserves the maximum length.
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
    pub old: usize,
}

/// A recording of the caller, for a mailbox or an IVR flow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Spoken")]
pub struct CallerRecording {
    /// The id of the resulting message or greeting.
    pub recording: RecordingId,
    pub since: TimeMs,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "MailSound")]
pub enum MailboxAudio {
    /// A sequence of system prompts.
    #[serde(rename = "Words")]
    Prompts(Language, Vec<VoicemailPrompt>),
    /// A greeting configured in the site.
    Site(BlobId),
    /// A message, or a greeting recorded by the owner.
    #[serde(rename = "Spoken")]
    Recorded(RecordingId),
    /// The beep before recording.
    Tone,
}
