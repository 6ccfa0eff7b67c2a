//! The caller blocklist.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Timestamp;

/// A blocklist entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BlockedCaller {
    /// A number, a prefix ending in `*`, or `anonymous`.
    pub caller: String,
    /// Free text.
    pub reason: Option<String>,
    /// Who added it.
    pub added_by: String,
    /// When.
    pub added_at: Timestamp,
    /// Trunk calls rejected so far.
    pub calls: u64,
}

/// Callers to block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewBlock {
    /// Up to 1,000 numbers, prefixes ending in `*`, or `anonymous`.
    pub callers: Vec<String>,
    /// Up to 128 characters.
    pub reason: Option<String>,
}
