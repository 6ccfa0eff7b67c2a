//! Builds a node's data directory without a running daemon: the real state machine applies commands on virtual time,
//! and writes directly to RocksDB.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_cluster::identity;
use strowger_cluster::log_copy::LogEntry;
use strowger_cluster::offline::{self, BootstrapSource, RawStore, Replay};
use strowger_cluster::online_copy::{CopyPosition, RowsWriter};
use strowger_engine::PbxMachine;
use strowger_model::command::codec::{decode_command, decode_reply, encode_command};
use strowger_model::command::{Command, Reply, SiteApply};
use strowger_model::ports::{EntryMeta, Machine, Proposal, RequestId, Row, Rows, RowsRead, Table};
use strowger_state::{SharedState, Wake, WakeSink};
use strowger_tests::cluster::Cluster;

use crate::{SITE, periods, traffic};

/// How long a generated store is reused. After that, its latest calls would be too far in the past.
const CACHE_TTL: Duration = Duration::from_secs(24 * 3_600);
/// Older events are never written, since retention would have deleted them by the end of the run.
const EVENTS_MS: u64 = 20 * 3_600_000;
const ENTRIES_PER_WRITE: u64 = 64;

/// The data directory with this many CDRs, built unless it is cached.
pub fn cached(stores: &Path, cdrs: u64) -> PathBuf {
    let data = stores.join(cdrs.to_string());
    // The `identity` file is written last, so it marks a complete store.
    let built = data.join("identity").metadata().and_then(|file| file.modified());
    if !built.is_ok_and(|at| at.elapsed().is_ok_and(|age| age < CACHE_TTL)) {
        for stale in [&backfilled(&data), &data] {
            if stale.exists() {
                std::fs::remove_dir_all(stale).expect("writable");
            }
        }
        let (site, started) = (compile_site(), Instant::now());
        build(&data, site, cdrs);
        eprintln!("{cdrs} CDRs written in {:.1?}", started.elapsed());
    }
    data
}

/// The directory of the node that backfills a copy of this store.
pub fn backfilled(store: &Path) -> PathBuf {
    store.with_extension("backfilled")
}

/// Has a daemon compile the site file, so that this binary need not link most of the daemon's crates.
fn compile_site() -> SiteApply {
    let mut cluster = Cluster::single(SITE);
    cluster.stop();
    let store = RawStore::open(&cluster.node_file(1).with_file_name("data")).expect("a stopped node");
    let state = SharedState::default();
    let machine = PbxMachine::new(state.clone(), Box::new(NoWakes));
    Replay::from_stopped_node(&store, Box::new(machine)).load().expect("readable");
    let row = state.read().first_site().cloned().expect("a site");
    SiteApply { site: Arc::clone(&row.site), text: row.text.clone(), base: 0, secrets: Vec::new(), times: Vec::new() }
}

fn build(data: &Path, site: SiteApply, cdrs: u64) {
    std::fs::create_dir_all(data).expect("writable");
    let (state, now) = (SharedState::default(), jiff::Timestamp::now().as_millisecond() as u64);
    let machine = HistoryMachine {
        machine: PbxMachine::new(state.clone(), Box::new(NoWakes)),
        events_from: now - EVENTS_MS,
        earlier: periods::earlier(cdrs),
    };
    let replay = Replay::scratch(&data.join("store"), Box::new(machine)).expect("writable");
    let mut log = Log {
        state,
        now: now - traffic::span_ms(cdrs.min(periods::CDRS)),
        replay,
        index: u64::from(periods::LATEST) << 16,
        sequence: 0,
    };
    traffic::run(&mut log, site, cdrs);
    log.replay.commit().expect("disk space");
    let position = CopyPosition { term: 1, leader: 1, index: log.index };
    drop(log);
    // The rows are in place, so restoring an empty file adds only the Raft state and the identity.
    let rows = data.join("rows");
    RowsWriter::create(&rows, None).and_then(RowsWriter::finish).expect("writable");
    let identity = identity::new("history", 1, ([127, 0, 0, 1], 7400).into()).expect("valid");
    let first = [encode_command(&Command::Restored)];
    let source = BootstrapSource { identity: &identity, rows: &rows, position, added: &[], initial_commands: &first };
    offline::bootstrap_from(data, &source, |_, _, value| Some(value), |_| Ok(())).expect("bootstrapped");
    std::fs::remove_file(rows).expect("writable");
}

/// Applies commands as log entries.
pub struct Log {
    pub state: SharedState,
    /// Virtual time, ms.
    pub now: u64,
    replay: Replay,
    index: u64,
    sequence: u64,
}

impl Log {
    /// Applies one entry. Panics if a command is refused.
    pub fn commit(&mut self, commands: impl IntoIterator<Item = Command>) {
        let propose = |command: Command| {
            self.sequence += 1;
            // Uses a different node ID from the daemon's. Otherwise the daemon's own requests would be treated as
            // duplicates.
            let request = RequestId { node: 2, incarnation: 1, sequence: self.sequence };
            Proposal { request, command: encode_command(&command) }
        };
        let proposals: Vec<Proposal> = commands.into_iter().map(propose).collect();
        if proposals.is_empty() {
            return;
        }
        self.index += 1;
        self.replay.apply(&LogEntry { index: self.index, stamp_ms: self.now, proposals }).expect("applied");
        if self.index.is_multiple_of(ENTRIES_PER_WRITE) {
            self.replay.commit().expect("disk space");
        }
    }
}

struct NoWakes;

impl WakeSink for NoWakes {
    fn wake(&mut self, _: Vec<Wake>) {}
}

struct HistoryMachine {
    machine: PbxMachine,
    events_from: u64,
    earlier: Range<u8>,
}

impl Machine for HistoryMachine {
    fn apply(&mut self, rows: &mut dyn Rows, meta: EntryMeta, batch: &[Proposal]) -> Vec<Vec<u8>> {
        let mut rows =
            HistoryRows { rows, keeps_events: meta.stamp_ms >= self.events_from, earlier: self.earlier.clone() };
        let replies = self.machine.apply(&mut rows, meta, batch);
        for (reply, proposal) in replies.iter().zip(batch) {
            if let Some(refused @ (Reply::Refused(_) | Reply::CallRefused(_))) = decode_reply(reply) {
                panic!("{refused:?}: {:?}", decode_command(&proposal.command));
            }
        }
        replies
    }

    fn restore(&mut self, rows: &dyn RowsRead) {
        self.machine.restore(rows);
    }

    fn on_published(&mut self, index: u64) {
        self.machine.on_published(index);
    }

    fn state_hash(&self) -> [u8; 16] {
        self.machine.state_hash()
    }
}

/// Drops old events, and copies history rows into the earlier periods.
struct HistoryRows<'a> {
    rows: &'a mut dyn Rows,
    keeps_events: bool,
    earlier: Range<u8>,
}

impl HistoryRows<'_> {
    fn put_copies(&mut self, table: Table, key: &[u8], value: &[u8]) {
        let copy = |period| periods::copy_row(period, table, key, value);
        for (key, value) in self.earlier.clone().map_while(copy) {
            self.rows.put(table, &key, value);
        }
    }
}

impl RowsRead for HistoryRows<'_> {
    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        self.rows.get(table, key)
    }

    fn scan(&self, table: Table, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row> {
        self.rows.scan(table, prefix, after, limit)
    }
}

impl Rows for HistoryRows<'_> {
    fn put(&mut self, table: Table, key: &[u8], value: Vec<u8>) {
        self.put_copies(table, key, &value);
        if self.keeps_events || table != Table::Event {
            self.rows.put(table, key, value);
        }
    }

    fn put_new(&mut self, table: Table, key: &[u8], value: Vec<u8>) {
        self.put_copies(table, key, &value);
        if self.keeps_events || table != Table::Event {
            self.rows.put_new(table, key, value);
        }
    }

    fn delete(&mut self, table: Table, key: &[u8]) {
        self.rows.delete(table, key);
    }
}
