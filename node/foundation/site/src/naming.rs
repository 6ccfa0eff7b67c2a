//! Validation of names and labels in a site file, and shared error constructors.

use std::collections::BTreeMap;
use std::str::FromStr;

use strowger_dialplan::numbering;
use strowger_platform::mail_server;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::toml_reader::{Located, Section, nearest};

use super::{range, typos};
use crate::limits;

pub(super) fn expand_names(text: &Located<String>) -> Result<Vec<String>, OperatorError> {
    typos::check_typo(text)?;
    range::expand(&text.value).map_err(|reason| {
        let what = format!("invalid range \"{}\": {reason}", text.value);
        let next = "use first-last, such as 1001-1020 or b000-b099";
        OperatorError::new(code::SITE_RANGE, what, next).at(text.location.clone())
    })
}

pub(super) fn read_name(section: &mut Section<'_, '_>, key: &'static str) -> Result<Located<String>, OperatorError> {
    let name = section.required(key)?;
    validate_name(&name)?;
    Ok(name)
}

/// Strips spaces, dashes and brackets from a phone number. Names such as `b000` are unchanged.
pub(super) fn normalize_number(text: Located<String>) -> Result<Located<String>, OperatorError> {
    let digits = numbering::strip_separators(&text.value).filter(|digits| !digits.is_empty());
    let number = Located { value: digits.unwrap_or(text.value), location: text.location };
    validate_name(&number)?;
    Ok(number)
}

/// Reads a display label, which is not an identifier and may contain spaces and punctuation.
pub(super) fn read_label(section: &mut Section<'_, '_>, key: &'static str) -> Result<Located<String>, OperatorError> {
    let label = section.required(key)?;
    bounded_line(label.clone(), limits::NAME_CHARS_MAX).map(|_| label)
}

/// Validates a single trimmed line of at most `max` characters.
pub(super) fn bounded_line(text: Located<String>, max: usize) -> Result<String, OperatorError> {
    let is_valid_length = (1..=max).contains(&text.value.chars().count());
    if is_valid_length && text.value.trim() == text.value && !text.value.contains(char::is_control) {
        return Ok(text.value);
    }
    let expected = format!("1 to {max} printable characters");
    let next = "use a single line without leading or trailing spaces";
    Err(invalid_value(&text, &expected, next))
}

pub(super) fn validate_name(name: &Located<String>) -> Result<(), OperatorError> {
    check_name(&name.value).map_err(|reason| {
        let next = "use letters, digits and . - _ + * #";
        value_error(reason, next, &name.location)
    })
}

/// Validates a name. Names appear in SIP URIs, metrics, stored rows and lists, so they are limited to Unicode letters,
/// digits and a few symbols that need no escaping.
pub(super) fn check_name(name: &str) -> Result<(), String> {
    let is_valid_length = name.chars().count() <= limits::NAME_CHARS_MAX && !name.is_empty();
    let has_valid_chars = name.chars().all(|c| c.is_alphanumeric() || ".-_+*#".contains(c));
    if is_valid_length && has_valid_chars {
        return Ok(());
    }
    Err(format!("\"{name}\" is not a valid name of 1 to {} characters", limits::NAME_CHARS_MAX))
}

pub(super) fn parse_email_address(text: Located<String>, example: &str) -> Result<String, OperatorError> {
    if mail_server::is_address(&text.value) {
        return Ok(text.value);
    }
    let next = format!("use a value such as \"{example}\"");
    Err(invalid_value(&text, "a valid e-mail address", &next))
}

pub(super) fn parse_value<T: FromStr>(text: &Located<String>, expected: &str) -> Result<T, OperatorError> {
    text.value.parse().map_err(|_| invalid_value(text, expected, "correct the value"))
}

pub(super) fn value_error(
    what: impl Into<String>,
    next: impl Into<String>,
    location: impl Into<String>,
) -> OperatorError {
    OperatorError::new(code::SITE_VALUE, what, next).at(location)
}

pub(super) fn invalid_value(text: &Located<String>, expected: &str, next: &str) -> OperatorError {
    let what = format!("\"{}\" is not {expected}", text.value);
    value_error(what, next, &text.location)
}

pub(super) fn duplicate(kind: &str, name: &Located<String>) -> OperatorError {
    let what = format!("{kind} {} already exists", name.value);
    OperatorError::new(code::SITE_DUPLICATE, what, "remove one of them").at(name.location.clone())
}

/// Adds a named object to its section, and rejects a duplicate name.
pub(super) fn insert_unique<K: Ord + From<String>, V>(
    objects: &mut BTreeMap<K, V>,
    kind: &str,
    name: &Located<String>,
    spec: V,
) -> Result<(), OperatorError> {
    let previous = objects.insert(K::from(name.value.clone()), spec);
    previous.map_or(Ok(()), |_| Err(duplicate(kind, name)))
}

/// Rejects one more entry once `count` has reached `max`. `items` names the entries in the error.
pub(super) fn check_limit(count: usize, max: usize, items: &str, location: &str) -> Result<(), OperatorError> {
    if count < max {
        return Ok(());
    }
    Err(too_many(items, max, location))
}

pub(super) fn too_many(items: &str, max: usize, location: &str) -> OperatorError {
    value_error(format!("too many {items}"), format!("use at most {max}"), location)
}

pub(super) fn check_reference<'k>(
    kind: &str,
    name: &str,
    location: &str,
    known: impl Iterator<Item = &'k str> + Clone,
) -> Result<(), OperatorError> {
    if known.clone().any(|candidate| candidate == name) {
        return Ok(());
    }
    let suggestion = typos::suggest_number(name);
    let suggestion = known.clone().find(|candidate| Some(*candidate) == suggestion.as_deref());
    let next = match suggestion.or_else(|| nearest(name, known.clone())) {
        Some(suggested) => format!("did you mean `{suggested}`?"),
        None => match range::summarize(known) {
            Some(available) => format!("add a [[{kind}]] with this name, or use one of {available}"),
            None => format!("add a [[{kind}]] with this name"),
        },
    };
    Err(OperatorError::new(code::SITE_REFERENCE, format!("unknown {kind} `{name}`"), next).at(location))
}
