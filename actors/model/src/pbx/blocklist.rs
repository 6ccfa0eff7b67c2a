//! The caller blocklist, and the caller patterns that it shares with outage mode.
//!
//! A pattern is a number, a prefix followed by `*`, or [`ANONYMOUS`].

use serde::{Deserialize, Serialize};

use crate::call::{Caller, Cause};
use crate::ids::TenantId;
use crate::site::Site;
use crate::time::TimeMs;

/// The pattern for callers who withhold their number or have none.
pub const ANONYMOUS: &str = "anonymous";

impl Cause {
    /// The caller is on the blocklist (Q.850: incoming calls barred). After a 6xx, carriers try no other route.
    pub const BLOCKED: Self = Self::new(603, 54);
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlockRow {
    pub tenant: TenantId,
    /// The caller pattern to reject: a number, a prefix followed by `*`, or [`ANONYMOUS`].
    pub pattern: String,
    pub reason: Option<String>,
    pub added_by: String,
    pub added_at: TimeMs,
    /// Calls rejected so far.
    pub calls: u64,
}

impl BlockRow {
    pub fn key_of(tenant: &TenantId, pattern: &str) -> (String, String) {
        (tenant.to_string(), pattern.to_owned())
    }
}

/// Every pattern that matches a caller: by the international, national and received forms of the number.
pub fn patterns_of(site: &Site, from: &Caller) -> Vec<String> {
    let international = from.e164.map(|number| number.to_string());
    let international = international.as_deref();
    let national =
        international.and_then(|number| number.strip_prefix('+')?.strip_prefix(site.numbering.country.as_str()));
    let mut patterns = Vec::new();
    for number in [international, national, Some(from.number.as_str())].into_iter().flatten() {
        patterns.push(number.to_owned());
        let prefixes = (1..=number.len()).rev().filter_map(|end| number.get(..end));
        patterns.extend(prefixes.map(|prefix| format!("{prefix}*")));
    }
    // Carriers also signal a withheld number as "unknown", "restricted" or all zeros.
    if from.hidden || !from.number.contains(|digit| matches!(digit, '1'..='9')) {
        patterns.push(ANONYMOUS.to_owned());
    }
    patterns
}
