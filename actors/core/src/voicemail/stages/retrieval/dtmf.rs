//! The owner of a mailbox answers: types the PIN, and presses keys for the messages and the greeting.

use crate::call::stage::{RetrievalStep, VoicemailRetrieval};
use crate::call::stages::playback::ANSWERED;
use crate::call::{Cause, Disposition};
use crate::ids::{CallId, MailboxName};
use crate::ivr::flow::MenuAnswer;
use crate::ivr::speech::Key;
use crate::limits;
use crate::security::usage::UsageRow;
use crate::site::Target;
use crate::state::State;
use crate::state::command::MessageChange;
use crate::voicemail::mailbox::{MailSound, MessageKey};
use crate::voicemail::prompts::MailWords;
use crate::voicemail::stages::common::Spoke;

impl State {
    /// The owner has pressed keys, or has heard all of a prompt.
    pub(crate) fn collecting_answered(
        &mut self,
        id: CallId,
        collecting: VoicemailRetrieval,
        answer: &MenuAnswer,
    ) {
        let key = match answer {
            MenuAnswer::Key(key) => Some(*key),
            MenuAnswer::Silence
            | MenuAnswer::Digits(_)
            | MenuAnswer::Code { .. }
            | MenuAnswer::Found(_)
            | MenuAnswer::Unknown
            | MenuAnswer::Unchecked => None,
        };
        match collecting.step {
            RetrievalStep::Pin => self.pin_answered(id, collecting, answer),
            RetrievalStep::Counted if key.map(Key::as_char) == Some('9') => {
                self.ask_for_greeting(id, collecting);
            }
            RetrievalStep::Counted => self.next_message(id, collecting, Vec::new()),
            RetrievalStep::Announced | RetrievalStep::Played | RetrievalStep::Choices => {
                self.message_answered(id, collecting, key);
            }
            RetrievalStep::Dials => self.pass_message_on(id, collecting, answer),
            RetrievalStep::NoMore => match key.map(Key::as_char) {
                Some('1') => self.count_messages(id, collecting),
                Some('9') => self.ask_for_greeting(id, collecting),
                _ => self.clear_call(id, ANSWERED),
            },
            RetrievalStep::Asked => {
                if let Some(collecting) = self.speak_into(id, collecting) {
                    self.collects(id, collecting);
                }
            }
            RetrievalStep::Speaks(speaking) => {
                match self.speaking_answered(id, (collecting, speaking), answer) {
                    Spoke::Waits => {}
                    Spoke::GoesOn(collecting) => self.collects(id, collecting),
                    Spoke::TooLittle(collecting) => self.greeting_kept(id, collecting, false),
                }
            }
        }
    }

    /// The owner has pressed a key for the present message, or none.
    fn message_answered(&mut self, id: CallId, collecting: VoicemailRetrieval, key: Option<Key>) {
        let Some(message) = self.present_message(id, &collecting) else {
            return self.next_message(id, collecting, Vec::new());
        };
        if collecting.step == RetrievalStep::Played {
            self.message_heard(&message);
        }
        let after = |collecting: VoicemailRetrieval| VoicemailRetrieval {
            place: collecting.place + 1,
            ..collecting
        };
        match (key.map(Key::as_char), collecting.step) {
            (None, RetrievalStep::Announced) | (Some('1'), _) => {
                let collecting = VoicemailRetrieval {
                    step: RetrievalStep::Played,
                    hears: Some(MailSound::Spoken(message.2)),
                    failed: 0,
                    ..collecting
                };
                self.collects(id, collecting);
            }
            (Some('2' | '#'), _) => self.next_message(id, after(collecting), Vec::new()),
            (Some('3'), _) => {
                self.drop_message(&message);
                self.next_message(id, after(collecting), vec![MailWords::Deleted]);
            }
            (Some('4'), _) => self.call_sender(id, collecting, &message),
            (Some('5'), _) => {
                self.collects(
                    id,
                    collecting.says(RetrievalStep::Dials, vec![MailWords::Dial]),
                );
            }
            (Some('9'), _) => self.ask_for_greeting(id, collecting),
            (None, RetrievalStep::Choices) if collecting.failed + 1 >= limits::MAILBOX_TRIES => {
                self.clear_call(id, ANSWERED);
            }
            (_, step) => {
                let failed = collecting.failed + u32::from(step == RetrievalStep::Choices);
                let collecting = VoicemailRetrieval {
                    failed,
                    ..collecting
                };
                let choices = vec![MailWords::Choices];
                self.collects(id, collecting.says(RetrievalStep::Choices, choices));
            }
        }
    }

    /// The owner has dialled the extension that is to get the message.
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
            let change = MessageChange::PassOn(to);
            self.change_message(&message, change).is_ok()
        });
        if passed {
            let place = collecting.place + 1;
            let next = VoicemailRetrieval {
                place,
                ..collecting
            };
            return self.next_message(id, next, vec![MailWords::PassedOn]);
        }
        let words = vec![MailWords::Refused, MailWords::Choices];
        self.collects(id, collecting.says(RetrievalStep::Choices, words));
    }

    /// The phone calls the number from which the message came. The call goes on there.
    fn call_sender(&mut self, id: CallId, collecting: VoicemailRetrieval, message: &MessageKey) {
        let now = self.meta.now;
        let row = self.messages.get(message);
        let from = row.map(|row| row.from.clone());
        let target = from.and_then(|from| match &from.extension {
            Some(extension) => Some(Target::Extension(extension.clone())),
            None => {
                let to = self.dialled_back(&message.0, &from)?;
                Some(Target::Outside(to))
            }
        });
        let called = target.is_some_and(|target| {
            if let Some(call) = self.calls.get_mut(&id) {
                call.note_menu(None, now);
            }
            self.go_to(id, &target).is_none()
        });
        if !called {
            let words = vec![MailWords::Refused, MailWords::Choices];
            self.collects(id, collecting.says(RetrievalStep::Choices, words));
        }
    }

    /// The owner is told whether the greeting is saved, and goes on with the messages.
    pub(crate) fn greeting_kept(
        &mut self,
        id: CallId,
        collecting: VoicemailRetrieval,
        is_safe: bool,
    ) {
        self.settle_greeting(id, is_safe);
        let what = if is_safe {
            MailWords::GreetingSaved
        } else {
            MailWords::Refused
        };
        self.next_message(id, collecting, vec![what]);
    }

    fn pin_answered(&mut self, id: CallId, collecting: VoicemailRetrieval, answer: &MenuAnswer) {
        let now = self.meta.now;
        let extensions = self.pin_counts_for(id, &collecting.mailbox);
        match answer {
            MenuAnswer::Code { is_right: true } if !self.is_pin_barred(&extensions) => {
                return self.count_messages(id, collecting);
            }
            MenuAnswer::Code { is_right: false } => {
                for key in &extensions {
                    let new = || UsageRow::new(key.0.clone(), key.1.clone(), now);
                    self.usage.get_or_insert_with(key, new).note_wrong_pin(now);
                }
            }
            _ => {}
        }
        let failed = collecting.failed + 1;
        self.event("call.pin_refused", id, []);
        if failed >= limits::MAILBOX_TRIES || self.is_pin_barred(&extensions) {
            return self.clear_call(id, (Disposition::Rejected, Cause::FORBIDDEN));
        }
        let again = vec![MailWords::Refused, MailWords::Pin];
        let collecting = VoicemailRetrieval {
            failed,
            ..collecting
        };
        self.collects(id, collecting.says(RetrievalStep::Pin, again));
    }

    /// The present message.
    fn present_message(&self, id: CallId, collecting: &VoicemailRetrieval) -> Option<MessageKey> {
        let tenant = self.calls.get(&id)?.tenant.clone();
        let message = collecting.messages.get(collecting.place)?;
        let key = (tenant, collecting.mailbox.clone(), *message);
        self.messages.contains_key(&key).then_some(key)
    }

    /// The next message follows that is still there, behind these words.
    fn next_message(
        &mut self,
        id: CallId,
        mut collecting: VoicemailRetrieval,
        mut words: Vec<MailWords>,
    ) {
        collecting.failed = 0;
        while collecting.place < collecting.messages.len() {
            let key = self.present_message(id, &collecting);
            if let Some(row) = key.and_then(|key| self.messages.get(&key)) {
                let number = Some(&row.from.number).filter(|_| !row.from.hidden);
                words.push(MailWords::From(number.cloned().unwrap_or_default()));
                let next = collecting.says(RetrievalStep::Announced, words);
                return self.collects(id, next);
            }
            collecting.place += 1;
        }
        words.push(MailWords::NoMore);
        self.collects(id, collecting.says(RetrievalStep::NoMore, words));
    }

    fn ask_for_greeting(&mut self, id: CallId, collecting: VoicemailRetrieval) {
        let words = vec![MailWords::Speak];
        self.collects(id, collecting.says(RetrievalStep::Asked, words));
    }
}
