//! One transaction of the feed: journalled changes first, then a slice of the backfill.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Instant;

use strowger_cluster::journal::{ChangedKeys, JournalView};
use strowger_model::call::cdr::CdrRow;
use strowger_model::encoding::decode;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::Site;

use super::{
    BULK_TABLES, Change, Checkpoint, Coverage, Projected, ReportingDbError, Selection, Sink, SourceKey, limits, sources,
};
use crate::tables::{self, Projector};

/// Applies one batch of changes from `view`, which must be able to resume from `checkpoint`. Returns false if only the
/// cursor moved and nothing was written. After an error, discard both the transaction and the checkpoint.
pub(crate) fn advance(
    sink: &mut dyn Sink,
    checkpoint: &mut Checkpoint,
    view: &JournalView<'_>,
    site: Option<&Site>,
    may_backfill: bool,
    coverage: Coverage,
) -> Result<bool, ReportingDbError> {
    let changed = next_changes(checkpoint, view, coverage);
    checkpoint.seen = view.position();
    let mut has_written = !changed.is_empty();
    if let Some(site) = site {
        let mut batch = Batch::new(sink, checkpoint, view, site);
        has_written |= !batch.checkpoint.scans.is_empty();
        batch.apply(changed)?;
        if may_backfill && batch.checkpoint.ahead == view.position().index {
            batch.backfill()?;
        }
    }
    if !checkpoint.scans.is_empty() {
        checkpoint.percent = estimate_percent(view, checkpoint, &sources(sink.indexed()));
    }
    view.check()?;
    Ok(has_written)
}

/// Reads the next changes, and moves the cursors past them.
fn next_changes(checkpoint: &mut Checkpoint, view: &JournalView<'_>, coverage: Coverage) -> ChangedKeys {
    let is_split = coverage == Coverage::WithoutBulk || checkpoint.cursor < checkpoint.ahead;
    let is_late = |table| is_split && BULK_TABLES.contains(&table);
    let from = checkpoint.cursor.max(checkpoint.ahead);
    let (mut changed, ahead) = view.changes(from, limits::BATCH_ROWS, |table| !is_late(table));
    checkpoint.ahead = ahead;
    if !is_split {
        checkpoint.cursor = ahead;
    } else if coverage == Coverage::All {
        let (late, cursor) = view.changes(checkpoint.cursor, limits::BULK_BATCH_ROWS, is_late);
        changed.extend(late);
        checkpoint.cursor = cursor.min(ahead);
    }
    changed
}

pub(crate) struct Batch<'a> {
    sink: &'a mut dyn Sink,
    checkpoint: &'a mut Checkpoint,
    rows: &'a dyn RowsRead,
    projector: Projector,
}

impl<'a> Batch<'a> {
    /// Restarts the backfill if the replica was built by a different projector.
    pub fn new(sink: &'a mut dyn Sink, checkpoint: &'a mut Checkpoint, rows: &'a dyn RowsRead, site: &Site) -> Self {
        let projector = Projector::new(site);
        let fingerprint = projector.fingerprint();
        if checkpoint.projector != fingerprint {
            checkpoint.projector = fingerprint;
            let all = sources(sink.indexed()).into_iter();
            checkpoint.scans = all.map(|table| (table as u8, None)).collect();
            (checkpoint.scanned, checkpoint.percent) = (0, 0);
            checkpoint.unreadable.clear();
        }
        Self { sink, checkpoint, rows, projector }
    }

    /// Scans one batch of rows. True once all scans have finished.
    pub fn backfill(&mut self) -> Result<bool, ReportingDbError> {
        let (mut count, mut bytes) = (0, 0);
        let has_room = |count, bytes| count < limits::BATCH_ROWS && bytes < limits::BATCH_BYTES;
        let started = Instant::now();
        while has_room(count, bytes)
            && started.elapsed() < limits::BATCH_TIME
            && let Some((number, mut after)) = self.checkpoint.scans.pop_first()
        {
            let Some(table) = Table::from_number(number) else {
                continue;
            };
            let successor = |key: &Option<Vec<u8>>| match key {
                Some(key) => [[number].as_slice(), key, &[0]].concat(),
                None => vec![number],
            };
            let start = successor(&after);
            // A single version of a large site is megabytes in size.
            let limit = if table == Table::Site { 1 } else { limits::SCAN_ROWS };
            let (mut changes, mut is_done) = (Vec::new(), false);
            while !is_done && changes.len() < limits::CHUNK_ROWS && has_room(count, bytes) {
                let page = self.rows.scan(table, &[], after.as_deref(), limit);
                is_done = page.len() < limit;
                count += page.len();
                bytes += page.iter().map(|(_, value)| value.len()).sum::<usize>();
                after = page.last().map(|(key, _)| key.clone());
                changes.extend(page.into_iter().map(|(key, value)| (key, Some(value))));
            }
            let end = if is_done { vec![number + 1] } else { successor(&after) };
            self.write(table, &Selection::Range(start, end), &changes)?;
            self.checkpoint.scanned += changes.len() as u64;
            if !is_done {
                self.checkpoint.scans.insert(number, after);
            }
        }
        Ok(self.checkpoint.scans.is_empty())
    }

    fn apply(&mut self, mut changed: ChangedKeys) -> Result<(), ReportingDbError> {
        self.add_dependents(&mut changed)?;
        for (table, mut keys) in changed {
            if !self.sink.indexed().contains(&table) {
                keys.retain(|key| is_projected(table, key));
            }
            while !keys.is_empty() {
                let (mut changes, mut bytes) = (Vec::new(), 0);
                while bytes < limits::BATCH_BYTES
                    && changes.len() < limits::BATCH_ROWS
                    && let Some(key) = keys.pop_first()
                {
                    self.sink.keep_alive()?;
                    let value = self.rows.get(table, &key);
                    bytes += value.as_ref().map_or(0, Vec::len);
                    changes.push((key, value));
                }
                let old = changes.iter().map(|(key, _)| source_key(table, key));
                self.write(table, &Selection::Keys(old.collect()), &changes)?;
            }
        }
        Ok(())
    }

    /// Adds the source rows whose projection reads a changed row, such as the conversations of a merged customer.
    fn add_dependents(&mut self, changed: &mut ChangedKeys) -> Result<(), ReportingDbError> {
        let mut lookups = BTreeMap::new();
        for (table, keys) in &*changed {
            for dependent in keys.iter().flat_map(|key| tables::dependents(*table, key)) {
                let lookup = lookups.entry((dependent.table.name, dependent.column));
                let (_, values) = lookup.or_insert((dependent.table, Vec::new()));
                values.push(dependent.value);
            }
        }
        for ((_, column), (table, values)) in lookups {
            for source in self.sink.sources_where(table, column, &values)? {
                if let Some((number, key)) = source.split_first()
                    && let Some(table) = Table::from_number(*number)
                {
                    changed.entry(table).or_default().insert(key.to_vec());
                }
            }
        }
        Ok(())
    }

    fn write(&mut self, source: Table, old: &Selection, changes: &[Change]) -> Result<(), ReportingDbError> {
        let mut new = BTreeMap::<&str, Vec<Projected>>::new();
        let (is_cdr, is_indexed) = (source == Table::Cdr, self.sink.indexed().contains(&source));
        for change @ (key, value) in changes {
            self.sink.keep_alive()?;
            let id = source_key(source, key);
            self.checkpoint.unreadable.remove(&id);
            // CDRs dominate the feed, so the index and the projection share one decode.
            let cdr = value.as_deref().filter(|_| is_cdr);
            let cdr = cdr.and_then(|value| catch_panic(|| decode::<CdrRow>(value))?.ok());
            if is_cdr && is_indexed {
                self.index(source, std::slice::from_ref(change), cdr.as_ref())?;
            }
            let Some(value) = value.as_ref().filter(|_| is_projected(source, key)) else {
                continue;
            };
            let projected = catch_panic(|| match &cdr {
                Some(cdr) => Ok(self.projector.project_cdr(self.rows, cdr)),
                None => self.projector.project(self.rows, source, key, value),
            });
            let Some(Ok(rows)) = projected else {
                self.skip(source, key)?;
                continue;
            };
            for row in rows {
                new.entry(row.table.name).or_default().push((id.clone(), row.values));
            }
        }
        for table in tables::fed_by(source) {
            self.sink.replace(table, old, &new.remove(table.name).unwrap_or_default())?;
        }
        if is_indexed && !is_cdr {
            self.index(source, changes, None)?;
        }
        Ok(())
    }

    fn index(&mut self, source: Table, changes: &[Change], cdr: Option<&CdrRow>) -> Result<(), ReportingDbError> {
        match (catch_panic(|| self.sink.index(self.rows, source, changes, cdr)), changes) {
            (Some(result), _) => result,
            (None, [(key, _)]) => {
                self.skip(source, key)?;
                self.sink.index(self.rows, source, &[(key.clone(), None)], None)
            }
            (None, _) => changes.chunks(1).try_for_each(|change| self.index(source, change, None)),
        }
    }

    fn skip(&mut self, source: Table, key: &[u8]) -> Result<(), ReportingDbError> {
        self.checkpoint.unreadable.insert(source_key(source, key));
        match self.checkpoint.unreadable.len() {
            count if count > limits::UNREADABLE_MAX => Err(ReportingDbError::Unreadable(count)),
            _ => Ok(()),
        }
    }
}

/// `None` after a panic or a failed strict read, so that one row cannot stop the feed.
fn catch_panic<T>(work: impl FnOnce() -> T) -> Option<T> {
    catch_unwind(AssertUnwindSafe(work)).ok()
}

fn is_projected(table: Table, key: &[u8]) -> bool {
    tables::SOURCES.contains(&table) && tables::is_projected(table, key)
}

fn source_key(table: Table, key: &[u8]) -> SourceKey {
    [[table as u8].as_slice(), key].concat()
}

fn estimate_percent(view: &JournalView<'_>, checkpoint: &Checkpoint, all: &BTreeSet<Table>) -> u8 {
    let (mut total, mut left) = (0, 0);
    for table in all {
        // Rows that are still in memory report no size. Adding 1 weights the tables equally in that case.
        total += 1 + view.bytes_from(*table, &[]);
        if let Some(after) = checkpoint.scans.get(&(*table as u8)) {
            left += 1 + view.bytes_from(*table, after.as_deref().unwrap_or_default());
        }
    }
    let percent = u64::saturating_sub(total, left) * 100 / u64::max(total, 1);
    u8::try_from(percent).unwrap_or(u8::MAX).max(checkpoint.percent).min(99)
}
