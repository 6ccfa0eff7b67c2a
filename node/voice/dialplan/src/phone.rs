//! Parses and validates free-form phone numbers, for imports and edits.
//!
//! Live calls use [`numbering::e164`], which does not validate. The parser builds on the same function, so that a
//! stored number matches the caller ID of calls from it. Only the length is validated, not the number range, because
//! new ranges are allocated faster than the metadata is updated.

mod metadata;
mod plan;
mod repair;
#[cfg(test)]
mod tests;
mod text;

use strowger_model::countries::{self, LocalNumberLength};
use strowger_model::number::{DIGITS_MIN, E164};
use strowger_model::site::Numbering;

pub use self::plan::{Plan, plans};
pub use self::repair::{corrections, malformed_ranges};
use crate::numbering;

/// Ample for a number with a label and an extension; longer text is rejected without parsing.
const TEXT_BYTES_MAX: usize = 256;
/// Maximum length of an extension. A longer suffix is taken to be a second phone number.
const EXTENSION_DIGITS_MAX: usize = 6;
/// Nearly all national numbers are at most this long, even where the plan allows more.
const NATIONAL_DIGITS_MAX: usize = 11;
/// Minimum length at which digits may be read as an international number with a missing `+`. Anything shorter is more
/// likely a truncated national number.
const LOST_PLUS_DIGITS_MIN: usize = 11;

enum Invalid {
    Syntax,
    Scientific,
    NoCountry,
    NoArea,
    UnknownCountry,
    Length { code: u16 },
    Ambiguous { international: E164 },
}

/// Parses one phone number. Labels and extensions are dropped.
pub fn parse(numbering: &Numbering, text: &str) -> Result<E164, String> {
    parse_text(numbering, text).map_err(|invalid| {
        let text: String = text.chars().take(40).collect();
        let text = text.replace(char::is_control, " ");
        format!("invalid phone number \"{text}\": {}", invalid.explain(numbering))
    })
}

/// True if the country code exists and has numbers of this length.
pub fn is_possible(number: E164) -> bool {
    plan::split(&digits_of(number)).is_some_and(|(plan, national)| plan.is_possible(national))
}

fn parse_text(numbering: &Numbering, input: &str) -> Result<E164, Invalid> {
    if input.len() > TEXT_BYTES_MAX {
        return Err(Invalid::Syntax);
    }
    let normalised = text::normalise(input);
    let written = text::extract_number(&normalised)?;
    let whole = resolve(numbering, written);
    // A hyphenated suffix such as `-801` is part of the number in Germany but an extension in China, so try the whole
    // text first.
    if whole.as_ref().is_ok_and(|number| is_plausible(*number)) {
        return whole;
    }
    parse_without_extension(numbering, written, whole.is_ok()).map_or(whole, Ok)
}

/// Parses the text as a complete number followed by a hyphenated extension, and returns the number.
fn parse_without_extension(numbering: &Numbering, written: &str, whole_is_possible: bool) -> Option<E164> {
    let (head, extension) = written.rsplit_once('-')?;
    let number = resolve(numbering, head).ok()?;
    let digits = digits_of(number);
    let (plan, national) = plan::split(&digits)?;
    let last_group = head.bytes().rev().take_while(u8::is_ascii_digit).count();
    // The text before the last hyphen may be a truncated number that merely looks complete, as in `1-202-555-010`.
    let is_complete =
        last_group >= DIGITS_MIN || (!whole_is_possible && numbering::strip_separators(head)?.ends_with(national));
    let has_valid_lengths = national.len() >= plan.typical_length && extension.trim().len() <= EXTENSION_DIGITS_MAX;
    (is_complete && has_valid_lengths).then_some(number)
}

/// Converts digits with optional separators to a validated E.164 number, using the site's dialling rules.
fn resolve(numbering: &Numbering, written: &str) -> Result<E164, Invalid> {
    let digits = numbering::strip_separators(written).filter(|digits| !digits.is_empty());
    let digits = digits.ok_or(Invalid::Syntax)?;
    let prefixes = ["+", numbering.international_prefix.as_str(), "00"];
    let mut prefixes = prefixes.into_iter().filter(|prefix| !prefix.is_empty());
    if let Some(international) = prefixes.find_map(|prefix| digits.strip_prefix(prefix)) {
        return validate(international);
    }
    let country = numbering.country.as_str();
    let code: u16 = country.parse().map_err(|_| Invalid::NoCountry)?;
    if lacks_area(numbering, &digits) {
        return Err(Invalid::NoArea);
    }
    let domestic = numbering::e164(numbering, &digits).ok_or(Invalid::Length { code });
    let domestic = domestic.and_then(|number| validate(&digits_of(number)));
    let national =
        |digits: &str| E164::from_digits(&format!("{country}{digits}")).filter(|number| is_plausible(*number));
    if digits.starts_with(country) {
        // National numbers may start like the country code, as Indian mobiles do.
        return domestic.or_else(|invalid| national(&digits).ok_or(invalid));
    }
    if domestic.is_ok() && digits.len() <= NATIONAL_DIGITS_MAX {
        return domestic;
    }
    let Some(international) = restore_plus(written, &digits) else {
        return domestic;
    };
    let may_be_typo = written == digits && digits.get(..digits.len() - 1).and_then(national).is_some();
    if domestic.is_ok() || may_be_typo {
        return Err(Invalid::Ambiguous { international });
    }
    Ok(international)
}

fn lacks_area(numbering: &Numbering, digits: &str) -> bool {
    let local_length = countries::by_code(&numbering.country).map(|country| country.local_length);
    numbering.area.is_empty()
        && matches!(local_length, Some(LocalNumberLength::Local { max, .. }) if digits.len() <= max)
        && !numbering::is_fully_qualified(numbering, digits)
}

/// Interprets the digits as an international number with a missing `+`, provided that they have no separators or their
/// first group is a country code.
fn restore_plus(written: &str, digits: &str) -> Option<E164> {
    let (plan, national) = plan::split(digits)?;
    let first_group = written.bytes().take_while(u8::is_ascii_digit).count();
    let is_international = digits.len() >= LOST_PLUS_DIGITS_MIN
        && [digits.len(), digits.len() - national.len()].contains(&first_group)
        && plan.is_plausible(national);
    E164::from_digits(digits).filter(|_| is_international)
}

/// Checks international digits, dropping a trunk prefix after the country code.
fn validate(digits: &str) -> Result<E164, Invalid> {
    let (plan, national) = plan::split(digits).ok_or(Invalid::UnknownCountry)?;
    let number = if plan.is_possible(national) {
        E164::from_digits(digits)
    } else {
        let rest = plan.strip_trunk_prefix(national).filter(|rest| plan.is_possible(rest));
        rest.and_then(|rest| plan.number(rest))
    };
    number.ok_or(Invalid::Length { code: plan.code })
}

fn is_plausible(number: E164) -> bool {
    plan::split(&digits_of(number)).is_some_and(|(plan, national)| plan.is_plausible(national))
}

fn digits_of(number: E164) -> String {
    u64::from_be_bytes(number.to_be_bytes()).to_string()
}

impl Invalid {
    fn explain(&self, numbering: &Numbering) -> String {
        let example = numbering::example(numbering);
        match self {
            Self::Syntax => "write exactly one number, in digits".to_owned(),
            Self::Scientific => {
                "scientific notation loses digits; format the column as text and enter the number again".to_owned()
            }
            Self::NoCountry => format!("include the country code, such as {example}, or set `country` in [tenant]"),
            Self::NoArea => "include the area code, or set `area` in [tenant]".to_owned(),
            Self::UnknownCountry => "unknown country code; check the first digits".to_owned(),
            Self::Length { code } => {
                format!("impossible length for country code +{code}; check for missing or extra digits")
            }
            Self::Ambiguous { international } => {
                format!("it may be domestic or {international}; write it with + and the country code")
            }
        }
    }
}
