//! Secure DTMF: sensitive digits in transit from the caller to the system that verifies them.
//!
//! Invariant: they are never committed, stored, buffered for a later prompt or logged. Their type therefore has no
//! serialisation, and its `Debug` output is redacted. Only the verdict enters the log.

use std::collections::BTreeMap;
use std::fmt;

use super::IvrInput;
use super::lookup::expand_bounded;
use crate::ids::LookupName;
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
    pub needs_values: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SecureDtmfLookupRequest {
    /// The lookup's name in the site.
    pub lookup: LookupName,
    /// The lookup key, which contains the digits.
    pub key: SecretDigits,
    pub timeout_ms: u64,
}

/// The result of validating the digits locally.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SecureDtmfVerdict {
    /// The final verdict.
    Final(IvrInput),
    /// An external system must verify them.
    NeedsLookup(SecureDtmfLookupRequest),
}

impl SecureDtmfPrompt {
    /// Checks the length and check digit, and builds the lookup request if one is configured.
    pub fn validate(&self, digits: &SecretDigits) -> SecureDtmfVerdict {
        let (check, entered) = (&self.check, digits.reveal());
        let has_length = (check.min..=check.max).contains(&entered.len());
        let is_well_formed = has_length && (!check.has_check_digit || passes_luhn(entered));
        let Some(lookup) = check.lookup.as_ref().filter(|_| is_well_formed) else {
            return SecureDtmfVerdict::Final(IvrInput::Code { is_valid: is_well_formed });
        };
        let mut values = self.values.clone();
        values.insert(DIGITS.to_owned(), entered.to_owned());
        match expand_bounded(&lookup.key, &values) {
            Some(key) => SecureDtmfVerdict::NeedsLookup(SecureDtmfLookupRequest {
                lookup: lookup.lookup.clone(),
                key: key.into(),
                timeout_ms: lookup.timeout_ms,
            }),
            // A variable in the key is unset, such as the number of an anonymous caller.
            None => SecureDtmfVerdict::Final(IvrInput::Unchecked),
        }
    }

    /// Reduces a lookup response to what is committed, dropping values that are not needed.
    pub fn filter_response(&self, answer: IvrInput) -> IvrInput {
        match answer {
            IvrInput::Found(_) if !self.needs_values => IvrInput::Code { is_valid: true },
            IvrInput::NotFound => IvrInput::Code { is_valid: false },
            IvrInput::Found(_) | IvrInput::Code { .. } | IvrInput::Unchecked => answer,
            IvrInput::NoInput | IvrInput::Digit(_) | IvrInput::Digits(_) => IvrInput::Unchecked,
        }
    }
}

/// The Luhn check (ISO/IEC 7812-1, annex B).
fn passes_luhn(digits: &str) -> bool {
    let reversed = digits.chars().rev().filter_map(|c| c.to_digit(10));
    let terms = reversed.enumerate().map(|(index, digit)| {
        let doubled = digit * 2;
        match index % 2 {
            0 => digit,
            _ if doubled > 9 => doubled - 9,
            _ => doubled,
        }
    });
    let sum: u32 = terms.sum();
    sum > 0 && sum.is_multiple_of(10)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::site::SecureDtmfLookup;

    fn secure_prompt(has_check_digit: bool, key: Option<&str>) -> SecureDtmfPrompt {
        SecureDtmfPrompt {
            check: SecureDtmfCheck {
                min: 4,
                max: 19,
                has_check_digit,
                lookup: key.map(|key| SecureDtmfLookup { lookup: "pins".into(), key: key.to_owned(), timeout_ms: 800 }),
            },
            values: [("account".to_owned(), "C7".to_owned())].into(),
            needs_values: false,
        }
    }

    fn verdict(prompt: &SecureDtmfPrompt, digits: &str) -> SecureDtmfVerdict {
        prompt.validate(&digits.to_owned().into())
    }

    #[test]
    fn card_numbers_must_pass_the_luhn_check() {
        let card = secure_prompt(true, None);
        for (digits, is_valid) in [
            ("4111111111111111", true),
            ("4111111111111112", false),
            ("1411111111111111", false),
            ("79927398713", true),
            ("0000000000000000", false),
            ("411", false),
        ] {
            let expected = SecureDtmfVerdict::Final(IvrInput::Code { is_valid });
            assert_eq!(verdict(&card, digits), expected, "{digits}");
        }
    }

    #[test]
    fn lookup_is_requested_only_for_well_formed_digits() {
        let pin = secure_prompt(false, Some("{account}/{digits}"));
        let SecureDtmfVerdict::NeedsLookup(request) = verdict(&pin, "4711") else {
            panic!("expected a lookup request");
        };
        assert_eq!(request.key.reveal(), "C7/4711");
        let invalid = SecureDtmfVerdict::Final(IvrInput::Code { is_valid: false });
        assert_eq!(verdict(&pin, "47"), invalid);
        let by_caller = secure_prompt(false, Some("{caller}/{digits}"));
        let unchecked = SecureDtmfVerdict::Final(IvrInput::Unchecked);
        assert_eq!(verdict(&by_caller, "4711"), unchecked, "anonymous caller");
    }

    #[test]
    fn digits_are_redacted_and_unneeded_values_dropped() {
        let pin = secure_prompt(false, Some("{digits}"));
        let debug = format!("{:?} {:?}", verdict(&pin, "4711"), SecretDigits::from("4711".to_owned()));
        assert!(!debug.contains("4711"), "{debug}");
        let found = IvrInput::Found([("state".to_owned(), "open".to_owned())].into());
        let valid = IvrInput::Code { is_valid: true };
        assert_eq!(pin.filter_response(found.clone()), valid);
        assert_eq!(pin.filter_response(IvrInput::NoInput), IvrInput::Unchecked);
        let flow = SecureDtmfPrompt { needs_values: true, ..pin };
        assert_eq!(flow.filter_response(found.clone()), found);
    }
}
