//! Distinguishes shortcuts from text input. A character that may be part of typed text never triggers a shortcut, even
//! if its input field has just closed because the call ended or the next one is ringing.

use super::super::desk::{DeskStage, child_outcomes, current_step};
use super::super::keys::{self, AgentKeyAction};
use super::super::talk;
use super::super::words::Text;
use super::{
    App, Effect, Mode, NOTE_LETTERS, NOTE_PAUSE_MS, NUMBER_LETTERS, Note, QUESTION_LETTERS, TWICE_MS, TYPING_MS, place,
};

impl App {
    /// The agent has confirmed or cancelled the input, so the next key is a shortcut.
    pub(super) fn end_input(&mut self, now: i64) {
        self.mode = Mode::Keys;
        self.typed_at = now - TYPING_MS;
    }

    /// The call for the current input has ended. Its text has been flushed, and further typing must not trigger
    /// shortcuts.
    pub(super) fn expire_input(&mut self) {
        match self.mode {
            Mode::Case | Mode::Missing => self.mode = Mode::Over,
            Mode::Typing(
                AgentKeyAction::CaseField
                | AgentKeyAction::CallAgain
                | AgentKeyAction::Transfer
                | AgentKeyAction::Consult
                | AgentKeyAction::Add,
                _,
            ) => self.cancel_input(),
            _ => {}
        }
    }

    /// Cancels a selection or text input. If typing had begun, the rest of it does not trigger shortcuts.
    pub(super) fn cancel_input(&mut self) {
        self.mode = match &self.mode {
            Mode::Keys | Mode::Choice(_) => Mode::Keys,
            Mode::Typing(_, typed) if typed.is_empty() => Mode::Keys,
            Mode::Typing(..) | Mode::Note | Mode::Case | Mode::Missing | Mode::Over => Mode::Over,
        };
    }

    /// The phone starts ringing. Closes the input so that the next key can answer, unless the agent is still typing.
    pub(super) fn yield_to_ringing(&mut self) {
        match &self.mode {
            Mode::Note => {}
            // These do not depend on a call.
            Mode::Typing(AgentKeyAction::CaseNote | AgentKeyAction::Search, typed) if !typed.is_empty() => {}
            _ => self.cancel_input(),
        }
    }

    /// True while the agent is still typing the previous call's note.
    pub fn is_editing_previous_note(&self) -> bool {
        let call = self.desk.call.as_ref();
        call.is_some_and(|call| call.id != self.note.call)
    }

    /// Starts a new note when the call changes, and flushes the old one. A note that is being typed stays with its call
    /// until the agent closes it.
    pub(super) fn begin_note(&mut self) -> Option<Effect> {
        let Some(call) = self.desk.call.clone() else {
            self.expire_input();
            return None;
        };
        if call.id == self.note.call || self.mode == Mode::Note {
            return None;
        }
        self.expire_input();
        let last = self.send_note();
        self.note = Note { call: call.id.into(), text: call.note.unwrap_or_default(), due: None };
        last
    }

    /// Closes and sends the note. The next note is for the current call.
    pub(super) fn end_note(&mut self, now: i64) -> Vec<Effect> {
        self.end_input(now);
        let last = self.send_note();
        last.into_iter().chain(self.begin_note()).collect()
    }

    /// Runs a shortcut, unless the key may be part of typed text.
    pub(super) fn press_shortcut(&mut self, letter: char, now: i64) -> Vec<Effect> {
        if letter == '?' {
            self.tell(self.say(Text::KeysAbove).to_owned(), false, now);
        }
        if self.is_typed(letter, now) {
            return Vec::new();
        }
        self.press(letter, now)
    }

    /// True for a shortcut that may be text, because it follows a non-shortcut character within a second. It takes
    /// effect only when pressed again, after a short delay and with no other key in between.
    fn is_typed(&mut self, letter: char, now: i64) -> bool {
        let is_calm = now - self.typed_at >= TYPING_MS;
        if !self.is_key(letter, now) {
            // Text never starts with a space.
            if letter != ' ' || !is_calm {
                self.typed_at = now;
            }
            self.doubted = None;
            return false;
        }
        // These open a text input themselves, which absorbs the characters that follow.
        let begins_text = matches!(letter, 'n' | 'f');
        // With rapid repeated presses, the delay is measured from the first.
        let first = self.doubted.filter(|(before, _)| *before == letter);
        let is_sure = first.is_some_and(|(_, at)| now - at >= TWICE_MS);
        if is_calm || is_sure || begins_text {
            self.doubted = None;
            return false;
        }
        (self.doubted, self.typed_at) = (first.or(Some((letter, now))), now);
        let question = match (letter, DeskStage::from_desk(&self.desk)) {
            (' ', DeskStage::Rings) => Text::TypedAnswer,
            ('d', DeskStage::Rings) => Text::TypedNotNow,
            ('q', _) => Text::TypedQuit,
            _ => Text::TypedKey,
        };
        self.tell(self.say(question).to_owned(), false, now);
        true
    }

    /// True if `c` is currently a shortcut.
    fn is_key(&self, letter: char, now: i64) -> bool {
        let is_there = |wanted: char| keys::available_keys(&self.desk).any(|key| key.letter == wanted);
        match (letter, place(letter)) {
            (_, Some(place)) => self.has_choice(place),
            ('m', _) if self.message(now).is_some() => true,
            _ => is_there(letter),
        }
    }

    /// True if a digit selects something: an outcome, a case or a script answer.
    fn has_choice(&self, place: usize) -> bool {
        let desk = &self.desk;
        if DeskStage::from_desk(desk) == DeskStage::WrapUp {
            return child_outcomes(desk, &self.chosen).get(place).is_some();
        }
        if desk.call.is_none() {
            return desk.cases.get(place).is_some();
        }
        let step = current_step(desk, &self.followed);
        step.is_some_and(|step| step.choices.get(place).is_some())
    }

    pub(super) fn type_char(&mut self, letter: char, now: i64) {
        (self.typed_at, self.doubted) = (now, None);
        match &mut self.mode {
            Mode::Note if !letter.is_control() => {
                if self.note.text.chars().count() < NOTE_LETTERS {
                    self.note.text.push(letter);
                    self.note.due = Some(now + NOTE_PAUSE_MS);
                }
            }
            Mode::Case => self.talk.edit_case_text(|text| talk::push_char(text, letter), now),
            Mode::Missing => self.talk.edit_answer(|text| talk::push_char(text, letter), now),
            Mode::Typing(act, typed) if act.takes_text() => talk::push_char(typed, letter),
            Mode::Typing(AgentKeyAction::Search, typed) => {
                if !letter.is_control() && typed.chars().count() < QUESTION_LETTERS {
                    typed.push(letter);
                }
            }
            Mode::Typing(_, typed) => {
                let fits = letter.is_ascii_alphanumeric() || "+*#".contains(letter);
                if fits && typed.len() < NUMBER_LETTERS {
                    typed.push(letter);
                }
            }
            Mode::Note | Mode::Keys | Mode::Over | Mode::Choice(_) => {}
        }
    }
}
