//! Distinguishes shortcuts from text input. A character that may be part of typed text never triggers a shortcut, even
//! if its input field has just closed because the call ended or the next one is ringing.

use super::super::desk_stage::{DeskStage, child_outcomes, current_step};
use super::super::i18n::Text;
use super::super::keys::{self, AgentKeyAction};
use super::super::wrap_up;
use super::{
    App, DOUBLE_PRESS_MIN_MS, Effect, Mode, NOTE_CHARS_MAX, NOTE_DEBOUNCE_MS, NUMBER_CHARS_MAX, Note, QUERY_CHARS_MAX,
    TYPING_MS, digit_index,
};

impl App {
    /// Returns to normal mode after the agent confirms or cancels an input. The next key counts as a shortcut
    /// immediately.
    pub(super) fn end_input(&mut self, now: i64) {
        self.mode = Mode::Normal;
        self.typed_at = now - TYPING_MS;
    }

    /// Closes an input whose call has ended. Its text has already been flushed, and further typing must not trigger
    /// shortcuts.
    pub(super) fn expire_input(&mut self) {
        match self.mode {
            Mode::Case | Mode::FieldAnswer => self.mode = Mode::Interrupted,
            Mode::Typing(
                AgentKeyAction::CaseField
                | AgentKeyAction::ScheduleCallback
                | AgentKeyAction::Transfer
                | AgentKeyAction::Consult
                | AgentKeyAction::AddParty,
                _,
            ) => self.cancel_input(),
            _ => {}
        }
    }

    /// Cancels a selection or text input. If the agent had started typing, further keys are ignored instead of
    /// triggering shortcuts.
    pub(super) fn cancel_input(&mut self) {
        self.mode = match &self.mode {
            Mode::Normal | Mode::Choice(_) => Mode::Normal,
            Mode::Typing(_, typed) if typed.is_empty() => Mode::Normal,
            Mode::Typing(..) | Mode::Note | Mode::Case | Mode::FieldAnswer | Mode::Interrupted => Mode::Interrupted,
        };
    }

    /// Closes the input when the phone starts ringing, so that the next key can answer the call, unless the agent is
    /// still typing.
    pub(super) fn close_input_for_ringing(&mut self) {
        match &self.mode {
            Mode::Note => {}
            // Case notes and FAQ searches do not belong to a call, so they stay open.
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
        let unsaved = self.send_note();
        self.note = Note { call: call.id.into(), text: call.note.unwrap_or_default(), due: None };
        unsaved
    }

    /// Closes and sends the note, then starts a new one if the call has changed.
    pub(super) fn end_note(&mut self, now: i64) -> Vec<Effect> {
        self.end_input(now);
        let unsaved = self.send_note();
        unsaved.into_iter().chain(self.begin_note()).collect()
    }

    /// Runs a shortcut, unless the key may be part of typed text.
    pub(super) fn press_shortcut(&mut self, c: char, now: i64) -> Vec<Effect> {
        if c == '?' {
            self.show_notice(self.localise(Text::HintKeys).to_owned(), false, now);
        }
        if self.is_probably_text(c, now) {
            return Vec::new();
        }
        self.press(c, now)
    }

    /// True for a shortcut that may be text, because it follows a non-shortcut character within a second. It takes
    /// effect only when pressed again, after a short delay and with no other key in between.
    fn is_probably_text(&mut self, c: char, now: i64) -> bool {
        let is_idle = now - self.typed_at >= TYPING_MS;
        if !self.is_shortcut(c, now) {
            // A space after an idle period does not count as typing, since text never starts with one.
            if c != ' ' || !is_idle {
                self.typed_at = now;
            }
            self.suppressed_key = None;
            return false;
        }
        // These shortcuts are never suppressed, because they open a text input that absorbs the characters that follow.
        let begins_text = matches!(c, 'n' | 'f');
        // With rapid repeated presses, the delay is measured from the first.
        let first = self.suppressed_key.filter(|(previous, _)| *previous == c);
        let is_confirmed = first.is_some_and(|(_, at)| now - at >= DOUBLE_PRESS_MIN_MS);
        if is_idle || is_confirmed || begins_text {
            self.suppressed_key = None;
            return false;
        }
        (self.suppressed_key, self.typed_at) = (first.or(Some((c, now))), now);
        let prompt = match (c, DeskStage::from_desk(&self.desk)) {
            (' ', DeskStage::Ringing) => Text::RepeatToAnswer,
            ('d', DeskStage::Ringing) => Text::RepeatToDecline,
            ('q', _) => Text::RepeatToQuit,
            _ => Text::RepeatToConfirm,
        };
        self.show_notice(self.localise(prompt).to_owned(), false, now);
        true
    }

    /// True if `c` is currently a shortcut.
    fn is_shortcut(&self, c: char, now: i64) -> bool {
        let is_bound = |shortcut: char| keys::available_keys(&self.desk).any(|key| key.shortcut == shortcut);
        match (c, digit_index(c)) {
            (_, Some(index)) => self.has_choice(index),
            ('m', _) if self.message(now).is_some() => true,
            _ => is_bound(c),
        }
    }

    /// True if a digit selects something: an outcome, a case or a script answer.
    fn has_choice(&self, index: usize) -> bool {
        let desk = &self.desk;
        if DeskStage::from_desk(desk) == DeskStage::WrapUp {
            return child_outcomes(desk, &self.outcome_path).get(index).is_some();
        }
        if desk.call.is_none() {
            return desk.cases.get(index).is_some();
        }
        let step = current_step(desk, &self.script_progress);
        step.is_some_and(|step| step.choices.get(index).is_some())
    }

    pub(super) fn type_char(&mut self, c: char, now: i64) {
        (self.typed_at, self.suppressed_key) = (now, None);
        match &mut self.mode {
            Mode::Note if !c.is_control() => {
                if self.note.text.chars().count() < NOTE_CHARS_MAX {
                    self.note.text.push(c);
                    self.note.due = Some(now + NOTE_DEBOUNCE_MS);
                }
            }
            Mode::Case => self.editor.edit_case_text(|text| wrap_up::push_char(text, c), now),
            Mode::FieldAnswer => self.editor.edit_answer(|text| wrap_up::push_char(text, c), now),
            Mode::Typing(key_action, typed) if key_action.takes_text() => wrap_up::push_char(typed, c),
            Mode::Typing(AgentKeyAction::Search, typed) => {
                if !c.is_control() && typed.chars().count() < QUERY_CHARS_MAX {
                    typed.push(c);
                }
            }
            Mode::Typing(_, typed) => {
                let is_dialable = c.is_ascii_alphanumeric() || "+*#".contains(c);
                if is_dialable && typed.len() < NUMBER_CHARS_MAX {
                    typed.push(c);
                }
            }
            Mode::Note | Mode::Normal | Mode::Interrupted | Mode::Choice(_) => {}
        }
    }
}
