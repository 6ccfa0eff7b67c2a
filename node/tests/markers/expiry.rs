//! Rows are deleted when their declared retention has passed, and not before.

use std::collections::BTreeMap;

use serde::Serialize;
use serde::de::DeserializeOwned;
use strowger_model::command::Command;
use strowger_model::crm::keys;
use strowger_model::limits::{DAY_MS, EVENTS_PRUNE_INTERVAL_MS};
use strowger_model::ports::{RowsRead, Table};
use strowger_state::table::RowKey;
use strowger_state::tables::calls::RECORDING;
use strowger_state::tables::{self, Declaration, Retention, Visitor};

use super::fixture::Fixture;
use super::snapshot::{RawRow, Snapshot};
use super::{SUBJECT, assert_none};

/// Enough retention sweeps to delete all expired rows in the fixture.
const SWEEPS: u64 = 10;
const HOUR_MS: u64 = DAY_MS / 24;

/// Asserts that each table's rows expire on time. Runs on a copy of the rows, in virtual time.
pub(super) fn assert_expiry(fixture: &Fixture) {
    let planted = fixture.snapshot();
    let mut checkpoints = BTreeMap::<u64, Vec<(Table, bool)>>::new();
    // FAQ counts hold no personal data, and are pruned only when another question is viewed.
    for declared in tables::all().filter(|declaration| declaration.table() != Table::Faq) {
        let Some(period) = declared.period() else {
            continue;
        };
        let (table, due) = (declared.table(), fixture.started_at + period.ms(Some(&planted.site), None));
        checkpoints.entry(due - HOUR_MS).or_default().push((table, true));
        checkpoints.entry(due + granularity_ms(table)).or_default().push((table, false));
    }
    let (mut current, mut errors) = (fixture.snapshot(), Vec::new());
    for (at, expectations) in checkpoints {
        current = current.after((0..SWEEPS).map(|sweep| (at + sweep * EVENTS_PRUNE_INTERVAL_MS, Command::Tick)));
        for (table, is_retained) in expectations {
            let rows: Vec<_> = planted.rows(table).filter(|row| is_subject_to_retention(&planted, row)).collect();
            if rows.is_empty() {
                errors.push(format!("{table:?} has no row that expires: extend plant.txt"));
            }
            let mismatch = rows.iter().find(|row| current.get(table, row.key).is_some() != is_retained);
            errors.extend(
                mismatch.map(|row| format!("{}: {row}", if is_retained { "deleted early" } else { "not expired" })),
            );
        }
    }
    errors.extend(orphans(&planted, &current));
    assert_none(errors);
}

/// How long a row may remain after its retention period has ended.
fn granularity_ms(table: Table) -> u64 {
    match table {
        // These are stored by the week and by the day.
        Table::LastContact | Table::AttemptLog => 7 * DAY_MS + HOUR_MS,
        Table::Shift => 3 * DAY_MS,
        _ => HOUR_MS,
    }
}

/// False for rows that are not subject to their table's retention period.
fn is_subject_to_retention(planted: &Snapshot, row: &RawRow<'_>) -> bool {
    match row.table {
        // Retention starts when a task is completed, and when a history version is replaced.
        Table::Task => row.text().contains("-dropped-x"),
        Table::History => planted
            .rows(Table::HistoryByAge)
            .any(|index| keys::parse_by_age(index.key).is_some_and(|aged| aged.2 == row.key)),
        // Voicemail audio follows the mailbox's retention period instead.
        Table::Recording => RECORDING.decode(row.key, row.value).is_some_and(|row| !row.is_message),
        // An import's totals are retained.
        Table::CustomerImport => row.identifies(&SUBJECT),
        _ => true,
    }
}

/// The rows that have outlived a parent with which they should have been deleted.
pub(super) fn orphans(before: &Snapshot, after: &Snapshot) -> Vec<String> {
    let mut search = OrphanSearch { before, after, errors: Vec::new() };
    tables::visit(&mut search);
    search.errors
}

struct OrphanSearch<'a> {
    before: &'a Snapshot,
    after: &'a Snapshot,
    errors: Vec<String>,
}

impl Visitor for OrphanSearch<'_> {
    fn table<R: Serialize + DeserializeOwned, K: RowKey>(&mut self, declared: &'static Declaration<R, K>) {
        if !matches!(declared.retention, Retention::Cascade(_) | Retention::WithParent) {
            return;
        }
        let parent = |row: &RawRow<'_>| {
            let (table, key) = declared.parent_of(&row.context(), &declared.decode(row.key, row.value)?)?;
            row.context().rows.get(table, &key)
        };
        for row in self.after.rows(declared.table).filter(|row| parent(row).is_none()) {
            if self.before.rows(row.table).any(|old| old.key == row.key && parent(&old).is_some()) {
                self.errors.push(format!("orphaned: {row}"));
            }
        }
    }
}
