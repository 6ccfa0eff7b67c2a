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
    pub fn was_audited(&self, listener: &str, now: TimeMs) -> bool {
        let noted = self.0.lock();
        noted.get(listener).is_some_and(|at| is_recent(*at, now))
    }

    /// Records that this key has just been audited.
    pub fn record(&self, listener: String, now: TimeMs) {
        let mut noted = self.0.lock();
        noted.retain(|_, at| is_recent(*at, now));
        if noted.len() >= limits::LISTENERS_NOTED {
            // Some playbacks are then audited twice within the hour.
            noted.clear();
        }
        noted.insert(listener, now);
    }
}

fn is_recent(at: TimeMs, now: TimeMs) -> bool {
    now.since(at) < limits::LISTENER_NOTED_MS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_listener_is_noted_once_an_hour() {
        let heard = PlaybackAudit::default();
        let (first, hour) = (TimeMs(5_000), limits::LISTENER_NOTED_MS);
        assert!(!heard.was_audited("a", first));
        heard.record("a".to_owned(), first);
        assert!(heard.was_audited("a", first.plus(hour - 1)));
        assert!(!heard.was_audited("b", first));
        assert!(!heard.was_audited("a", first.plus(hour)));
        for n in 0..=limits::LISTENERS_NOTED {
            heard.record(n.to_string(), first);
        }
        assert!(heard.0.lock().len() <= limits::LISTENERS_NOTED);
    }
}
