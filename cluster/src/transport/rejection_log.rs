//! Deduplicates log messages about rejected peers.
//!
//! A peer's entry is cleared once it is accepted, so that its next rejection is logged.

use std::collections::HashMap;

use parking_lot::Mutex;

/// The maximum number of peers tracked. Beyond this the map is cleared, and rejections are logged again.
const PEERS_MAX: usize = 256;

/// The last rejection reason for each peer.
#[derive(Debug, Default)]
pub struct RejectionLog {
    last: Mutex<HashMap<String, String>>,
}

impl RejectionLog {
    /// Whether `reason` differs from the last one logged for `peer`.
    pub fn should_log(&self, peer: &str, reason: &str) -> bool {
        let mut last = self.last.lock();
        if last.get(peer).is_some_and(|previous| previous == reason) {
            return false;
        }
        if last.len() >= PEERS_MAX {
            last.clear();
        }
        last.insert(peer.to_owned(), reason.to_owned());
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
    fn rejection_is_logged_once_per_reason() {
        let log = RejectionLog::default();
        assert!(log.should_log("3 of a", "foreign"));
        assert!(!log.should_log("3 of a", "foreign"));
        assert!(log.should_log("4 of a", "foreign"), "another peer");
        assert!(log.should_log("3 of a", "not signed"), "another reason");
        log.forget("3 of a");
        assert!(log.should_log("3 of a", "not signed"), "logged again after an accept");
        for n in 0..2 * PEERS_MAX {
            log.should_log(&n.to_string(), "foreign");
        }
        assert!(log.last.lock().len() <= PEERS_MAX);
    }
}
