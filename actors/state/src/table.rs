//! In-memory tables. A table tracks its changed rows, and writes them at the end of the log entry.
//!
//! Reads go through `Deref` to the underlying map. Mutation is only possible through the methods here, so no change can
//! be missed.

use std::collections::btree_map::BTreeMap;
use std::collections::{BTreeSet, btree_map};
use std::fmt;
use std::ops::Deref;

use serde::Serialize;
use serde::de::DeserializeOwned;
use strowger_model::encoding::decode_row;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::scan::scan_all;
use strowger_model::time::TimeShift;

use crate::State;
use crate::change_journal::Journal;
use crate::store::Writer;

/// A row type that the state holds in memory.
pub trait StateRow: Serialize + DeserializeOwned + 'static {
    type Key: RowKey;
    const TABLE: Table;

    fn key(&self) -> Self::Key;

    /// The `State` field that holds these rows.
    fn table(state: &State) -> &RowTable<Self>;

    fn table_mut(state: &mut State) -> &mut RowTable<Self>;

    fn stored_key(&self) -> Vec<u8> {
        self.key().bytes()
    }
}

pub trait RowKey: Clone + Ord + 'static {
    fn bytes(&self) -> Vec<u8>;
}

/// A persisted part of the state.
pub trait StoredTable {
    /// Loads all rows.
    fn load(&mut self, rows: &dyn RowsRead);

    /// Writes the changes since the last call.
    fn write_changes(&mut self, writer: &mut Writer<'_>);

    /// Ends an entry without writing its changes.
    fn discard_changes(&mut self);
}

pub struct RowTable<R: StateRow> {
    rows: BTreeMap<R::Key, R>,
    /// Rows to be written or deleted at the end of the entry.
    changed: BTreeSet<R::Key>,
    /// Rows changed since the follow-up rules last ran.
    pending: BTreeSet<R::Key>,
    journal: Journal<R::Key>,
}

impl<R: StateRow> RowTable<R> {
    /// The most recently written rows. Only agents and calls are journalled.
    pub fn journal(&self) -> &Journal<R::Key> {
        &self.journal
    }

    /// Mutable access to a row, which is written even if it is left unchanged.
    pub fn get_mut(&mut self, key: &R::Key) -> Option<&mut R> {
        let row = self.rows.get_mut(key)?;
        mark(&mut self.changed, key);
        mark(&mut self.pending, key);
        Some(row)
    }

    /// Like [`Self::get_mut`], but does not trigger follow-up rules.
    pub fn get_mut_untracked(&mut self, key: &R::Key) -> Option<&mut R> {
        let row = self.rows.get_mut(key)?;
        mark(&mut self.changed, key);
        Some(row)
    }

    /// Like [`Self::get_mut`], but inserts `new()` if the row is missing.
    pub fn get_or_insert_with(&mut self, key: &R::Key, new: impl FnOnce() -> R) -> &mut R {
        mark(&mut self.changed, key);
        mark(&mut self.pending, key);
        self.rows.entry(key.clone()).or_insert_with(new)
    }

    /// Mutable access to the rows that match `predicate`.
    pub fn iter_mut_if(&mut self, predicate: impl Fn(&R) -> bool) -> impl Iterator<Item = &mut R> {
        let Self { rows, changed, pending, .. } = self;
        let matching = rows.iter_mut().filter(move |(_, row)| predicate(row));
        matching.map(move |(key, row)| {
            mark(changed, key);
            mark(pending, key);
            row
        })
    }

    /// Shifts every timestamp in every row.
    pub fn shift_times(&mut self, shift: TimeShift) {
        for row in self.iter_mut_if(|_| true) {
            *row = shift.row(&*row);
        }
    }

    pub fn insert(&mut self, row: R) {
        let key = row.key();
        mark(&mut self.changed, &key);
        mark(&mut self.pending, &key);
        self.rows.insert(key, row);
    }

    pub fn remove(&mut self, key: &R::Key) -> Option<R> {
        let row = self.rows.remove(key)?;
        mark(&mut self.changed, key);
        mark(&mut self.pending, key);
        Some(row)
    }

    /// Removes the rows for which `predicate` holds.
    pub fn remove_if(&mut self, predicate: impl Fn(&R::Key, &R) -> bool) {
        for key in self.keys_if(predicate) {
            self.remove(&key);
        }
    }

    /// The keys of the rows for which `predicate` holds, in order, for use after the borrow of the state has ended.
    pub fn keys_if(&self, predicate: impl Fn(&R::Key, &R) -> bool) -> Vec<R::Key> {
        let rows = self.rows.iter().filter(|(key, row)| predicate(key, row));
        rows.map(|(key, _)| key.clone()).collect()
    }

    /// Replaces a row without triggering follow-up rules, or removes it.
    pub(crate) fn replace_untracked(&mut self, key: &R::Key, new: Option<R>) {
        match (new, self.get_mut_untracked(key)) {
            (Some(new), Some(row)) => *row = new,
            _ => drop(self.remove(key)),
        }
    }

    /// Triggers the follow-up rules for an unchanged row.
    pub fn mark_pending(&mut self, key: &R::Key) {
        mark(&mut self.pending, key);
    }

    /// Takes the keys of the rows changed since the follow-up rules last ran.
    pub fn take_pending(&mut self) -> BTreeSet<R::Key> {
        std::mem::take(&mut self.pending)
    }

    /// The rows that the entry has changed so far.
    pub fn changed(&self) -> impl Iterator<Item = &R::Key> {
        self.changed.iter()
    }
}

fn mark<K: Clone + Ord>(keys: &mut BTreeSet<K>, key: &K) {
    if !keys.contains(key) {
        keys.insert(key.clone());
    }
}

impl<R: StateRow> StoredTable for RowTable<R> {
    fn load(&mut self, rows: &dyn RowsRead) {
        let stored = scan_all(rows, R::TABLE, Vec::new(), None).filter_map(|(_, value)| decode_row::<R>(&value));
        self.rows.extend(stored.map(|row| (row.key(), row)));
    }

    fn discard_changes(&mut self) {
        if !self.changed.is_empty() || !self.pending.is_empty() {
            self.changed.clear();
            self.pending.clear();
        }
    }

    fn write_changes(&mut self, writer: &mut Writer<'_>) {
        // An entry leaves most tables untouched.
        if self.changed.is_empty() && self.pending.is_empty() {
            return;
        }
        self.pending.clear();
        for key in std::mem::take(&mut self.changed) {
            match self.rows.get(&key) {
                Some(row) => writer.put(R::TABLE, &row.stored_key(), row),
                None => writer.delete(R::TABLE, &key.bytes()),
            }
            if matches!(R::TABLE, Table::Agent | Table::Call) {
                self.journal.push(key);
            }
        }
    }
}

impl<R: StateRow> Deref for RowTable<R> {
    type Target = BTreeMap<R::Key, R>;

    fn deref(&self) -> &Self::Target {
        &self.rows
    }
}

impl<'t, R: StateRow> IntoIterator for &'t RowTable<R> {
    type Item = (&'t R::Key, &'t R);
    type IntoIter = btree_map::Iter<'t, R::Key, R>;

    fn into_iter(self) -> Self::IntoIter {
        self.rows.iter()
    }
}

impl<R: StateRow> Default for RowTable<R> {
    fn default() -> Self {
        Self { rows: BTreeMap::new(), changed: BTreeSet::new(), pending: BTreeSet::new(), journal: Journal::default() }
    }
}

impl<R: StateRow<Key: fmt::Debug> + fmt::Debug> fmt::Debug for RowTable<R> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.rows, out)
    }
}
