//! Voicemail retrieval: its audio and call state.

use super::common::mailbox_audio;
use crate::call::CallRow;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{RetrievalStep, VoiceCapture, VoicemailRetrieval};
use crate::call::stages::playback::PlaybackAudio;
use crate::ids::MailboxName;
use crate::limits;
use crate::voicemail::mailbox::MailboxAudio;
use crate::voicemail::prompts::VoicemailPrompt;

impl PlaybackAudio for VoicemailRetrieval {
    fn playback_audio(&self, call: &CallRow, observed: &CallObserved) -> Audio {
        mailbox_audio(call, observed, self.audio.as_ref())
    }
}

impl VoicemailRetrieval {
    /// The boxes whose messages are played.
    pub fn mailboxes(&self) -> impl Iterator<Item = &MailboxName> {
        std::iter::once(&self.mailbox).chain(&self.shared)
    }

    pub fn record_phase(&self) -> Option<&VoiceCapture> {
        match &self.step {
            RetrievalStep::Recording(capture) => Some(capture),
            _ => None,
        }
    }

    /// The DTMF timeout after the current prompt, in ms.
    pub(crate) fn input_timeout_ms(&self) -> u64 {
        match self.step {
            RetrievalStep::Pin
            | RetrievalStep::MessageMenu
            | RetrievalStep::ForwardTarget
            | RetrievalStep::Options
            | RetrievalStep::NewPin
            | RetrievalStep::NoMoreMessages => limits::INPUT_TIMEOUT_MS,
            RetrievalStep::MessageCount
            | RetrievalStep::Envelope
            | RetrievalStep::Playback
            | RetrievalStep::GreetingPrompt => 0,
            RetrievalStep::Recording(_) => limits::GREETING_MS_MAX,
        }
    }

    pub fn with_prompts(self, step: RetrievalStep, prompts: Vec<VoicemailPrompt>) -> Self {
        let audio = Some(MailboxAudio::Prompts(self.language, prompts));
        Self { step, audio, ..self }
    }
}
