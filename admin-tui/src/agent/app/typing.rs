//! Letters: they are keys, or belong to a text. A letter that may belong to a text presses no key, also when the text has
//! just lost its place because the call is over or the next one rings.

use super::super::desk::{DeskStage, child_outcomes, current_step};
use super::super::keys::{self, AgentKeyAction};
use super::super::talk;
use super::super::words::Text;
use super::{
    App, Effect, Mode, NOTE_LETTERS, NOTE_PAUSE_MS, NUMBER_LETTERS, Note, QUESTION_LETTERS, TWICE_MS, TYPING_MS, place,
};

impl App {
    /// The agent has ended a text, or given it up: the next letter is a key.
    pub(super) fn end_input(&mut self, now: i64) {
        self.mode = Mode::Keys;
        self.typed_at = now - TYPING_MS;
    }

    /// The call of a text is over. Its last words are on their way, and what the agent still types presses no key.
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

    /// Gives up a choice or a text. If the text was begun, its rest presses no key.
    pub(super) fn cancel_input(&mut self) {
        self.mode = match &self.mode {
            Mode::Keys | Mode::Choice(_) => Mode::Keys,
            Mode::Typing(_, typed) if typed.is_empty() => Mode::Keys,
            Mode::Typing(..) | Mode::Note | Mode::Case | Mode::Missing | Mode::Over => Mode::Over,
        };
    }

    /// The phone begins to ring. The next key is to answer the call, unless the agent is in the middle of a text.
    pub(super) fn yield_to_ringing(&mut self) {
        match &self.mode {
            Mode::Note => {}
            // These do not depend on a call.
            Mode::Typing(AgentKeyAction::CaseNote | AgentKeyAction::Search, typed) if !typed.is_empty() => {}
            _ => self.cancel_input(),
        }
    }

    /// True while the agent types the note of a call that has made room for another one.
    pub fn is_editing_previous_note(&self) -> bool {
        let call = self.desk.call.as_ref();
        call.is_some_and(|call| call.id != self.note.call)
    }

    /// Begins another note if there is another call, and sends what was typed last for the old one. A note that is
    /// being typed stays with its call until the agent ends it.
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

    /// The agent leaves the note. It is sent, and the next one is about the call that is there now.
    pub(super) fn end_note(&mut self, now: i64) -> Vec<Effect> {
        self.end_input(now);
        let last = self.send_note();
        last.into_iter().chain(self.begin_note()).collect()
    }

    /// A key that does something by itself, unless it belongs to a text.
    pub(super) fn press_shortcut(&mut self, letter: char, now: i64) -> Vec<Effect> {
        if letter == '?' {
            self.tell(self.say(Text::KeysAbove).to_owned(), false, now);
        }
        if self.is_typed(letter, now) {
            return Vec::new();
        }
        self.press(letter, now)
    }

    /// True for a key that may be part of a text, since it follows a letter that is no key within a second. It does
    /// nothing before it is pressed once more, without haste and without another letter between.
    fn is_typed(&mut self, letter: char, now: i64) -> bool {
        let is_calm = now - self.typed_at >= TYPING_MS;
        if !self.is_key(letter, now) {
            // No text begins with a blank.
            if letter != ' ' || !is_calm {
                self.typed_at = now;
            }
            self.doubted = None;
            return false;
        }
        // These begin a text themselves. In its place, the letters that follow press no key.
        let begins_text = matches!(letter, 'n' | 'f');
        // Somebody in a hurry presses it again and again: the first time counts.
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

    /// True for a letter that does something by itself now.
    fn is_key(&self, letter: char, now: i64) -> bool {
        let is_there = |wanted: char| keys::available_keys(&self.desk).any(|key| key.letter == wanted);
        match (letter, place(letter)) {
            (_, Some(place)) => self.has_choice(place),
            ('m', _) if self.message(now).is_some() => true,
            _ => is_there(letter),
        }
    }

    /// True if a digit chooses something: an outcome, a case, or an answer in the script.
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
