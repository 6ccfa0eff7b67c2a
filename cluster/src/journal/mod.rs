//! The change journal records which rows each applied batch wrote or deleted, for consumers that keep a derived copy.
//!
//! It is local to the node and holds keys, not values. Records are keyed by log index, so a cursor is valid on every
//! node, even though nodes batch entries differently.
//!
//! Invariant: every change after the floor (the index up to which records have been discarded) appears in a record with
//! the same or a later index. That record is written atomically with the rows.
//!
//! It keeps the last 128 to 256 MB. It includes rows that were created and deleted within one batch, because another node
//! may have fed them to PostgreSQL. A snapshot install, a repair or the start of a version without a journal resets it.
//! The wipe after an erasure deletes its older part, since keys can name a person.

mod view;
mod writer;

use std::path::Path;

use rocksdb::{Direction, IteratorMode, ReadOptions, Snapshot, WriteBatch};
use serde::{Deserialize, Serialize};
use strowger_port::{NodeNumber, Table};
use tokio::sync::watch;

pub use self::view::{ChangedKeys, JournalView};
pub(crate) use self::writer::JournalWriter;
use crate::raft::LogId;
use crate::store::{Family, Store, encode, verify_checksum};
use crate::{Cluster, StoreError};

/// Key of the [`Header`], in `local`.
const HEADER: &[u8] = b"journal-header";
/// Key that stores the index of the last record deleted by a wipe. It is separate from the header, which only the apply
/// thread may write.
const WIPED: &[u8] = b"journal-wiped";

/// A log entry's position. It includes the entry's leader, because after `recover` a different entry may have the same
/// index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    pub index: u64,
    leader: (u64, NodeNumber),
}

impl Position {
    fn from_log_id(id: Option<LogId>) -> Self {
        id.map_or_else(Self::default, |id| Self { index: id.index, leader: (id.leader_id.term, id.leader_id.node_id) })
    }
}

impl Cluster {
    /// A consistent snapshot of the applied rows and the journal. It delays a wipe, so drop it soon. This waits for the
    /// apply thread, so the caller must hold no lock that the state machine needs.
    ///
    /// # Errors
    /// [`StoreError`] if the store is unreadable, or a snapshot is being installed.
    pub fn journal(&self) -> Result<JournalView<'_>, StoreError> {
        self.core.applier.flush_blocking()?;
        JournalView::take(&self.core.store, self.core.group)
    }

    /// Watches the journal head: the lowest cursor at which a consumer has seen every journalled change.
    pub fn journal_head(&self) -> watch::Receiver<u64> {
        self.core.outputs.journal_head.subscribe()
    }

    /// True while commands that write many rows each are being applied, as during an import.
    pub fn is_bulk_writing(&self) -> bool {
        self.core.outputs.last_bulk_write.lock().is_some_and(|at| at.elapsed() < crate::limits::BULK_PAUSE_MAX)
    }

    pub fn data_dir(&self) -> &Path {
        &self.core.data_dir
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Header {
    /// The last incarnation that maintained the journal. If incarnations were skipped, a version without journal
    /// support may have run in between.
    incarnation: u64,
    /// The numbers of the journalled tables.
    tables: Vec<u8>,
    /// Changes up to this index have been discarded.
    floor: u64,
    /// The index and offset of the record that ends the older of the two segments.
    boundary: (u64, u64),
    /// The first known entry of each recent leader.
    leaders: Vec<Position>,
}

/// The changes of the entries after `previous`, up to `index`.
struct Record {
    index: u64,
    previous: u64,
    /// The total size in bytes of all earlier records, including deleted ones.
    offset: u64,
    /// For each row: the table's number, the key's length in four bytes, and the key.
    body: Vec<u8>,
}

impl Record {
    fn key(index: u64) -> Vec<u8> {
        [b"journal/".as_slice(), &index.to_be_bytes()].concat()
    }

    fn parse(key: &[u8], value: &[u8]) -> Option<Self> {
        let (previous, rest) = value.split_first_chunk()?;
        let (offset, body) = rest.split_first_chunk()?;
        Some(Self {
            index: u64::from_be_bytes(*key.last_chunk()?),
            previous: u64::from_be_bytes(*previous),
            offset: u64::from_be_bytes(*offset),
            body: body.to_vec(),
        })
    }

    fn value(&self) -> Vec<u8> {
        let (previous, offset) = (self.previous.to_be_bytes(), self.offset.to_be_bytes());
        [previous.as_slice(), &offset, &self.body].concat()
    }

    fn push(&mut self, table: Table, key: &[u8]) {
        let length = u32::try_from(key.len()).expect("RocksDB keys are below 4 GB");
        self.body.push(table as u8);
        self.body.extend_from_slice(&length.to_be_bytes());
        self.body.extend_from_slice(key);
    }

    fn rows(&self) -> impl Iterator<Item = (Table, &[u8])> {
        let mut rest = self.body.as_slice();
        std::iter::from_fn(move || {
            let (&[table, length @ ..], tail) = rest.split_first_chunk::<5>()?;
            let (key, tail) = tail.split_at_checked(u32::from_be_bytes(length) as usize)?;
            rest = tail;
            Some((Table::from_number(table)?, key))
        })
    }

    /// The offset of the next record.
    fn end(&self) -> u64 {
        /// The overhead of a record: its key, `previous`, `offset` and the checksum.
        const FRAME_BYTES: u64 = 40;
        self.offset + self.body.len() as u64 + FRAME_BYTES
    }
}

/// Deletes the records with changes up to `upto`, because their keys may identify a person whose data has been erased.
pub(crate) fn wipe(store: &Store, upto: u64) -> Result<(), StoreError> {
    let snapshot = store.db().snapshot();
    let nearest = |direction| records(store, &snapshot, upto, direction).next().transpose();
    let last = match nearest(Direction::Forward)? {
        // A record covers a whole batch, so one that ends after `upto` may still contain earlier changes.
        Some(record) if record.previous < upto => Some(record),
        _ => nearest(Direction::Reverse)?,
    };
    let Some(last) = last else { return Ok(()) };
    let mut batch = WriteBatch::default();
    delete_through(store, &mut batch, last.index);
    store.put(&mut batch, Family::Local, WIPED, &encode(&last.index));
    store.write(batch, false)
}

fn delete_through(store: &Store, batch: &mut WriteBatch, index: u64) {
    let end = Record::key(index.saturating_add(1));
    batch.delete_range_cf(store.family(Family::Local), Record::key(0), end);
}

fn records<'a>(
    store: &'a Store,
    snapshot: &'a Snapshot<'a>,
    from: u64,
    direction: Direction,
) -> impl Iterator<Item = Result<Record, StoreError>> + 'a {
    let mut options = ReadOptions::default();
    options.set_iterate_lower_bound(Record::key(0));
    options.set_iterate_upper_bound(Record::key(u64::MAX));
    options.fill_cache(false);
    let from = Record::key(from);
    let mode = IteratorMode::From(&from, direction);
    let items = snapshot.iterator_cf_opt(store.family(Family::Local), options, mode);
    items.map(|item| {
        let (key, stored) = item?;
        let value = verify_checksum(Family::Local, &key, stored.into_vec())?;
        Record::parse(&key, &value)
            .ok_or_else(|| StoreError::Format { what: "a journal record", reason: "it is truncated".to_owned() })
    })
}

#[cfg(test)]
mod tests;
