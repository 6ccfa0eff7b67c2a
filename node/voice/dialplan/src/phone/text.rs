//! Separates a written phone number from labels, extensions and spreadsheet artefacts.

use super::{EXTENSION_DIGITS_MAX, Invalid};
use crate::numbering::to_half_width;

const EXTENSION_MARKERS: &[&str] = &[
    "#",
    "x",
    "ex",
    "ext",
    "extn",
    "extension",
    "extensión",
    "dw",
    "durchwahl",
    "app",
    "poste",
    "int",
    "interno",
    "anexo",
    "ramal",
    "доб",
    "转",
    "轉",
    "分机",
    "分機",
    "转分机",
    "内线",
    "内線",
];

/// Maximum digits in a bracketed remark. A remark with more may be a second number, which must not be silently dropped.
const REMARK_DIGITS_MAX: usize = 4;

/// Removes invisible characters, and maps digits, dashes and spaces to ASCII.
pub(super) fn normalise(text: &str) -> String {
    let ascii = |c: char| match c {
        '\u{ad}'
        | '\u{61c}'
        | '\u{200b}'..='\u{200f}'
        | '\u{202a}'..='\u{202e}'
        | '\u{2060}'..='\u{2069}'
        | '\u{feff}' => None,
        '\u{660}'..='\u{669}' | '\u{6f0}'..='\u{6f9}' => char::from_digit(u32::from(c) & 0xf, 10),
        '\u{2010}'..='\u{2015}' | '\u{2212}' | '\u{30fc}' => Some('-'),
        '\t' | '\u{a0}' | '\u{2000}'..='\u{200a}' | '\u{202f}' | '\u{3000}' => Some(' '),
        _ => Some(to_half_width(c)),
    };
    text.chars().filter_map(ascii).collect()
}

/// The number in a normalised text, with its separators.
pub(super) fn extract_number(text: &str) -> Result<&str, Invalid> {
    let text = text.trim().trim_start_matches('=').trim_matches(['"', '\'', ' ']);
    if text.contains(['e', 'E']) && text.replace(',', ".").parse::<f64>().is_ok() {
        return Err(Invalid::Scientific);
    }
    let text = strip_zero_fraction(strip_label(text)?);
    let end = text.find(|c: char| !c.is_ascii_digit() && !"+-./()[] ".contains(c));
    let (number, suffix) = text.split_at(end.unwrap_or(text.len()));
    if !suffix.is_empty() && !is_extension(suffix) && !is_remark(number, suffix) {
        return Err(Invalid::Syntax);
    }
    Ok(number.trim_end_matches(|c: char| !c.is_ascii_digit()))
}

/// Strips a label such as `Tel:`. Fails if a Latin letter directly precedes the digits, since such text is an ID or a
/// typo, not a labelled number.
fn strip_label(text: &str) -> Result<&str, Invalid> {
    let text = match text.split_once(':') {
        Some((label, rest)) if count_digits(label) <= 1 => rest,
        _ => text,
    };
    let start = text.find(|c: char| c.is_ascii_digit() || "+*#".contains(c));
    let (label, number) = text.split_at(start.ok_or(Invalid::Syntax)?);
    let is_attached = label.ends_with(|last: char| last.is_ascii_alphabetic() || "-_".contains(last));
    if is_attached && !number.starts_with('+') && !label.eq_ignore_ascii_case("tel") {
        return Err(Invalid::Syntax);
    }
    // The opening bracket of `(0)30` belongs to the number.
    Ok(text.split_at(label.trim_end_matches('(').len()).1)
}

/// Strips the `.0` that spreadsheets append to a number stored as a float. Text such as `030.12345.0`, where the dots
/// are separators, is left unchanged.
fn strip_zero_fraction(text: &str) -> &str {
    match text.split_once(['.', ',']) {
        Some((whole, "0" | "00")) if whole.parse::<u64>().is_ok() => whole,
        _ => text,
    }
}

fn is_extension(suffix: &str) -> bool {
    let words = suffix.split(|c: char| !c.is_alphabetic() && c != '#');
    let mut words = words.filter(|word| !word.is_empty());
    (1..=EXTENSION_DIGITS_MAX).contains(&count_digits(suffix))
        && words.any(|word| EXTENSION_MARKERS.contains(&word.to_lowercase().as_str()))
}

fn is_remark(number: &str, suffix: &str) -> bool {
    if number.ends_with(['(', '[']) {
        return count_digits(suffix) <= REMARK_DIGITS_MAX;
    }
    let is_separated =
        number.ends_with(' ') || suffix.starts_with(|first: char| !first.is_ascii() || ",;".contains(first));
    let masks_digits = suffix.chars().all(|c| "xX*?… ".contains(c));
    is_separated && !masks_digits && count_digits(suffix) == 0
}

fn count_digits(text: &str) -> usize {
    text.chars().filter(|c| c.is_numeric()).count()
}
