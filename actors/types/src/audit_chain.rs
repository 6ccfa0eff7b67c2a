//! The hashes of the audit log, which nodes compute and the CLI verifies.

use sha2::{Digest, Sha256};

/// The parts of an entry that never change.
pub struct Entry<'a> {
    /// The hash of the previous entry; empty for the first.
    pub previous: &'a str,
    /// The entry's key.
    pub cursor: &'a str,
    /// The commit time.
    pub at_ms: u64,
    /// The author's name.
    pub by: &'a str,
    /// The id of the author's token, or empty.
    pub token: &'a str,
    /// The operation.
    pub what: &'a str,
    /// Whether it was refused.
    pub refused: bool,
    /// From [`details_hash`].
    pub details_hash: &'a str,
}

impl Entry<'_> {
    /// The entry's hash.
    pub fn hash(&self) -> String {
        let (at, refused) = (self.at_ms.to_string(), self.refused.to_string());
        hash(&[self.previous, self.cursor, &at, self.by, self.token, self.what, &refused, self.details_hash])
    }
}

/// The hash of the parts that an erasure may redact.
pub fn details_hash(salt: &str, on: &str, error: Option<&str>, reason: Option<&str>) -> String {
    hash(&[salt, on, error.unwrap_or_default(), reason.unwrap_or_default()])
}

/// The SHA-256 of the fields as netstrings, in hexadecimal.
pub fn hash(fields: &[&str]) -> String {
    hex::encode(Sha256::digest(String::from_iter(fields.iter().map(|field| format!("{}:{field},", field.len())))))
}
