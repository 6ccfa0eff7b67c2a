//! Visibility of statistics. A queue or agent name can change owners over time; a scoped reader must not see the
//! statistics from other owners' periods.

use std::ops::Range;

use strowger_model::ports::RowsRead;
use strowger_model::quality::Contact;
use strowger_model::quality::score::ScoreRow;
use strowger_model::quality::store::read_review;
use strowger_model::statistics::counters::{STATS_INTERVAL_MS, StatsCounters, Subject};
use strowger_model::time::TimeMs;

use crate::statistics::per_client::PerClientCounters;

/// The part of one subject's statistics that a reader may not see.
#[derive(Clone, Debug, Default)]
pub struct HiddenStatistics {
    /// The other owners' periods.
    pub periods: Vec<Range<TimeMs>>,
    /// The ids of their calls and conversations.
    pub ids: Vec<Range<u64>>,
    /// The counters accumulated in those periods.
    pub counted: StatsCounters,
    /// The cumulative statistics after the last of them.
    pub baseline: StatsCounters,
}

impl HiddenStatistics {
    /// True if a hidden period overlaps the 15-minute interval that begins at `start`.
    pub fn is_quarter_hidden(&self, start: TimeMs) -> bool {
        let end = start.plus(STATS_INTERVAL_MS);
        self.periods.iter().any(|period| period.start < end && start < period.end)
    }

    /// True if a score is for another owner's work.
    pub fn is_score_hidden(&self, rows: &dyn RowsRead, score: &ScoreRow) -> bool {
        let id = scored_contact(rows, score);
        self.ids.iter().any(|ids| ids.contains(&id))
    }

    /// True if a hidden period ends after `at`.
    pub fn ends_after(&self, at: TimeMs) -> bool {
        self.periods.iter().any(|period| at < period.end)
    }
}

/// Determines which statistics a reader may see.
pub trait Visibility {
    /// The hidden part of a subject's statistics, if any.
    fn hidden_statistics(&self, subject: &Subject) -> Option<HiddenStatistics>;

    /// The per-client counters that a moved or removed queue is restricted to; `None` if unrestricted.
    fn client_counters(&self, _subject: &Subject) -> Option<PerClientCounters> {
        None
    }

    /// What remains hidden once [`Self::client_counters`] is applied. A client sees all of its own counters.
    fn hidden_in_client_counters(&self, subject: &Subject) -> Option<HiddenStatistics> {
        self.hidden_statistics(subject).filter(|_| self.client_counters(subject).is_none())
    }
}

/// A reader who sees every owner's statistics.
pub struct Unrestricted;

impl Visibility for Unrestricted {
    fn hidden_statistics(&self, _: &Subject) -> Option<HiddenStatistics> {
        None
    }
}

/// The id that attributes a score to an owner: the contact id, falling back to the review id.
pub fn scored_contact(rows: &dyn RowsRead, score: &ScoreRow) -> u64 {
    let contact = score.contact.or_else(|| Some(read_review(rows, score.review)?.work.contact));
    contact.map_or(score.review.0, Contact::number)
}
