//! An in-memory row store with a per-entry write overlay, and a state machine replica on top of it.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use strowger_engine::PbxMachine;
use strowger_model::encoding::decode_row;
use strowger_model::operations::event_types;
use strowger_model::ports::{EntryMeta, Machine, Proposal, Row, Rows, RowsRead, Table};
use strowger_state::{SharedState, Wake, WakeSink};

/// Committed rows.
#[derive(Clone, Default, PartialEq)]
pub struct MemRows(BTreeMap<(Table, Vec<u8>), Vec<u8>>);

impl MemRows {
    /// Overwrites a row, bypassing the state machine.
    pub fn replace(&mut self, table: Table, key: &[u8], value: Vec<u8>) {
        self.0.insert((table, key.to_vec()), value);
    }

    /// Empties tables, bypassing the state machine.
    pub fn truncate(&mut self, tables: &[Table]) {
        self.0.retain(|(table, _), _| !tables.contains(table));
    }

    /// Deletes a row, bypassing the state machine.
    pub fn remove(&mut self, table: Table, key: &[u8]) {
        self.0.remove(&(table, key.to_vec()));
    }
}

impl RowsRead for MemRows {
    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        self.0.get(&(table, key.to_vec())).cloned()
    }

    fn scan(&self, table: Table, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row> {
        let from = (table, after.unwrap_or(prefix).to_vec());
        self.0
            .range(from..)
            .take_while(|((row_table, key), _)| *row_table == table && key.starts_with(prefix))
            .filter(|((_, key), _)| after.is_none_or(|after| key.as_slice() > after))
            .take(limit)
            .map(|((_, key), value)| (key.clone(), value.clone()))
            .collect()
    }
}

/// One entry's uncommitted writes, layered over the committed rows.
struct Overlay<'a> {
    base: &'a MemRows,
    writes: BTreeMap<(Table, Vec<u8>), Option<Vec<u8>>>,
    /// True only while a failpoint is set. Otherwise a panic in the state machine must fail the test, instead of being
    /// rolled back and quarantined.
    can_roll_back: bool,
}

impl RowsRead for Overlay<'_> {
    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        match self.writes.get(&(table, key.to_vec())) {
            Some(written) => written.clone(),
            None => self.base.get(table, key),
        }
    }

    fn scan(&self, table: Table, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row> {
        // Over-fetch, since each pending write may delete one of these rows.
        let base = self.base.scan(table, prefix, after, limit.saturating_add(self.writes.len()));
        let mut merged: BTreeMap<Vec<u8>, Vec<u8>> = base.into_iter().collect();
        let from = (table, after.unwrap_or(prefix).to_vec());
        for ((row_table, key), value) in self.writes.range(from..) {
            let in_range =
                *row_table == table && key.starts_with(prefix) && after.is_none_or(|after| key.as_slice() > after);
            match value {
                _ if !in_range => {}
                Some(value) => drop(merged.insert(key.clone(), value.clone())),
                None => drop(merged.remove(key)),
            }
        }
        merged.into_iter().take(limit).collect()
    }
}

impl Rows for Overlay<'_> {
    fn put(&mut self, table: Table, key: &[u8], value: Vec<u8>) {
        if table == Table::Event
            && let Some(event) = decode_row(&value)
        {
            assert!(event_types::is_catalogued(&event), "update EVENT_TYPES: {event:?}");
        }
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

/// Buffers wake-ups until they are taken.
#[derive(Clone, Default)]
pub struct WakeRecorder(Arc<Mutex<Vec<Wake>>>);

impl WakeRecorder {
    /// Drains the buffered wake-ups.
    pub fn take(&self) -> Vec<Wake> {
        std::mem::take(&mut *self.0.lock().expect("lock not poisoned"))
    }
}

impl WakeSink for WakeRecorder {
    fn wake(&mut self, wakes: Vec<Wake>) {
        let mut buffered = self.0.lock().expect("lock not poisoned");
        buffered.extend(wakes);
    }
}

/// One node's state machine and its rows.
pub struct Replica {
    pub machine: PbxMachine,
    pub state: SharedState,
    pub rows: MemRows,
    pub wakes: WakeRecorder,
}

impl Default for Replica {
    fn default() -> Self {
        Self::new()
    }
}

impl Replica {
    pub fn new() -> Self {
        let (state, wakes) = (SharedState::default(), WakeRecorder::default());
        let machine = PbxMachine::new(state.clone(), Box::new(wakes.clone()));
        let rows = MemRows::default();
        Self { machine, state, rows, wakes }
    }

    /// A replica restored from `rows`, as after a restart or a snapshot install.
    pub fn restored(rows: &MemRows) -> Self {
        let mut replica = Self::new();
        replica.machine.restore(rows);
        replica.rows = rows.clone();
        replica
    }

    /// Applies one entry, commits its rows and publishes them.
    pub fn apply(&mut self, meta: EntryMeta, batch: &[Proposal]) -> Vec<Vec<u8>> {
        let replies = self.apply_unpublished(meta, batch);
        self.machine.on_published(meta.index);
        replies
    }

    /// Applies one entry and commits its rows.
    pub fn apply_unpublished(&mut self, meta: EntryMeta, batch: &[Proposal]) -> Vec<Vec<u8>> {
        let mut overlay =
            Overlay { base: &self.rows, writes: BTreeMap::new(), can_roll_back: self.machine.has_failpoint() };
        let replies = self.machine.apply(&mut overlay, meta, batch);
        for (key, value) in overlay.writes {
            match value {
                Some(value) => self.rows.0.insert(key, value),
                None => self.rows.0.remove(&key),
            };
        }
        replies
    }

    /// A debug dump of the whole state, for comparing replicas.
    pub fn dump(&self) -> String {
        format!("{:?}", *self.state.read())
    }
}
