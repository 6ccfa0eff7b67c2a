//! Fixed-point numbers in millionths: arithmetic is deterministic, and money stays exact.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::ivr::spoken_value::{parse_decimal, split_currency, split_sign};

const DECIMAL_PLACES: u32 = 6;
/// One, in millionths.
const ONE: i64 = 10_i64.pow(DECIMAL_PLACES);

/// A number or an amount of money, in millionths. Its largest value is about nine trillion.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Number(pub i64);

impl Number {
    /// Converts an integer, saturating on overflow.
    pub fn from_int(number: i64) -> Self {
        Self(number.saturating_mul(ONE))
    }

    /// Parses a number or an amount in common notations: `1,234.50`, `12,5`, `€ 20`, `-3`. Announcements use the same
    /// parser.
    pub fn parse(text: &str) -> Option<Self> {
        let (outer_minus, rest) = split_sign(text.trim());
        let (rest, _) = split_currency(rest);
        // Accept both "$-5" and "-$5".
        let (inner_minus, digits) = split_sign(rest);
        let (integer, decimals) = parse_decimal(digits)?;
        let magnitude = Self::from_parts(integer, decimals)?;
        let is_negative = outer_minus || inner_minus;
        Some(if is_negative { Self(-magnitude.0) } else { magnitude })
    }

    /// Builds a number from its integer part and decimals, truncated to six places.
    pub(super) fn from_parts(integer: u64, decimals: &str) -> Option<Self> {
        let digits = decimals.bytes().chain(std::iter::repeat(b'0'));
        let millionths =
            digits.take(DECIMAL_PLACES as usize).fold(0, |sum, digit| sum * 10 + i64::from(digit.saturating_sub(b'0')));
        let integer = i64::try_from(integer).ok()?.checked_mul(ONE)?;
        integer.checked_add(millionths).map(Self)
    }

    pub fn checked_add(self, other: Self) -> Option<Self> {
        self.0.checked_add(other.0).map(Self)
    }

    pub fn checked_sub(self, other: Self) -> Option<Self> {
        self.0.checked_sub(other.0).map(Self)
    }

    pub fn checked_mul(self, other: Self) -> Option<Self> {
        div_round(i128::from(self.0) * i128::from(other.0), ONE.into()).map(Self)
    }

    pub fn checked_div(self, other: Self) -> Option<Self> {
        div_round(i128::from(self.0) * i128::from(ONE), other.0.into()).map(Self)
    }

    /// Rounds to `places` decimal places; `None` on overflow.
    pub fn rounded(self, places: u32) -> Option<Self> {
        let step = 10_i64.pow(DECIMAL_PLACES.saturating_sub(places));
        let steps = div_round(self.0.into(), step.into())?;
        steps.checked_mul(step).map(Self)
    }

    pub(super) fn trunc(self) -> i64 {
        self.0 / ONE
    }
}

/// Integer division that rounds half away from zero, as is usual for money.
fn div_round(dividend: i128, divisor: i128) -> Option<i64> {
    let (quotient, remainder) = (dividend.checked_div(divisor)?, dividend.checked_rem(divisor)?);
    let rounds_away = remainder.unsigned_abs() * 2 >= divisor.unsigned_abs();
    let adjustment = if rounds_away { dividend.signum() * divisor.signum() } else { 0 };
    i64::try_from(quotient + adjustment).ok()
}

impl fmt::Display for Number {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scale = ONE.unsigned_abs();
        let (integer, fraction) = (self.0.unsigned_abs() / scale, self.0.unsigned_abs() % scale);
        let sign = if self.0 < 0 { "-" } else { "" };
        write!(out, "{sign}{integer}")?;
        if fraction == 0 {
            return Ok(());
        }
        let decimals = format!("{fraction:06}");
        write!(out, ".{}", decimals.trim_end_matches('0'))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn parses_common_number_and_money_notations() {
        for (text, expected) in [
            ("0", "0"),
            (" 1,234.50 ", "1234.5"),
            ("1,234", "1234"),
            ("12,5", "12.5"),
            ("€ 20", "20"),
            ("-$5", "-5"),
            ("$-5.05", "-5.05"),
            ("499 EUR", "499"),
            ("0.1234567", "0.123456"),
            ("999999999999", "999999999999"),
        ] {
            let parsed = Number::parse(text).map(|number| number.to_string());
            assert_eq!(parsed.as_deref(), Some(expected), "{text}");
        }
        for text in ["", "twelve", "1.2.3", "1,23,4", "9999999999999", "-"] {
            assert_eq!(Number::parse(text), None, "{text}");
        }
    }

    #[test]
    fn rounds_half_away_from_zero() {
        let number = |text: &str| Number::parse(text).expect(text);
        for (from, places, to) in
            [("2.5", 0, "3"), ("-2.5", 0, "-3"), ("2.49", 0, "2"), ("0.125", 2, "0.13"), ("0.125", 9, "0.125")]
        {
            assert_eq!(number(from).rounded(places), Some(number(to)), "{from}");
        }
        assert_eq!(number("2").checked_div(number("3")), Some(number("0.666667")));
        assert_eq!(number("2").checked_div(number("0")), None);
        assert_eq!(Number(i64::MAX).checked_add(Number(1)), None);
        assert_eq!(Number(i64::MAX).checked_mul(number("2")), None);
        assert_eq!(Number(i64::MIN).checked_div(number("-1")), None);
        assert_eq!(Number(i64::MAX).rounded(0), None);
    }

    proptest! {
        #[test]
        fn display_round_trips(millionths in -999_999_999_999_i64..999_999_999_999) {
            let number = Number(millionths);
            prop_assert_eq!(Number::parse(&number.to_string()), Some(number));
        }

        #[test]
        fn arithmetic_never_panics(left: i64, right: i64, places: u32) {
            let (left, right) = (Number(left), Number(right));
            if let Some(sum) = left.checked_add(right) {
                prop_assert_eq!(sum.checked_sub(right), Some(left));
            }
            let _ = (left.checked_mul(right), left.rounded(places));
            if right.0.unsigned_abs() > ONE.unsigned_abs() {
                prop_assert!(left.checked_div(right).is_some());
            }
        }
    }
}
