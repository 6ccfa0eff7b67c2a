//! Scans a table in reverse, newest rows first.

use strowger_model::ports::{Row, RowsRead, Table};

use crate::limits;

/// Initial key range of a reverse scan: a few hundred log entries.
const FIRST_SPAN: u64 = 1 << 24;

/// Scans any table whose keys are ids. Storage only scans forwards, so key ranges are read starting from the end. The
/// range widens where rows are sparse and narrows when it overflows a page.
pub struct ReverseScan {
    table: Table,
    before: u64,
    span: u64,
}

impl ReverseScan {
    /// The rows before this position.
    pub fn new(table: Table, before: u64) -> Self {
        Self { table, before, span: FIRST_SPAN }
    }

    /// The next rows; an empty page is the end.
    pub fn next_page(&mut self, rows: &dyn RowsRead) -> Vec<Row> {
        while self.before > 0 {
            let from = self.before.saturating_sub(self.span);
            // The range includes `from` itself.
            let after = from.checked_sub(1).map(u64::to_be_bytes);
            let after = after.as_ref().map(<[u8; 8]>::as_slice);
            let mut page = rows.scan(self.table, &[], after, limits::PAGE_MAX);
            let end = self.before.to_be_bytes();
            page.retain(|(key, _)| key.as_slice() < end.as_slice());
            if page.len() == limits::PAGE_MAX && self.span > 1 {
                self.span /= 2;
                continue;
            }
            self.before = from;
            if page.len() < limits::PAGE_MAX / 4 {
                self.span = self.span.saturating_mul(2);
            }
            if !page.is_empty() {
                page.reverse();
                return page;
            }
        }
        Vec::new()
    }
}

/// The rows of a table whose keys are ids, from just below `before` downwards.
pub fn newest_first(rows: &dyn RowsRead, table: Table, before: u64) -> impl Iterator<Item = Row> {
    let mut pages = ReverseScan::new(table, before);
    std::iter::repeat_with(move || pages.next_page(rows)).take_while(|page| !page.is_empty()).flatten()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    struct TestRows(BTreeMap<Vec<u8>, Vec<u8>>);

    impl RowsRead for TestRows {
        fn get(&self, _: Table, key: &[u8]) -> Option<Vec<u8>> {
            self.0.get(key).cloned()
        }

        fn scan(&self, _: Table, _: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row> {
            let rows = self.0.iter();
            let rows = rows.filter(|(key, _)| after.is_none_or(|after| key.as_slice() > after));
            let row = |(key, value): (&Vec<u8>, &Vec<u8>)| (key.clone(), value.clone());
            rows.take(limit).map(row).collect()
        }
    }

    #[test]
    fn reverse_scan_handles_sparse_and_dense_keys() {
        let sparse = (0..2_500_u64).map(|n| n * 3 + 1);
        let dense = (0..2_500_u64).map(|n| (1 << 40) + n);
        let late = [u64::MAX - 5, u64::MAX - 1];
        let keys: Vec<u64> = sparse.chain(dense).chain(late).collect();
        let rows = keys.iter().map(|key| (key.to_be_bytes().to_vec(), Vec::new()));
        let store = TestRows(rows.collect());
        let mut pages = ReverseScan::new(Table::Cdr, u64::MAX);
        let mut found = Vec::new();
        loop {
            let page = pages.next_page(&store);
            assert!(page.len() <= limits::PAGE_MAX);
            if page.is_empty() {
                break;
            }
            found.extend(page.into_iter().map(|(key, _)| key));
        }
        let expected: Vec<Vec<u8>> = store.0.keys().rev().cloned().collect();
        assert!(found == expected, "{} of {}", found.len(), expected.len());
    }
}
