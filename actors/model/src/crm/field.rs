//! Custom fields of customers and records, and the canonical format of their values.
//!
//! Numbers and dates are normalised before a command is proposed, so that all nodes compare them identically. Nothing
//! here is locale-aware.

use std::collections::BTreeMap;
use std::fmt;

use jiff::civil::Date;
use serde::{Deserialize, Serialize};

use crate::ids::KindName;
use crate::number::E164;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "FieldForm")]
pub enum FieldType {
    #[default]
    Text,
    /// A decimal number, see [`Decimal`].
    Number,
    /// An amount in the tenant's currency, stored like a number.
    Money,
    /// A date such as `2026-11-22`.
    Date,
    /// `yes` or `no`.
    #[serde(rename = "Yes")]
    Bool,
    /// One of these values.
    Choice(Vec<String>),
    /// A telephone number with its country code.
    Phone,
    Email,
    /// The id of a record of this kind, which need not exist yet.
    Link(KindName),
}

impl FieldType {
    /// The type's name in the site file.
    pub fn as_str(&self) -> &'static str {
        match self {
            Self::Text => "text",
            Self::Number => "number",
            Self::Money => "money",
            Self::Date => "date",
            Self::Bool => "yes",
            Self::Choice(_) => "choice",
            Self::Phone => "phone",
            Self::Email => "email",
            Self::Link(_) => "link",
        }
    }

    /// Describes the accepted values, for use after "is not" in an error message.
    pub fn expected_format(&self) -> String {
        let description = match self {
            Self::Text => "a text",
            Self::Number => "a number such as 12.5",
            Self::Money => "an amount such as 1299.90",
            Self::Date => "a date such as 2026-11-22",
            Self::Bool => "yes or no",
            Self::Phone => "a telephone number such as +861062345678",
            Self::Email => "an e-mail address",
            Self::Choice(choices) => return format!("one of {}", choices.join(", ")),
            Self::Link(kind) => return format!("the id of a {kind}"),
        };
        description.to_owned()
    }

    /// Parses a stored value. `None` if it is empty or malformed, for example after the field's type has changed.
    pub fn parse<'t>(&self, text: &'t str) -> Option<FieldValue<'t>> {
        let is_valid = match self {
            _ if text.is_empty() => false,
            Self::Number | Self::Money => return Decimal::parse(text).map(FieldValue::Number),
            Self::Date => {
                let date = text.parse::<Date>().ok();
                // Only the canonical format is accepted.
                let date = date.filter(|date| date.to_string() == text);
                return date.map(FieldValue::Date);
            }
            Self::Bool => {
                let is_bool = matches!(text, "yes" | "no");
                return is_bool.then_some(FieldValue::Bool(text == "yes"));
            }
            Self::Text | Self::Link(_) => true,
            Self::Choice(choices) => choices.iter().any(|choice| choice == text),
            Self::Phone => text.parse::<E164>().is_ok(),
            Self::Email => is_email(text),
        };
        is_valid.then_some(FieldValue::Text(text))
    }
}

/// True for an e-mail address in canonical form: no display name, and a lower-case domain.
pub fn is_email(text: &str) -> bool {
    let is_forbidden = |c: char| c.is_whitespace() || c.is_control();
    text.split_once('@').is_some_and(|(user, domain)| {
        let is_domain = !domain.is_empty()
            && !domain.starts_with('.')
            && !domain.ends_with('.')
            && !domain.contains(['@', '<', '>', ','])
            && !domain.bytes().any(|byte| byte.is_ascii_uppercase());
        is_domain && !user.is_empty() && !user.contains(['<', '>', ',']) && !text.contains(is_forbidden)
    })
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FieldValue<'t> {
    /// Text, a choice, a phone number, an e-mail address or a record id.
    Text(&'t str),
    /// A number, or an amount of money.
    Number(Decimal),
    Date(Date),
    Bool(bool),
}

/// A fixed-point number with up to twelve integer and six fractional digits. It is stored in millionths, so that
/// arithmetic is deterministic across nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Decimal(i64);

impl Decimal {
    /// One, in millionths.
    const ONE: u64 = 1_000_000;
    /// The exclusive upper bound, in millionths.
    const LIMIT: i64 = 1_000_000_000_000_000_000;
    const INTEGER_DIGITS: usize = 12;
    const FRACTION_DIGITS: usize = 6;

    pub fn from_millionths(millionths: i64) -> Self {
        Self(millionths)
    }

    pub fn millionths(self) -> i64 {
        self.0
    }

    /// Parses a stored value; `None` unless it is in canonical form.
    pub fn parse(text: &str) -> Option<Self> {
        let (is_negative, digits) = match text.strip_prefix('-') {
            Some(digits) => (true, digits),
            None => (false, text),
        };
        let (integer, fraction) = digits.split_once('.').unwrap_or((digits, ""));
        Self::from_digits(is_negative, integer, fraction).filter(|number| number.to_string() == text)
    }

    /// Builds a number from its integer and fractional digits, rounded to six decimal places.
    pub fn from_digits(is_negative: bool, integer: &str, fraction: &str) -> Option<Self> {
        let are_digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
        let integer = integer.trim_start_matches('0');
        if integer.len() > Self::INTEGER_DIGITS || !are_digits(integer) || !are_digits(fraction) {
            return None;
        }
        let (decimals, excess) = fraction.split_at(fraction.len().min(Self::FRACTION_DIGITS));
        let rounds_up = excess.bytes().next().is_some_and(|digit| digit >= b'5');
        let digits = format!("{integer}{decimals:0<6}");
        let millionths = digits.parse::<i64>().ok()? + i64::from(rounds_up);
        // Rounding may have carried into a thirteenth integer digit.
        let fits = millionths < Self::LIMIT;
        fits.then_some(Self(if is_negative { -millionths } else { millionths }))
    }
}

impl fmt::Display for Decimal {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let magnitude = self.0.unsigned_abs();
        let (integer, fraction) = (magnitude / Self::ONE, magnitude % Self::ONE);
        if self.0 < 0 {
            out.write_str("-")?;
        }
        write!(out, "{integer}")?;
        let digits = format!("{fraction:06}");
        match digits.trim_end_matches('0') {
            "" => Ok(()),
            // Locales with a decimal comma would read `1.234` as 1234.
            digits if digits.len() == 3 && (1..1_000).contains(&integer) => write!(out, ".{digits}0"),
            digits => write!(out, ".{digits}"),
        }
    }
}

/// A custom field of customers or of a record kind.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FieldSpec {
    /// Its name in rows, files and formulas.
    pub name: String,
    pub title: String,
    #[serde(rename = "form", default, skip_serializing_if = "crate::encoding::is_default")]
    pub field_type: FieldType,
    /// A key field: the customer's profile is incomplete without it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub key: bool,
    /// The question that agents ask when the value is missing; may be empty.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub ask: String,
    /// How many days a confirmation of a key field stays valid; 0 for no expiry, `None` if no confirmation is required.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub confirm_days: Option<u32>,
    /// Its past values stay with the customer.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub keeps_history: bool,
}

impl FieldSpec {
    pub fn new(name: &str, title: &str, field_type: FieldType) -> Self {
        Self { name: name.to_owned(), title: title.to_owned(), field_type, ..Self::default() }
    }
}

pub fn find_spec<'f>(fields: &'f [FieldSpec], name: &str) -> Option<&'f FieldSpec> {
    fields.iter().find(|field| field.name == name)
}

/// Parses the named field of `values`. An undeclared field is treated as text.
pub fn parse_value<'t>(
    fields: &[FieldSpec],
    values: &'t BTreeMap<String, String>,
    name: &str,
) -> Option<FieldValue<'t>> {
    let text = values.get(name)?;
    match find_spec(fields, name) {
        Some(field) => field.field_type.parse(text),
        None => FieldType::Text.parse(text),
    }
}

/// Validates the values that differ from `before`. Unchanged values are accepted even if their field's type has since
/// changed.
pub fn check_values(
    fields: &[FieldSpec],
    before: Option<&BTreeMap<String, String>>,
    values: &BTreeMap<String, String>,
) -> Result<(), String> {
    for field in fields {
        let text = values.get(&field.name);
        let is_same = text == before.and_then(|before| before.get(&field.name));
        if let Some(text) = text.filter(|_| !is_same)
            && field.field_type.parse(text).is_none()
        {
            let (name, expected) = (&field.name, field.field_type.expected_format());
            return Err(format!("the field {name} is not {expected}"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decimal_accepts_only_canonical_form() {
        for text in ["0", "7", "-7", "1299.9", "0.125", "1.2340", "1234.567", "-0.000001"] {
            let number = Decimal::parse(text).unwrap_or_else(|| panic!("{text} is canonical"));
            assert_eq!(number.to_string(), text);
        }
        for text in ["", "-", "-0", "007", "1.50", "1.", ".5", "1,5", "1.234", "1e3", "٣"] {
            assert_eq!(Decimal::parse(text), None, "{text}");
        }
        let max = "999999999999.999999";
        assert_eq!(Decimal::parse(max).expect("within range").to_string(), max);
        assert_eq!(Decimal::parse("1000000000000"), None);
        let rounded = Decimal::from_digits(false, "999999999999", "9999995");
        assert_eq!(rounded, None, "rounding overflows the integer digits");
        let third = Decimal::from_digits(true, "0033", "3333335");
        assert_eq!(third, Some(Decimal::from_millionths(-33_333_334)));
    }

    #[test]
    fn field_types_parse_only_canonical_values() {
        let choice = FieldType::Choice(vec!["north".to_owned(), "south".to_owned()]);
        let day = Date::new(2026, 11, 22).expect("valid date");
        for (field_type, text, expected) in [
            (FieldType::Date, "2026-11-22", Some(FieldValue::Date(day))),
            (FieldType::Date, "2026-02-30", None),
            (FieldType::Date, "20261122", None),
            (FieldType::Date, "2026-11-22T10:00", None),
            (FieldType::Bool, "no", Some(FieldValue::Bool(false))),
            (FieldType::Bool, "No", None),
            (choice.clone(), "north", Some(FieldValue::Text("north"))),
            (choice, "east", None),
            (FieldType::Phone, "+861062345678", Some(FieldValue::Text("+861062345678"))),
            (FieldType::Phone, "62345678", None),
            (FieldType::Email, "Li@example.com", Some(FieldValue::Text("Li@example.com"))),
            (FieldType::Email, "li@Example.com", None),
            (FieldType::Email, "Li <li@example.com>", None),
            (FieldType::Text, "", None),
        ] {
            assert_eq!(field_type.parse(text), expected, "{field_type:?}: {text}");
        }
    }

    #[test]
    fn only_changed_values_are_validated() {
        let values = |age: &str| BTreeMap::from([("age".to_owned(), age.to_owned())]);
        let fields = [FieldSpec::new("age", "Age", FieldType::Number)];
        assert_eq!(check_values(&fields, None, &values("7")), Ok(()));
        assert_eq!(check_values(&fields, Some(&values("old")), &values("old")), Ok(()));
        let error = check_values(&fields, Some(&values("7")), &values("old")).expect_err("not a number");
        assert!(error.contains("age is not a number"), "{error}");
        assert_eq!(check_values(&fields, Some(&values("7")), &BTreeMap::new()), Ok(()));
    }
}
