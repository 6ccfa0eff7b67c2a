//! Each caller's last answered queue call, retained for a week to measure first-call resolution. These rows are not
//! held in memory.

use serde::{Deserialize, Serialize};

use crate::ids::{AgentId, CallId, QueueName, TenantId};
use crate::limits;
use crate::time::TimeMs;

/// A queue call that an agent answered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "ContactRow")]
pub struct LastContactRow {
    pub at: TimeMs,
    pub agent: AgentId,
    pub call: CallId,
}

/// The key prefix of the period that contains `at`. A period is as long as the first-call resolution window
/// ([`limits::FCR_WINDOW_MS`]), so a lookup needs to check only the current and the previous period.
pub fn contact_period(at: TimeMs) -> [u8; 4] {
    let period = at.0 / limits::FCR_WINDOW_MS;
    u32::try_from(period).unwrap_or(u32::MAX).to_be_bytes()
}

/// The key of a caller's contact with a queue at `at`. It is hashed, so it does not reveal the number.
pub fn contact_key(at: TimeMs, tenant: &TenantId, queue: &QueueName, caller: &str) -> Vec<u8> {
    let mut hasher = blake3::Hasher::new();
    for part in [tenant.as_str(), queue.as_str(), caller] {
        hasher.update(part.as_bytes());
        hasher.update(&[0]);
    }
    let mut key = contact_period(at).to_vec();
    key.extend(hasher.finalize().as_bytes().iter().take(16));
    key
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_sort_by_period() {
        let key = |at, caller: &str| {
            let queue = QueueName::from("main");
            contact_key(TimeMs(at), &TenantId::from("t"), &queue, caller)
        };
        let week = limits::FCR_WINDOW_MS;
        assert_eq!(key(week, "+49301"), key(2 * week - 1, "+49301"));
        assert!(key(2 * week, "a") > key(week, "b") && key(2 * week, "b") > key(week, "a"));
        assert_ne!(key(week, "a"), key(week, "b"));
        assert!(key(week, "a").as_slice() < contact_period(TimeMs(2 * week)).as_slice());
    }
}
