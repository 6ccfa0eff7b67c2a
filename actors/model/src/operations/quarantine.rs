//! The quarantine: commands and deadlines that panicked in `apply`, with their backoff.
//!
//! There is one row per kind of command or deadline, which bounds the table's size. Rows store neither arguments nor
//! panic messages, because both may contain personal data, and messages differ between builds.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use strowger_types::backoff::Backoff;

use crate::limits;
use crate::time::TimeMs;

/// The code of the alarm. Acknowledging it clears the quarantine.
pub const QUARANTINE_ALARM: &str = "SW0455";

/// The panics of one kind of command or deadline.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuarantineRow {
    /// For example `command Act.Pause` or `deadline Call`.
    pub kind: String,
    /// The time of the first panic.
    pub since: TimeMs,
    /// The panics of all subjects.
    pub total: Panics,
    /// The panics of recent subjects, by fingerprint.
    pub subjects: BTreeMap<u64, Panics>,
}

/// A series of panics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Panics {
    pub count: u32,
    /// The log index of the last one.
    pub index: u64,
    pub at: TimeMs,
}

impl QuarantineRow {
    /// Records a panic, and returns the subject's count.
    pub fn add_panic(&mut self, subject: u64, index: u64, at: TimeMs) -> u32 {
        let next = |before: Panics| Panics { count: before.count.saturating_add(1), index, at };
        self.total = next(self.total);
        self.subjects.retain(|_, panics| at.since(panics.at) < limits::QUARANTINE_RESET_MS);
        let panics = next(self.subjects.remove(&subject).unwrap_or_default());
        if self.subjects.len() >= limits::QUARANTINE_SUBJECTS_MAX
            && let Some((&oldest, _)) = self.subjects.iter().min_by_key(|(_, panics)| panics.index)
        {
            self.subjects.remove(&oldest);
        }
        self.subjects.insert(subject, panics);
        panics.count
    }
}

impl Panics {
    /// The end of the backoff.
    pub fn retry_at(&self) -> TimeMs {
        let backoff = Backoff::from_millis(limits::QUARANTINE_MS_MIN, limits::QUARANTINE_MS_MAX);
        self.at.plus(backoff.delay_ms(self.count.saturating_sub(1)))
    }

    /// True during the backoff.
    pub fn is_active(&self, now: TimeMs) -> bool {
        (self.at..self.retry_at()).contains(&now)
    }
}
