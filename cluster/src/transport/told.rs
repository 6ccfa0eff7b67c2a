//! Deduplicates log messages about rejected peers.
//!
//! A peer's entry is cleared once it is accepted, so that its next rejection is logged.

use std::collections::HashMap;

use parking_lot::Mutex;

/// Peers tracked. Beyond this the map is cleared, and rejections are logged again.
const TOLD_MAX: usize = 256;

/// The last rejection reason for each peer.
#[derive(Debug, Default)]
pub struct RejectionLog {
    last: Mutex<HashMap<String, String>>,
}

impl RejectionLog {
    /// Whether `reason` differs from the last one logged for `peer`.
    pub fn should_log(&self, peer: &str, why: &str) -> bool {
        let mut last = self.last.lock();
        if last.get(peer).is_some_and(|known| known == why) {
            return false;
        }
        if last.len() >= TOLD_MAX {
            last.clear();
        }
        last.insert(peer.to_owned(), why.to_owned());
        true
    }

    /// Clears the entry of a peer that has been accepted.
    pub fn forget(&self, peer: &str) {
        self.last.lock().remove(peer);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusal_is_logged_once_for_each_reason() {
        let told = RejectionLog::default();
        assert!(told.should_log("3 of a", "foreign"));
        assert!(!told.should_log("3 of a", "foreign"));
        assert!(told.should_log("4 of a", "foreign"), "another peer");
        assert!(told.should_log("3 of a", "not signed"), "another reason");
        told.forget("3 of a");
        assert!(told.should_log("3 of a", "not signed"), "logged again after an accept");
        for n in 0..2 * TOLD_MAX {
            told.should_log(&n.to_string(), "foreign");
        }
        assert!(told.last.lock().len() <= TOLD_MAX);
    }
}
