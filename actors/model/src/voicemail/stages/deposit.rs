//! Voicemail deposit: its audio and call state.

use super::common::mailbox_audio;
use crate::call::CallRow;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{DepositStep, VoiceCapture, VoicemailDeposit};
use crate::call::stages::playback::PlaybackAudio;
use crate::ivr::flow::ExpectedInput;
use crate::limits;

impl PlaybackAudio for VoicemailDeposit {
    fn playback_audio(&self, call: &CallRow, observed: &CallObserved) -> Audio {
        mailbox_audio(call, observed, self.audio.as_ref())
    }
}

impl VoicemailDeposit {
    pub fn record_phase(&self) -> Option<&VoiceCapture> {
        match &self.step {
            DepositStep::Recording(capture) => Some(capture),
            DepositStep::Greeting | DepositStep::Confirmation => None,
        }
    }

    /// The DTMF timeout after the current prompt, in ms.
    pub(crate) fn input_timeout_ms(&self) -> u64 {
        match self.step {
            DepositStep::Recording(_) => limits::MESSAGE_MS_MAX,
            DepositStep::Greeting | DepositStep::Confirmation => 0,
        }
    }

    /// The DTMF digits that have an effect in this step.
    pub fn expected_digits(&self) -> ExpectedInput {
        match &self.step {
            DepositStep::Greeting => ExpectedInput::Digit,
            DepositStep::Recording(capture) => capture.expected_digits(),
            // Callers often press # twice; that must not cut off the confirmation.
            DepositStep::Confirmation => ExpectedInput::Only(None),
        }
    }
}
