//! Collects a caller's DTMF digits into answers for a menu or flow.
//!
//! Each prompt gets one answer. Digits that arrive before their prompt are buffered as type-ahead. Secure digits exist
//! only in the memory of the call's owner. Other digits are committed as they arrive, so after a failover the new owner
//! replays the prompt and the caller can continue with the next digit.

use std::collections::VecDeque;

use super::direct_dial::DirectDial;
use super::secure_dtmf::SecretDigits;
use super::{ExpectedInput, IvrInput};
use crate::ivr::announcement::DtmfDigit;
use crate::limits;

/// Ends multi-digit input before the inter-digit timeout, and ends a recording.
pub(crate) const TERMINATOR: char = '#';

/// A code that no input matches.
const NO_CODE: &str = "";

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CollectedInput {
    /// An answer, which is committed.
    Answer(IvrInput),
    /// The digits are verified, and only the result is committed.
    SecureDtmf(SecretDigits),
}

impl From<IvrInput> for CollectedInput {
    fn from(answer: IvrInput) -> Self {
        Self::Answer(answer)
    }
}

/// How multi-digit input is used.
#[derive(Clone, Copy)]
enum InputMode<'c> {
    /// Stored in a variable.
    Value,
    /// Compared with this code.
    Code(&'c str),
    /// Verified elsewhere.
    SecureDtmf,
}

/// A caller's DTMF digits that do not form an answer yet.
#[derive(Debug, Default)]
pub struct DigitCollector {
    /// The current prompt has been answered.
    is_done: bool,
    /// The digits of the answer so far.
    digits: String,
    /// Digits of the same answer that were entered before a failover.
    restored: String,
    /// The last digit filled the input. Many callers still press # after it, which is then discarded.
    is_full: bool,
    /// Digits that arrived before their prompt.
    type_ahead: VecDeque<DtmfDigit>,
    /// The answer was secure DTMF. Further digits may be part of it, so they are discarded rather than passed to a
    /// later prompt.
    discards_input: bool,
}

impl DigitCollector {
    pub fn next_prompt(&mut self) {
        (self.is_done, self.discards_input) = (false, false);
        self.digits.clear();
        self.restored.clear();
    }

    /// Restores the digits entered before a failover. The prompt is then replayed.
    pub fn resume(&mut self, restored: &str) {
        restored.clone_into(&mut self.restored);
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
    pub fn digits(&self, max: usize) -> String {
        let has_full_length = self.restored.len() + self.digits.len() == max;
        if !has_full_length && self.digits.starts_with(&self.restored) {
            self.digits.clone()
        } else {
            format!("{}{}", self.restored, self.digits)
        }
    }

    /// Called when the prompt has played to the end. From then on, # counts as input for it.
    pub fn prompt_finished(&mut self) {
        self.is_full = false;
    }

    /// Adds a digit, and returns the answer that it completes. `expected_input` is `None` while the next prompt is
    /// unknown.
    pub fn push_digit(&mut self, digit: DtmfDigit, expected_input: Option<&ExpectedInput>) -> Option<CollectedInput> {
        let is_surplus = std::mem::take(&mut self.is_full) && digit.as_char() == TERMINATOR;
        if is_surplus || self.discards_input {
            return None;
        }
        match expected_input.filter(|_| !self.is_done) {
            None | Some(ExpectedInput::Lookup) => {
                self.buffer(digit);
                None
            }
            // The digit interrupts playback, and is type-ahead for the next prompt.
            Some(ExpectedInput::Nothing) => {
                self.buffer(digit);
                Some(self.finish(IvrInput::NoInput))
            }
            Some(ExpectedInput::Digit) => Some(self.finish(IvrInput::Digit(digit))),
            Some(ExpectedInput::Only(allowed)) => {
                (*allowed == Some(digit)).then(|| self.finish(IvrInput::Digit(digit)))
            }
            Some(ExpectedInput::AnyOf(digits)) => {
                digits.contains(digit.as_char()).then(|| self.finish(IvrInput::Digit(digit)))
            }
            Some(ExpectedInput::Pin(_)) => self.collect_digit(digit, limits::INPUT_DIGITS, InputMode::SecureDtmf),
            Some(ExpectedInput::Digits(max)) => self.collect_digit(digit, *max, InputMode::Value),
            Some(ExpectedInput::Code(code)) => self.collect_digit(digit, code.len(), InputMode::Code(code)),
            Some(ExpectedInput::SecureDtmf(prompt)) => {
                self.collect_digit(digit, prompt.check.max, InputMode::SecureDtmf)
            }
            Some(ExpectedInput::DirectDial(dial)) => self.dial_digit(digit.as_char(), dial),
            Some(ExpectedInput::Outdated) => self.collect_digit(digit, limits::INPUT_DIGITS, InputMode::Code(NO_CODE)),
        }
    }

    /// Applies the buffered type-ahead to a new prompt, and returns the answer if it completes one.
    pub fn drain_type_ahead(&mut self, expected_input: &ExpectedInput) -> Option<CollectedInput> {
        if *expected_input == ExpectedInput::Nothing {
            let skips = !self.type_ahead.is_empty();
            return skips.then(|| self.finish(IvrInput::NoInput));
        }
        if *expected_input == ExpectedInput::Lookup {
            return None;
        }
        if let ExpectedInput::Only(_) | ExpectedInput::AnyOf(_) = expected_input {
            self.type_ahead.clear();
        }
        while let Some(digit) = self.type_ahead.pop_front() {
            let answer = self.push_digit(digit, Some(expected_input));
            if answer.is_some() {
                return answer;
            }
        }
        None
    }

    /// Handles the input timeout. Returns `None` if the current prompt has already been answered.
    pub fn on_timeout(&mut self, expected_input: &ExpectedInput) -> Option<CollectedInput> {
        let (max, mode) = match expected_input {
            ExpectedInput::DirectDial(dial) => {
                return (!self.is_done).then(|| self.complete_dialling(dial));
            }
            ExpectedInput::Digits(max) => (*max, InputMode::Value),
            ExpectedInput::Code(code) => (code.len(), InputMode::Code(code)),
            ExpectedInput::SecureDtmf(prompt) => (prompt.check.max, InputMode::SecureDtmf),
            ExpectedInput::Pin(_) => (limits::INPUT_DIGITS, InputMode::SecureDtmf),
            // Any digits were entered for another prompt, and may be secret.
            ExpectedInput::Nothing
            | ExpectedInput::Digit
            | ExpectedInput::Only(_)
            | ExpectedInput::AnyOf(_)
            | ExpectedInput::Outdated
            | ExpectedInput::Lookup => (limits::INPUT_DIGITS, InputMode::Code(NO_CODE)),
        };
        (!self.is_done).then(|| self.complete(max, mode))
    }

    /// The direct-dial digits so far. After a failover, the caller may have continued or started again.
    pub fn dialled(&self, dial: &DirectDial) -> String {
        let continued = format!("{}{}", self.restored, self.digits);
        let has_continued = self.digits.is_empty() || dial.is_extension(&continued) && !dial.is_extension(&self.digits);
        if has_continued { continued } else { self.digits.clone() }
    }

    fn dial_digit(&mut self, digit: char, dial: &DirectDial) -> Option<CollectedInput> {
        if digit.is_ascii_digit() {
            self.digits.push(digit);
            let may_continue =
                !self.restored.is_empty() && dial.is_prefix(&format!("{}{}", self.restored, self.digits));
            if may_continue || !dial.is_complete(&self.digits) {
                return None;
            }
            self.is_full = dial.is_extension(&self.digits);
        } else if self.digits.is_empty() && (self.restored.is_empty() || digit != TERMINATOR) {
            self.digits.push(digit);
        } else if digit != TERMINATOR {
            return None;
        }
        Some(self.complete_dialling(dial))
    }

    fn complete_dialling(&mut self, dial: &DirectDial) -> CollectedInput {
        let digits = self.dialled(dial);
        self.digits.clear();
        self.restored.clear();
        let (answer, type_ahead) = dial.interpret(&digits);
        for digit in type_ahead.chars().rev().filter_map(DtmfDigit::parse) {
            self.type_ahead.push_front(digit);
        }
        self.type_ahead.truncate(limits::TYPE_AHEAD_DIGITS);
        self.finish(answer)
    }

    fn buffer(&mut self, digit: DtmfDigit) {
        if self.type_ahead.len() < limits::TYPE_AHEAD_DIGITS {
            self.type_ahead.push_back(digit);
        }
    }

    fn collect_digit(&mut self, digit: DtmfDigit, max: usize, mode: InputMode<'_>) -> Option<CollectedInput> {
        let digit = digit.as_char();
        if digit == TERMINATOR {
            return Some(self.complete(max, mode));
        }
        if digit.is_ascii_digit() {
            self.digits.push(digit);
        }
        if self.restored.len() + self.digits.len() > max {
            // Too many digits for one answer, so the caller has started over.
            self.restored.clear();
        }
        // While the new digits match the restored ones, only another digit or a timeout shows whether the caller has
        // started over.
        let (restored, digits) = (&self.restored, &self.digits);
        let overlaps = restored.starts_with(digits.as_str()) || digits.starts_with(restored.as_str());
        let is_ambiguous = !restored.is_empty() && overlaps;
        self.is_full = !is_ambiguous && self.digits(max).len() >= max;
        self.is_full.then(|| self.complete(max, mode))
    }

    /// Turns the digits so far into the answer.
    fn complete(&mut self, max: usize, mode: InputMode<'_>) -> CollectedInput {
        let digits = self.digits(max);
        self.digits.clear();
        self.restored.clear();
        let answer = match mode {
            _ if digits.is_empty() => IvrInput::NoInput,
            InputMode::SecureDtmf => {
                (self.is_done, self.discards_input) = (true, true);
                return CollectedInput::SecureDtmf(digits.into());
            }
            InputMode::Code(code) => IvrInput::Code { is_valid: digits == code },
            InputMode::Value => IvrInput::Digits(digits),
        };
        self.finish(answer)
    }

    fn finish(&mut self, answer: IvrInput) -> CollectedInput {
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
    fn press(collector: &mut DigitCollector, digits: &str, expected_input: &ExpectedInput) -> Vec<CollectedInput> {
        let digits = digits.chars().filter_map(DtmfDigit::parse);
        let answers = digits.filter_map(|digit| collector.push_digit(digit, Some(expected_input)));
        answers.collect()
    }

    fn digits(text: &str) -> CollectedInput {
        IvrInput::Digits(text.to_owned()).into()
    }

    fn no_input() -> Option<CollectedInput> {
        Some(IvrInput::NoInput.into())
    }

    #[test]
    fn input_ends_on_max_length_hash_or_timeout() {
        let expected_input = ExpectedInput::Digits(4);
        let mut collector = DigitCollector::default();
        assert_eq!(press(&mut collector, "12*34#", &expected_input), [digits("1234")]);
        collector.next_prompt();
        assert_eq!(collector.drain_type_ahead(&expected_input), None, "the trailing # is discarded");
        assert_eq!(press(&mut collector, "56#", &expected_input), [digits("56")]);
        collector.next_prompt();
        assert!(press(&mut collector, "7", &expected_input).is_empty() && collector.has_partial_input());
        assert_eq!(collector.on_timeout(&expected_input), Some(digits("7")));
        assert_eq!(collector.on_timeout(&expected_input), None, "one answer per prompt");
        collector.next_prompt();
        assert_eq!(collector.on_timeout(&expected_input), no_input());
    }

    #[test]
    fn input_continues_or_restarts_after_failover() {
        let expected_input = ExpectedInput::Digits(4);
        for (restored, input, expected) in [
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
            let mut collector = DigitCollector::default();
            collector.resume(restored);
            let answers = press(&mut collector, input, &expected_input);
            let on_timeout = collector.on_timeout(&expected_input);
            let answers: Vec<_> = answers.into_iter().chain(on_timeout).collect();
            assert_eq!(answers, [digits(expected)], "{restored} {input}");
        }
    }

    #[test]
    fn access_code_entry_returns_validity_not_digits() {
        let expected_input = ExpectedInput::Code("4711".to_owned());
        for (input, is_valid) in [("4711", true), ("4712", false), ("47#", false)] {
            let answers = press(&mut DigitCollector::default(), input, &expected_input);
            assert_eq!(answers, [CollectedInput::from(IvrInput::Code { is_valid })], "{input}");
        }
    }

    #[test]
    fn secure_digits_are_returned_for_verification() {
        let expected_input = ExpectedInput::SecureDtmf(SecureDtmfPrompt {
            check: SecureDtmfCheck { min: 4, max: 6, ..SecureDtmfCheck::default() },
            values: BTreeMap::new(),
            needs_values: false,
        });
        let secure = |digits: &str| CollectedInput::SecureDtmf(digits.to_owned().into());
        for (input, expected) in [("4711#", "4711"), ("471100", "471100")] {
            let inputs = press(&mut DigitCollector::default(), input, &expected_input);
            assert_eq!(inputs, [secure(expected)], "{input}");
        }
        let mut collector = DigitCollector::default();
        assert!(press(&mut collector, "47", &expected_input).is_empty());
        assert_eq!(collector.on_timeout(&expected_input), Some(secure("47")));
        // The remaining digits arrive during verification.
        assert!(press(&mut collector, "11", &expected_input).is_empty());
        collector.next_prompt();
        assert_eq!(collector.drain_type_ahead(&ExpectedInput::Digits(2)), None);
        assert_eq!(collector.on_timeout(&expected_input), no_input());
    }

    #[test]
    fn digits_for_a_removed_prompt_are_not_revealed() {
        let mut collector = DigitCollector::default();
        assert!(press(&mut collector, "47", &ExpectedInput::Code("4711".to_owned())).is_empty());
        for expected_input in [ExpectedInput::Outdated, ExpectedInput::Nothing] {
            collector.next_prompt();
            assert!(press(&mut collector, "47", &ExpectedInput::Outdated).is_empty());
            let answer = collector.on_timeout(&expected_input);
            assert_eq!(answer, Some(IvrInput::Code { is_valid: false }.into()));
        }
    }

    #[test]
    fn hash_counts_as_input_after_prompt_finishes() {
        let hash = DtmfDigit::parse('#').map(IvrInput::Digit).expect("valid digit");
        let hash = CollectedInput::from(hash);
        let mut collector = DigitCollector::default();
        assert_eq!(press(&mut collector, "12", &ExpectedInput::Digits(2)), [digits("12")]);
        collector.next_prompt();
        collector.prompt_finished();
        assert_eq!(press(&mut collector, "#", &ExpectedInput::Digit), [hash]);
    }

    #[test]
    fn only_hash_ends_a_recording() {
        let hash = DtmfDigit::parse('#').expect("valid digit");
        let recording = ExpectedInput::Only(Some(hash));
        let mut collector = DigitCollector::default();
        assert_eq!(press(&mut collector, "1#", &ExpectedInput::Digit).len(), 1);
        collector.next_prompt();
        let buffered = collector.drain_type_ahead(&recording);
        assert_eq!(buffered, None, "# came before the tone");
        assert!(press(&mut collector, "123*", &recording).is_empty());
        let answers = press(&mut collector, "#1", &recording);
        assert_eq!(answers, [CollectedInput::from(IvrInput::Digit(hash))]);
        collector.next_prompt();
        let saving = ExpectedInput::Only(None);
        assert_eq!(collector.drain_type_ahead(&saving), None);
        assert!(press(&mut collector, "1#", &saving).is_empty());
        assert_eq!(collector.on_timeout(&saving), no_input());
    }

    #[test]
    fn type_ahead_answers_later_prompts() {
        let mut collector = DigitCollector::default();
        let input = CollectedInput::from(IvrInput::Digit(DtmfDigit::parse('1').expect("valid digit")));
        assert_eq!(press(&mut collector, "1234", &ExpectedInput::Digit), [input]);
        collector.next_prompt();
        let skipped = collector.drain_type_ahead(&ExpectedInput::Nothing);
        assert_eq!(skipped, no_input(), "type-ahead skips an announcement");
        collector.next_prompt();
        let next = collector.drain_type_ahead(&ExpectedInput::Digits(3));
        assert_eq!(next, Some(digits("234")));
        collector.next_prompt();
        assert_eq!(collector.drain_type_ahead(&ExpectedInput::Digit), None, "the buffer is empty");
    }

    #[test]
    fn digits_are_buffered_during_a_lookup() {
        let mut collector = DigitCollector::default();
        assert!(press(&mut collector, "12", &ExpectedInput::Lookup).is_empty());
        assert_eq!(collector.drain_type_ahead(&ExpectedInput::Lookup), None);
        collector.next_prompt();
        let next = collector.drain_type_ahead(&ExpectedInput::Digits(2));
        assert_eq!(next, Some(digits("12")));
    }
}
