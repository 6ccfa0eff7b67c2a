//! Deduplicates playback audit entries. A player fetches audio in many range requests and may start anywhere, so
//! whichever request comes first is audited, at most once an hour.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use strowger_model::time::TimeMs;

use crate::limits;

/// When each key was last audited. A key is a token plus a recording, or a link.
#[derive(Debug, Default)]
pub struct PlaybackAudit(Mutex<BTreeMap<String, TimeMs>>);

impl PlaybackAudit {
    /// True if this key was audited within the last hour.
    pub fn was_audited(&self, key: &str, now: TimeMs) -> bool {
        let audited = self.0.lock();
        audited.get(key).is_some_and(|at| is_recent(*at, now))
    }

    /// Records that this key has just been audited.
    pub fn record(&self, key: String, now: TimeMs) {
        let mut audited = self.0.lock();
        audited.retain(|_, at| is_recent(*at, now));
        if audited.len() >= limits::PLAYBACK_AUDIT_ENTRIES {
            // Some playbacks are then audited twice within the hour.
            audited.clear();
        }
        audited.insert(key, now);
    }
}

fn is_recent(at: TimeMs, now: TimeMs) -> bool {
    now.since(at) < limits::PLAYBACK_AUDIT_WINDOW_MS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn playback_is_audited_once_an_hour() {
        let audit = PlaybackAudit::default();
        let (first, hour) = (TimeMs(5_000), limits::PLAYBACK_AUDIT_WINDOW_MS);
        assert!(!audit.was_audited("a", first));
        audit.record("a".to_owned(), first);
        assert!(audit.was_audited("a", first.plus(hour - 1)));
        assert!(!audit.was_audited("b", first));
        assert!(!audit.was_audited("a", first.plus(hour)));
        for n in 0..=limits::PLAYBACK_AUDIT_ENTRIES {
            audit.record(n.to_string(), first);
        }
        assert!(audit.0.lock().len() <= limits::PLAYBACK_AUDIT_ENTRIES);
    }
}
