//! What the feed maintains: projections of stored rows onto SQL tables, and indexes with their own SQL.
//!
//! Invariant: the output for a row depends only on that row, on rows of [`Input::dependencies`] and on
//! [`Input::version`]. Otherwise a fed copy would differ from a rebuilt one.

use rusqlite::Connection;
pub use rusqlite::types::Value;
use strowger_core::ports::{RowsRead, Table};
use strowger_core::state::SiteRow;

/// What a projection may read.
#[derive(Clone, Copy)]
pub struct Source<'a> {
    /// A consistent snapshot of all tables.
    pub rows: &'a dyn RowsRead,
    /// The current site.
    pub site: &'a SiteRow,
}

/// The stored rows that a projection or index follows.
pub trait Input: Send + Sync {
    /// A unique, stable name, shown in the backfill's progress.
    fn name(&self) -> &'static str;

    /// The source table. [`Table::Site`] has a single row here, with an empty key and value.
    fn table(&self) -> Table;

    /// Identifies the code's revision and the site settings that it reads. A change reprojects all rows in place.
    fn version(&self, site: &SiteRow) -> String;

    /// Other tables whose changes affect the output.
    fn dependencies(&self) -> &[Table] {
        &[]
    }

    /// The keys in the source table to reproject after a row of a dependency was written or deleted.
    fn affected(&self, source: Source<'_>, table: Table, key: &[u8]) -> Vec<Vec<u8>> {
        let _ = (source, table, key);
        Vec::new()
    }
}

/// Maps a stored row to rows of reporting tables, in SQLite and PostgreSQL.
pub trait Projection: Input {
    /// The tables that it fills. Projections of different source tables may share one.
    fn tables(&self) -> Vec<TableSchema>;

    /// Appends the rows for one stored row.
    fn project(&self, source: Source<'_>, key: &[u8], value: &[u8], out: &mut Vec<OutputRow>);
}

/// A table's name, and a value for each of its columns.
pub type OutputRow = (&'static str, Vec<Value>);

/// Tables that exist only in SQLite and are written with their own SQL, within the feed's transaction.
pub trait Index: Input {
    /// Idempotent DDL. A change rebuilds the file.
    fn schema(&self) -> String;

    /// Replaces the entries of one stored row; `None` if it does not exist.
    ///
    /// # Errors
    /// SQLite's.
    fn replace(
        &self,
        db: &Connection,
        source: Source<'_>,
        key: &[u8],
        value: Option<&[u8]>,
    ) -> rusqlite::Result<()>;

    /// Does a bounded part of removing deleted entries from live pages, such as FTS segments. True once none are left.
    ///
    /// # Errors
    /// SQLite's.
    fn purge(&self, db: &Connection) -> rusqlite::Result<bool> {
        let _ = db;
        Ok(true)
    }
}

/// A reporting table. The feed adds the indexed column `_source`, which identifies the stored row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableSchema {
    /// Its name.
    pub name: &'static str,
    /// Its comment in PostgreSQL.
    pub doc: &'static str,
    /// Its columns, all nullable.
    pub columns: Vec<ColumnSchema>,
    /// The columns of each index. None is unique.
    pub indexes: Vec<Vec<&'static str>>,
}

/// A column. Tables and columns whose names start with `_` are internal, and are not sent to PostgreSQL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ColumnSchema {
    /// Its name.
    pub name: &'static str,
    /// Its type.
    pub kind: ColumnType,
    /// Its comment in PostgreSQL.
    pub doc: &'static str,
}

/// The type of a column, with the [`Value`] that it takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ColumnType {
    /// Text.
    Text,
    /// A 64-bit integer.
    Integer,
    /// A double.
    Real,
    /// The integer 0 or 1.
    Boolean,
    /// ISO 8601 text in UTC.
    Timestamp,
    /// ISO 8601 text without a time zone.
    LocalTimestamp,
    /// Text such as `2026-03-01`.
    Date,
    /// JSON text.
    Json,
}

impl ColumnType {
    /// Its declared type in SQLite.
    pub fn sqlite(self) -> &'static str {
        match self {
            Self::Integer | Self::Boolean => "INTEGER",
            Self::Real => "REAL",
            Self::Text | Self::Timestamp | Self::LocalTimestamp | Self::Date | Self::Json => "TEXT",
        }
    }

    /// Its type in PostgreSQL, as `format_type` spells it.
    pub fn postgres(self) -> &'static str {
        match self {
            Self::Text => "text",
            Self::Integer => "bigint",
            Self::Real => "double precision",
            Self::Boolean => "boolean",
            Self::Timestamp => "timestamp with time zone",
            Self::LocalTimestamp => "timestamp without time zone",
            Self::Date => "date",
            Self::Json => "jsonb",
        }
    }
}
