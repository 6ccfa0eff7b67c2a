//! Detects letters typed instead of digits: `1O20`, with the letter O, looks like an extension but cannot be dialled.
//!
//! Names such as `b000` or `12b` are valid, so a letter counts as a typo only if it follows a digit and every character
//! in the name is or resembles a digit. Parts separated by `_` or `.` are checked separately, so `1_O20` is accepted.

use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::toml_reader::Located;

/// Names of at least this length are treated as phone numbers, in which even a leading letter is a typo.
const NUMBER_DIGITS: usize = 7;

/// Maximum number of possible typos reported.
const WARNINGS_MAX: usize = 8;

/// The Unicode zero digit in full-width, Arabic, Persian and Devanagari script. The digits 1 to 9 are the code points
/// that follow it.
const ZEROS: [char; 4] = ['\u{ff10}', '\u{660}', '\u{6f0}', '\u{966}'];

/// The digit that a character resembles.
fn lookalike_digit(c: char) -> Option<char> {
    let from_script = |zero: &char| {
        let value = u32::from(c).checked_sub(u32::from(*zero))?;
        char::from_digit(value, 10)
    };
    match c {
        '0'..='9' => Some(c),
        // Latin, Greek and Cyrillic homoglyphs.
        'O' | 'o' | '\u{39f}' | '\u{3bf}' | '\u{41e}' | '\u{43e}' => Some('0'),
        'I' | 'l' | '\u{399}' | '\u{406}' => Some('1'),
        _ => ZEROS.iter().find_map(from_script),
    }
}

/// The intended number, if `text` has letters in place of digits.
pub(super) fn suggest_number(text: &str) -> Option<String> {
    let is_symbol = |c: char| "+*#.-_".contains(c);
    let corrected = text.chars().map(|c| lookalike_digit(c).or_else(|| is_symbol(c).then_some(c)));
    let corrected: String = corrected.collect::<Option<_>>()?;
    let is_dialable = |c: char| c.is_ascii_digit() || is_symbol(c);
    let has_typo = |part: &str| {
        let tail = part.trim_start_matches(|c: char| !c.is_ascii_digit());
        let is_number = part.chars().count() >= NUMBER_DIGITS && !tail.is_empty();
        let is_non_ascii_digit = |c: char| !c.is_ascii() && c.is_numeric();
        part.contains(is_non_ascii_digit)
            || !tail.chars().all(is_dialable)
            || is_number && !part.chars().all(is_dialable)
    };
    text.split(['-', '_', '.']).any(has_typo).then_some(corrected)
}

/// Rejects a number that has letters in place of digits.
pub(super) fn check_typo(text: &Located<String>) -> Result<(), OperatorError> {
    let Some(suggestion) = suggest_number(&text.value) else {
        return Ok(());
    };
    let code = if text.location.contains(".csv:") { code::SITE_CSV } else { code::SITE_VALUE };
    let what = format!("\"{}\" has a letter in place of a digit", text.value);
    let next = format!("use {suggestion}; if the letter is intended, prefix it with _");
    Err(OperatorError::new(code, what, next).at(text.location.clone()))
}

/// Warns about names such as `10S0`, where a letter between digits may be a typo. This is not an error because the
/// letter may be intended, as for a room on floor S. Only the first few are reported.
pub(super) fn typo_warnings<'n>(names: impl Iterator<Item = &'n str>) -> Vec<String> {
    let to_digit = |c: char| match c {
        'S' => Some('5'),
        'B' => Some('8'),
        'Z' => Some('2'),
        _ => c.is_ascii_digit().then_some(c),
    };
    let is_digit = |c: char| c.is_ascii_digit();
    let candidates = names.filter(|name| name.starts_with(is_digit) && name.ends_with(is_digit));
    let warnings = candidates.filter_map(|name| {
        let suggestion: String = name.chars().map(to_digit).collect::<Option<_>>()?;
        let warning = format!("{name} has a letter between its digits: did you mean {suggestion}?");
        (suggestion != name).then_some(warning)
    });
    warnings.take(WARNINGS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lookalike_letters_are_detected() {
        for (text, expected) in [
            ("1O20", "1020"),
            ("102O", "1020"),
            ("1o2o", "1020"),
            ("l0l1", "1011"),
            ("10I5", "1015"),
            ("1001-1O20", "1001-1020"),
            ("1OO1-1O20", "1001-1020"),
            ("+493O123450", "+4930123450"),
            ("O30123450", "030123450"),
            ("\u{ff11}\u{ff10}\u{ff12}\u{ff10}", "1020"),
            ("1\u{41e}20", "1020"),
        ] {
            assert_eq!(suggest_number(text).as_deref(), Some(expected), "{text}");
        }
        for name in [
            "1020",
            "b000-b099",
            "s001-s050",
            "o12",
            "I5",
            "12b",
            "a1",
            "4all",
            "1_O20",
            "*11",
            "hello",
            "lol",
            "reception",
            "Ol",
            "東京1",
            "+4930123450",
        ] {
            assert_eq!(suggest_number(name), None, "{name}");
        }
    }

    #[test]
    fn ambiguous_letters_cause_a_warning() {
        let names = ["1020", "10S0", "1B20", "2B", "a1B2", "b1"];
        let warnings = typo_warnings(names.into_iter());
        let expected = [
            "10S0 has a letter between its digits: did you mean 1050?",
            "1B20 has a letter between its digits: did you mean 1820?",
        ];
        assert_eq!(warnings, expected);
    }
}
