//! Secret digits: what callers type so that nobody hears, records or stores it, such as a PIN or the number of a
//! card. Only whether they were right is kept.

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use crate::ids::{BlobId, LookUpName};
use crate::limits;

/// Which secret digits are right.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "SecretCheck")]
pub struct SecureDtmfCheck {
    pub least: usize,
    pub most: usize,
    /// The last one follows from the others, as on bank cards (ISO/IEC 7812-1, annex B).
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub has_check_digit: bool,
    /// Another system that knows whether they are right; `None` = nobody is asked.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub look_up: Option<SecureDtmfLookup>,
}

/// A place that is asked about secret digits. They are right if something is found there.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "SecretLookUp")]
pub struct SecureDtmfLookup {
    /// The place, by its name in the site.
    pub look_up: LookUpName,
    /// The key that is looked up. `{digits}` stands for the digits in it, and `{order}` for the value `order`.
    pub key: String,
    pub timeout_ms: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
#[serde(rename = "SecretSpec")]
pub struct SecureDtmfSpec {
    /// Their name as agents read it; empty = as the site file names them.
    pub title: String,
    /// The question, which the other party hears.
    #[default(BlobId([0; 32]))]
    pub sound: BlobId,
    /// Which ones are right.
    pub check: SecureDtmfCheck,
    /// How long the first digit is awaited behind the question, ms.
    #[default(limits::SECRET_WAIT_MS)]
    pub wait_ms: u64,
    /// How often the question is put.
    #[default(limits::ANSWER_TRIES)]
    pub tries: u32,
    /// The code with which a phone begins the question in a talk; empty = none.
    pub code: String,
}
