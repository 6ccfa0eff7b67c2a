//! Suggests corrections for stored numbers that are invalid in their numbering plan.

use std::ops::RangeInclusive;

use strowger_model::number::E164;
use strowger_model::site::Numbering;

use super::{EXTENSION_DIGITS_MAX, digits_of, is_plausible, is_possible, plan, validate};

/// Suggests corrections for a number whose length or country code is invalid; empty for a valid number.
///
/// If removing a trunk prefix after the country code fixes the number, that is the only suggestion. Otherwise every
/// plausible candidate is returned, assuming a missing `+`, a missing country or area code, or extra trailing digits
/// (an extension, or the zero from a `.0` suffix).
pub fn corrections(numbering: &Numbering, stored: E164) -> Vec<E164> {
    if is_possible(stored) {
        return Vec::new();
    }
    let digits = digits_of(stored);
    if let Ok(number) = validate(&digits) {
        return vec![number];
    }
    let Numbering { country, area, .. } = numbering;
    let mut candidates = Vec::new();
    if let Some(national) = digits.strip_prefix(country.as_str()) {
        candidates.extend(E164::from_digits(national));
        candidates.extend(E164::from_digits(&format!("{country}{area}{national}")));
        candidates.extend(E164::from_digits(&format!("{country}{digits}")));
    }
    let heads = (1..=EXTENSION_DIGITS_MAX).filter_map(|cut| digits.get(..digits.len().checked_sub(cut)?));
    candidates.extend(heads.filter_map(|head| validate(head).ok()));
    candidates.retain(|number| is_plausible(*number));
    candidates.sort_unstable();
    candidates.dedup();
    candidates
}

/// The inverse of [`corrections`]: ranges that cover every malformed number that could be corrected to `real`.
pub fn malformed_ranges(numbering: &Numbering, real: E164) -> Vec<RangeInclusive<E164>> {
    let Numbering { country, area, .. } = numbering;
    let digits = digits_of(real);
    let Some((plan, national)) = plan::split(&digits) else {
        return Vec::new();
    };
    let local = national.strip_prefix(area.as_str()).unwrap_or(national);
    let exact = [format!("{country}{digits}"), format!("{country}{local}"), national.to_owned()];
    let exact = exact.iter().filter_map(|form| E164::from_digits(form));
    let mut ranges: Vec<_> = exact.map(|number| number..=number).collect();
    for trunk_prefix in ["", plan.trunk_prefix] {
        for appended in 0..=EXTENSION_DIGITS_MAX {
            let padded = |digit: &str| plan.number(&format!("{trunk_prefix}{national}{}", digit.repeat(appended)));
            ranges.extend(padded("0").zip(padded("9")).map(|(first, last)| first..=last));
        }
    }
    ranges
}
