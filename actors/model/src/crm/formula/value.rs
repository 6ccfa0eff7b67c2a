//! Formula values and their comparison.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::collections::BTreeSet;

use super::date::{Date, Span, ZonedClock};
use super::number::Number;
use crate::limits;

/// An operand or result of a formula.
///
/// Any comparison between different types, or with a missing value, is false. String comparison ignores ASCII case
/// only, like the customer search, because other case mappings differ between Unicode versions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Value<'a> {
    /// Unset or undefined.
    #[default]
    Missing,
    YesNo(bool),
    /// A number, or an amount of money in the company's currency.
    Number(Number),
    /// An empty string counts as missing.
    Text(Cow<'a, str>),
    /// A list of strings, such as a customer's tags. An empty list counts as missing.
    Texts(Cow<'a, BTreeSet<String>>),
    /// A date or a timestamp.
    Date(Date),
    Span(Span),
}

impl Value<'_> {
    pub(super) fn borrowed(&self) -> Value<'_> {
        match self {
            Self::Missing => Value::Missing,
            Self::YesNo(is_so) => Value::YesNo(*is_so),
            Self::Number(number) => Value::Number(*number),
            Self::Text(text) => Value::Text(Cow::Borrowed(text)),
            Self::Texts(texts) => Value::Texts(Cow::Borrowed(texts)),
            Self::Date(date) => Value::Date(*date),
            Self::Span(span) => Value::Span(*span),
        }
    }

    pub fn into_owned(self) -> Value<'static> {
        match self {
            Self::Missing => Value::Missing,
            Self::YesNo(is_so) => Value::YesNo(is_so),
            Self::Number(number) => Value::Number(number),
            Self::Text(text) => Value::Text(Cow::Owned(text.into_owned())),
            Self::Texts(texts) => Value::Texts(Cow::Owned(texts.into_owned())),
            Self::Date(date) => Value::Date(date),
            Self::Span(span) => Value::Span(span),
        }
    }

    /// Maps an empty string or list to `Missing`.
    pub(super) fn empty_as_missing(self) -> Self {
        let is_empty = match &self {
            Self::Text(text) => text.is_empty(),
            Self::Texts(texts) => texts.is_empty(),
            Self::Missing | Self::YesNo(_) | Self::Number(_) | Self::Date(_) | Self::Span(_) => false,
        };
        if is_empty { Self::Missing } else { self }
    }

    pub fn is_missing(&self) -> bool {
        matches!(self, Self::Missing)
    }

    /// Orders two values; `None` if they are not comparable.
    pub(super) fn compare(&self, other: &Value<'_>, clock: &ZonedClock<'_>) -> Option<Ordering> {
        match (self, other) {
            (Self::YesNo(left), Value::YesNo(right)) => Some(left.cmp(right)),
            (Self::Number(left), Value::Number(right)) => Some(left.cmp(right)),
            (Self::Text(left), Value::Text(right)) => {
                let small = |letter: u8| letter.to_ascii_lowercase();
                Some(left.bytes().map(small).cmp(right.bytes().map(small)))
            }
            (Self::Date(left), Value::Date(right)) => Some(clock.compare_dates(*left, *right)),
            (Self::Span(left), Value::Span(right)) => Some(clock.compare_spans(*left, *right)),
            (
                Self::Missing
                | Self::YesNo(_)
                | Self::Number(_)
                | Self::Text(_)
                | Self::Texts(_)
                | Self::Date(_)
                | Self::Span(_),
                _,
            ) => None,
        }
    }

    /// True if a string contains `needle`, or a list has it as an item.
    pub(super) fn contains(&self, part: &Value<'_>) -> bool {
        self.has(part, |text, part| text.contains(part), |one, part| one == part)
    }

    /// True if a string, or any item of a list, starts with `prefix`.
    pub(super) fn starts_with(&self, start: &Value<'_>) -> bool {
        let begins = |text: &str, start: &str| text.starts_with(start);
        self.has(start, begins, begins)
    }

    /// Matches `needle` against a string with `on_text`, or against each list item with `on_item`. Both receive
    /// lower-case arguments.
    fn has(&self, part: &Value<'_>, whole: impl Fn(&str, &str) -> bool, each: impl Fn(&str, &str) -> bool) -> bool {
        let Value::Text(part) = part else {
            return false;
        };
        let part = part.to_ascii_lowercase();
        match self {
            Self::Text(text) => whole(&text.to_ascii_lowercase(), &part),
            Self::Texts(texts) => texts.iter().any(|text| each(&text.to_ascii_lowercase(), &part)),
            Self::Missing | Self::YesNo(_) | Self::Number(_) | Self::Date(_) | Self::Span(_) => false,
        }
    }

    /// Formats the value for explanations and formulas. Long strings are truncated.
    pub fn display(&self, clock: &ZonedClock<'_>) -> String {
        match self {
            Self::Missing => String::from("missing"),
            Self::YesNo(is_so) => String::from(if *is_so { "yes" } else { "no" }),
            Self::Number(number) => number.to_string(),
            Self::Text(text) => quoted(&truncate(text)),
            Self::Texts(texts) => {
                let texts: Vec<String> = texts.iter().map(|text| quoted(text)).collect();
                truncate(&texts.join(", "))
            }
            Self::Date(date) => clock.format_date(*date),
            Self::Span(span) => clock.format_span(*span),
        }
    }
}

/// Wraps a string in the kind of quotes that it does not contain.
pub(super) fn quoted(text: &str) -> String {
    if text.contains('"') { format!("'{text}'") } else { format!("\"{text}\"") }
}

/// Truncates text for display on a single line.
pub(super) fn truncate(text: &str) -> String {
    let in_line = |letter: char| if letter.is_control() { ' ' } else { letter };
    let letters = text.chars().take(limits::FORMULA_SHOWN);
    let mut shown: String = letters.map(in_line).collect();
    if text.chars().nth(limits::FORMULA_SHOWN).is_some() {
        shown.push('…');
    }
    shown
}
