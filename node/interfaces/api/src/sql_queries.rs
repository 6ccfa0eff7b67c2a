//! SQL queries on the reporting database, and saved reports.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::{IntoParams, ToSchema};

/// The length limit of an SQL statement.
pub const SQL_BYTES_MAX: usize = 16 << 10;

/// A read-only query.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SqlQuery {
    /// One `SELECT` statement, in SQLite's dialect.
    pub sql: String,
    /// Sets `:from`, `:to`, `:first_day` and `:last_day`: `today` (default), `last-month`, `7d`, a date or a range `A..B`.
    pub period: Option<String>,
    /// The time limit: 1 to 120 seconds, 20 by default.
    pub timeout_s: Option<u64>,
    /// Runs the query even during a backfill.
    #[serde(default)]
    pub allow_incomplete: bool,
}

/// All rows of a query or saved report.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct QueryResult {
    /// The column names, made unique.
    pub columns: Vec<String>,
    /// For each row, a string, number or null per column.
    pub rows: Vec<Vec<Value>>,
    /// False if the reporting database lacked some history.
    pub complete: bool,
    /// What was missing, hidden or masked.
    pub warnings: Vec<String>,
}

/// A table of the reporting database.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct SqlTable {
    /// Its name.
    pub name: String,
    /// What a row is.
    pub description: String,
    /// Its columns.
    pub columns: Vec<SqlColumn>,
}

/// A column of the reporting database.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct SqlColumn {
    /// Its name.
    pub name: String,
    /// Its SQLite type.
    #[serde(rename = "type")]
    pub kind: String,
    /// Its meaning.
    pub description: String,
}

/// Selects tables.
#[derive(Debug, Deserialize, IntoParams)]
pub struct SqlSchemaQuery {
    /// Only this table.
    pub table: Option<String>,
}

/// A `[[saved_report]]` of the site.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct SavedReport {
    /// Its name.
    pub name: String,
    /// Its heading.
    pub title: String,
    /// Its note.
    pub description: String,
    /// `table`, `bar`, `stacked` or `line`.
    pub chart: String,
    /// The client that it is restricted to.
    pub client: Option<String>,
}

/// The parameters of a saved report. Empty values are ignored.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default)]
pub struct SavedReportQuery {
    /// `today` (default), `yesterday`, `last-week`, `this-month`, `7d`, a date, a month, or a range `A..B`.
    pub period: String,
    /// Only this queue.
    pub queue: String,
    /// Only this client.
    pub client: String,
}
