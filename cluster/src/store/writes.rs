//! Row writes that are not in RocksDB yet. An entry's writes pass through two such layers: the [`super::Overlay`] while
//! it is applied, and then the store's write-behind buffer.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::Bound;

use rocksdb::WriteBatch;
use strowger_port::{Row, Table};

use super::Store;
use super::checksum::Checksummer;
use super::keys::{self, GroupId};
use crate::error::StoreError;

/// An upper bound on a row's overhead in a batch: lengths, group, table and checksum.
const ROW_FRAME_BYTES: usize = 48;

pub(crate) type RowKey = (Table, Vec<u8>);

pub(super) struct PendingWrite {
    /// `None` means deleted.
    pub value: Option<Vec<u8>>,
    /// The layers below are known to have no row with this key.
    pub is_new: bool,
    /// The overlay's savepoint after which it was written.
    pub savepoint: u64,
}

/// The latest write of each row.
#[derive(Default)]
pub(crate) struct Writes {
    pub(super) rows: BTreeMap<RowKey, PendingWrite>,
    /// Rows that were created and deleted within this layer. They still count as touched, because a node that flushed
    /// at other times may have stored them in between.
    transient: Vec<RowKey>,
    bytes: usize,
}

impl Writes {
    /// An upper bound on the size of the writes in a batch. It includes overwritten versions.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Every row that was written or deleted.
    pub fn touched(&self) -> impl Iterator<Item = &RowKey> {
        self.rows.keys().chain(&self.transient)
    }

    /// Adds the writes to `batch`, in key order.
    pub fn stage(&self, store: &Store, group: GroupId, batch: &mut WriteBatch) {
        let (mut checksummer, mut full) = (Checksummer::default(), Vec::new());
        let mut last = None;
        for ((table, key), PendingWrite { value, .. }) in &self.rows {
            let family = keys::family_of(*table);
            // Cache the handle: RocksDB looks families up by name, and the rows of a table are adjacent.
            last.take_if(|(cached, _)| *cached != family);
            let (_, handle) = *last.get_or_insert_with(|| (family, store.family(family)));
            keys::row_into(group, *table, key, &mut full);
            match value {
                Some(value) => batch.put_cf(handle, &full, checksummer.append_checksum(family, &full, value)),
                None => batch.delete_cf(handle, &full),
            }
        }
    }

    /// Adds later writes.
    pub(super) fn extend(&mut self, later: Self) {
        if self.bytes == 0 {
            *self = later;
            return;
        }
        self.transient.extend(later.transient);
        for (key, row) in later.rows {
            self.insert(key, row);
        }
    }

    /// Returns the write that this one replaces.
    pub(super) fn insert(&mut self, key: RowKey, mut row: PendingWrite) -> Option<PendingWrite> {
        self.bytes += key.1.len() + row.value.as_ref().map_or(0, Vec::len) + ROW_FRAME_BYTES;
        match self.rows.entry(key) {
            Entry::Vacant(entry) => {
                entry.insert(row);
                None
            }
            Entry::Occupied(mut entry) => {
                // Only the first write knows whether a lower layer has this row. A `put_new` after a delete must not
                // cancel that delete.
                row.is_new = entry.get().is_new;
                if !row.is_new || row.value.is_some() {
                    return Some(entry.insert(row));
                }
                let (key, replaced) = entry.remove_entry();
                self.transient.push(key);
                Some(replaced)
            }
        }
    }

    /// The writes to keys with `prefix`, starting after the key `after`.
    pub(super) fn range<'a>(
        &'a self,
        table: Table,
        prefix: &'a [u8],
        after: Option<&[u8]>,
    ) -> impl Iterator<Item = (&'a Vec<u8>, &'a Option<Vec<u8>>)> + Clone + use<'a> {
        let start = match after {
            Some(after) if after >= prefix => Bound::Excluded((table, after.to_vec())),
            _ => Bound::Included((table, prefix.to_vec())),
        };
        self.rows
            .range((start, Bound::Unbounded))
            .take_while(move |((row_table, key), _)| *row_table == table && key.starts_with(prefix))
            .map(|((_, key), row)| (key, &row.value))
    }
}

/// The rows of a lower layer as changed by `writes`. Both are in key order.
pub(super) fn shadow(
    writes: impl Iterator<Item = (Vec<u8>, Option<Vec<u8>>)>,
    lower: impl Iterator<Item = Result<Row, StoreError>>,
) -> impl Iterator<Item = Result<Row, StoreError>> {
    let (mut writes, mut lower) = (writes.peekable(), lower.peekable());
    std::iter::from_fn(move || {
        loop {
            let Some((written, _)) = writes.peek() else { return lower.next() };
            if let Some(row) = lower.next_if(|row| !matches!(row, Ok((key, _)) if key >= written)) {
                return Some(row);
            }
            lower.next_if(|row| matches!(row, Ok((key, _)) if key == written));
            if let (key, Some(value)) = writes.next()? {
                return Some(Ok((key, value)));
            }
        }
    })
}
