//! Telephone numbers in ITU-T E.164 format: `+`, country code, national number.
//!
//! Numbers are normalised by the rules of the tenant's country before they are proposed. This module has no
//! country-specific logic.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// Maximum number of digits (E.164 §6).
pub const DIGITS_MAX: usize = 15;
/// Minimum number of digits, including the country code; shorter numbers are extensions and service codes.
pub const DIGITS_MIN: usize = 7;

/// A number with its country code. Country codes never start with 0, so an integer stores the digits losslessly.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct E164(u64);

impl E164 {
    /// Parses the digits that follow the `+`; `None` if they are not a valid number.
    pub fn from_digits(digits: &str) -> Option<Self> {
        let has_valid_len = (DIGITS_MIN..=DIGITS_MAX).contains(&digits.len());
        let is_valid = has_valid_len && !digits.starts_with('0') && digits.bytes().all(|byte| byte.is_ascii_digit());
        digits.parse().ok().filter(|_| is_valid).map(Self)
    }

    /// Key encoding, which sorts numerically.
    pub fn to_be_bytes(self) -> [u8; 8] {
        self.0.to_be_bytes()
    }
}

impl fmt::Display for E164 {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "+{}", self.0)
    }
}

impl fmt::Debug for E164 {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, out)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not an E.164 number such as +861062345678")]
pub struct ParseNumberError(pub String);

impl FromStr for E164 {
    type Err = ParseNumberError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        text.strip_prefix('+').and_then(Self::from_digits).ok_or_else(|| ParseNumberError(text.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn display_and_parse_round_trip() {
        for text in ["+861062345678", "+13800138", "+999999999999999"] {
            let number: E164 = text.parse().expect(text);
            assert_eq!(number.to_string(), text);
        }
        let invalid = ["", "+", "861062345678", "+0861062345", "+123456", "+12345678x"];
        for text in invalid.iter().chain(&["+1234567890123456", "+１２３４５６７８"]) {
            assert!(text.parse::<E164>().is_err(), "{text}");
        }
    }
}
