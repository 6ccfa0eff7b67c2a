//! An in-memory row store for campaigns and chats.

use std::collections::BTreeMap;

use strowger_model::ports::{Row, Rows, RowsRead, Table};

#[derive(Default)]
pub struct MemoryRows(BTreeMap<Table, BTreeMap<Vec<u8>, Vec<u8>>>);

impl RowsRead for MemoryRows {
    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        self.0.get(&table)?.get(key).cloned()
    }

    fn scan(&self, table: Table, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row> {
        let Some(rows) = self.0.get(&table) else {
            return Vec::new();
        };
        let from = std::cmp::max(after.unwrap_or_default(), prefix).to_vec();
        rows.range(from..)
            .skip_while(|(key, _)| Some(key.as_slice()) == after)
            .take_while(|(key, _)| key.starts_with(prefix))
            .take(limit)
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect()
    }
}

impl Rows for MemoryRows {
    fn put(&mut self, table: Table, key: &[u8], value: Vec<u8>) {
        self.0.entry(table).or_default().insert(key.to_vec(), value);
    }

    fn delete(&mut self, table: Table, key: &[u8]) {
        self.0.entry(table).or_default().remove(key);
    }
}
