//! Collects a caller's DTMF digits into answers for a menu or flow.
//!
//! Each prompt gets one answer. Digits that arrive before their prompt are buffered as type-ahead. Secure digits exist
//! only in the memory of the call's owner. Other digits are committed as they arrive, so after a failover the new owner
//! replays the prompt and the caller can continue with the next digit.

use std::collections::VecDeque;

use super::direct_dial::DirectDial;
use super::secure_dtmf::SecretDigits;
use super::{ExpectedInput, MenuAnswer};
use crate::ivr::speech::DtmfDigit;
use crate::limits;

/// Ends multi-digit input before the inter-digit timeout, and ends a recording.
pub(crate) const COMPLETE: char = '#';

/// A code that no input matches.
const NO_CODE: &str = "";

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CollectedInput {
    /// An answer, which is committed.
    Answer(MenuAnswer),
    /// The digits are verified, and only the result is committed.
    Secret(SecretDigits),
}

impl From<MenuAnswer> for CollectedInput {
    fn from(answer: MenuAnswer) -> Self {
        Self::Answer(answer)
    }
}

/// How multi-digit input is used.
#[derive(Clone, Copy)]
enum Use<'c> {
    /// Stored in a variable.
    Value,
    /// Compared with this code.
    Code(&'c str),
    /// Verified elsewhere.
    Secret,
}

/// A caller's DTMF digits that do not form an answer yet.
#[derive(Debug, Default)]
pub struct DigitCollector {
    /// The current prompt has been answered.
    is_done: bool,
    /// The digits of the answer so far.
    digits: String,
    /// Digits of the same answer that were entered before a failover.
    kept: String,
    /// The last digit filled the input. Many callers still press # after it, which is then discarded.
    is_full: bool,
    /// Digits that arrived before their prompt.
    early: VecDeque<DtmfDigit>,
    /// The answer was secure DTMF. Further digits may be part of it, so they are discarded rather than passed to a
    /// later prompt.
    hides_more: bool,
}

impl DigitCollector {
    pub fn next_prompt(&mut self) {
        (self.is_done, self.hides_more) = (false, false);
        self.digits.clear();
        self.kept.clear();
    }

    /// Restores the digits entered before a failover. The prompt is then replayed.
    pub fn resume(&mut self, kept: &str) {
        kept.clone_into(&mut self.kept);
    }

    /// True if multi-digit input is in progress.
    pub fn has_partial_input(&self) -> bool {
        !self.digits.is_empty()
    }

    pub fn digit_count(&self) -> usize {
        self.digits.len()
    }

    /// The digits so far, which may be secret. After a replayed prompt, the caller either continues or starts over, in
    /// which case the new digits repeat the restored ones. If both together total exactly `max` digits, the caller is
    /// assumed to have continued.
    pub fn digits(&self, most: usize) -> String {
        let is_whole = self.kept.len() + self.digits.len() == most;
        if !is_whole && self.digits.starts_with(&self.kept) {
            self.digits.clone()
        } else {
            format!("{}{}", self.kept, self.digits)
        }
    }

    /// Called when the prompt has played to the end. From then on, # counts as input for it.
    pub fn prompt_finished(&mut self) {
        self.is_full = false;
    }

    /// Adds a digit, and returns the answer that it completes. `expected_input` is `None` while the next prompt is
    /// unknown.
    pub fn push_digit(&mut self, key: DtmfDigit, expects: Option<&ExpectedInput>) -> Option<CollectedInput> {
        let is_surplus = std::mem::take(&mut self.is_full) && key.as_char() == COMPLETE;
        if is_surplus || self.hides_more {
            return None;
        }
        match expects.filter(|_| !self.is_done) {
            None | Some(ExpectedInput::LookUp) => {
                self.keep(key);
                None
            }
            // The digit interrupts playback, and is type-ahead for the next prompt.
            Some(ExpectedInput::Nothing) => {
                self.keep(key);
                Some(self.done(MenuAnswer::Silence))
            }
            Some(ExpectedInput::Key) => Some(self.done(MenuAnswer::Key(key))),
            Some(ExpectedInput::Only(wanted)) => (*wanted == Some(key)).then(|| self.done(MenuAnswer::Key(key))),
            Some(ExpectedInput::AnyOf(digits)) => {
                digits.contains(key.as_char()).then(|| self.done(MenuAnswer::Key(key)))
            }
            Some(ExpectedInput::Pin(_)) => self.type_digit(key, limits::ANSWER_DIGITS, Use::Secret),
            Some(ExpectedInput::Digits(most)) => self.type_digit(key, *most, Use::Value),
            Some(ExpectedInput::Code(code)) => self.type_digit(key, code.len(), Use::Code(code)),
            Some(ExpectedInput::Secret(asked)) => self.type_digit(key, asked.check.most, Use::Secret),
            Some(ExpectedInput::DirectDial(dial)) => self.dial_digit(key.as_char(), dial),
            Some(ExpectedInput::Outdated) => self.type_digit(key, limits::ANSWER_DIGITS, Use::Code(NO_CODE)),
        }
    }

    /// Applies the buffered type-ahead to a new prompt, and returns the answer if it completes one.
    pub fn drain_type_ahead(&mut self, expects: &ExpectedInput) -> Option<CollectedInput> {
        if *expects == ExpectedInput::Nothing {
            let skips = !self.early.is_empty();
            return skips.then(|| self.done(MenuAnswer::Silence));
        }
        if *expects == ExpectedInput::LookUp {
            return None;
        }
        if let ExpectedInput::Only(_) | ExpectedInput::AnyOf(_) = expects {
            self.early.clear();
        }
        while let Some(key) = self.early.pop_front() {
            let answer = self.push_digit(key, Some(expects));
            if answer.is_some() {
                return answer;
            }
        }
        None
    }

    /// Handles the input timeout. Returns `None` if the current prompt has already been answered.
    pub fn on_timeout(&mut self, expects: &ExpectedInput) -> Option<CollectedInput> {
        let (most, used) = match expects {
            ExpectedInput::DirectDial(dial) => {
                return (!self.is_done).then(|| self.complete_dialling(dial));
            }
            ExpectedInput::Digits(most) => (*most, Use::Value),
            ExpectedInput::Code(code) => (code.len(), Use::Code(code)),
            ExpectedInput::Secret(asked) => (asked.check.most, Use::Secret),
            ExpectedInput::Pin(_) => (limits::ANSWER_DIGITS, Use::Secret),
            // Any digits were entered for another prompt, and may be secret.
            ExpectedInput::Nothing
            | ExpectedInput::Key
            | ExpectedInput::Only(_)
            | ExpectedInput::AnyOf(_)
            | ExpectedInput::Outdated
            | ExpectedInput::LookUp => (limits::ANSWER_DIGITS, Use::Code(NO_CODE)),
        };
        (!self.is_done).then(|| self.complete(most, used))
    }

    /// The direct-dial digits so far. After a failover, the caller may have continued or started again.
    pub fn dialled(&self, dial: &DirectDial) -> String {
        let continued = format!("{}{}", self.kept, self.digits);
        let has_continued = self.digits.is_empty() || dial.is_extension(&continued) && !dial.is_extension(&self.digits);
        if has_continued { continued } else { self.digits.clone() }
    }

    fn dial_digit(&mut self, key: char, dial: &DirectDial) -> Option<CollectedInput> {
        if key.is_ascii_digit() {
            self.digits.push(key);
            let may_continue = !self.kept.is_empty() && dial.is_prefix(&format!("{}{}", self.kept, self.digits));
            if may_continue || !dial.is_complete(&self.digits) {
                return None;
            }
            self.is_full = dial.is_extension(&self.digits);
        } else if self.digits.is_empty() && (self.kept.is_empty() || key != COMPLETE) {
            self.digits.push(key);
        } else if key != COMPLETE {
            return None;
        }
        Some(self.complete_dialling(dial))
    }

    fn complete_dialling(&mut self, dial: &DirectDial) -> CollectedInput {
        let digits = self.dialled(dial);
        self.digits.clear();
        self.kept.clear();
        let (answer, type_ahead) = dial.interpret(&digits);
        for key in type_ahead.chars().rev().filter_map(DtmfDigit::parse) {
            self.early.push_front(key);
        }
        self.early.truncate(limits::EARLY_KEYS);
        self.done(answer)
    }

    fn keep(&mut self, key: DtmfDigit) {
        if self.early.len() < limits::EARLY_KEYS {
            self.early.push_back(key);
        }
    }

    fn type_digit(&mut self, key: DtmfDigit, most: usize, used: Use<'_>) -> Option<CollectedInput> {
        let key = key.as_char();
        if key == COMPLETE {
            return Some(self.complete(most, used));
        }
        if key.is_ascii_digit() {
            self.digits.push(key);
        }
        if self.kept.len() + self.digits.len() > most {
            // Too many digits for one answer, so the caller has started over.
            self.kept.clear();
        }
        // While the new digits match the restored ones, only another digit or a timeout shows whether the caller has
        // started over.
        let (kept, digits) = (&self.kept, &self.digits);
        let is_same = kept.starts_with(digits.as_str()) || digits.starts_with(kept.as_str());
        let is_open = !kept.is_empty() && is_same;
        self.is_full = !is_open && self.digits(most).len() >= most;
        self.is_full.then(|| self.complete(most, used))
    }

    /// Turns the digits so far into the answer.
    fn complete(&mut self, most: usize, used: Use<'_>) -> CollectedInput {
        let digits = self.digits(most);
        self.digits.clear();
        self.kept.clear();
        let answer = match used {
            _ if digits.is_empty() => MenuAnswer::Silence,
            Use::Secret => {
                (self.is_done, self.hides_more) = (true, true);
                return CollectedInput::Secret(digits.into());
            }
            Use::Code(code) => MenuAnswer::Code { is_right: digits == code },
            Use::Value => MenuAnswer::Digits(digits),
        };
        self.done(answer)
    }

    fn done(&mut self, answer: MenuAnswer) -> CollectedInput {
        self.is_done = true;
        answer.into()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::ivr::flow::secure_dtmf::SecureDtmfPrompt;
    use crate::site::SecureDtmfCheck;

    /// Sends these digits, and returns the answers that they complete.
    fn press(answering: &mut DigitCollector, keys: &str, expects: &ExpectedInput) -> Vec<CollectedInput> {
        let keys = keys.chars().filter_map(DtmfDigit::parse);
        let answers = keys.filter_map(|key| answering.push_digit(key, Some(expects)));
        answers.collect()
    }

    fn digits(text: &str) -> CollectedInput {
        MenuAnswer::Digits(text.to_owned()).into()
    }

    fn silence() -> Option<CollectedInput> {
        Some(MenuAnswer::Silence.into())
    }

    #[test]
    fn digits_are_complete_when_full_by_hash_or_a_pause() {
        let expects = ExpectedInput::Digits(4);
        let mut answering = DigitCollector::default();
        assert_eq!(press(&mut answering, "12*34#", &expects), [digits("1234")]);
        answering.next_prompt();
        assert_eq!(answering.drain_type_ahead(&expects), None, "the trailing # is discarded");
        assert_eq!(press(&mut answering, "56#", &expects), [digits("56")]);
        answering.next_prompt();
        assert!(press(&mut answering, "7", &expects).is_empty() && answering.has_partial_input());
        assert_eq!(answering.on_timeout(&expects), Some(digits("7")));
        assert_eq!(answering.on_timeout(&expects), None, "one answer per prompt");
        answering.next_prompt();
        assert_eq!(answering.on_timeout(&expects), silence());
    }

    #[test]
    fn callers_go_on_after_a_takeover_or_begin_again() {
        let expects = ExpectedInput::Digits(4);
        for (kept, keys, wanted) in [
            ("12", "34", "1234"),
            ("12", "1234", "1234"),
            ("123", "1", "1231"),
            ("12", "", "12"),
            ("12", "3#", "123"),
            // The remaining digits repeat the start of the number.
            ("1", "123", "1123"),
            ("12", "12", "1212"),
            // The caller enters a different number.
            ("123", "1245", "1245"),
            ("1231", "4", "4"),
        ] {
            let mut answering = DigitCollector::default();
            answering.resume(kept);
            let answers = press(&mut answering, keys, &expects);
            let paused = answering.on_timeout(&expects);
            let answers: Vec<_> = answers.into_iter().chain(paused).collect();
            assert_eq!(answers, [digits(wanted)], "{kept} {keys}");
        }
    }

    #[test]
    fn of_a_code_it_is_told_only_whether_it_was_right() {
        let expects = ExpectedInput::Code("4711".to_owned());
        for (keys, is_right) in [("4711", true), ("4712", false), ("47#", false)] {
            let answers = press(&mut DigitCollector::default(), keys, &expects);
            assert_eq!(answers, [CollectedInput::from(MenuAnswer::Code { is_right })], "{keys}");
        }
    }

    #[test]
    fn secret_digits_are_given_whole_to_be_checked() {
        let expects = ExpectedInput::Secret(SecureDtmfPrompt {
            check: SecureDtmfCheck { least: 4, most: 6, ..SecureDtmfCheck::default() },
            values: BTreeMap::new(),
            wants_values: false,
        });
        let secret = |digits: &str| CollectedInput::Secret(digits.to_owned().into());
        for (keys, wanted) in [("4711#", "4711"), ("471100", "471100")] {
            let given = press(&mut DigitCollector::default(), keys, &expects);
            assert_eq!(given, [secret(wanted)], "{keys}");
        }
        let mut answering = DigitCollector::default();
        assert!(press(&mut answering, "47", &expects).is_empty());
        assert_eq!(answering.on_timeout(&expects), Some(secret("47")));
        // The remaining digits arrive during verification.
        assert!(press(&mut answering, "11", &expects).is_empty());
        answering.next_prompt();
        assert_eq!(answering.drain_type_ahead(&ExpectedInput::Digits(2)), None);
        assert_eq!(answering.on_timeout(&expects), silence());
    }

    #[test]
    fn digits_for_a_question_that_is_gone_are_not_told() {
        let mut answering = DigitCollector::default();
        assert!(press(&mut answering, "47", &ExpectedInput::Code("4711".to_owned())).is_empty());
        for expects in [ExpectedInput::Outdated, ExpectedInput::Nothing] {
            answering.next_prompt();
            assert!(press(&mut answering, "47", &ExpectedInput::Outdated).is_empty());
            let told = answering.on_timeout(&expects);
            assert_eq!(told, Some(MenuAnswer::Code { is_right: false }.into()));
        }
    }

    #[test]
    fn hash_is_an_answer_once_a_prompt_was_heard() {
        let hash = DtmfDigit::parse('#').map(MenuAnswer::Key).expect("valid digit");
        let hash = CollectedInput::from(hash);
        let mut answering = DigitCollector::default();
        assert_eq!(press(&mut answering, "12", &ExpectedInput::Digits(2)), [digits("12")]);
        answering.next_prompt();
        answering.prompt_finished();
        assert_eq!(press(&mut answering, "#", &ExpectedInput::Key), [hash]);
    }

    #[test]
    fn a_caller_who_speaks_ends_with_one_key_alone() {
        let hash = DtmfDigit::parse('#').expect("valid digit");
        let speaks = ExpectedInput::Only(Some(hash));
        let mut answering = DigitCollector::default();
        assert_eq!(press(&mut answering, "1#", &ExpectedInput::Key).len(), 1);
        answering.next_prompt();
        let early = answering.drain_type_ahead(&speaks);
        assert_eq!(early, None, "# came before the tone");
        assert!(press(&mut answering, "123*", &speaks).is_empty());
        let ends = press(&mut answering, "#1", &speaks);
        assert_eq!(ends, [CollectedInput::from(MenuAnswer::Key(hash))]);
        answering.next_prompt();
        let told = ExpectedInput::Only(None);
        assert_eq!(answering.drain_type_ahead(&told), None);
        assert!(press(&mut answering, "1#", &told).is_empty());
        assert_eq!(answering.on_timeout(&told), silence());
    }

    #[test]
    fn early_keys_answer_the_questions_that_follow() {
        let mut answering = DigitCollector::default();
        let one = CollectedInput::from(MenuAnswer::Key(DtmfDigit::parse('1').expect("valid digit")));
        assert_eq!(press(&mut answering, "1234", &ExpectedInput::Key), [one]);
        answering.next_prompt();
        let skipped = answering.drain_type_ahead(&ExpectedInput::Nothing);
        assert_eq!(skipped, silence(), "type-ahead skips an announcement");
        answering.next_prompt();
        let next = answering.drain_type_ahead(&ExpectedInput::Digits(3));
        assert_eq!(next, Some(digits("234")));
        answering.next_prompt();
        assert_eq!(answering.drain_type_ahead(&ExpectedInput::Key), None, "the buffer is empty");
    }

    #[test]
    fn keys_wait_while_something_is_looked_up() {
        let mut answering = DigitCollector::default();
        assert!(press(&mut answering, "12", &ExpectedInput::LookUp).is_empty());
        assert_eq!(answering.drain_type_ahead(&ExpectedInput::LookUp), None);
        answering.next_prompt();
        let next = answering.drain_type_ahead(&ExpectedInput::Digits(2));
        assert_eq!(next, Some(digits("12")));
    }
}
