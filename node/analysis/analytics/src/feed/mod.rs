//! The change feed, which keeps a reporting replica up to date: it rereads each changed source row and replaces the
//! reporting rows derived from it.
//!
//! Between batches of changes, a backfill does the same for whole key ranges. Both are idempotent, so they may overlap,
//! and a backfill can repair a replica in place.
//!
//! RocksDB holds the truth, and the feed runs outside `apply`, so it needs no feature level. A batch reads one RocksDB
//! snapshot: it rereads the rows in the change journal and their dependents, and replaces the output rows with the same
//! `_source` (table number and key). The checkpoint is written in the same transaction, and decides what happens next:
//!
//! - If its cursor is below the journal's start, the replica is rebuilt.
//! - If the entry that it has `seen` is not applied yet, as after a power loss, the feed waits. If that entry is not in
//!   this log, as after `recover`, the replica is rebuilt.
//! - If the projections or their site settings have changed, the replica is backfilled in place.
//! - It lists up to 100 rows that failed to decode, and then counts as incomplete.
//!
//! During an import, SQLite takes the changes of [`BULK_TABLES`] later than all others, so that the import gets the CPU
//! and calls stay searchable.
//!
//! A rebuild deletes the SQLite file, but backfills PostgreSQL in place.

mod batch;
mod checkpoint;
mod error;
pub(crate) mod limits;

use std::collections::BTreeSet;
use std::sync::Arc;

use strowger_model::call::cdr::CdrRow;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::Site;
use strowger_state::SharedState;

pub(crate) use self::batch::{Batch, advance};
pub(crate) use self::checkpoint::Checkpoint;
pub use self::checkpoint::Progress;
pub use self::error::ReportingDbError;
use crate::tables::{self, TableDecl, Value};

/// The tables that imports fill.
pub(crate) const BULK_TABLES: [Table; 5] =
    [Table::Customer, Table::Record, Table::Task, Table::CustomerImport, Table::LeadJournal];

/// Whether a query names a table that changes of [`BULK_TABLES`] affect, directly or through a dependency.
pub(crate) fn may_read_bulk_rows(sql: &str) -> bool {
    let sql = sql.to_lowercase();
    let fed = BULK_TABLES.into_iter().flat_map(tables::fed_by);
    fed.chain(tables::CUSTOMER_DEPENDENTS).any(|table| sql.contains(table.name))
}

/// The changes that a batch applies, or that a reader needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Coverage {
    All,
    WithoutBulk,
}

/// The value of the column `_source`: the number of a source table, then a key.
pub(crate) type SourceKey = Vec<u8>;

/// A source row's key, and its value unless it was deleted.
pub(crate) type Change = (Vec<u8>, Option<Vec<u8>>);

/// A row of a reporting table.
pub(crate) type Projected = (SourceKey, Vec<Value>);

/// The reporting rows to replace, selected by source key.
pub(crate) enum Selection {
    Keys(Vec<SourceKey>),
    /// From the first key, up to but excluding the second.
    Range(SourceKey, SourceKey),
}

/// An open transaction on a replica.
pub(crate) trait Sink {
    /// The source keys of the rows that have one of `values` in `column`.
    fn sources_where(
        &mut self,
        table: &TableDecl,
        column: &str,
        values: &[String],
    ) -> Result<Vec<SourceKey>, ReportingDbError>;

    fn replace(&mut self, table: &TableDecl, old: &Selection, new: &[Projected]) -> Result<(), ReportingDbError>;

    /// Called between rows, so that the server does not mistake a slow batch for a frozen node.
    fn keep_alive(&mut self) -> Result<(), ReportingDbError> {
        Ok(())
    }

    /// The source tables that feed this sink's search index; empty if it has none.
    fn indexed(&self) -> &'static [Table] {
        &[]
    }

    /// Updates the search index. For a single changed CDR, the caller may pass the already decoded row.
    fn index(&mut self, _: &dyn RowsRead, _: Table, _: &[Change], _: Option<&CdrRow>) -> Result<(), ReportingDbError> {
        Ok(())
    }
}

pub fn journal_tables() -> Vec<Table> {
    sources(crate::search::sources()).into_iter().collect()
}

fn sources(indexed: &[Table]) -> BTreeSet<Table> {
    tables::SOURCES.iter().chain(indexed).copied().collect()
}

/// The current site. Read it after the rows, so that it is at least as recent.
pub(crate) fn current_site(state: &SharedState) -> Option<Arc<Site>> {
    let state = state.read();
    state.sites.values().next().map(|row| Arc::clone(&row.site))
}

/// The DDL of a table's indexes, which both engines accept. `target` is its qualified name.
pub(crate) fn index_ddl(table: &TableDecl, target: &str, has_column: fn(&str) -> bool) -> String {
    let by_source = tables::Index::on(&["_source"]);
    let indexes =
        table.indexes.iter().filter(|index| index.columns.iter().copied().all(has_column)).chain([&by_source]);
    let statements: Vec<String> = indexes
        .map(|index| {
            let first = index.columns.first().filter(|_| index.is_sparse);
            format!(
                "CREATE INDEX IF NOT EXISTS \"{}_by_{}\" ON {target} (\"{}\"){};",
                table.name,
                index.columns.join("_"),
                index.columns.join("\", \""),
                first.map_or_else(String::new, |name| format!(" WHERE \"{name}\" IS NOT NULL")),
            )
        })
        .collect();
    statements.concat()
}
