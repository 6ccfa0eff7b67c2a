//! The shared reader for imported tables: delimited text, Excel workbooks and vCards.
//!
//! [`Table::open`] finds the header, matches it against a [`Schema`], and scans the whole file. So limits are enforced,
//! and each column's date order and decimal mark are determined, before the caller sees the first row. Text is
//! streamed; workbooks and vCards are held in memory.

pub mod cell;
pub mod crm;
pub mod date;
mod delimited;
mod dnc_text;
mod encoding;
mod header;
pub mod lead_status;
pub mod limits;
mod mapped;
mod notation;
pub mod number;
pub mod pbx;
mod raw;
mod schema;
mod source;
mod vcard;
mod workbook;

use std::fmt;

pub use self::mapped::{Column, Options, REJECT_COLUMNS, Row, Table};
pub use self::notation::Locale;
pub use self::raw::RawTable;
pub use self::schema::{CellFormat, Field, Schema, fold};
pub use self::source::Source;

/// An error that makes the whole table unreadable. Per-row errors are in [`Row::error`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    /// The line, counted from 1.
    pub line: Option<u64>,
    /// The cause.
    pub what: String,
    /// The suggested remedy.
    pub next: String,
}

impl Error {
    /// An error without a line.
    pub fn new(what: impl Into<String>, next: impl Into<String>) -> Self {
        Self { line: None, what: what.into(), next: next.into() }
    }

    #[must_use]
    pub fn at(self, line: u64) -> Self {
        Self { line: Some(line), ..self }
    }

    /// `file` or `file:line`.
    pub fn location(&self, file: impl fmt::Display) -> String {
        self.line.map_or_else(|| file.to_string(), |line| format!("{file}:{line}"))
    }
}

impl fmt::Display for Error {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(line) = self.line {
            write!(out, "line {line}: ")?;
        }
        write!(out, "{}; {}", self.what, self.next)
    }
}

impl From<std::io::Error> for Error {
    fn from(error: std::io::Error) -> Self {
        Self::new(format!("cannot read the file: {error}"), "check the path and its permissions")
    }
}
