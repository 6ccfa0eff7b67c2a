//! Reads committed rows from any thread.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use rocksdb::{Direction, ReadOptions};
use strowger_port::encoding::strict;
use strowger_port::{Row, RowsRead, Table};

use super::Store;
use super::keys::{self, GroupId};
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

    /// Iterates over the rows with `prefix`, starting after the key `after`.
    pub(crate) fn walk(
        &self,
        table: Table,
        prefix: &[u8],
        after: Option<&[u8]>,
    ) -> impl Iterator<Item = Result<Row, StoreError>> + '_ {
        walk_rows(&self.store, self.group, ReadOptions::default(), table, prefix, after)
    }
}

impl RowsRead for StoredRows {
    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        let full = keys::row(self.group, table, key);
        self.store.read(keys::family_of(table), &full).unwrap_or_else(|error| {
            self.fail(&error);
            None
        })
    }

    fn scan(&self, table: Table, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row> {
        let rows: Result<_, _> = self.walk(table, prefix, after).take(limit).collect();
        rows.unwrap_or_else(|error| {
            self.fail(&error);
            Vec::new()
        })
    }

    fn secrets_version(&self) -> Option<u64> {
        Some(self.store.secrets_version.load(Ordering::SeqCst))
    }
}

/// [`StoredRows::walk`] with read options, such as a snapshot.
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
