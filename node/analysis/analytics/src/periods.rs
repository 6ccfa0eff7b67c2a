//! Finds the calls, chats and agent states that were in progress at an instant.
//!
//! An index on the start time alone cannot bound that search, since a state may last for weeks. The column `_period`
//! therefore orders rows by duration class (the bit length of the duration in ms), and then by start time. A row of
//! class `n` that covers an instant began less than 2ⁿ ms before it, so one short range scan per class finds every
//! match, however large the history.
//!
//! That makes 48 scans per table. The rows themselves are read from the store, and merged with those that are still
//! live.

use std::ops::RangeInclusive;
use std::time::Duration;

use rusqlite::{Connection, OptionalExtension};
use strowger_model::time::TimeMs;

use crate::tables::format_time;
use crate::{Analytics, ReportingDbError};

/// Bits of a millisecond timestamp, enough for dates beyond the year 9999.
const TIME_BITS: u32 = 48;
const TIME_MAX: u64 = (1 << TIME_BITS) - 1;
/// Timeout for the feed to catch up, after which the result is marked incomplete.
const CATCH_UP: Duration = Duration::from_secs(1);

/// The store keys of the finished rows that cover an instant.
#[derive(Debug, Default)]
pub struct RowsInProgress {
    pub calls: Vec<Vec<u8>>,
    /// Closed web chats.
    pub chats: Vec<Vec<u8>>,
    pub agent_states: Vec<Vec<u8>>,
    /// The earliest agent state of the whole history.
    pub first_agent_state: Option<Vec<u8>>,
    /// The database had all of this node's history.
    pub is_complete: bool,
}

impl Analytics {
    /// The rows that were in progress at an instant, without any access filtering. Blocks.
    pub fn in_progress_at(&self, at: TimeMs) -> Result<RowsInProgress, ReportingDbError> {
        let snapshot = self.snapshot(CATCH_UP, crate::feed::Coverage::WithoutBulk);
        let is_complete = snapshot.is_some();
        let db = snapshot.map_or_else(|| self.read(), Ok)?;
        let found = find_all(&db, at, is_complete).map_err(ReportingDbError::from);
        drop(db);
        found.inspect_err(|error| self.report_error(error))
    }
}

/// The value of `_period`.
pub(crate) fn period_key(from: TimeMs, to: TimeMs) -> i64 {
    class_key(u64::BITS - to.since(from).min(TIME_MAX).leading_zeros(), from.0)
}

fn class_key(class: u32, start: u64) -> i64 {
    i64::try_from((u64::from(class) << TIME_BITS) | start.min(TIME_MAX)).unwrap_or(i64::MAX)
}

fn key_ranges(at: TimeMs) -> impl Iterator<Item = RangeInclusive<i64>> {
    (1..=TIME_BITS).map(move |class| class_key(class, at.0.saturating_sub(1 << class))..=class_key(class, at.0))
}

fn find_all(db: &Connection, at: TimeMs, is_complete: bool) -> rusqlite::Result<RowsInProgress> {
    let first = "SELECT substr(_source, 2) FROM agent_states ORDER BY started_at LIMIT 1";
    Ok(RowsInProgress {
        calls: keys_in_progress_at(db, "calls", at)?,
        chats: keys_in_progress_at(db, "conversations", at)?,
        agent_states: keys_in_progress_at(db, "agent_states", at)?,
        first_agent_state: db.query_row(first, (), |row| row.get(0)).optional()?,
        is_complete,
    })
}

fn keys_in_progress_at(db: &Connection, table: &str, at: TimeMs) -> rusqlite::Result<Vec<Vec<u8>>> {
    let mut select = db.prepare(&format!(
        "SELECT substr(_source, 2) FROM {table} INDEXED BY {table}_by__period
         WHERE _period >= ? AND _period <= ? AND ended_at > ?"
    ))?;
    let mut keys = Vec::new();
    for range in key_ranges(at) {
        for key in select.query_map((*range.start(), *range.end(), format_time(at)), |row| row.get(0))? {
            keys.push(key?);
        }
    }
    Ok(keys)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn row_is_a_candidate_for_at_most_twice_its_duration() {
        let from = TimeMs(1_800_000_000_000);
        for ms in (1..36).flat_map(|bits| [(1_u64 << bits) - 1, 1 << bits, (1 << bits) + 1]) {
            let key = period_key(from, from.plus(ms));
            let scans = |at| key_ranges(TimeMs(at)).filter(|range| range.contains(&key)).count();
            let instants = [from.0 - 1, from.0, from.0 + ms - 1, from.0 + 2 * ms + 1];
            assert_eq!(instants.map(scans), [0, 1, 1, 0], "{ms} ms");
        }
    }
}
