//! Saved queue positions, which let a caller who hung up unanswered regain the position by calling again soon.

use serde::{Deserialize, Serialize};

use crate::call::Caller;
use crate::ids::{QueueName, TenantId};
use crate::time::TimeMs;

/// Tenant, queue and caller number.
pub type SavedPositionKey = (TenantId, QueueName, String);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "PlaceRow")]
pub struct SavedPositionRow {
    pub tenant: TenantId,
    pub queue: QueueName,
    /// The caller's number.
    pub number: String,
    /// The saved arrival order.
    pub order: u64,
    /// The start of the original wait.
    pub since: TimeMs,
    pub until: TimeMs,
}

impl SavedPositionRow {
    pub fn key(&self) -> SavedPositionKey {
        (self.tenant.clone(), self.queue.clone(), self.number.clone())
    }
}

/// Counts the entries before a position in an ordered set of `len` entries. `before` yields those entries and `from`
/// the rest. Both iterators advance in lockstep until the shorter one ends, so a position near the tail is as cheap to
/// compute as one near the head.
pub fn count_ahead(len: usize, mut before: impl Iterator, mut from: impl Iterator) -> usize {
    let mut counted = 0;
    loop {
        if before.next().is_none() {
            return counted;
        }
        if from.next().is_none() {
            return len - counted;
        }
        counted += 1;
    }
}

/// The number that identifies a repeat caller. `None` for anonymous callers, who are indistinguishable, and for
/// unauthenticated ones, whose caller ID could be spoofed.
pub fn redial_number(from: &Caller) -> Option<String> {
    if !from.is_authenticated() {
        return None;
    }
    if let Some(number) = from.e164 {
        return Some(number.to_string());
    }
    let digits = from.number.strip_prefix('+').unwrap_or(&from.number);
    let is_number = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
    (is_number || from.extension.is_some()).then(|| from.number.clone())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn count_ahead_works_from_either_end() {
        let positions: BTreeSet<u32> = (0..40).map(|n| n * 2).collect();
        for at in 0..81 {
            let counted = count_ahead(positions.len(), positions.range(..at), positions.range(at..));
            assert_eq!(counted, positions.range(..at).count(), "before {at}");
        }
    }
}
