//! Paged table scans.

use crate::ports::{Row, RowsRead, Table};

const PAGE: usize = 128;

/// Reads a key range lazily, a page at a time.
pub fn scan_all<R: RowsRead + ?Sized>(
    rows: &R,
    table: Table,
    prefix: Vec<u8>,
    mut after: Option<Vec<u8>>,
) -> impl Iterator<Item = Row> {
    let mut is_done = false;
    let pages = std::iter::from_fn(move || {
        if is_done {
            return None;
        }
        let page = rows.scan(table, &prefix, after.as_deref(), PAGE);
        is_done = page.len() < PAGE;
        after = page.last().map(|(key, _)| key.clone());
        Some(page)
    });
    pages.flatten()
}
