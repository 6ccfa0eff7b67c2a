//! Places kept for callers who left a queue without an answer, so that calling again soon
//! takes up the same place.

use serde::{Deserialize, Serialize};

use crate::call::Caller;
use crate::ids::{QueueName, TenantId};
use crate::time::TimeMs;

/// The owner of a place: tenant, queue, and the number the caller calls from.
pub type SavedPositionKey = (TenantId, QueueName, String);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "PlaceRow")]
pub struct SavedPositionRow {
    pub tenant: TenantId,
    pub queue: QueueName,
    /// The number that takes it up again.
    pub number: String,
    /// The place.
    pub order: u64,
    /// From when on the wait counted there.
    pub since: TimeMs,
    pub until: TimeMs,
}

impl SavedPositionRow {
    pub fn key(&self) -> SavedPositionKey {
        (self.tenant.clone(), self.queue.clone(), self.number.clone())
    }
}

/// How many of `len` places in order lie before a certain one. `before` yields the places before
/// it, `from` the others. Both are counted at the same time until the shorter one ends, so the last
/// place is found as fast as the first.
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

/// The number a caller is known by when calling again. `None` for a caller who shows no number,
/// since all of those look alike, and for one who has not proved it, since anybody may claim any
/// number.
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
    fn places_ahead_are_counted_from_either_end() {
        let places: BTreeSet<u32> = (0..40).map(|n| n * 2).collect();
        for at in 0..81 {
            let counted = count_ahead(places.len(), places.range(..at), places.range(at..));
            assert_eq!(counted, places.range(..at).count(), "before {at}");
        }
    }
}
