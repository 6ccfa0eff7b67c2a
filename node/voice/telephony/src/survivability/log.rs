//! The private state machine of a node without quorum. Commands are applied immediately, in memory.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use strowger_actors::wake::WakeHub;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{Cause, Disposition};
use strowger_model::command::Command;
use strowger_model::command::codec::encode_command;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CallId, CdrId, NodeId};
use strowger_model::ports::{
    EntryMeta, Machine, Outcome, Proposal, ProposeFuture, Proposer, RequestId, Row, Rows, RowsRead, Table,
};
use strowger_platform::alarms::wall;
use strowger_state::SharedState;
use strowger_state::emergency::survivability::LOCAL_INDEX;
use tokio::sync::Notify;

use crate::NewMachine;

const TICK_MS_MIN: u64 = 5;

pub(crate) struct LocalLog {
    pub state: SharedState,
    pub wakes: WakeHub,
    /// Notified when a call may have changed.
    pub changed: Notify,
    pub is_seeded: AtomicBool,
    node: NodeId,
    inner: Mutex<Inner>,
}

struct Inner {
    machine: Box<dyn Machine>,
    rows: LocalRows,
    index: u64,
    /// The replicated log index at which the state was copied.
    seeded_at: Option<u64>,
}

/// A row store that keeps only CDRs, since the state machine holds its live state in memory.
#[derive(Default)]
struct LocalRows {
    /// The sorted rows copied from the replicated state. Empty except while the state machine is restoring from them.
    seed: Vec<(Table, Row)>,
    /// CDRs that are not committed yet.
    ended: BTreeMap<CallId, CdrRow>,
}

impl RowsRead for LocalRows {
    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        let (found, value) = self.scan(table, key, None, 1).pop()?;
        (found == key).then_some(value)
    }

    fn scan(&self, table: Table, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row> {
        let rows = self.seed.iter().filter(|(row_table, (key, _))| {
            *row_table == table && key.starts_with(prefix) && after < Some(key.as_slice())
        });
        rows.take(limit).map(|(_, row)| row.clone()).collect()
    }
}

impl Rows for LocalRows {
    fn put(&mut self, table: Table, _key: &[u8], value: Vec<u8>) {
        if table == Table::Cdr
            && let Some(cdr) = decode_row::<CdrRow>(&value)
        {
            self.ended.insert(cdr.call, cdr);
        }
    }

    fn delete(&mut self, _table: Table, _key: &[u8]) {}
}

impl LocalLog {
    pub fn new(node: NodeId, new_machine: NewMachine) -> Arc<Self> {
        let (state, wakes) = (SharedState::default(), WakeHub::default());
        let inner = Mutex::new(Inner {
            machine: new_machine(state.clone(), Box::new(wakes.clone())),
            rows: LocalRows::default(),
            // Random, so that call ids differ between nodes and between restarts.
            index: LOCAL_INDEX + rand::random::<u64>() % (LOCAL_INDEX / 2),
            seeded_at: None,
        });
        Arc::new(Self { state, wakes, changed: Notify::new(), is_seeded: AtomicBool::default(), node, inner })
    }

    /// Copies the replicated state if it has advanced, unless that would lose a call.
    pub fn seed(&self, replicated: &SharedState) {
        let inner = &mut *self.inner.lock();
        let replicated = replicated.read();
        let is_in_use = !inner.rows.ended.is_empty() || !self.state.read().calls.is_empty();
        if is_in_use || inner.seeded_at == Some(replicated.meta.index) {
            return;
        }
        inner.seeded_at = Some(replicated.meta.index);
        inner.rows.seed = replicated.survivability_rows(self.node);
        drop(replicated);
        inner.rows.seed.sort();
        inner.machine.restore(&inner.rows);
        inner.rows.seed = Vec::new();
        self.is_seeded.store(true, Ordering::Release);
    }

    /// The uncommitted CDRs, and whether each is final. A live call's CDR is provisional, in case this node crashes.
    pub fn cdrs(&self) -> Vec<(CdrRow, bool)> {
        let inner = self.inner.lock();
        let (state, lost) = (self.state.read(), (Disposition::NodeLost, Cause::NODE_LOST));
        let live = state
            .calls
            .values()
            .map(|call| (CdrRow::from_call(CdrId(0), call, wall(), call.ending.unwrap_or(lost)), false));
        live.chain(inner.rows.ended.values().map(|cdr| (cdr.clone(), true))).collect()
    }

    /// Drops a call's CDR once it is committed.
    pub fn forget(&self, call: CallId) {
        self.inner.lock().rows.ended.remove(&call);
    }

    /// Applies a tick whenever a deadline passes.
    pub async fn tick(self: Arc<Self>) {
        let mut changed = self.wakes.deadline();
        loop {
            let due = self.state.read().next_deadline();
            let wait = Duration::from_millis(due.map_or(0, |due| due.since(wall())).max(TICK_MS_MIN));
            tokio::select! {
                _ = changed.changed() => {}
                () = tokio::time::sleep(wait), if due.is_some() => {
                    self.apply(encode_command(&Command::Tick));
                }
            }
        }
    }

    fn apply(&self, command: Vec<u8>) -> Outcome {
        let inner = &mut *self.inner.lock();
        inner.index += 1;
        let meta = EntryMeta { index: inner.index, stamp_ms: self.state.read().meta.clock.stamp_of(wall()) };
        let request = RequestId { node: self.node.0, incarnation: 1, sequence: inner.index };
        let mut replies = inner.machine.apply(&mut inner.rows, meta, &[Proposal { request, command }]);
        inner.machine.on_published(meta.index);
        self.changed.notify_one();
        replies.pop().map_or(Outcome::NoQuorum, Outcome::Committed)
    }
}

impl Proposer for LocalLog {
    fn propose(&self, command: Vec<u8>, _timeout: Duration) -> ProposeFuture<'_> {
        Box::pin(async move { self.apply(command) })
    }

    fn retry_proposal(&self, _request: RequestId, command: Vec<u8>, timeout: Duration) -> ProposeFuture<'_> {
        // No outcome is ever unknown here, so nothing is proposed twice.
        self.propose(command, timeout)
    }
}
