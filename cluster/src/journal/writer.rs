//! Adds the journal's records to the write batches of the apply thread.

use std::sync::Arc;

use rocksdb::{Direction, WriteBatch};
use strowger_port::{Table, encoding};

use super::{HEADER, Header, Position, Record, delete_through, records};
use crate::raft::LogId;
use crate::store::{Family, Store, Writes, encode};
use crate::{StoreError, limits};

pub struct JournalWriter {
    store: Arc<Store>,
    header: Header,
    is_header_dirty: bool,
    /// The index of the last batch.
    written: u64,
    /// The index of the last record, or the floor.
    last_record: u64,
    head: u64,
    offset: u64,
}

impl JournalWriter {
    /// A writer for these tables. Call [`Self::resume`] before the first batch.
    pub fn new(store: Arc<Store>, tables: impl Iterator<Item = Table>) -> Result<Self, StoreError> {
        Ok(Self {
            header: Header {
                incarnation: store.incarnations()?,
                tables: tables.map(|table| table as u8).collect(),
                ..Header::default()
            },
            store,
            is_header_dirty: false,
            written: 0,
            last_record: 0,
            head: 0,
            offset: 0,
        })
    }

    /// Continues the stored journal, or starts a new one if it may have gaps.
    pub fn resume(&mut self, applied: Option<LogId>) -> Result<(), StoreError> {
        let stored = self.store.read(Family::Local, HEADER)?;
        // An undecodable header is not fatal: the journal restarts, and its consumers rescan.
        let stored = stored.and_then(|value| encoding::decode::<Header>(&value).ok());
        let incarnation = self.header.incarnation;
        let mut batch = WriteBatch::default();
        match stored {
            // A skipped incarnation may have run a version without a journal, and a newly added table has no records of
            // its earlier changes.
            Some(header) if header.incarnation + 1 >= incarnation && header.tables == self.header.tables => {
                self.written = Position::from_log_id(applied).index;
                (self.last_record, self.offset) =
                    self.read_last()?.map_or(header.boundary, |last| (last.index, last.end()));
                self.head = self.last_record;
                self.header = Header { incarnation, ..header };
                self.put_header(&mut batch);
            }
            _ => self.reset(&mut batch, applied),
        }
        self.store.write(batch, false)
    }

    /// Discards all changes up to `applied`.
    pub fn reset(&mut self, batch: &mut WriteBatch, applied: Option<LogId>) {
        let at = Position::from_log_id(applied);
        if applied.is_some() {
            delete_through(&self.store, batch, u64::MAX);
        }
        (self.written, self.last_record, self.head, self.offset) = (at.index, at.index, at.index, 0);
        self.header.floor = at.index;
        self.header.boundary = (at.index, 0);
        self.header.leaders = vec![at];
        self.put_header(batch);
    }

    /// Records the leader of an applied entry.
    pub fn on_applied(&mut self, id: LogId) {
        let (at, leaders) = (Position::from_log_id(Some(id)), &mut self.header.leaders);
        if leaders.last().is_none_or(|last| last.leader != at.leader) {
            leaders.push(at);
            leaders.drain(..leaders.len().saturating_sub(limits::JOURNAL_LEADERS_MAX));
            self.is_header_dirty = true;
        }
    }

    /// Advances the head if the entries up to `index` changed a journalled table. Their record follows with the rows.
    pub fn on_changed(&mut self, tables: &[Table], index: u64) {
        if tables.iter().any(|table| self.header.tables.contains(&(*table as u8))) {
            self.head = index;
        }
    }

    /// Records `writes`, which are those of the entries up to `index`.
    pub fn append(&mut self, batch: &mut WriteBatch, writes: &Writes, index: u64) {
        let mut record = Record {
            index,
            previous: std::mem::replace(&mut self.written, index),
            offset: self.offset,
            body: Vec::new(),
        };
        for (table, key) in writes.touched() {
            if self.header.tables.contains(&(*table as u8)) {
                record.push(*table, key);
            }
        }
        if !record.body.is_empty() {
            self.store.put(batch, Family::Local, &Record::key(index), &record.value());
            (self.last_record, self.offset) = (index, record.end());
        }
        let (boundary, offset) = self.header.boundary;
        if self.offset >= offset + limits::JOURNAL_SEGMENT_BYTES {
            delete_through(&self.store, batch, boundary);
            self.header.floor = boundary;
            self.header.boundary = (self.last_record, self.offset);
            self.is_header_dirty = true;
        }
        if self.is_header_dirty {
            self.put_header(batch);
        }
    }

    /// See [`crate::Cluster::journal_head`].
    pub fn head(&self) -> u64 {
        self.head
    }

    fn read_last(&self) -> Result<Option<Record>, StoreError> {
        let snapshot = self.store.db().snapshot();
        let mut records = records(&self.store, &snapshot, self.written, Direction::Reverse);
        records.next().transpose()
    }

    fn put_header(&mut self, batch: &mut WriteBatch) {
        self.store.put(batch, Family::Local, HEADER, &encode(&self.header));
        self.is_header_dirty = false;
    }
}
