//! Secure DTMF: sensitive digits in transit from the caller to the system that verifies them.
//!
//! Invariant: they are never committed, stored, buffered for a later prompt or logged. Their type therefore has no
//! serialisation, and its `Debug` output is redacted. Only the verdict enters the log.

use std::collections::BTreeMap;
use std::fmt;

use super::MenuAnswer;
use super::lookup::expand_bounded;
use crate::ids::LookUpName;
use crate::site::SecureDtmfCheck;

/// The placeholder for the digits in a lookup key.
pub const DIGITS: &str = "digits";

#[derive(Clone, PartialEq, Eq)]
pub struct SecretDigits(String);

impl SecretDigits {
    /// The plaintext digits, for verification only.
    pub fn reveal(&self) -> &str {
        &self.0
    }
}

impl From<String> for SecretDigits {
    fn from(digits: String) -> Self {
        Self(digits)
    }
}

impl fmt::Debug for SecretDigits {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("SecretDigits")
    }
}

/// An active secure DTMF prompt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SecureDtmfPrompt {
    /// The validation rules.
    pub check: SecureDtmfCheck,
    /// Variables for the lookup key, such as the caller's account number.
    pub values: BTreeMap<String, String>,
    /// Whether the values that the lookup returns are needed.
    pub wants_values: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SecretCheckRequest {
    /// The lookup's name in the site.
    pub look_up: LookUpName,
    /// The lookup key, which contains the digits.
    pub key: SecretDigits,
    pub timeout_ms: u64,
}

/// The result of validating the digits locally.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SecretVerdict {
    /// The final verdict.
    Known(MenuAnswer),
    /// An external system must verify them.
    Asks(SecretCheckRequest),
}

impl SecureDtmfPrompt {
    /// Checks the length and check digit, and builds the lookup request if one is configured.
    pub fn validate(&self, digits: &SecretDigits) -> SecretVerdict {
        let (check, typed) = (&self.check, digits.reveal());
        let has_length = (check.least..=check.most).contains(&typed.len());
        let fits = has_length && (!check.has_check_digit || ends_rightly(typed));
        let Some(place) = check.look_up.as_ref().filter(|_| fits) else {
            return SecretVerdict::Known(MenuAnswer::Code { is_right: fits });
        };
        let mut values = self.values.clone();
        values.insert(DIGITS.to_owned(), typed.to_owned());
        match expand_bounded(&place.key, &values) {
            Some(key) => SecretVerdict::Asks(SecretCheckRequest {
                look_up: place.look_up.clone(),
                key: key.into(),
                timeout_ms: place.timeout_ms,
            }),
            // A variable in the key is unset, such as the number of an anonymous caller.
            None => SecretVerdict::Known(MenuAnswer::Unchecked),
        }
    }

    /// Reduces a lookup response to what is committed, dropping values that are not needed.
    pub fn filter_response(&self, answer: MenuAnswer) -> MenuAnswer {
        match answer {
            MenuAnswer::Found(_) if !self.wants_values => MenuAnswer::Code { is_right: true },
            MenuAnswer::Unknown => MenuAnswer::Code { is_right: false },
            MenuAnswer::Found(_) | MenuAnswer::Code { .. } | MenuAnswer::Unchecked => answer,
            MenuAnswer::Silence | MenuAnswer::Key(_) | MenuAnswer::Digits(_) => MenuAnswer::Unchecked,
        }
    }
}

/// The Luhn check (ISO/IEC 7812-1, annex B).
fn ends_rightly(digits: &str) -> bool {
    let backwards = digits.chars().rev().filter_map(|one| one.to_digit(10));
    let parts = backwards.enumerate().map(|(place, digit)| {
        let doubled = digit * 2;
        match place % 2 {
            0 => digit,
            _ if doubled > 9 => doubled - 9,
            _ => doubled,
        }
    });
    let sum: u32 = parts.sum();
    sum > 0 && sum.is_multiple_of(10)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::site::SecureDtmfLookup;

    fn asked(has_check_digit: bool, key: Option<&str>) -> SecureDtmfPrompt {
        SecureDtmfPrompt {
            check: SecureDtmfCheck {
                least: 4,
                most: 19,
                has_check_digit,
                look_up: key.map(|key| SecureDtmfLookup {
                    look_up: "pins".into(),
                    key: key.to_owned(),
                    timeout_ms: 800,
                }),
            },
            values: [("account".to_owned(), "C7".to_owned())].into(),
            wants_values: false,
        }
    }

    fn judged(asked: &SecureDtmfPrompt, digits: &str) -> SecretVerdict {
        asked.validate(&digits.to_owned().into())
    }

    #[test]
    fn card_numbers_are_checked_by_their_last_digit() {
        let card = asked(true, None);
        for (digits, is_right) in [
            ("4111111111111111", true),
            ("4111111111111112", false),
            ("1411111111111111", false),
            ("79927398713", true),
            ("0000000000000000", false),
            ("411", false),
        ] {
            let wanted = SecretVerdict::Known(MenuAnswer::Code { is_right });
            assert_eq!(judged(&card, digits), wanted, "{digits}");
        }
    }

    #[test]
    fn another_system_is_asked_only_about_possible_digits() {
        let pin = asked(false, Some("{account}/{digits}"));
        let SecretVerdict::Asks(question) = judged(&pin, "4711") else {
            panic!("expected a lookup request");
        };
        assert_eq!(question.key.reveal(), "C7/4711");
        let wrong = SecretVerdict::Known(MenuAnswer::Code { is_right: false });
        assert_eq!(judged(&pin, "47"), wrong);
        let unknown = asked(false, Some("{caller}/{digits}"));
        let nobody = SecretVerdict::Known(MenuAnswer::Unchecked);
        assert_eq!(judged(&unknown, "4711"), nobody, "anonymous caller");
    }

    #[test]
    fn neither_digits_nor_needless_values_are_shown_or_kept() {
        let pin = asked(false, Some("{digits}"));
        let shown = format!("{:?} {:?}", judged(&pin, "4711"), SecretDigits::from("4711".to_owned()));
        assert!(!shown.contains("4711"), "{shown}");
        let found = MenuAnswer::Found([("state".to_owned(), "open".to_owned())].into());
        let right = MenuAnswer::Code { is_right: true };
        assert_eq!(pin.filter_response(found.clone()), right);
        assert_eq!(pin.filter_response(MenuAnswer::Silence), MenuAnswer::Unchecked);
        let flow = SecureDtmfPrompt { wants_values: true, ..pin };
        assert_eq!(flow.filter_response(found.clone()), found);
    }
}
