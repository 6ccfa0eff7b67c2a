//! The rows as `apply` sees them: the current batch's writes shadow the stored rows.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use rocksdb::WriteBatch;
use strowger_port::{Row, Rows, RowsRead, Table};

use super::checksum::Checksummer;
use super::rows::StoredRows;
use super::{Family, keys};

/// An upper bound on a row's overhead in a batch: lengths, group, table and checksum.
const ROW_FRAME_BYTES: usize = 48;

/// A pending write.
struct PendingWrite {
    /// `None` means deleted.
    value: Option<Vec<u8>>,
    /// The store is known to have no row with this key.
    is_new: bool,
    /// The savepoint after which it was last written.
    savepoint: u64,
}

/// The writes of one batch, layered over the stored rows.
pub struct Overlay {
    stored: StoredRows,
    written: BTreeMap<(Table, Vec<u8>), PendingWrite>,
    /// Rows that were created and deleted within this batch. They still count as touched, because a node with different
    /// batch boundaries may have stored them in between.
    transient: Vec<(Table, Vec<u8>)>,
    /// The tables of these writes.
    tables: Vec<Table>,
    /// Rows whose old versions must be erased from disk.
    to_wipe: BTreeSet<(Table, Vec<u8>)>,
    /// The number of the last savepoint.
    savepoint: u64,
    /// Writes from before the last savepoint that have since been overwritten. A rollback restores them.
    undo: Vec<((Table, Vec<u8>), PendingWrite)>,
}

impl Overlay {
    pub fn new(stored: StoredRows) -> Self {
        Self {
            stored,
            written: BTreeMap::new(),
            transient: Vec::new(),
            tables: Vec::new(),
            to_wipe: BTreeSet::new(),
            savepoint: 0,
            undo: Vec::new(),
        }
    }

    /// The approximate size of the writes in a batch.
    pub(crate) fn bytes(&self) -> usize {
        let rows = self.written.iter();
        let bytes = rows.map(|((_, key), row)| key.len() + row.value.as_ref().map_or(0, Vec::len));
        bytes.map(|bytes| bytes + ROW_FRAME_BYTES).sum()
    }

    pub(crate) fn tables(&self) -> &[Table] {
        &self.tables
    }

    /// Every row that was written or deleted.
    pub(crate) fn touched(&self) -> impl Iterator<Item = &(Table, Vec<u8>)> {
        self.written.keys().chain(&self.transient)
    }

    pub(crate) fn row_count(&self) -> usize {
        self.written.len()
    }

    /// Whether any row is marked for erasure.
    pub(crate) fn has_pending_wipe(&self) -> bool {
        !self.to_wipe.is_empty()
    }

    /// Moves the writes and their wipe markers into `batch`.
    pub(crate) fn drain_into(&mut self, batch: &mut WriteBatch) {
        let store = self.stored.store();
        let (mut checksummer, mut full) = (Checksummer::default(), Vec::new());
        let mut last = None;
        self.tables.clear();
        self.transient.clear();
        self.undo.clear();
        for ((table, key), PendingWrite { value, .. }) in std::mem::take(&mut self.written) {
            let family = keys::family_of(table);
            // Cache the handle: RocksDB looks families up by name, and the rows of a table are adjacent.
            last.take_if(|(cached, _)| *cached != family);
            let (_, handle) = *last.get_or_insert_with(|| (family, store.family(family)));
            keys::row_into(self.stored.group(), table, &key, &mut full);
            match value {
                Some(value) => batch.put_cf(handle, &full, checksummer.append_checksum(family, &full, &value)),
                None => batch.delete_cf(handle, &full),
            }
        }
        for (table, key) in std::mem::take(&mut self.to_wipe) {
            let family = keys::family_of(table);
            // The other families are small, so every wipe compacts them in full.
            if matches!(family, Family::Crm | Family::CrmIdx) {
                let full = keys::row(self.stored.group(), table, &key);
                store.put(batch, Family::Local, &keys::wipe_marker(family, &full), &[]);
            }
        }
    }

    fn written_from(
        &self,
        table: Table,
        prefix: &[u8],
        after: Option<&[u8]>,
    ) -> impl Iterator<Item = (&Vec<u8>, &Option<Vec<u8>>)> {
        let start = match after {
            Some(after) if after >= prefix => Bound::Excluded((table, after.to_vec())),
            _ => Bound::Included((table, prefix.to_vec())),
        };
        let prefix = prefix.to_vec();
        self.written
            .range((start, Bound::Unbounded))
            .take_while(move |((row_table, key), _)| *row_table == table && key.starts_with(&prefix))
            .map(|((_, key), row)| (key, &row.value))
    }

    fn write(&mut self, table: Table, key: &[u8], value: Option<Vec<u8>>, is_new: bool) {
        if !self.tables.contains(&table) {
            self.tables.push(table);
        }
        let savepoint = self.savepoint;
        let mut row = PendingWrite { value, is_new, savepoint };
        match self.written.entry((table, key.to_vec())) {
            Entry::Vacant(entry) => drop(entry.insert(row)),
            Entry::Occupied(mut entry) => {
                // Only the first write of the batch knows whether the store has this row. A `put_new` after a delete
                // must not cancel that delete.
                row.is_new = entry.get().is_new;
                let replaced = if row.is_new && row.value.is_none() {
                    let (key, replaced) = entry.remove_entry();
                    self.transient.push(key);
                    replaced
                } else {
                    entry.insert(row)
                };
                // Only the version from before the savepoint is needed for a rollback.
                if replaced.savepoint != savepoint {
                    self.undo.push(((table, key.to_vec()), replaced));
                }
            }
        }
    }
}

impl RowsRead for Overlay {
    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        match self.written.get(&(table, key.to_vec())) {
            Some(row) => row.value.clone(),
            None => self.stored.get(table, key),
        }
    }

    fn scan(&self, table: Table, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row> {
        let mut rows = Vec::new();
        let mut written = self.written_from(table, prefix, after).peekable();
        let mut stored = self.stored.walk(table, prefix, after).peekable();
        while rows.len() < limit {
            let stored_first = match (stored.peek(), written.peek()) {
                (None, None) => break,
                (Some(Err(_)), _) => {
                    if let Some(Err(error)) = stored.next() {
                        self.stored.store().error_latch().raise(&error);
                    }
                    return Vec::new();
                }
                (Some(Ok(_)), None) => true,
                (None, Some(_)) => false,
                (Some(Ok((key, _))), Some((written_key, _))) if key == *written_key => {
                    // The batch contains a newer version of this row, so skip the stored one.
                    stored.next();
                    continue;
                }
                (Some(Ok((key, _))), Some((written_key, _))) => key < *written_key,
            };
            if stored_first {
                if let Some(Ok(row)) = stored.next() {
                    rows.push(row);
                }
            } else if let Some((key, Some(value))) = written.next() {
                rows.push((key.clone(), value.clone()));
            }
        }
        rows
    }
}

impl Rows for Overlay {
    fn put(&mut self, table: Table, key: &[u8], value: Vec<u8>) {
        self.write(table, key, Some(value), false);
    }

    fn put_new(&mut self, table: Table, key: &[u8], value: Vec<u8>) {
        self.write(table, key, Some(value), true);
    }

    fn delete(&mut self, table: Table, key: &[u8]) {
        self.write(table, key, None, false);
    }

    fn wipe_later(&mut self, table: Table, key: &[u8]) {
        self.to_wipe.insert((table, key.to_vec()));
    }

    fn savepoint(&mut self) {
        self.savepoint += 1;
        self.undo.clear();
    }

    fn rollback(&mut self) -> bool {
        // `tables` and `to_wipe` are not rolled back. At worst, their stale entries cause an earlier write or an extra
        // compaction.
        self.written.retain(|_, row| row.savepoint != self.savepoint);
        self.written.extend(self.undo.drain(..));
        true
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Store, keys::GroupId};
    use super::*;

    #[test]
    fn writes_shadow_stored_rows_in_key_order() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let store = Store::open(dir.path()).expect("open");
        let stored = StoredRows::new(store.clone(), GroupId::FIRST);
        let mut first = Overlay::new(stored.clone());
        for key in ["a1", "a2", "a3", "b1"] {
            first.put(Table::Call, key.as_bytes(), b"old".to_vec());
        }
        first.put(Table::Agent, b"a2", b"other table".to_vec());
        let mut batch = WriteBatch::default();
        first.drain_into(&mut batch);
        store.write(batch, false).expect("write");

        let mut overlay = Overlay::new(stored);
        overlay.delete(Table::Call, b"a1");
        overlay.put(Table::Call, b"a2", b"new".to_vec());
        overlay.put(Table::Call, b"a25", b"new".to_vec());
        let row = |key: &str, value: &str| (key.as_bytes().to_vec(), value.as_bytes().to_vec());
        let scan = |after: Option<&[u8]>, limit| overlay.scan(Table::Call, b"a", after, limit);
        assert_eq!(scan(None, 9), [row("a2", "new"), row("a25", "new"), row("a3", "old")]);
        assert_eq!(scan(Some(b"a2"), 1), [row("a25", "new")]);
        assert_eq!(overlay.get(Table::Call, b"a1"), None);
        assert_eq!(overlay.get(Table::Call, b"b1"), Some(b"old".to_vec()));
    }

    #[test]
    fn rollback_keeps_buffered_writes_of_earlier_entries() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let store = Store::open(dir.path()).expect("open");
        let mut overlay = Overlay::new(StoredRows::new(store, GroupId::FIRST));
        overlay.put(Table::Reply, b"changed", vec![1]);
        overlay.put_new(Table::Reply, b"deleted", vec![1]);
        let buffered = overlay.scan(Table::Reply, &[], None, 9);
        overlay.savepoint();
        for _ in 0..2 {
            overlay.delete(Table::Reply, b"deleted");
            for key in ["changed", "changed", "deleted", "added"] {
                overlay.put(Table::Reply, key.as_bytes(), vec![2]);
            }
            assert!(overlay.rollback());
            assert_eq!(overlay.scan(Table::Reply, &[], None, 9), buffered);
        }
    }

    #[test]
    fn row_created_and_deleted_in_a_batch_is_not_written() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let store = Store::open(dir.path()).expect("open");
        let stored = StoredRows::new(store.clone(), GroupId::FIRST);
        let mut overlay = Overlay::new(stored.clone());
        let write = |overlay: &mut Overlay| {
            let mut batch = WriteBatch::default();
            overlay.drain_into(&mut batch);
            let rows = batch.len();
            store.write(batch, false).expect("write");
            rows
        };
        for key in [b"stored", b"passes"] {
            overlay.put_new(Table::Reply, key, vec![1]);
        }
        overlay.put(Table::Reply, b"passes", vec![2]);
        overlay.delete(Table::Reply, b"passes");
        assert_eq!(write(&mut overlay), 1);
        // The first deletion still has to reach the store.
        overlay.delete(Table::Reply, b"stored");
        overlay.put_new(Table::Reply, b"stored", vec![3]);
        overlay.delete(Table::Reply, b"stored");
        assert_eq!(write(&mut overlay), 1);
        assert_eq!(stored.scan(Table::Reply, &[], None, 9), []);
    }
}
