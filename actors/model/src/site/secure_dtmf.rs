//! Secure DTMF capture: digits such as a PIN or card number that are never heard, recorded or stored. Only the
//! validation result is kept.

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use crate::ids::{BlobId, LookupName};
use crate::limits;

/// The validation rules for secure digits.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "SecretCheck")]
pub struct SecureDtmfCheck {
    #[serde(rename = "least")]
    pub min: usize,
    #[serde(rename = "most")]
    pub max: usize,
    /// The last digit is a Luhn check digit (ISO/IEC 7812-1, annex B).
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub has_check_digit: bool,
    /// An optional external verification.
    #[serde(rename = "look_up", default, skip_serializing_if = "crate::encoding::is_default")]
    pub lookup: Option<SecureDtmfLookup>,
}

/// A lookup that verifies secure digits: they are valid if it finds a match.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "SecretLookUp")]
pub struct SecureDtmfLookup {
    /// The name of the lookup in the site.
    #[serde(rename = "look_up")]
    pub lookup: LookupName,
    /// The lookup key; `{digits}` expands to the digits, and `{order}` to the variable `order`.
    pub key: String,
    pub timeout_ms: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
#[serde(rename = "SecretSpec")]
pub struct SecureDtmfSpec {
    /// The label shown to agents; empty uses the name in the site file.
    pub title: String,
    /// The prompt played to the other party.
    #[default(BlobId([0; 32]))]
    #[serde(rename = "sound")]
    pub prompt: BlobId,
    pub check: SecureDtmfCheck,
    /// The first-digit timeout after the prompt, in ms.
    #[default(limits::SECURE_DTMF_TIMEOUT_MS)]
    pub wait_ms: u64,
    /// The number of attempts.
    #[default(limits::INPUT_ATTEMPTS)]
    pub tries: u32,
    /// The in-call feature code that starts the capture; empty for none.
    pub code: String,
}
