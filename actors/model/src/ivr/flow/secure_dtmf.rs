//! Secret digits on their way from a caller's phone to the place that knows whether they are right.
//!
//! Invariant: they are never committed, stored, kept for a later question or logged. So their type has no
//! encoding, and shows nothing. Only the result gets into the log.

use std::collections::BTreeMap;
use std::fmt;

use super::MenuAnswer;
use super::lookup::expand_bounded;
use crate::ids::LookUpName;
use crate::site::SecureDtmfCheck;

/// Stands for the digits in the key of a look-up.
pub const DIGITS: &str = "digits";

#[derive(Clone, PartialEq, Eq)]
pub struct SecretDigits(String);

impl SecretDigits {
    /// The digits, for that place alone.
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

/// A question that a caller answers with secret digits now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SecureDtmfPrompt {
    /// Which ones are right.
    pub check: SecureDtmfCheck,
    /// Values for the key of the look-up, such as the number of the caller's account.
    pub values: BTreeMap<String, String>,
    /// Whether the values that are found with the digits are of use to somebody.
    pub wants_values: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SecretCheckRequest {
    /// The place, by its name in the site.
    pub look_up: LookUpName,
    /// The key with the digits in it.
    pub key: SecretDigits,
    pub timeout_ms: u64,
}

/// The first judgement about typed digits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SecretVerdict {
    /// Whether they are right.
    Known(MenuAnswer),
    /// Only another system can tell.
    Asks(SecretCheckRequest),
}

impl SecureDtmfPrompt {
    /// Judges digits as far as they themselves tell whether they are right.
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
            // Such as the number of a caller who hides it.
            None => SecretVerdict::Known(MenuAnswer::Unchecked),
        }
    }

    /// The answer of that system as it is committed: without values that nobody uses.
    pub fn filter_response(&self, answer: MenuAnswer) -> MenuAnswer {
        match answer {
            MenuAnswer::Found(_) if !self.wants_values => MenuAnswer::Code { is_right: true },
            MenuAnswer::Unknown => MenuAnswer::Code { is_right: false },
            MenuAnswer::Found(_) | MenuAnswer::Code { .. } | MenuAnswer::Unchecked => answer,
            MenuAnswer::Silence | MenuAnswer::Key(_) | MenuAnswer::Digits(_) => MenuAnswer::Unchecked,
        }
    }
}

/// True if the last digit is the one that follows from the others (ISO/IEC 7812-1, annex B).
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
            panic!("nobody is asked");
        };
        assert_eq!(question.key.reveal(), "C7/4711");
        let wrong = SecretVerdict::Known(MenuAnswer::Code { is_right: false });
        assert_eq!(judged(&pin, "47"), wrong);
        let unknown = asked(false, Some("{caller}/{digits}"));
        let nobody = SecretVerdict::Known(MenuAnswer::Unchecked);
        assert_eq!(judged(&unknown, "4711"), nobody, "the caller hides it");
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
