//! Reads committed rows from any thread, out of the write-behind buffer and RocksDB.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use rocksdb::{Direction, ReadOptions};
use strowger_port::encoding::strict;
use strowger_port::{Row, RowsRead, Table};

use super::Store;
use super::keys::{self, GroupId};
use super::writes::shadow;
use crate::error::StoreError;

/// Committed rows of one group. Reading a corrupt value fences the node. The read then unwinds on a [`strict`] thread,
/// and returns nothing on any other.
#[derive(Clone)]
pub struct StoredRows {
    store: Arc<Store>,
    group: GroupId,
}

impl StoredRows {
    pub fn new(store: Arc<Store>, group: GroupId) -> Self {
        Self { store, group }
    }

    pub(crate) fn store(&self) -> &Arc<Store> {
        &self.store
    }

    pub(crate) fn group(&self) -> GroupId {
        self.group
    }

    fn fail(&self, error: &StoreError) {
        self.store.error_latch().raise(error);
        strict::abort(&"the store has failed");
    }

    /// Iterates over the rows with `prefix`, starting after the key `after`. Only the first `limit` are valid.
    pub(crate) fn walk(
        &self,
        table: Table,
        prefix: &[u8],
        after: Option<&[u8]>,
        limit: usize,
    ) -> impl Iterator<Item = Result<Row, StoreError>> + '_ {
        loop {
            // The buffered rows are copied, so that no disk read holds the lock that `apply` needs.
            let (mut buffered, mut live) = (Vec::new(), 0);
            let buffer = self.store.buffer.read();
            for (key, value) in buffer.writes.range(table, prefix, after) {
                if live == limit {
                    break;
                }
                live += usize::from(value.is_some());
                buffered.push((key.clone(), value.clone()));
            }
            let flushes = buffer.flushes;
            drop(buffer);
            let stored = walk_rows(&self.store, self.group, ReadOptions::default(), table, prefix, after);
            // The iterator sees RocksDB as of its creation. After another flush, that may be newer than the copy.
            if self.store.buffer.read().flushes == flushes {
                return shadow(buffered.into_iter(), stored);
            }
        }
    }
}

impl RowsRead for StoredRows {
    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        if let Some(row) = self.store.buffer.read().writes.rows.get(&(table, key.to_vec())) {
            return row.value.clone();
        }
        let full = keys::row(self.group, table, key);
        self.store.read(keys::family_of(table), &full).unwrap_or_else(|error| {
            self.fail(&error);
            None
        })
    }

    fn scan(&self, table: Table, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row> {
        let rows: Result<_, _> = self.walk(table, prefix, after, limit).take(limit).collect();
        rows.unwrap_or_else(|error| {
            self.fail(&error);
            Vec::new()
        })
    }

    fn secrets_version(&self) -> Option<u64> {
        Some(self.store.secrets_version.load(Ordering::SeqCst))
    }
}

/// Iterates over the rows in RocksDB, without the buffered ones. `options` may name a snapshot.
pub fn walk_rows<'a>(
    store: &'a Store,
    group: GroupId,
    mut options: ReadOptions,
    table: Table,
    prefix: &[u8],
    after: Option<&[u8]>,
) -> impl Iterator<Item = Result<Row, StoreError>> + use<'a> {
    let family = keys::family_of(table);
    let full = keys::row(group, table, prefix);
    let mut start = full.clone();
    if let Some(after) = after {
        let mut next_key = keys::row(group, table, after);
        // Appending a zero byte gives the smallest key after `after`.
        next_key.push(0);
        if next_key > start {
            start = next_key;
        }
    }
    if let Some(end) = keys::after_prefix(&full) {
        options.set_iterate_upper_bound(end);
    }
    store.scan(family, options, &start, Direction::Forward).map(|row| {
        let (key, value) = row?;
        Ok((key.get(keys::ROW_PREFIX..).unwrap_or_default().to_vec(), value))
    })
}
