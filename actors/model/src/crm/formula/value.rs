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
    Bool(bool),
    /// A number, or an amount of money in the company's currency.
    Number(Number),
    /// An empty string counts as missing.
    Text(Cow<'a, str>),
    /// A list of strings, such as a customer's tags. An empty list counts as missing.
    List(Cow<'a, BTreeSet<String>>),
    /// A date or a timestamp.
    Date(Date),
    Span(Span),
}

impl Value<'_> {
    pub(super) fn borrowed(&self) -> Value<'_> {
        match self {
            Self::Missing => Value::Missing,
            Self::Bool(flag) => Value::Bool(*flag),
            Self::Number(number) => Value::Number(*number),
            Self::Text(text) => Value::Text(Cow::Borrowed(text)),
            Self::List(items) => Value::List(Cow::Borrowed(items)),
            Self::Date(date) => Value::Date(*date),
            Self::Span(span) => Value::Span(*span),
        }
    }

    pub fn into_owned(self) -> Value<'static> {
        match self {
            Self::Missing => Value::Missing,
            Self::Bool(flag) => Value::Bool(flag),
            Self::Number(number) => Value::Number(number),
            Self::Text(text) => Value::Text(Cow::Owned(text.into_owned())),
            Self::List(items) => Value::List(Cow::Owned(items.into_owned())),
            Self::Date(date) => Value::Date(date),
            Self::Span(span) => Value::Span(span),
        }
    }

    /// Maps an empty string or list to `Missing`.
    pub(super) fn empty_as_missing(self) -> Self {
        let is_empty = match &self {
            Self::Text(text) => text.is_empty(),
            Self::List(items) => items.is_empty(),
            Self::Missing | Self::Bool(_) | Self::Number(_) | Self::Date(_) | Self::Span(_) => false,
        };
        if is_empty { Self::Missing } else { self }
    }

    pub fn is_missing(&self) -> bool {
        matches!(self, Self::Missing)
    }

    /// Orders two values; `None` if they are not comparable.
    pub(super) fn compare(&self, other: &Value<'_>, clock: &ZonedClock<'_>) -> Option<Ordering> {
        match (self, other) {
            (Self::Bool(left), Value::Bool(right)) => Some(left.cmp(right)),
            (Self::Number(left), Value::Number(right)) => Some(left.cmp(right)),
            (Self::Text(left), Value::Text(right)) => {
                let lowercase = |byte: u8| byte.to_ascii_lowercase();
                Some(left.bytes().map(lowercase).cmp(right.bytes().map(lowercase)))
            }
            (Self::Date(left), Value::Date(right)) => Some(clock.compare_dates(*left, *right)),
            (Self::Span(left), Value::Span(right)) => Some(clock.compare_spans(*left, *right)),
            (
                Self::Missing
                | Self::Bool(_)
                | Self::Number(_)
                | Self::Text(_)
                | Self::List(_)
                | Self::Date(_)
                | Self::Span(_),
                _,
            ) => None,
        }
    }

    /// True if a string contains `needle`, or a list has it as an item.
    pub(super) fn contains(&self, needle: &Value<'_>) -> bool {
        self.matches_with(needle, |text, needle| text.contains(needle), |item, needle| item == needle)
    }

    /// True if a string, or any item of a list, starts with `prefix`.
    pub(super) fn starts_with(&self, prefix: &Value<'_>) -> bool {
        let has_prefix = |text: &str, prefix: &str| text.starts_with(prefix);
        self.matches_with(prefix, has_prefix, has_prefix)
    }

    /// Matches `needle` against a string with `on_text`, or against each list item with `on_item`. Both receive
    /// lower-case arguments.
    fn matches_with(
        &self,
        needle: &Value<'_>,
        on_text: impl Fn(&str, &str) -> bool,
        on_item: impl Fn(&str, &str) -> bool,
    ) -> bool {
        let Value::Text(needle) = needle else {
            return false;
        };
        let needle = needle.to_ascii_lowercase();
        match self {
            Self::Text(text) => on_text(&text.to_ascii_lowercase(), &needle),
            Self::List(items) => items.iter().any(|text| on_item(&text.to_ascii_lowercase(), &needle)),
            Self::Missing | Self::Bool(_) | Self::Number(_) | Self::Date(_) | Self::Span(_) => false,
        }
    }

    /// Formats the value for explanations and formulas. Long strings are truncated.
    pub fn display(&self, clock: &ZonedClock<'_>) -> String {
        match self {
            Self::Missing => String::from("missing"),
            Self::Bool(flag) => String::from(if *flag { "yes" } else { "no" }),
            Self::Number(number) => number.to_string(),
            Self::Text(text) => quoted(&truncate(text)),
            Self::List(items) => {
                let items: Vec<String> = items.iter().map(|text| quoted(text)).collect();
                truncate(&items.join(", "))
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
    let sanitize = |c: char| if c.is_control() { ' ' } else { c };
    let chars = text.chars().take(limits::FORMULA_EXCERPT_CHARS);
    let mut truncated: String = chars.map(sanitize).collect();
    if text.chars().nth(limits::FORMULA_EXCERPT_CHARS).is_some() {
        truncated.push('…');
    }
    truncated
}
