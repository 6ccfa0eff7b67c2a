//! Detects letters typed instead of digits: `1O20`, with the letter O, looks like an extension but cannot be dialled.
//!
//! Names such as `b000` or `12b` are valid, so a letter counts as a typo only if it follows a digit, resembles one, and
//! all other characters do too. A part after `_` or `.` is checked separately: `1_O20`.

use strowger_platform::fault::{OperatorError, code};
use strowger_platform::toml_reader::Located;

/// From this length, a name counts as a phone number, so a leading letter is a typo too.
const NUMBER_DIGITS: usize = 7;

/// Maximum number of possible typos reported.
const DOUBTS_NAMED: usize = 8;

/// The zero of other scripts, each followed by the digits 1 to 9: full-width, Arabic, Persian and Devanagari.
const ZEROS: [char; 4] = ['\u{ff10}', '\u{660}', '\u{6f0}', '\u{966}'];

/// The digit that a character resembles.
fn digit(sign: char) -> Option<char> {
    let of_script = |zero: &char| {
        let value = u32::from(sign).checked_sub(u32::from(*zero))?;
        char::from_digit(value, 10)
    };
    match sign {
        '0'..='9' => Some(sign),
        // Latin, Greek and Cyrillic homoglyphs.
        'O' | 'o' | '\u{39f}' | '\u{3bf}' | '\u{41e}' | '\u{43e}' => Some('0'),
        'I' | 'l' | '\u{399}' | '\u{406}' => Some('1'),
        _ => ZEROS.iter().find_map(of_script),
    }
}

/// The intended number, if `text` has letters in place of digits.
pub(super) fn suggest_number(text: &str) -> Option<String> {
    let is_sign = |one: char| "+*#.-_".contains(one);
    let read = text.chars().map(|one| digit(one).or_else(|| is_sign(one).then_some(one)));
    let read: String = read.collect::<Option<_>>()?;
    let is_plain = |one: char| one.is_ascii_digit() || is_sign(one);
    let has_slip = |part: &str| {
        let behind = part.trim_start_matches(|one: char| !one.is_ascii_digit());
        let is_number = part.chars().count() >= NUMBER_DIGITS && !behind.is_empty();
        let foreign = |one: char| !one.is_ascii() && one.is_numeric();
        part.contains(foreign) || !behind.chars().all(is_plain) || is_number && !part.chars().all(is_plain)
    };
    text.split(['-', '_', '.']).any(has_slip).then_some(read)
}

/// Rejects a number that has letters in place of digits.
pub(super) fn check_typo(text: &Located<String>) -> Result<(), OperatorError> {
    let Some(meant) = suggest_number(&text.value) else {
        return Ok(());
    };
    let code = if text.place.contains(".csv:") { code::SITE_CSV } else { code::SITE_VALUE };
    let what = format!("\"{}\" has a letter in place of a digit", text.value);
    let next = format!("use {meant}; if the letter is intended, prefix it with _");
    Err(OperatorError::new(code, what, next).at(text.place.clone()))
}

/// Warns about names such as `10S0`, where a letter between digits may be a typo. They may also be intended, as for a
/// room on floor S. Only the first few are reported.
pub(super) fn typo_warnings<'n>(names: impl Iterator<Item = &'n str>) -> Vec<String> {
    let other = |one: char| match one {
        'S' => Some('5'),
        'B' => Some('8'),
        'Z' => Some('2'),
        _ => one.is_ascii_digit().then_some(one),
    };
    let is_digit = |one: char| one.is_ascii_digit();
    let whole = names.filter(|name| name.starts_with(is_digit) && name.ends_with(is_digit));
    let asked = whole.filter_map(|name| {
        let meant: String = name.chars().map(other).collect::<Option<_>>()?;
        let what = format!("{name} has a letter between its digits: did you mean {meant}?");
        (meant != name).then_some(what)
    });
    asked.take(DOUBTS_NAMED).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn letters_in_the_place_of_digits_are_found() {
        for (text, wanted) in [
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
            assert_eq!(suggest_number(text).as_deref(), Some(wanted), "{text}");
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
    fn letters_that_may_be_right_are_asked_for() {
        let names = ["1020", "10S0", "1B20", "2B", "a1B2", "b1"];
        let asked = typo_warnings(names.into_iter());
        let told = [
            "10S0 has a letter between its digits: did you mean 1050?",
            "1B20 has a letter between its digits: did you mean 1820?",
        ];
        assert_eq!(asked, told);
    }
}
