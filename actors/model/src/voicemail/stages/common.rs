//! Call row methods shared by the voicemail stages.

use crate::call::CallRow;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{Stage, VoiceCapture};
use crate::ids::MailboxName;
use crate::ivr::announcement::DtmfDigit;
use crate::ivr::flow::ExpectedInput;
use crate::voicemail::mailbox::{CallerRecording, MailboxAudio, VoicemailKey};

/// The DTMF digit that ends a recording.
pub const END: char = '#';

impl VoiceCapture {
    /// Only the terminator has an effect; other digits are ignored during recording.
    pub fn expected_digits(&self) -> ExpectedInput {
        ExpectedInput::Only(DtmfDigit::parse(END).filter(|_| !self.is_done))
    }
}

/// The audio played to a caller in voicemail. The first DTMF digit interrupts it.
pub(crate) fn mailbox_audio(call: &CallRow, observed: &CallObserved, playing: Option<&MailboxAudio>) -> Audio {
    let is_interrupted = observed.interrupted_prompt == Some(call.prompts);
    match playing.filter(|_| !is_interrupted) {
        Some(audio) => Audio::Mailbox(audio.clone(), call.prompts),
        None => Audio::Silence,
    }
}

impl CallRow {
    pub fn record_phase(&self) -> Option<&VoiceCapture> {
        match &self.stage {
            Stage::VoicemailDeposit(deposit) => deposit.record_phase(),
            Stage::VoicemailRetrieval(retrieval) => retrieval.record_phase(),
            Stage::Ivr(ivr) => ivr.voice_capture(),
            _ => None,
        }
    }

    /// The caller's recording in progress, for a mailbox or a flow.
    pub fn caller_recording(&self) -> Option<CallerRecording> {
        let capture = self.record_phase().filter(|capture| !capture.is_done);
        capture.map(|capture| capture.recording)
    }

    /// The caller's finished recording, while the caller waits for it to be replicated to two nodes.
    pub fn replicating_recording(&self) -> Option<CallerRecording> {
        let capture = self.record_phase().filter(|capture| capture.is_done);
        capture.map(|capture| capture.recording)
    }

    /// The key of the message or greeting for this recording.
    pub fn message_of(&self, recording: CallerRecording) -> Option<VoicemailKey> {
        let mailbox = self.mailbox()?.clone();
        Some((self.tenant.clone(), mailbox, recording.recording))
    }

    pub fn mailbox(&self) -> Option<&MailboxName> {
        match &self.stage {
            Stage::VoicemailDeposit(deposit) => Some(&deposit.mailbox),
            Stage::VoicemailRetrieval(retrieval) => Some(&retrieval.mailbox),
            _ => None,
        }
    }

    /// The sequence number of the current IVR, voicemail or secure DTMF prompt, and the input timeout after it in ms.
    pub fn prompt(&self) -> Option<(u32, u64)> {
        let wait_ms = match &self.stage {
            Stage::Ivr(ivr) => return Some((ivr.run.prompt, ivr.wait_ms)),
            Stage::VoicemailDeposit(deposit) => deposit.input_timeout_ms(),
            Stage::VoicemailRetrieval(retrieval) => retrieval.input_timeout_ms(),
            Stage::SecureDtmf(secure) => secure.digit_timeout_ms()?,
            _ => return None,
        };
        Some((self.prompts, wait_ms))
    }

    pub fn set_mailbox_stage(&mut self, stage: Stage) {
        self.prompts = self.prompts.saturating_add(1);
        self.stage = stage;
    }
}
