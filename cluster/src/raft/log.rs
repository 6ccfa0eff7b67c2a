//! The Raft log on disk. One thread group-commits appends and votes, and then invokes the callbacks.
//!
//! Invariants: operations reach the disk in call order; entries can be read from the cache as soon as `append` returns;
//! a callback is invoked only after the sync that covers it.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use openraft::entry::RaftEntry;
use openraft::storage::{IOFlushed, RaftLogStorage};
use openraft::{LogState, OptionalSend, RaftLogReader};
use parking_lot::Mutex;
use rocksdb::{Direction, ReadOptions, WriteBatch};
use tokio::sync::{mpsc, oneshot};

use super::log_size::LogSize;
use super::{Entry, LogId, Types, Vote};
use crate::error::StoreError;
use crate::limits;
use crate::store::keys::{self, GroupId};
use crate::store::{Family, Store, decode, encode};

pub const VOTE: u8 = b'v';
/// Log metadata key of the last purged log ID.
pub const PURGED: u8 = b'p';
/// Log metadata key of the committed log ID.
pub const COMMITTED: u8 = b'c';

/// The log of one Raft group. It also serves as openraft's log reader. Cheap to clone.
#[derive(Clone)]
pub struct LogStore {
    shared: Arc<Shared>,
    queue: mpsc::Sender<Operation>,
}

struct Shared {
    store: Arc<Store>,
    group: GroupId,
    syncs: Arc<AtomicU64>,
    state: Mutex<State>,
}

struct State {
    vote: Option<Vote>,
    committed: Option<LogId>,
    purged: Option<LogId>,
    last: Option<LogId>,
    cache: Cache,
    /// Entries up to here are on disk, so they may leave the cache.
    flushed: u64,
    size: LogSize,
}

/// The newest entries, each with its encoded length.
#[derive(Default)]
struct Cache {
    entries: BTreeMap<u64, (Entry, usize)>,
    bytes: usize,
}

impl Cache {
    fn insert(&mut self, entry: Entry, bytes: usize) {
        self.bytes += bytes;
        if let Some((_, replaced_bytes)) = self.entries.insert(entry.index(), (entry, bytes)) {
            self.bytes -= replaced_bytes;
        }
    }

    /// Evicts the oldest entries until the cache is within its limits. Entries that are not on disk yet are never
    /// evicted.
    fn trim(&mut self, flushed: u64) {
        while let Some(oldest) = self.entries.first_entry()
            && *oldest.key() <= flushed
            && (self.bytes > limits::LOG_CACHE_BYTES_MAX || self.entries.len() > limits::LOG_CACHE_ENTRIES_MAX)
        {
            self.pop_first();
        }
    }

    fn pop_first(&mut self) {
        if let Some((_, (_, bytes))) = self.entries.pop_first() {
            self.bytes -= bytes;
        }
    }

    fn retain(&mut self, indices: impl RangeBounds<u64>) {
        self.entries.retain(|index, (_, bytes)| {
            let kept = indices.contains(index);
            self.bytes -= if kept { 0 } else { *bytes };
            kept
        });
    }
}

enum Operation {
    Append {
        entries: Vec<(u64, Vec<u8>)>,
        /// The commit position. It is piggybacked because a separate write would wake the log thread once more per
        /// entry.
        committed: Option<LogId>,
        callback: IOFlushed<Types>,
    },
    Vote {
        vote: Vote,
        done: oneshot::Sender<io::Result<()>>,
    },
    Truncate {
        from: u64,
        done: oneshot::Sender<io::Result<()>>,
    },
    Purge {
        upto: LogId,
        done: oneshot::Sender<io::Result<()>>,
    },
    /// A synced write that only measures the disk.
    Probe,
}

impl Operation {
    fn entry_bytes(&self) -> usize {
        match self {
            Self::Append { entries, .. } => entries.iter().map(|(_, bytes)| bytes.len()).sum(),
            Self::Vote { .. } | Self::Truncate { .. } | Self::Purge { .. } | Self::Probe => 0,
        }
    }
}

impl LogStore {
    /// Opens the log of `group` and starts its thread, which ends when the last handle
    /// is dropped. `syncs` counts synced writes.
    pub fn open(store: Arc<Store>, group: GroupId, syncs: Arc<AtomicU64>) -> Result<Self, StoreError> {
        let vote = store.load(Family::Raft, &keys::log_meta(group, VOTE), "vote")?;
        let committed: Option<Option<LogId>> =
            store.load(Family::Raft, &keys::log_meta(group, COMMITTED), "committed position")?;
        let purged = store.load(Family::Raft, &keys::log_meta(group, PURGED), "purged position")?;
        // A fully purged log has no entries, but still ends at the purged position.
        let last = last_entry(&store, group)?.map(|entry| entry.log_id()).max(purged);
        let bytes = store.live_bytes(Family::Raft);
        let state = State {
            vote,
            committed: committed.flatten(),
            purged,
            last,
            cache: Cache::default(),
            flushed: last.map_or(0, |id| id.index),
            size: LogSize::new(purged.map_or(0, |id: LogId| id.index), last.map_or(0, |id| id.index), bytes),
        };
        let shared = Arc::new(Shared { store, group, syncs, state: Mutex::new(state) });
        let (queue, operations) = mpsc::channel(limits::LOG_QUEUE_MAX);
        let writer = shared.clone();
        let threads = shared.store.threads();
        threads.spawn("cluster-log", move || writer.run(operations))?;
        Ok(Self { shared, queue })
    }

    /// Position of the last entry, on disk or not.
    pub fn last(&self) -> Option<LogId> {
        self.shared.state.lock().last
    }

    /// The entry up to which this node knows the log to be committed.
    pub fn committed(&self) -> u64 {
        self.shared.state.lock().committed.map_or(0, |id| id.index)
    }

    /// The entry up to which the log is on disk.
    pub fn flushed(&self) -> u64 {
        self.shared.state.lock().flushed
    }

    /// The last purged index; 0 if nothing has been purged.
    pub fn purged(&self) -> u64 {
        self.shared.state.lock().purged.map_or(0, |id| id.index)
    }

    /// Reads the entries in `start..end`, up to `bytes_max` bytes but at least one entry. Purged entries are skipped.
    pub fn read(&self, start: u64, end: u64, bytes_max: usize) -> Result<Vec<Entry>, StoreError> {
        let entries = self.shared.entries(start, end, bytes_max);
        entries.inspect_err(|error| self.shared.store.error_latch().raise(error))
    }

    pub fn bytes_written(&self) -> u64 {
        self.shared.state.lock().size.written
    }

    /// The index to purge up to, if the log has grown too large.
    pub fn purge_target(&self) -> Option<u64> {
        self.shared.state.lock().size.purge_target()
    }

    /// Returns the vote, the commit position (`None` if that entry is not on disk yet), and the ID of the last log
    /// entry.
    pub fn positions(&self) -> (Option<Vote>, Option<LogId>, Option<LogId>) {
        let state = self.shared.state.lock();
        // The commit index can be ahead of this node's disk. Reporting an unsynced entry would look like data loss
        // after a crash.
        let committed = state.committed.filter(|id| id.index <= state.flushed);
        (state.vote, committed, state.last)
    }

    /// Syncs the disk in the background, so that its latency is known before a call depends on it.
    pub fn probe_disk(&self) {
        let _ = self.queue.try_send(Operation::Probe);
    }

    async fn submit<F>(&self, operation: F) -> io::Result<()>
    where
        F: FnOnce(oneshot::Sender<io::Result<()>>) -> Operation,
    {
        let (done, result) = oneshot::channel();
        self.queue.send(operation(done)).await.map_err(|_| io::Error::other(StoreError::Closed))?;
        result.await.map_err(|_| io::Error::other(StoreError::Closed))?
    }
}

impl Shared {
    fn run(&self, mut operations: mpsc::Receiver<Operation>) {
        let mut ops = Vec::new();
        while operations.blocking_recv_many(&mut ops, limits::LOG_BATCH_MAX) > 0 {
            self.write(std::mem::take(&mut ops));
        }
    }

    /// Writes the operations as one batch, syncs it if any of them requires it, and completes their callbacks.
    fn write(&self, operations: Vec<Operation>) {
        let bytes: usize = operations.iter().map(Operation::entry_bytes).sum();
        let mut batch = WriteBatch::with_capacity_bytes(bytes + limits::BATCH_POSITION_BYTES);
        let mut sync = false;
        let mut flushed = 0;
        for operation in &operations {
            sync |= self.stage(operation, &mut batch, &mut flushed);
        }
        let result = self.store.write(batch, sync);
        if sync && !matches!(operations[..], [Operation::Probe]) {
            self.syncs.fetch_add(1, Ordering::Relaxed);
        }
        if let Err(error) = &result {
            self.store.error_latch().raise(error);
        } else if flushed > 0 {
            self.trim_cache(flushed);
        }
        let outcome = || match &result {
            Ok(()) => Ok(()),
            Err(error) => Err(io::Error::other(error.to_string())),
        };
        for operation in operations {
            match operation {
                Operation::Append { callback, .. } => callback.io_completed(outcome()),
                Operation::Vote { done, .. } | Operation::Truncate { done, .. } | Operation::Purge { done, .. } => {
                    // The caller may be gone by now.
                    let _ = done.send(outcome());
                }
                Operation::Probe => {}
            }
        }
    }

    /// Adds `operation` to `batch`; true when the batch must be synced.
    fn stage(&self, operation: &Operation, batch: &mut WriteBatch, flushed: &mut u64) -> bool {
        let meta_key = |which| keys::log_meta(self.group, which);
        let store = &self.store;
        match operation {
            Operation::Append { entries, committed, .. } => {
                for (index, bytes) in entries {
                    store.put(batch, Family::Raft, &keys::log(self.group, *index), bytes);
                    *flushed = *index;
                }
                store.put(batch, Family::Raft, &meta_key(COMMITTED), &encode(committed));
                true
            }
            Operation::Vote { vote, .. } => {
                store.put(batch, Family::Raft, &meta_key(VOTE), &encode(vote));
                true
            }
            Operation::Truncate { from, .. } => {
                let family = store.family(Family::Raft);
                let end = keys::log(self.group, u64::MAX);
                batch.delete_range_cf(family, keys::log(self.group, *from), end);
                true
            }
            Operation::Purge { upto, .. } => {
                let family = store.family(Family::Raft);
                let end = keys::log(self.group, upto.index + 1);
                batch.delete_range_cf(family, keys::log(self.group, 0), end);
                store.put(batch, Family::Raft, &meta_key(PURGED), &encode(upto));
                // No sync is needed: if a crash loses the purge, the entries merely remain.
                false
            }
            Operation::Probe => {
                store.put(batch, Family::Local, keys::DISK_PROBE, &[]);
                true
            }
        }
    }

    fn trim_cache(&self, flushed: u64) {
        let mut state = self.state.lock();
        state.flushed = flushed;
        state.cache.trim(flushed);
    }

    /// Reads the entries in `start..end`, up to `bytes_max` bytes but at least one entry. The newest come from the
    /// cache, older ones from disk.
    fn entries(&self, start: u64, end: u64, bytes_max: usize) -> Result<Vec<Entry>, StoreError> {
        if start >= end {
            return Ok(Vec::new());
        }
        let mut remaining = bytes_max;
        let mut fits = |bytes: usize, first: bool| {
            // The first entry is always returned, or one that exceeds the limit would block replication forever.
            let fits = first || bytes <= remaining;
            remaining = remaining.saturating_sub(bytes);
            fits
        };
        let (cached, purged) = {
            let state = self.state.lock();
            let cached = state.cache.entries.range(start..end);
            let cached: Vec<(Entry, usize)> = cached.map(|(_, item)| item.clone()).collect();
            (cached, state.purged)
        };
        let start = start.max(purged.map_or(0, |id| id.index + 1));
        let first = cached.first().map(|(entry, _)| entry.index());
        let on_disk_end = first.unwrap_or(end).min(end);
        let mut entries = Vec::new();
        if start < on_disk_end {
            let mut options = ReadOptions::default();
            options.set_iterate_upper_bound(keys::log(self.group, on_disk_end));
            let from = keys::log(self.group, start);
            for row in self.store.scan(Family::Raft, options, &from, Direction::Forward) {
                let (_, bytes) = row?;
                if !fits(bytes.len(), entries.is_empty()) {
                    return Ok(entries);
                }
                entries.push(decode("log entry", &bytes)?);
            }
        }
        for (entry, bytes) in cached {
            if entry.index() < start {
                continue;
            }
            if !fits(bytes, entries.is_empty()) {
                break;
            }
            entries.push(entry);
        }
        Ok(entries)
    }
}

fn last_entry(store: &Store, group: GroupId) -> Result<Option<Entry>, StoreError> {
    let mut options = ReadOptions::default();
    options.set_iterate_lower_bound(keys::log(group, 0));
    let from = keys::log(group, u64::MAX);
    let last = store.scan(Family::Raft, options, &from, Direction::Reverse).next();
    last.map(|row| decode("log entry", &row?.1)).transpose()
}

fn bounds(range: &impl RangeBounds<u64>) -> (u64, u64) {
    let start = match range.start_bound() {
        Bound::Included(start) => *start,
        Bound::Excluded(start) => start.saturating_add(1),
        Bound::Unbounded => 0,
    };
    let end = match range.end_bound() {
        Bound::Included(end) => end.saturating_add(1),
        Bound::Excluded(end) => *end,
        Bound::Unbounded => u64::MAX,
    };
    (start, end)
}

impl RaftLogReader<Types> for LogStore {
    async fn try_get_log_entries<RB>(&mut self, range: RB) -> Result<Vec<Entry>, io::Error>
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let (start, end) = bounds(&range);
        self.read(start, end, usize::MAX).map_err(io::Error::other)
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Result<Vec<Entry>, io::Error> {
        self.read(start, end, limits::APPEND_BYTES_MAX).map_err(io::Error::other)
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        Ok(self.shared.state.lock().vote)
    }
}

impl RaftLogStorage<Types> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<Types>, io::Error> {
        let state = self.shared.state.lock();
        Ok(LogState { last_purged_log_id: state.purged, last_log_id: state.last })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        let vote = *vote;
        self.submit(|done| Operation::Vote { vote, done }).await?;
        // Published only after the sync, so that peers never record a vote that a crash could lose.
        self.shared.state.lock().vote = Some(vote);
        Ok(())
    }

    /// Records the commit position in memory only. It is persisted with the next append, so a crash may lose it. That
    /// is safe: the entries after it are still in the log and are committed again.
    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        self.shared.state.lock().committed = committed;
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, io::Error> {
        Ok(self.shared.state.lock().committed)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut encoded = Vec::new();
        let committed = {
            let mut state = self.shared.state.lock();
            for entry in entries {
                let bytes = encode(&entry);
                state.last = Some(entry.log_id());
                state.cache.insert(entry, bytes.len());
                let index = state.last.map_or(0, |id| id.index);
                state.size.add(index, bytes.len());
                encoded.push((index, bytes));
            }
            state.committed
        };
        let sent = self.queue.send(Operation::Append { entries: encoded, committed, callback }).await;
        sent.map_err(|_| io::Error::other(StoreError::Closed))
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> Result<(), io::Error> {
        let from = last.map_or(0, |id| id.index + 1);
        self.submit(|done| Operation::Truncate { from, done }).await?;
        let mut state = self.shared.state.lock();
        state.cache.retain(..from);
        state.last = state.last.min(last).max(state.purged);
        // Entries appended in their place are not on disk yet.
        state.flushed = state.flushed.min(last.map_or(0, |id| id.index));
        Ok(())
    }

    async fn purge(&mut self, upto: LogId) -> Result<(), io::Error> {
        self.submit(|done| Operation::Purge { upto, done }).await?;
        let mut state = self.shared.state.lock();
        state.cache.retain(upto.index + 1..);
        state.purged = Some(upto).max(state.purged);
        state.size.record_purge(upto.index);
        state.last = state.last.max(state.purged);
        Ok(())
    }
}
