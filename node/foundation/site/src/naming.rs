//! How names and texts may be written in a site file, and what its author is told about those that cannot be meant.

use std::str::FromStr;

use strowger_dialplan::numbering;
use strowger_platform::fault::{OperatorError, code};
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

pub(super) fn read_name(
    part: &mut Part<'_, '_>,
    key: &'static str,
) -> Result<Located<String>, OperatorError> {
    let name = part.required(key)?;
    validate_name(&name)?;
    Ok(name)
}

/// A number as people write it, with blanks, dashes and brackets. Names such as `b000` stay as they are.
pub(super) fn normalize_number(text: Located<String>) -> Result<Located<String>, OperatorError> {
    let digits = numbering::strip_separators(&text.value).filter(|digits| !digits.is_empty());
    let number = Located {
        value: digits.unwrap_or(text.value),
        place: text.place,
    };
    validate_name(&number)?;
    Ok(number)
}

/// A name that people read and that refers to nothing: it may have spaces and signs.
pub(super) fn read_label(
    part: &mut Part<'_, '_>,
    key: &'static str,
) -> Result<Located<String>, OperatorError> {
    let words = part.required(key)?;
    let text = &words.value;
    let fits = (1..=limits::NAME_LETTERS_MAX).contains(&text.chars().count());
    if fits && text.trim() == text && !text.chars().any(char::is_control) {
        return Ok(words);
    }
    let wanted = format!("1 to {} printable characters", limits::NAME_LETTERS_MAX);
    Err(invalid_value(
        &words,
        &wanted,
        "use a single line without leading or trailing spaces",
    ))
}

pub(super) fn validate_name(name: &Located<String>) -> Result<(), OperatorError> {
    check_name(&name.value).map_err(|why| {
        let next = "use letters, digits and . - _ + * #";
        value_error(why, next, &name.place)
    })
}

/// Names go into SIP URIs, metrics, rows and lists: letters of any script, digits and
/// a few signs that need no escaping.
pub(super) fn check_name(name: &str) -> Result<(), String> {
    let fits = name.chars().count() <= limits::NAME_LETTERS_MAX && !name.is_empty();
    let plain = name
        .chars()
        .all(|one| one.is_alphanumeric() || ".-_+*#".contains(one));
    if fits && plain {
        return Ok(());
    }
    Err(format!(
        "\"{name}\" is not a valid name of 1 to {} characters",
        limits::NAME_LETTERS_MAX
    ))
}

pub(super) fn parse_value<T: FromStr>(
    text: &Located<String>,
    wanted: &str,
) -> Result<T, OperatorError> {
    text.value
        .parse()
        .map_err(|_| invalid_value(text, wanted, "correct the value"))
}

pub(super) fn value_error(
    what: impl Into<String>,
    next: impl Into<String>,
    place: impl Into<String>,
) -> OperatorError {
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
    Err(OperatorError::new(
        code::SITE_REFERENCE,
        format!("unknown {word} `{name}`"),
        next,
    )
    .at(place))
}
