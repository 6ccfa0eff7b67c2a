//! Reads the journal together with the rows, at one log position.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

use rocksdb::{Direction, Range, ReadOptions, Snapshot};
use serde::de::DeserializeOwned;
use strowger_port::{Row, RowsRead, Table};

use super::{HEADER, Header, Position, WIPED, records};
use crate::StoreError;
use crate::raft::machine::{APPLIED, AppliedPosition};
use crate::store::keys::{self, GroupId};
use crate::store::{Family, Store, decode, verify_checksum, walk_rows};

/// The keys of written or deleted rows.
pub type ChangedKeys = BTreeMap<Table, BTreeSet<Vec<u8>>>;

/// A snapshot of the store. A failed read fences the node and returns an empty result, so call [`Self::check`] before
/// acting on the rows.
pub struct JournalView<'a> {
    store: &'a Store,
    group: GroupId,
    snapshot: Snapshot<'a>,
    header: Header,
    position: Position,
    read_error: Cell<Option<StoreError>>,
}

impl<'a> JournalView<'a> {
    pub(super) fn take(store: &'a Store, group: GroupId) -> Result<Self, StoreError> {
        let mut view = Self {
            store,
            group,
            snapshot: store.db().snapshot(),
            header: Header::default(),
            position: Position::default(),
            read_error: Cell::new(None),
        };
        if view.read(Family::Local, keys::INSTALLING)?.is_some() {
            return Err(StoreError::Format { what: "the rows", reason: "a snapshot is being installed".to_owned() });
        }
        let applied: AppliedPosition = view.load_or_default(Family::State, &keys::internal_row(group, APPLIED))?;
        view.position = Position::from_log_id(applied.log_id);
        view.header = view.load_or_default(Family::Local, HEADER)?;
        // A wipe cannot write the header, so it stores its floor under a separate key.
        view.header.floor = view.header.floor.max(view.load_or_default(Family::Local, WIPED)?);
        Ok(view)
    }

    /// The last entry that the rows reflect.
    pub fn position(&self) -> Position {
        self.position
    }

    /// Whether all changes after `cursor` are retained, and `seen` is an entry that this node has applied.
    pub fn can_resume(&self, cursor: u64, seen: Position) -> bool {
        let mut leaders = self.header.leaders.iter();
        let first = leaders.rfind(|first| first.index <= seen.index);
        cursor >= self.header.floor
            && seen.index <= self.position.index
            // After `recover`, the same index may hold a different entry, which can be detected only by comparing
            // leaders.
            && first.is_some_and(|first| first.leader == seen.leader)
    }

    /// Whether the changes after `cursor` are the next to be discarded.
    pub fn expires_next(&self, cursor: u64) -> bool {
        cursor < self.header.boundary.0
    }

    /// Returns the keys of the selected tables' rows that changed after `cursor`, and the next cursor. Whole batches
    /// are read until there are at least `limit` keys.
    pub fn changes(&self, cursor: u64, limit: usize, is_selected: impl Fn(Table) -> bool) -> (ChangedKeys, u64) {
        let (mut keys, mut count) = (ChangedKeys::new(), 0);
        for record in records(self.store, &self.snapshot, cursor + 1, Direction::Forward) {
            let Some(record) = self.latch(record) else {
                break;
            };
            for (table, key) in record.rows().filter(|(table, _)| is_selected(*table)) {
                count += usize::from(keys.entry(table).or_default().insert(key.to_vec()));
            }
            if count >= limit {
                return (keys, record.index);
            }
        }
        (keys, self.position.index)
    }

    /// The approximate size on disk of the rows of `table` from `key` on.
    pub fn bytes_from(&self, table: Table, key: &[u8]) -> u64 {
        let start = keys::row(self.group, table, key);
        let end = keys::after_prefix(&keys::row(self.group, table, &[])).unwrap_or_default();
        let family = self.store.family(keys::family_of(table));
        let ranges = [Range::new(&start, &end)];
        let sizes = self.store.db().get_approximate_sizes_cf(family, &ranges);
        sizes.iter().sum()
    }

    /// Confirms that all reads so far were complete.
    pub fn check(&self) -> Result<(), StoreError> {
        self.read_error.take().map_or(Ok(()), Err)
    }

    fn latch<T>(&self, result: Result<T, StoreError>) -> Option<T> {
        match result {
            Ok(value) => Some(value),
            Err(error) => {
                self.store.error_latch().raise(&error);
                self.read_error.set(Some(error));
                None
            }
        }
    }

    fn load_or_default<T: DeserializeOwned + Default>(&self, family: Family, key: &[u8]) -> Result<T, StoreError> {
        match self.read(family, key)? {
            Some(value) => decode("the journal's position", &value),
            None => Ok(T::default()),
        }
    }

    fn read(&self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        let stored = self.snapshot.get_cf(self.store.family(family), key)?;
        stored.map(|stored| verify_checksum(family, key, stored)).transpose()
    }
}

impl RowsRead for JournalView<'_> {
    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        self.latch(self.read(keys::family_of(table), &keys::row(self.group, table, key)))?
    }

    fn scan(&self, table: Table, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row> {
        let mut options = ReadOptions::default();
        options.set_snapshot(&self.snapshot);
        // Full table scans, as in a backfill, bypass the block cache so that they do not evict blocks needed for call
        // processing.
        options.fill_cache(!prefix.is_empty());
        let rows = walk_rows(self.store, self.group, options, table, prefix, after);
        self.latch(rows.take(limit).collect()).unwrap_or_default()
    }
}
