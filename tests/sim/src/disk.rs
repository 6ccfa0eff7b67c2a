//! A node's disk. As in the real cluster, rows are written per entry without syncing: a power failure loses the newest,
//! and they are reapplied from the log.

use std::cell::Cell;
use std::collections::{BTreeMap, VecDeque};

use strowger_model::ports::{Row, Rows, RowsRead, Table};

type Key = (Table, Vec<u8>);
/// The writes of one entry; `None` deletes a row.
pub type Writes = BTreeMap<Key, Option<Vec<u8>>>;
/// An entry's undo record: the previously applied index, and the rows that the entry overwrote.
type UndoRecord = (u64, Vec<(Key, Option<Vec<u8>>)>);

/// Maximum number of entries that a power failure may lose.
const UNSYNCED_MAX: usize = 128;

/// A node's rows and applied index.
#[derive(Clone, Default)]
pub struct Disk {
    rows: BTreeMap<Key, Vec<u8>>,
    /// Index of the last applied entry.
    pub applied: u64,
    /// The rows overwritten by the newest entries, oldest first.
    undo: VecDeque<UndoRecord>,
}

impl Disk {
    /// An overlay on the rows that buffers one entry's writes.
    pub fn overlay(&self) -> Overlay<'_> {
        Overlay { base: self, writes: BTreeMap::new(), can_roll_back: false, fails_next_read: Cell::new(false) }
    }

    /// Writes the rows of the entry at `index`.
    pub fn write(&mut self, index: u64, writes: Writes) {
        let mut before = Vec::with_capacity(writes.len());
        for (key, value) in writes {
            let old = match value {
                Some(value) => self.rows.insert(key.clone(), value),
                None => self.rows.remove(&key),
            };
            before.push((key, old));
        }
        self.undo.push_back((self.applied, before));
        self.applied = index;
        if self.undo.len() > UNSYNCED_MAX {
            self.undo.drain(..UNSYNCED_MAX / 2);
        }
    }

    /// Rows up to this entry survive a power cut.
    pub fn synced(&self) -> u64 {
        self.undo.front().map_or(self.applied, |(before, _)| *before)
    }

    /// The number of entries that a power failure may lose.
    pub fn unsynced(&self) -> usize {
        self.undo.len()
    }

    /// Simulates a power failure that loses the rows of the newest `entries`.
    pub fn lose(&mut self, entries: usize) {
        for _ in 0..entries {
            let Some((applied, before)) = self.undo.pop_back() else {
                break;
            };
            for (key, old) in before {
                match old {
                    Some(old) => self.rows.insert(key, old),
                    None => self.rows.remove(&key),
                };
            }
            self.applied = applied;
        }
    }

    /// Every row, with its table and key.
    pub fn rows(&self) -> impl Iterator<Item = (Table, &[u8], &[u8])> {
        self.rows.iter().map(|((table, key), value)| (*table, key.as_slice(), value.as_slice()))
    }

    /// True if both have the same rows, including the replies cached for duplicate requests.
    pub fn has_same_rows(&self, other: &Self) -> bool {
        self.rows == other.rows
    }

    /// Replaces the rows with a synced copy of another node's.
    pub fn install(&mut self, other: &Self) {
        self.rows = other.rows.clone();
        self.applied = other.applied;
        self.undo.clear();
    }
}

impl RowsRead for Disk {
    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        self.rows.get(&(table, key.to_vec())).cloned()
    }

    fn scan(&self, table: Table, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row> {
        let from = (table, after.unwrap_or(prefix).to_vec());
        self.rows
            .range(from..)
            .take_while(|((row_table, key), _)| *row_table == table && key.starts_with(prefix))
            .filter(|((_, key), _)| after.is_none_or(|after| key.as_slice() > after))
            .take(limit)
            .map(|((_, key), value)| (key.clone(), value.clone()))
            .collect()
    }
}

/// One entry's writes, layered over the rows.
pub struct Overlay<'a> {
    base: &'a Disk,
    /// The writes so far.
    pub writes: Writes,
    /// Whether a panic in `apply` may be rolled back. If false, it ends the run.
    pub can_roll_back: bool,
    /// Makes the next disk read return nothing, as after a checksum error. That read clears the flag.
    pub fails_next_read: Cell<bool>,
}

impl RowsRead for Overlay<'_> {
    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        match self.writes.get(&(table, key.to_vec())) {
            Some(written) => written.clone(),
            None if self.fails_next_read.take() => None,
            None => self.base.get(table, key),
        }
    }

    fn scan(&self, table: Table, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row> {
        if self.fails_next_read.take() {
            return Vec::new();
        }
        // Read more rows, since this entry may have deleted some.
        let base_limit = limit.saturating_add(self.writes.len());
        let base = self.base.scan(table, prefix, after, base_limit);
        let mut merged: BTreeMap<Vec<u8>, Vec<u8>> = base.into_iter().collect();
        let from = (table, after.unwrap_or(prefix).to_vec());
        for ((row_table, key), value) in self.writes.range(from..) {
            if *row_table != table || !key.starts_with(prefix) {
                break;
            }
            if after.is_some_and(|after| key.as_slice() <= after) {
                continue;
            }
            match value {
                Some(value) => drop(merged.insert(key.clone(), value.clone())),
                None => drop(merged.remove(key)),
            }
        }
        merged.into_iter().take(limit).collect()
    }
}

impl Rows for Overlay<'_> {
    fn put(&mut self, table: Table, key: &[u8], value: Vec<u8>) {
        self.writes.insert((table, key.to_vec()), Some(value));
    }

    fn delete(&mut self, table: Table, key: &[u8]) {
        self.writes.insert((table, key.to_vec()), None);
    }

    fn rollback(&mut self) -> bool {
        self.writes.clear();
        self.can_roll_back
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn power_loss_drops_only_the_newest_entries() {
        let mut disk = Disk::default();
        for index in 1..=3u8 {
            let mut overlay = disk.overlay();
            overlay.put(Table::Meta, b"last", vec![index]);
            overlay.put(Table::Meta, &[index], vec![index]);
            let writes = overlay.writes;
            disk.write(u64::from(index), writes);
        }
        disk.lose(2);
        assert_eq!(disk.applied, 1);
        assert_eq!(disk.get(Table::Meta, b"last"), Some(vec![1]));
        assert_eq!(disk.get(Table::Meta, &[3]), None);
        disk.lose(9);
        assert_eq!((disk.applied, disk.get(Table::Meta, b"last")), (0, None));
    }
}
