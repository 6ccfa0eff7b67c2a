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
        mailbox_audio(call, observed, self.hears.as_ref())
    }
}

impl VoicemailRetrieval {
    /// The boxes whose messages are played.
    pub fn boxes(&self) -> impl Iterator<Item = &MailboxName> {
        std::iter::once(&self.mailbox).chain(&self.shared)
    }

    pub fn record_phase(&self) -> Option<&VoiceCapture> {
        match &self.step {
            RetrievalStep::Speaks(speaking) => Some(speaking),
            _ => None,
        }
    }

    /// The DTMF timeout after the current prompt, in ms.
    pub(crate) fn input_timeout_ms(&self) -> u64 {
        match self.step {
            RetrievalStep::Pin
            | RetrievalStep::Choices
            | RetrievalStep::Dials
            | RetrievalStep::Options
            | RetrievalStep::NewPin
            | RetrievalStep::NoMore => limits::ANSWER_WAIT_MS,
            RetrievalStep::Counted | RetrievalStep::Announced | RetrievalStep::Played | RetrievalStep::Asked => 0,
            RetrievalStep::Speaks(_) => limits::GREETING_MS_MAX,
        }
    }

    pub fn with_prompts(self, step: RetrievalStep, words: Vec<VoicemailPrompt>) -> Self {
        let hears = Some(MailboxAudio::Words(self.language, words));
        Self { step, hears, ..self }
    }
}
