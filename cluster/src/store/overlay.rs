//! The rows as `apply` sees them: the current batch's writes shadow the committed rows.

use std::collections::BTreeSet;

use rocksdb::WriteBatch;
use strowger_port::{Row, Rows, RowsRead, Table};

use super::rows::StoredRows;
use super::writes::{PendingWrite, RowKey, Writes, shadow};
use super::{Family, keys};

/// The writes of one batch, layered over the committed rows.
pub struct Overlay {
    stored: StoredRows,
    written: Writes,
    /// The tables of these writes.
    tables: Vec<Table>,
    /// Rows whose old versions must be erased from disk.
    to_wipe: BTreeSet<RowKey>,
    puts: usize,
    /// The number of the last savepoint.
    savepoint: u64,
    /// Writes from before the last savepoint that have since been overwritten. A rollback restores them.
    undo: Vec<(RowKey, PendingWrite)>,
}

impl Overlay {
    pub fn new(stored: StoredRows) -> Self {
        Self {
            stored,
            written: Writes::default(),
            tables: Vec::new(),
            to_wipe: BTreeSet::new(),
            puts: 0,
            savepoint: 0,
            undo: Vec::new(),
        }
    }

    pub(crate) fn tables(&self) -> &[Table] {
        &self.tables
    }

    /// How many rows have been put so far.
    pub(crate) fn puts(&self) -> usize {
        self.puts
    }

    /// Whether any row is marked for erasure.
    pub(crate) fn has_pending_wipe(&self) -> bool {
        !self.to_wipe.is_empty()
    }

    /// Moves the writes into the store's write-behind buffer, where readers see them. Their wipe markers go into
    /// `batch`, which must then be written with the buffer.
    pub(crate) fn publish(&mut self, batch: &mut WriteBatch) {
        let written = self.take(batch);
        self.stored.store().buffer.write().writes.extend(written);
    }

    /// Moves the writes and their wipe markers into `batch`, for a store whose buffer is unused.
    pub(crate) fn drain_into(&mut self, batch: &mut WriteBatch) {
        self.take(batch).stage(self.stored.store(), self.stored.group(), batch);
    }

    fn take(&mut self, batch: &mut WriteBatch) -> Writes {
        self.tables.clear();
        self.undo.clear();
        for (table, key) in std::mem::take(&mut self.to_wipe) {
            let family = keys::family_of(table);
            // The other families are small, so every wipe compacts them in full.
            if matches!(family, Family::Crm | Family::CrmIdx) {
                let full = keys::row(self.stored.group(), table, &key);
                self.stored.store().put(batch, Family::Local, &keys::wipe_marker(family, &full), &[]);
            }
        }
        std::mem::take(&mut self.written)
    }

    fn write(&mut self, table: Table, key: &[u8], value: Option<Vec<u8>>, is_new: bool) {
        if !self.tables.contains(&table) {
            self.tables.push(table);
        }
        self.puts += usize::from(value.is_some());
        let savepoint = self.savepoint;
        let replaced = self.written.insert((table, key.to_vec()), PendingWrite { value, is_new, savepoint });
        // Only the version from before the savepoint is needed for a rollback.
        if let Some(replaced) = replaced.filter(|replaced| replaced.savepoint != savepoint) {
            self.undo.push(((table, key.to_vec()), replaced));
        }
    }
}

impl RowsRead for Overlay {
    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        match self.written.rows.get(&(table, key.to_vec())) {
            Some(row) => row.value.clone(),
            None => self.stored.get(table, key),
        }
    }

    fn scan(&self, table: Table, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row> {
        let written = self.written.range(table, prefix, after);
        // Each deletion may hide one of the rows below.
        let mut live = 0;
        let reached = written.clone().take_while(|(_, value)| {
            live += usize::from(value.is_some());
            live <= limit
        });
        let deleted = reached.filter(|(_, value)| value.is_none()).count();
        let stored = self.stored.walk(table, prefix, after, limit.saturating_add(deleted));
        let rows = shadow(written.map(|(key, value)| (key.clone(), value.clone())), stored);
        rows.take(limit).collect::<Result<_, _>>().unwrap_or_else(|error| {
            self.stored.store().error_latch().raise(&error);
            Vec::new()
        })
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
        self.written.rows.retain(|_, row| row.savepoint != self.savepoint);
        self.written.rows.extend(self.undo.drain(..));
        true
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use rand::{RngExt, SeedableRng};

    use super::super::{Store, keys::GroupId};
    use super::*;

    #[test]
    fn every_layer_reads_like_one_map() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let store = Store::open(dir.path()).expect("open");
        let stored = StoredRows::new(store.clone(), GroupId::FIRST);
        let (mut overlay, mut rng) = (Overlay::new(stored.clone()), rand::rngs::StdRng::seed_from_u64(1));
        let (mut applied, mut published) = (BTreeMap::<Vec<u8>, Vec<u8>>::new(), BTreeMap::new());
        for step in 0..5_000_u32 {
            let (key, value) = (vec![rng.random_range(0..2), rng.random_range(0..8)], step.to_be_bytes().to_vec());
            match rng.random_range(0..20) {
                0..8 => {
                    overlay.delete(Table::Call, &key);
                    applied.remove(&key);
                }
                8..17 if applied.insert(key.clone(), value.clone()).is_none() => {
                    overlay.put_new(Table::Call, &key, value)
                }
                8..17 => overlay.put(Table::Call, &key, value),
                17 => store.write_buffered(GroupId::FIRST, WriteBatch::default(), |_, _| {}).expect("written"),
                _ => {
                    overlay.publish(&mut WriteBatch::default());
                    published.clone_from(&applied);
                }
            }
            let (after, limit) = (rng.random_bool(0.5).then_some(&key[..]), rng.random_range(0..5));
            for (rows, expected) in [(&overlay as &dyn RowsRead, &applied), (&stored, &published)] {
                assert_eq!(rows.get(Table::Call, &key).as_ref(), expected.get(&key), "step {step}");
                let page =
                    expected.clone().into_iter().filter(|(other, _)| other[0] == key[0] && Some(&other[..]) > after);
                assert_eq!(
                    rows.scan(Table::Call, &key[..1], after, limit),
                    Vec::from_iter(page.take(limit)),
                    "step {step}"
                );
            }
        }
    }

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
