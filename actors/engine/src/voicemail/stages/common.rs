//! Recording logic shared by leaving a message ([`VoicemailDeposit`](strowger_model::call::stage::VoicemailDeposit))
//! and retrieving messages ([`VoicemailRetrieval`](strowger_model::call::stage::VoicemailRetrieval)).
//!
//! Invariants: prompts are numbered, as in the IVR, and input for an earlier prompt is ignored; a recording starts with
//! a commit; a message is confirmed as saved only once two nodes have it.

use strowger_model::call::CallRow;
use strowger_model::call::stage::VoiceCapture;
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, MailboxName, RecordingId};
use strowger_model::ivr::flow::IvrInput;
use strowger_model::limits;
use strowger_model::time::TimeMs;
use strowger_model::voicemail::mailbox::{CallerRecording, GreetingKind, MailboxAudio, VoicemailKey, VoicemailRow};
use strowger_model::voicemail::stages::common::END;

use crate::Engine;

/// A voicemail stage that can record the caller.
pub(crate) trait MailboxStage: Sized {
    /// The greeting being recorded; `None` for a message.
    fn recorded_greeting(&self) -> Option<GreetingKind>;

    fn mailbox(&self) -> &MailboxName;

    /// This stage in its recording phase, playing `audio`.
    fn with_record_phase(self, capture: VoiceCapture, audio: Option<MailboxAudio>) -> Self;
}

pub(crate) enum RecordTransition<S> {
    /// Waiting for the audio to be replicated.
    Replicating,
    /// The recording continues or has finished; this is the next stage.
    Continue(S),
    /// The recording is too short to keep.
    TooShort(S),
}

/// Whether the input is a digit other than #, which does not stop the recording.
fn continues_recording(input: &IvrInput) -> bool {
    matches!(input, IvrInput::Digit(digit) if digit.as_char() != END)
}

impl Engine {
    /// Plays the beep and starts recording. Returns the next stage, or `None` if the call is gone.
    pub(crate) fn start_mailbox_recording<S: MailboxStage>(&mut self, id: CallId, stage: S) -> Option<S> {
        let capture = self.start_voice_capture(id, stage.mailbox(), stage.recorded_greeting())?;
        Some(stage.with_record_phase(capture, Some(MailboxAudio::Tone)))
    }

    /// Handles a DTMF digit or a timeout during recording.
    pub(crate) fn handle_record_input<S: MailboxStage>(
        &mut self,
        id: CallId,
        (stage, capture): (S, VoiceCapture),
        input: &IvrInput,
    ) -> RecordTransition<S> {
        if capture.is_done {
            return RecordTransition::Replicating;
        }
        let capture = if continues_recording(input) { Some(capture) } else { self.finish_voice_capture(id, capture) };
        match capture {
            Some(capture) => RecordTransition::Continue(stage.with_record_phase(capture, None)),
            None => RecordTransition::TooShort(stage),
        }
    }

    /// The row of a message that is still being recorded.
    pub(crate) fn new_voicemail(
        &self,
        call: &CallRow,
        id: RecordingId,
        mailbox: &MailboxName,
        left_at: TimeMs,
    ) -> VoicemailRow {
        VoicemailRow {
            id,
            tenant: call.tenant.clone(),
            mailbox: mailbox.clone(),
            from: self.served_party(call),
            to: call.to.clone(),
            customer: call.customer.clone(),
            call: call.id,
            left_at,
            ended_at: None,
            played_at: None,
            is_greeting: false,
            is_mail_due: false,
            is_lost: false,
            removal: None,
            greeting: GreetingKind::default(),
            is_kept: false,
            awaits_silence_check: false,
        }
    }

    /// Starts recording a message or a greeting.
    fn start_voice_capture(
        &mut self,
        id: CallId,
        mailbox: &MailboxName,
        greeting: Option<GreetingKind>,
    ) -> Option<VoiceCapture> {
        let is_greeting = greeting.is_some();
        let (now, recording) = (self.state.meta.now, RecordingId(self.mint_id()));
        let call = self.state.calls.get(&id)?;
        let row = VoicemailRow {
            is_greeting,
            greeting: greeting.unwrap_or_default(),
            ..self.new_voicemail(call, recording, mailbox, now)
        };
        self.state.batch.recordings.push(row.recording());
        self.state.messages.insert(row);
        let max_ms = if is_greeting { limits::GREETING_MS_MAX } else { limits::MESSAGE_MS_MAX };
        let until = now.plus(max_ms);
        self.state.set_deadline(until, Deadline::Call(id));
        let recording = CallerRecording { recording, since: now };
        Some(VoiceCapture { recording, is_done: false, until })
    }

    /// Stops recording; the caller then waits for replication. Returns `None` if the recording is too short to keep.
    fn finish_voice_capture(&mut self, id: CallId, capture: VoiceCapture) -> Option<VoiceCapture> {
        let key = self.recording_voicemail_key(id)?;
        if !self.finish_voicemail(&key) {
            return None;
        }
        let until = self.state.meta.now.plus(limits::MESSAGE_SAVE_TIMEOUT_MS);
        self.state.set_deadline(until, Deadline::Call(id));
        Some(VoiceCapture { is_done: true, until, ..capture })
    }

    /// The key of the message or greeting being recorded.
    fn recording_voicemail_key(&self, id: CallId) -> Option<VoicemailKey> {
        let call = self.state.calls.get(&id)?;
        call.message_of(call.caller_recording()?)
    }

    /// Activates or discards a newly recorded greeting, if there is one.
    pub(crate) fn finish_greeting(&mut self, id: CallId, is_kept: bool) {
        let call = self.state.calls.get(&id);
        let key = call.and_then(|call| call.message_of(call.replicating_recording()?));
        let row = key.and_then(|key| self.state.messages.get(&key));
        match row.filter(|row| row.is_greeting).map(VoicemailRow::key) {
            Some(key) if is_kept => self.replace_greeting(&key),
            Some(key) => self.delete_voicemail(&key),
            None => {}
        }
    }

    /// Stops recording at the end of a call. A partial message is kept, but a greeting only if it is complete.
    pub(crate) fn stop_mailbox_recording(&mut self, id: CallId) {
        self.stop_recorded_answer(id);
        self.finish_greeting(id, true);
        let Some(key) = self.recording_voicemail_key(id) else {
            return;
        };
        let row = self.state.messages.get(&key);
        if row.is_some_and(|row| row.is_greeting) {
            self.delete_voicemail(&key);
        } else {
            self.finish_voicemail(&key);
        }
    }
}
