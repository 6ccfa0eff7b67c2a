//! Limits on a table. A file that exceeds one is rejected before any row is returned.

use crate::table::Error;

pub const ROW_BYTES: usize = 1 << 20;

/// The maximum number of columns, not counting trailing empty ones.
pub const COLUMNS: usize = 1_024;

/// The maximum bytes of text in a workbook, vCard file or pipe, since these are held in memory.
pub const MEMORY_BYTES: usize = 192 << 20;

/// How many non-empty rows are searched for the header.
pub(crate) const HEADER_ROWS: usize = 30;

pub(crate) fn row_too_long() -> Error {
    Error::new("a row is too long: the limit is 1 MiB", "shorten it, or check that the file is a table")
}

pub(crate) fn too_many_columns() -> Error {
    Error::new(format!("more than {COLUMNS} columns"), "remove unused columns, or put one entry on each line")
}

pub(crate) fn too_large() -> Error {
    Error::new(
        format!("the file holds more than {} MiB of text", MEMORY_BYTES >> 20),
        "split it, or save it as a CSV file",
    )
}
