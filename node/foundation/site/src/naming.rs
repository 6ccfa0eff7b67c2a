//! Validation of names and labels in a site file, and shared error constructors.

use std::collections::BTreeMap;
use std::str::FromStr;

use strowger_dialplan::numbering;
use strowger_platform::fault::{OperatorError, code};
use strowger_platform::mail_server;
use strowger_platform::toml_reader::{Located, nearest};

use super::read::Part;
use super::{range, slips};
use crate::limits;

pub(super) fn expand_names(text: &Located<String>) -> Result<Vec<String>, OperatorError> {
    slips::check_typo(text)?;
    range::expand(&text.value).map_err(|why| {
        let what = format!("invalid range \"{}\": {why}", text.value);
        let next = "use first-last, such as 1001-1020 or b000-b099";
        OperatorError::new(code::SITE_RANGE, what, next).at(text.place.clone())
    })
}

pub(super) fn read_name(part: &mut Part<'_, '_>, key: &'static str) -> Result<Located<String>, OperatorError> {
    let name = part.required(key)?;
    validate_name(&name)?;
    Ok(name)
}

/// Strips spaces, dashes and brackets from a phone number. Names such as `b000` are unchanged.
pub(super) fn normalize_number(text: Located<String>) -> Result<Located<String>, OperatorError> {
    let digits = numbering::strip_separators(&text.value).filter(|digits| !digits.is_empty());
    let number = Located { value: digits.unwrap_or(text.value), place: text.place };
    validate_name(&number)?;
    Ok(number)
}

/// Reads a display label, which is not an identifier and may contain spaces and punctuation.
pub(super) fn read_label(part: &mut Part<'_, '_>, key: &'static str) -> Result<Located<String>, OperatorError> {
    let label = part.required(key)?;
    bounded_line(label.clone(), limits::NAME_LETTERS_MAX).map(|_| label)
}

/// Validates a single trimmed line of at most `max` characters.
pub(super) fn bounded_line(text: Located<String>, most: usize) -> Result<String, OperatorError> {
    let fits = (1..=most).contains(&text.value.chars().count());
    if fits && text.value.trim() == text.value && !text.value.contains(char::is_control) {
        return Ok(text.value);
    }
    let wanted = format!("1 to {most} printable characters");
    let next = "use a single line without leading or trailing spaces";
    Err(invalid_value(&text, &wanted, next))
}

pub(super) fn validate_name(name: &Located<String>) -> Result<(), OperatorError> {
    check_name(&name.value).map_err(|why| {
        let next = "use letters, digits and . - _ + * #";
        value_error(why, next, &name.place)
    })
}

/// Names appear in SIP URIs, metrics, rows and lists, so they are limited to letters of any script, digits and a few
/// symbols that need no escaping.
pub(super) fn check_name(name: &str) -> Result<(), String> {
    let fits = name.chars().count() <= limits::NAME_LETTERS_MAX && !name.is_empty();
    let plain = name.chars().all(|one| one.is_alphanumeric() || ".-_+*#".contains(one));
    if fits && plain {
        return Ok(());
    }
    Err(format!("\"{name}\" is not a valid name of 1 to {} characters", limits::NAME_LETTERS_MAX))
}

pub(super) fn email_address(text: Located<String>, example: &str) -> Result<String, OperatorError> {
    if mail_server::is_address(&text.value) {
        return Ok(text.value);
    }
    let next = format!("use a value such as \"{example}\"");
    Err(invalid_value(&text, "a valid e-mail address", &next))
}

pub(super) fn parse_value<T: FromStr>(text: &Located<String>, wanted: &str) -> Result<T, OperatorError> {
    text.value.parse().map_err(|_| invalid_value(text, wanted, "correct the value"))
}

pub(super) fn value_error(what: impl Into<String>, next: impl Into<String>, place: impl Into<String>) -> OperatorError {
    OperatorError::new(code::SITE_VALUE, what, next).at(place)
}

pub(super) fn invalid_value(text: &Located<String>, wanted: &str, next: &str) -> OperatorError {
    let what = format!("\"{}\" is not {wanted}", text.value);
    value_error(what, next, &text.place)
}

pub(super) fn duplicate(word: &str, name: &Located<String>) -> OperatorError {
    let what = format!("{word} {} already exists", name.value);
    OperatorError::new(code::SITE_DUPLICATE, what, "remove one of them").at(name.place.clone())
}

/// Adds a named object to its section, and rejects a duplicate name.
pub(super) fn insert_unique<K: Ord + From<String>, V>(
    objects: &mut BTreeMap<K, V>,
    word: &str,
    name: &Located<String>,
    spec: V,
) -> Result<(), OperatorError> {
    let known = objects.insert(K::from(name.value.clone()), spec);
    known.map_or(Ok(()), |_| Err(duplicate(word, name)))
}

/// Rejects one more entry once `count` has reached `max`. `items` names the entries in the error.
pub(super) fn check_limit(count: usize, max: usize, things: &str, place: &str) -> Result<(), OperatorError> {
    if count < max {
        return Ok(());
    }
    Err(too_many(things, max, place))
}

pub(super) fn too_many(things: &str, max: usize, place: &str) -> OperatorError {
    value_error(format!("too many {things}"), format!("use at most {max}"), place)
}

pub(super) fn check_reference<'k>(
    word: &str,
    name: &str,
    place: &str,
    known: impl Iterator<Item = &'k str> + Clone,
) -> Result<(), OperatorError> {
    if known.clone().any(|one| one == name) {
        return Ok(());
    }
    let meant = slips::suggest_number(name);
    let meant = known.clone().find(|one| Some(*one) == meant.as_deref());
    let next = match meant.or_else(|| nearest(name, known.clone())) {
        Some(near) => format!("did you mean `{near}`?"),
        None => match range::summarize(known) {
            Some(there) => format!("add a [[{word}]] with this name, or use one of {there}"),
            None => format!("add a [[{word}]] with this name"),
        },
    };
    Err(OperatorError::new(code::SITE_REFERENCE, format!("unknown {word} `{name}`"), next).at(place))
}
