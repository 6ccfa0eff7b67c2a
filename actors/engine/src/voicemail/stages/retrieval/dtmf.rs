//! DTMF handling in voicemail retrieval: the PIN, message options and greetings.

use strowger_model::call::stage::{RetrievalStep, VoicemailRetrieval};
use strowger_model::call::{Cause, Disposition};
use strowger_model::command::VoicemailChange;
use strowger_model::ids::{CallId, MailboxName};
use strowger_model::ivr::flow::MenuAnswer;
use strowger_model::ivr::speech::DtmfDigit;
use strowger_model::limits;
use strowger_model::site::Target;
use strowger_model::voicemail::mailbox::{GreetingKind, MailboxAudio, VoicemailKey};
use strowger_model::voicemail::prompts::VoicemailPrompt;

use crate::Engine;
use crate::call::stages::playback::ANSWERED;
use crate::voicemail::stages::common::RecordTransition;

impl Engine {
    pub(crate) fn handle_retrieval_input(&mut self, id: CallId, collecting: VoicemailRetrieval, answer: &MenuAnswer) {
        let key = answer.key();
        // Checked on every input, since the site may change during the call.
        if self.has_level(3) && !self.has_retrieval_access(id, &collecting) {
            self.stop_mailbox_recording(id);
            return self.reject_with_tone(id);
        }
        let opens_options = key.map(DtmfDigit::as_char) == Some('0') && self.has_level(3);
        match collecting.step {
            RetrievalStep::Counted
            | RetrievalStep::Announced
            | RetrievalStep::Played
            | RetrievalStep::Choices
            | RetrievalStep::NoMore
                if opens_options =>
            {
                self.offer_mailbox_options(id, collecting, Vec::new());
            }
            RetrievalStep::Options => self.mailbox_option_chosen(id, collecting, key),
            RetrievalStep::NewPin => self.new_pin_answered(id, collecting, answer),
            RetrievalStep::Pin => self.pin_answered(id, collecting, answer),
            RetrievalStep::Counted if key.map(DtmfDigit::as_char) == Some('9') => {
                self.ask_for_greeting(id, collecting, GreetingKind::Unavailable);
            }
            RetrievalStep::Counted => self.next_message(id, collecting, Vec::new()),
            RetrievalStep::Announced | RetrievalStep::Played | RetrievalStep::Choices => {
                self.message_answered(id, collecting, key);
            }
            RetrievalStep::Dials => self.pass_message_on(id, collecting, answer),
            RetrievalStep::NoMore => match key.map(DtmfDigit::as_char) {
                Some('1') => self.count_messages(id, collecting),
                Some('9') => self.ask_for_greeting(id, collecting, GreetingKind::Unavailable),
                _ => self.clear_call(id, ANSWERED),
            },
            RetrievalStep::Asked => {
                if let Some(collecting) = self.start_mailbox_recording(id, collecting) {
                    self.set_retrieval_stage(id, collecting);
                }
            }
            RetrievalStep::Speaks(speaking) => match self.handle_record_input(id, (collecting, speaking), answer) {
                RecordTransition::Waits => {}
                RecordTransition::GoesOn(collecting) => self.set_retrieval_stage(id, collecting),
                RecordTransition::TooLittle(collecting) => self.announce_greeting_result(id, collecting, false),
            },
        }
    }

    /// Handles a digit or a timeout for the current message.
    fn message_answered(&mut self, id: CallId, collecting: VoicemailRetrieval, key: Option<DtmfDigit>) {
        let Some(message) = self.present_message(id, &collecting) else {
            return self.next_message(id, collecting, Vec::new());
        };
        if collecting.step == RetrievalStep::Played {
            self.mark_voicemail_heard(&message);
        }
        let after = |collecting: VoicemailRetrieval| VoicemailRetrieval { place: collecting.place + 1, ..collecting };
        match (key.map(DtmfDigit::as_char), collecting.step) {
            (None, RetrievalStep::Announced) | (Some('1'), _) => {
                let collecting = VoicemailRetrieval {
                    step: RetrievalStep::Played,
                    hears: Some(MailboxAudio::Spoken(message.2)),
                    failed: 0,
                    ..collecting
                };
                self.set_retrieval_stage(id, collecting);
            }
            (Some('2' | '#'), _) => self.next_message(id, after(collecting), Vec::new()),
            (Some('3'), _) => {
                self.delete_voicemail(&message);
                self.next_message(id, after(collecting), vec![VoicemailPrompt::Deleted]);
            }
            (Some('4'), _) => self.call_sender(id, collecting, &message),
            (Some('5'), _) => {
                self.set_retrieval_stage(
                    id,
                    collecting.with_prompts(RetrievalStep::Dials, vec![VoicemailPrompt::Dial]),
                );
            }
            (Some('6'), _) if self.has_level(3) => {
                self.mark_voicemail_heard(&message);
                if let Some(row) = self.state.messages.get_mut(&message) {
                    row.is_kept = true;
                }
                self.next_message(id, after(collecting), vec![VoicemailPrompt::Kept]);
            }
            (Some('9'), _) => self.ask_for_greeting(id, collecting, GreetingKind::Unavailable),
            (None, RetrievalStep::Choices) if collecting.failed + 1 >= limits::MAILBOX_TRIES => {
                self.clear_call(id, ANSWERED);
            }
            (_, step) => {
                let failed = collecting.failed + u32::from(step == RetrievalStep::Choices);
                let collecting = VoicemailRetrieval { failed, ..collecting };
                let choices = vec![VoicemailPrompt::Choices];
                self.set_retrieval_stage(id, collecting.with_prompts(RetrievalStep::Choices, choices));
            }
        }
    }

    /// Forwards the current message to the dialled mailbox.
    fn pass_message_on(&mut self, id: CallId, collecting: VoicemailRetrieval, answer: &MenuAnswer) {
        let message = self.present_message(id, &collecting);
        let to = match answer {
            MenuAnswer::Digits(digits) => Some(MailboxName::from(digits.as_str())),
            MenuAnswer::Silence
            | MenuAnswer::Key(_)
            | MenuAnswer::Code { .. }
            | MenuAnswer::Found(_)
            | MenuAnswer::Unknown
            | MenuAnswer::Unchecked => None,
        };
        let passed = message.zip(to).is_some_and(|(message, to)| {
            let change = VoicemailChange::PassOn(to);
            self.change_voicemail(&message, change).is_ok()
        });
        if passed {
            let place = collecting.place + 1;
            let next = VoicemailRetrieval { place, ..collecting };
            return self.next_message(id, next, vec![VoicemailPrompt::PassedOn]);
        }
        let words = vec![VoicemailPrompt::Refused, VoicemailPrompt::Choices];
        self.set_retrieval_stage(id, collecting.with_prompts(RetrievalStep::Choices, words));
    }

    /// Calls back the message's sender within the current call.
    fn call_sender(&mut self, id: CallId, collecting: VoicemailRetrieval, message: &VoicemailKey) {
        let now = self.state.meta.now;
        let row = self.state.messages.get(message);
        let from = row.map(|row| row.from.clone());
        let target = from.and_then(|from| match &from.extension {
            Some(extension) => Some(Target::Extension(extension.clone())),
            None => {
                let to = self.callback_dial_string(&message.0, &from)?;
                Some(Target::Outside(to))
            }
        });
        let called = target.is_some_and(|target| {
            if let Some(call) = self.state.calls.get_mut(&id) {
                call.track_menu_visit(None, now);
            }
            self.route_to_target(id, &target).is_none()
        });
        if !called {
            let words = vec![VoicemailPrompt::Refused, VoicemailPrompt::Choices];
            self.set_retrieval_stage(id, collecting.with_prompts(RetrievalStep::Choices, words));
        }
    }

    pub(crate) fn announce_greeting_result(&mut self, id: CallId, collecting: VoicemailRetrieval, is_safe: bool) {
        self.finish_greeting(id, is_safe);
        let what = if is_safe { VoicemailPrompt::GreetingSaved } else { VoicemailPrompt::Refused };
        self.next_message(id, collecting, vec![what]);
    }

    fn pin_answered(&mut self, id: CallId, collecting: VoicemailRetrieval, answer: &MenuAnswer) {
        let now = self.state.meta.now;
        let extensions = self.pin_counts_for(id, &collecting.mailbox);
        match answer {
            // Parallel calls may have caused a lockout since this one began, and then even the correct PIN is refused.
            MenuAnswer::Code { is_right: true } if !self.is_pin_barred(&extensions) => {
                return self.count_messages(id, collecting);
            }
            MenuAnswer::Code { is_right: false } => {
                for key in &extensions {
                    self.usage_row(key).record_wrong_pin(now);
                }
            }
            _ => {}
        }
        let failed = collecting.failed + 1;
        self.event("call.pin_refused", id, []);
        if failed >= limits::MAILBOX_TRIES || self.is_pin_barred(&extensions) {
            return self.clear_call(id, (Disposition::Rejected, Cause::FORBIDDEN));
        }
        let again = vec![VoicemailPrompt::Refused, VoicemailPrompt::Pin];
        let collecting = VoicemailRetrieval { failed, ..collecting };
        self.set_retrieval_stage(id, collecting.with_prompts(RetrievalStep::Pin, again));
    }

    fn present_message(&self, id: CallId, collecting: &VoicemailRetrieval) -> Option<VoicemailKey> {
        let tenant = self.state.calls.get(&id)?.tenant.clone();
        let message = collecting.messages.get(collecting.place)?;
        let mut keys = collecting.boxes().map(|name| (tenant.clone(), name.clone(), *message));
        keys.find(|key| self.state.messages.contains_key(key))
    }

    /// Plays `prompts`, then the envelope of the next message that still exists.
    fn next_message(&mut self, id: CallId, mut collecting: VoicemailRetrieval, mut words: Vec<VoicemailPrompt>) {
        collecting.failed = 0;
        while collecting.place < collecting.messages.len() {
            let key = self.present_message(id, &collecting);
            if let Some(row) = key.and_then(|key| self.state.messages.get(&key)) {
                if row.mailbox != collecting.mailbox {
                    words.push(VoicemailPrompt::Shared);
                }
                let number = Some(&row.from.number).filter(|_| !row.from.hidden);
                words.push(VoicemailPrompt::From(number.cloned().unwrap_or_default()));
                let next = collecting.with_prompts(RetrievalStep::Announced, words);
                return self.set_retrieval_stage(id, next);
            }
            collecting.place += 1;
        }
        words.push(VoicemailPrompt::NoMore);
        self.set_retrieval_stage(id, collecting.with_prompts(RetrievalStep::NoMore, words));
    }
}
