//! Cell-level parsing: formula guards, booleans, placeholders and lists of phone numbers.

use crate::table::date::{self, DateOrder};
use crate::table::fold;

/// The fewest digits that make text look like a phone number.
const PHONE_DIGITS_MIN: usize = 7;

/// True for text that a spreadsheet would evaluate, or show without its leading zeros or last digits. Exports prefix
/// it with an apostrophe.
pub fn needs_guard(text: &str) -> bool {
    // Ignore existing apostrophes, so that text which already looks guarded gets another one and survives export and
    // re-import.
    let text = text.trim_start_matches('\'');
    let is_number = text.bytes().all(|byte| byte.is_ascii_digit());
    text.starts_with(['=', '+', '-', '@']) || (is_number && text.len() > 1 && (text.starts_with('0') || text.len() > 8))
}

/// True for text that a spreadsheet would run as a formula, other than phone numbers and negative amounts.
pub fn is_formula(text: &str) -> bool {
    let text = text.trim_start();
    let is_numeric = |rest: &str| rest.chars().all(|char| char.is_ascii_digit() || " .,".contains(char));
    match text.strip_prefix(['+', '-']) {
        Some(rest) => !rest.split(" +").all(is_numeric),
        None => text.starts_with(['=', '@']),
    }
}

/// Removes a formula guard: our leading apostrophe (see [`needs_guard`]), or the `="007"` form that other exporters
/// use.
pub(crate) fn unguard(text: &str) -> &str {
    let formula = text.strip_prefix("=\"").and_then(|rest| rest.strip_suffix('"'));
    let guarded = text.strip_prefix('\'').filter(|rest| needs_guard(rest));
    guarded.or(formula.filter(|rest| !rest.contains('"'))).unwrap_or(text)
}

/// Parses yes or no, in several languages.
pub fn parse_bool(text: &str) -> Option<bool> {
    match text.trim().to_lowercase().as_str() {
        "yes" | "y" | "true" | "1" | "x" | "ja" | "wahr" | "oui" | "vrai" | "是" | "有" | "对" | "✓" => Some(true),
        "no" | "n" | "false" | "0" | "nein" | "falsch" | "non" | "faux" | "否" | "无" | "没有" => Some(false),
        _ => None,
    }
}

/// True for filler such as `n/a` that stands for an empty cell.
pub fn is_placeholder(text: &str) -> bool {
    let words = ["", "na", "nan", "none", "null", "unknown", "ka", "keine", "unbekannt", "无"];
    !text.starts_with('#') && words.contains(&fold(text).as_str())
}

/// True for a spreadsheet's error value.
pub(crate) fn is_error(text: &str) -> bool {
    let errors =
        ["#DIV/0!", "#N/A", "#NAME?", "#NULL!", "#NUM!", "#REF!", "#VALUE!", "#SPILL!", "#NV", "#WERT!", "#BEZUG!"];
    errors.contains(&text)
}

/// The number of digits, full-width ones included.
pub fn count_digits(text: &str) -> usize {
    text.chars().filter(|char| char.is_numeric()).count()
}

/// True if the text has a run of digits and separators that could be a phone number, and is not a date.
pub fn contains_phone(text: &str) -> bool {
    let is_date = |word: &&str| {
        let word = word.trim_matches(|char: char| !char.is_numeric());
        let mut orders = [DateOrder::DayFirst, DateOrder::MonthFirst].into_iter();
        word.contains(['.', '/', '-']) && orders.any(|order| date::parse(word, order).is_some())
    };
    let text = text.split(' ').filter(|word| !is_date(word) && !word.contains('@')).collect::<Vec<_>>().join(" ");
    let mut runs = text.split(|char: char| char.is_alphabetic() || ",;:".contains(char));
    runs.any(|run| count_digits(run) >= PHONE_DIGITS_MIN)
}

/// True if the text consists of phone numbers alone.
pub fn is_phone(text: &str) -> bool {
    !text.contains(char::is_alphabetic) && contains_phone(text)
}

/// The phone numbers in a cell, as written. A short piece such as `ext. 12` stays with the number before it.
pub fn split_phones(text: &str) -> Vec<String> {
    if is_placeholder(text) {
        return Vec::new();
    }
    let text = [":::", " or ", " oder "].iter().fold(text.to_owned(), |text, word| text.replace(word, ";"));
    let mut numbers = Vec::new();
    for part in text.split([';', '|', '\n', '，', '、', '；']).filter(|part| !is_placeholder(part)) {
        // These separators also occur inside a single number, so split only where both sides have enough digits to be a
        // phone number.
        let mut pieces = vec![part.to_owned()];
        for separator in [",", "/", " +"] {
            pieces = pieces.iter().flat_map(|piece| split_between_numbers(piece, separator)).collect();
        }
        for piece in &pieces {
            let words = piece.split_whitespace();
            if words.clone().all(|word| count_digits(word) >= 10) {
                numbers.extend(words.map(str::to_owned));
            } else {
                numbers.push(piece.trim_matches([' ', ',']).to_owned());
            }
        }
    }
    numbers
}

fn split_between_numbers(text: &str, separator: &str) -> Vec<String> {
    let mut pieces: Vec<String> = Vec::new();
    let mut last_digits = 0;
    for piece in text.split(separator) {
        match pieces.last_mut() {
            Some(last) if last_digits.min(count_digits(piece)) < PHONE_DIGITS_MIN => last.extend([separator, piece]),
            last => {
                let plus = if last.is_some() && separator == " +" { "+" } else { "" };
                pieces.push(format!("{plus}{piece}"));
                last_digits = 0;
            }
        }
        last_digits += count_digits(piece);
    }
    pieces
}

/// Truncates a value for an error message.
pub fn excerpt(text: &str) -> String {
    text.chars().take(40).collect()
}
