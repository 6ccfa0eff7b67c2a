//! DTMF handling in voicemail retrieval: the PIN, message options and greetings.

use strowger_model::call::stage::{RetrievalStep, VoicemailRetrieval};
use strowger_model::call::{Cause, Disposition};
use strowger_model::command::VoicemailChange;
use strowger_model::ids::{CallId, MailboxName};
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::ivr::flow::IvrInput;
use strowger_model::limits;
use strowger_model::site::Target;
use strowger_model::voicemail::mailbox::{GreetingKind, MailboxAudio, VoicemailKey};
use strowger_model::voicemail::prompts::VoicemailPrompt;

use crate::Engine;
use crate::call::stages::playback::ANSWERED;
use crate::voicemail::stages::common::RecordTransition;

impl Engine {
    pub(crate) fn handle_retrieval_input(&mut self, id: CallId, retrieval: VoicemailRetrieval, input: &IvrInput) {
        let digit = input.digit();
        // Checked on every input, since the site may change during the call.
        if self.has_level(3) && !self.has_retrieval_access(id, &retrieval) {
            self.stop_mailbox_recording(id);
            return self.reject_with_tone(id);
        }
        let opens_options = digit.map(DtmfDigit::as_char) == Some('0') && self.has_level(3);
        match retrieval.step {
            RetrievalStep::MessageCount
            | RetrievalStep::Envelope
            | RetrievalStep::Playback
            | RetrievalStep::MessageMenu
            | RetrievalStep::NoMoreMessages
                if opens_options =>
            {
                self.offer_mailbox_options(id, retrieval, Vec::new());
            }
            RetrievalStep::Options => self.handle_option_input(id, retrieval, digit),
            RetrievalStep::NewPin => self.handle_new_pin_input(id, retrieval, input),
            RetrievalStep::Pin => self.handle_pin_input(id, retrieval, input),
            RetrievalStep::MessageCount if digit.map(DtmfDigit::as_char) == Some('9') => {
                self.prompt_for_greeting(id, retrieval, GreetingKind::Unavailable);
            }
            RetrievalStep::MessageCount => self.next_message(id, retrieval, Vec::new()),
            RetrievalStep::Envelope | RetrievalStep::Playback | RetrievalStep::MessageMenu => {
                self.handle_message_input(id, retrieval, digit);
            }
            RetrievalStep::ForwardTarget => self.forward_message(id, retrieval, input),
            RetrievalStep::NoMoreMessages => match digit.map(DtmfDigit::as_char) {
                Some('1') => self.announce_message_count(id, retrieval),
                Some('9') => self.prompt_for_greeting(id, retrieval, GreetingKind::Unavailable),
                _ => self.clear_call(id, ANSWERED),
            },
            RetrievalStep::GreetingPrompt => {
                if let Some(retrieval) = self.start_mailbox_recording(id, retrieval) {
                    self.set_retrieval_stage(id, retrieval);
                }
            }
            RetrievalStep::Recording(capture) => match self.handle_record_input(id, (retrieval, capture), input) {
                RecordTransition::Replicating => {}
                RecordTransition::Continue(retrieval) => self.set_retrieval_stage(id, retrieval),
                RecordTransition::TooShort(retrieval) => self.announce_greeting_result(id, retrieval, false),
            },
        }
    }

    /// Handles a digit or a timeout for the current message.
    fn handle_message_input(&mut self, id: CallId, retrieval: VoicemailRetrieval, digit: Option<DtmfDigit>) {
        let Some(message) = self.current_message(id, &retrieval) else {
            return self.next_message(id, retrieval, Vec::new());
        };
        if retrieval.step == RetrievalStep::Playback {
            self.mark_voicemail_heard(&message);
        }
        let advance =
            |retrieval: VoicemailRetrieval| VoicemailRetrieval { position: retrieval.position + 1, ..retrieval };
        match (digit.map(DtmfDigit::as_char), retrieval.step) {
            (None, RetrievalStep::Envelope) | (Some('1'), _) => {
                let retrieval = VoicemailRetrieval {
                    step: RetrievalStep::Playback,
                    audio: Some(MailboxAudio::Recorded(message.2)),
                    failures: 0,
                    ..retrieval
                };
                self.set_retrieval_stage(id, retrieval);
            }
            (Some('2' | '#'), _) => self.next_message(id, advance(retrieval), Vec::new()),
            (Some('3'), _) => {
                self.delete_voicemail(&message);
                self.next_message(id, advance(retrieval), vec![VoicemailPrompt::Deleted]);
            }
            (Some('4'), _) => self.call_sender(id, retrieval, &message),
            (Some('5'), _) => {
                self.set_retrieval_stage(
                    id,
                    retrieval.with_prompts(RetrievalStep::ForwardTarget, vec![VoicemailPrompt::Dial]),
                );
            }
            (Some('6'), _) if self.has_level(3) => {
                self.mark_voicemail_heard(&message);
                if let Some(row) = self.state.messages.get_mut(&message) {
                    row.is_kept = true;
                }
                self.next_message(id, advance(retrieval), vec![VoicemailPrompt::Kept]);
            }
            (Some('9'), _) => self.prompt_for_greeting(id, retrieval, GreetingKind::Unavailable),
            (None, RetrievalStep::MessageMenu) if retrieval.failures + 1 >= limits::MAILBOX_ATTEMPTS => {
                self.clear_call(id, ANSWERED);
            }
            (_, step) => {
                let failures = retrieval.failures + u32::from(step == RetrievalStep::MessageMenu);
                let retrieval = VoicemailRetrieval { failures, ..retrieval };
                let choices = vec![VoicemailPrompt::Choices];
                self.set_retrieval_stage(id, retrieval.with_prompts(RetrievalStep::MessageMenu, choices));
            }
        }
    }

    /// Forwards the current message to the dialled mailbox.
    fn forward_message(&mut self, id: CallId, retrieval: VoicemailRetrieval, input: &IvrInput) {
        let message = self.current_message(id, &retrieval);
        let to = match input {
            IvrInput::Digits(digits) => Some(MailboxName::from(digits.as_str())),
            IvrInput::NoInput
            | IvrInput::Digit(_)
            | IvrInput::Code { .. }
            | IvrInput::Found(_)
            | IvrInput::NotFound
            | IvrInput::Unchecked => None,
        };
        let is_forwarded = message.zip(to).is_some_and(|(message, to)| {
            let change = VoicemailChange::Forward(to);
            self.change_voicemail(&message, change).is_ok()
        });
        if is_forwarded {
            let position = retrieval.position + 1;
            let next = VoicemailRetrieval { position, ..retrieval };
            return self.next_message(id, next, vec![VoicemailPrompt::Forwarded]);
        }
        let prompts = vec![VoicemailPrompt::Refused, VoicemailPrompt::Choices];
        self.set_retrieval_stage(id, retrieval.with_prompts(RetrievalStep::MessageMenu, prompts));
    }

    /// Calls back the message's sender within the current call.
    fn call_sender(&mut self, id: CallId, retrieval: VoicemailRetrieval, message: &VoicemailKey) {
        let now = self.state.meta.now;
        let row = self.state.messages.get(message);
        let from = row.map(|row| row.from.clone());
        let target = from.and_then(|from| match &from.extension {
            Some(extension) => Some(Target::Extension(extension.clone())),
            None => {
                let to = self.callback_dial_string(&message.0, &from)?;
                Some(Target::External(to))
            }
        });
        let is_routed = target.is_some_and(|target| {
            if let Some(call) = self.state.calls.get_mut(&id) {
                call.track_ivr_session(None, now);
            }
            self.route_to_target(id, &target).is_none()
        });
        if !is_routed {
            let prompts = vec![VoicemailPrompt::Refused, VoicemailPrompt::Choices];
            self.set_retrieval_stage(id, retrieval.with_prompts(RetrievalStep::MessageMenu, prompts));
        }
    }

    pub(crate) fn announce_greeting_result(&mut self, id: CallId, retrieval: VoicemailRetrieval, is_saved: bool) {
        self.finish_greeting(id, is_saved);
        let prompt = if is_saved { VoicemailPrompt::GreetingSaved } else { VoicemailPrompt::Refused };
        self.next_message(id, retrieval, vec![prompt]);
    }

    fn handle_pin_input(&mut self, id: CallId, retrieval: VoicemailRetrieval, input: &IvrInput) {
        let now = self.state.meta.now;
        let extensions = self.pin_lockout_extensions(id, &retrieval.mailbox);
        match input {
            // Parallel calls may have caused a lockout since this one began, and then even the correct PIN is refused.
            IvrInput::Code { is_valid: true } if !self.is_pin_locked_out(&extensions) => {
                return self.announce_message_count(id, retrieval);
            }
            IvrInput::Code { is_valid: false } => {
                for key in &extensions {
                    self.usage_row(key).record_wrong_pin(now);
                }
            }
            _ => {}
        }
        let failures = retrieval.failures + 1;
        self.event("call.pin_refused", id, []);
        if failures >= limits::MAILBOX_ATTEMPTS || self.is_pin_locked_out(&extensions) {
            return self.clear_call(id, (Disposition::Rejected, Cause::FORBIDDEN));
        }
        let prompts = vec![VoicemailPrompt::Refused, VoicemailPrompt::Pin];
        let retrieval = VoicemailRetrieval { failures, ..retrieval };
        self.set_retrieval_stage(id, retrieval.with_prompts(RetrievalStep::Pin, prompts));
    }

    fn current_message(&self, id: CallId, retrieval: &VoicemailRetrieval) -> Option<VoicemailKey> {
        let tenant = self.state.calls.get(&id)?.tenant.clone();
        let message = retrieval.messages.get(retrieval.position)?;
        let mut keys = retrieval.mailboxes().map(|name| (tenant.clone(), name.clone(), *message));
        keys.find(|key| self.state.messages.contains_key(key))
    }

    /// Plays `prompts`, then the envelope of the next message that still exists.
    fn next_message(&mut self, id: CallId, mut retrieval: VoicemailRetrieval, mut prompts: Vec<VoicemailPrompt>) {
        retrieval.failures = 0;
        while retrieval.position < retrieval.messages.len() {
            let key = self.current_message(id, &retrieval);
            if let Some(row) = key.and_then(|key| self.state.messages.get(&key)) {
                if row.mailbox != retrieval.mailbox {
                    prompts.push(VoicemailPrompt::Shared);
                }
                let number = (!row.from.hidden).then_some(&row.from.number);
                prompts.push(VoicemailPrompt::From(number.cloned().unwrap_or_default()));
                let next = retrieval.with_prompts(RetrievalStep::Envelope, prompts);
                return self.set_retrieval_stage(id, next);
            }
            retrieval.position += 1;
        }
        prompts.push(VoicemailPrompt::NoMore);
        self.set_retrieval_stage(id, retrieval.with_prompts(RetrievalStep::NoMoreMessages, prompts));
    }
}
