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

/// Bisects a table with 64-bit keys, and returns the key after which `is_older` no longer holds for a row.
pub fn bisect<R: RowsRead + ?Sized>(rows: &R, table: Table, is_older: impl Fn(&[u8]) -> bool) -> Vec<u8> {
    let (mut low, mut high) = (0, u64::MAX);
    while low < high {
        let middle = low + (high - low) / 2;
        match rows.scan(table, &[], Some(u64::to_be_bytes(middle).as_slice()), 1).pop() {
            Some((_, row)) if is_older(&row) => low = middle + 1,
            _ => high = middle,
        }
    }
    u64::to_be_bytes(low).to_vec()
}
