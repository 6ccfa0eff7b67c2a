//! Cost budgets that do not depend on the machine. A real node performs each operation, and its log is replayed on rows
//! that count their use. `STROWGER_RECORD=1` records `budgets.csv`.

use std::cell::Cell;
use std::fmt::Write as _;
use std::ops::Range;
use std::time::Duration;

use allocation_counter::opt_out;
use strowger_cluster::log_copy::LogEntry;
use strowger_cluster::offline::RawStore;
use strowger_engine::PbxMachine;
use strowger_kit::frozen::releases::is_recording;
use strowger_kit::rows::MemRows;
use strowger_model::ports::{EntryMeta, Machine, Row, Rows, RowsRead, Table};
use strowger_state::{NoopWakeSink, SharedState};
use strowger_tests::binaries::repository;
use strowger_tests::call_load::{CallLoad, Options, Pair, setup_latency};
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::Login;
use strowger_tests::poll::{DEADLINE, eventually};

const FILE: &str = "tests/tests/e2e/load/budgets.csv";
const METRICS: [&str; 6] = ["commands", "log_bytes", "rows_written", "row_bytes", "rows_read", "allocations"];
const TOLERANCE: f64 = 0.05;
/// Housekeeping and a busy machine only ever add work, so the cheapest repetition counts. An operation is repeated
/// until it has met its budget of commands, within these bounds.
const REPETITIONS: Range<usize> = 4..40;
const IMPORT_ROWS: u32 = 200;
const TALK_TIME: Duration = Duration::from_millis(50);

/// The values of [`METRICS`].
type Cost = [f64; METRICS.len()];

#[test]
fn operations_stay_within_their_budgets() {
    let path = repository().join(FILE);
    let recorded = std::fs::read_to_string(&path).expect("the budgets");
    let mut cluster = Cluster::single("budgets.toml");
    let operations = perform(&cluster, &recorded);
    cluster.terminate(1);
    let log = RawStore::open(&cluster.dir().join("n1/data")).expect("a stopped node").log_after(0);
    let costs = replay(&log.expect("a readable log"));

    let (mut measured, mut changes) = (format!("operation,{}\n", METRICS.join(",")), String::new());
    for Operation { name, units, windows } in operations {
        let cost: Cost = std::array::from_fn(|metric| {
            let totals = windows.iter().map(|window| {
                costs.iter().filter(|(index, _)| window.contains(index)).map(|(_, cost)| cost[metric]).sum::<f64>()
            });
            totals.fold(f64::INFINITY, f64::min) / f64::from(units)
        });
        assert!(cost[0] > 0.0, "{name} commits nothing");
        let _ = writeln!(measured, "{name},{}", cost.map(|value| ((value * 1e3).round() / 1e3).to_string()).join(","));
        for ((metric, value), budget) in METRICS.into_iter().zip(cost).zip(budget(&recorded, name)) {
            // A saving is recorded too, or it could be lost again unnoticed.
            if (value - budget).abs() > budget * TOLERANCE {
                let _ = writeln!(changes, "{name}: {value} {metric}, but the budget is {budget}");
            }
        }
    }
    if is_recording() {
        return std::fs::write(path, measured).expect("a writable checkout");
    }
    assert!(changes.is_empty(), "{changes}If this is intended, run `STROWGER_RECORD=1 make test ONLY=budgets`.");
}

struct Operation {
    name: &'static str,
    /// How many operations one repetition performs.
    units: u32,
    /// The log indexes of each repetition.
    windows: Vec<Range<u64>>,
}

fn perform(cluster: &Cluster, recorded: &str) -> [Operation; 5] {
    let api = cluster.api(1);
    let metric = |name| api.metric(name, &[]).expect("a metric");
    let repeat = |name, units: u32, run: &dyn Fn(usize)| {
        let (mut windows, mut fewest) = (Vec::new(), f64::INFINITY);
        let commands_max = if is_recording() { 0.0 } else { (budget(recorded, name)[0] * f64::from(units)).round() };
        let most = if is_recording() { 2 * REPETITIONS.start } else { REPETITIONS.end };
        while windows.len() < REPETITIONS.start || fewest > commands_max && windows.len() < most {
            let (first, commands) = (metric("strowger_raft_applied"), metric("strowger_raft_proposals_total"));
            run(windows.len());
            eventually(DEADLINE, "the call and its wrap-up are over", || {
                let is_ready = api.list("/v1/agents")?.iter().all(|agent| agent["state"] == "ready");
                (is_ready && api.list("/v1/calls")?.is_empty()).then_some(())
            });
            fewest = fewest.min(metric("strowger_raft_proposals_total") - commands);
            windows.push(first as u64 + 1..metric("strowger_raft_applied") as u64 + 1);
        }
        Operation { name, units, windows }
    };
    let login = |extension: &str| Login::new(extension, &cluster.password(extension));
    let plain = [Pair { server: cluster.service(0), caller: login("1001"), callee: login("1002") }];
    let queued = [Pair { caller: Login::new("+491710000001", ""), callee: Login::new("4008", ""), ..plain[0] }];
    let call = |pair: &[Pair]| assert_eq!(setup_latency::run(pair, 1_000, TALK_TIME).len(), 1, "the call connects");
    let import = |command: &[&str], header: &str, repetition: usize| {
        let rows = (0..IMPORT_ROWS).map(|row| format!("{repetition:03}{row:04}"));
        let rows: String = rows.map(|n| format!("C{n},Anna Meyer{n},+49172{n},c{n}@example.com,Berlin\n")).collect();
        let file = cluster.dir().join("import.csv");
        std::fs::write(&file, format!("{header}\n{rows}")).expect("a temporary directory");
        let (code, _, error) = cluster.command(&[command, &[&file.to_string_lossy()]].concat());
        assert_eq!(code, 0, "{error}");
    };
    [
        repeat("register", 1, &|n| {
            let pair = Pair { callee: login(&(1_002 + n).to_string()), ..plain[0].clone() };
            CallLoad::start(Options::default()).register(&[pair]);
        }),
        repeat("plain call", 1, &|_| call(&plain)),
        repeat("queued call", 1, &|_| call(&queued)),
        repeat("imported customer", IMPORT_ROWS, &|n| import(&["customer", "import"], "id,name,phone,email,city", n)),
        repeat("imported lead", IMPORT_ROWS, &|n| {
            import(&["list", "import", "offer"], "vendor_lead_code,last_name,phone_number,email,city", 500 + n);
        }),
    ]
}

/// The recorded cost of an operation; zero for a new one.
fn budget(recorded: &str, name: &str) -> Cost {
    let line = recorded.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(','));
    let mut values = line.into_iter().flat_map(|line| line.split(',')).map(|value| value.parse().expect("a number"));
    std::array::from_fn(|_| values.next().unwrap_or(0.0))
}

/// The cost of each entry, with its index.
fn replay(log: &[LogEntry]) -> Vec<(u64, Cost)> {
    let (mut machine, mut stored) =
        (PbxMachine::new(SharedState::default(), Box::new(NoopWakeSink)), MemRows::default());
    let apply = |LogEntry { index, stamp_ms, proposals }: &LogEntry| {
        let mut rows = CountingRows { stored: &mut stored, written: 0, bytes: 0, read: Cell::new(0) };
        let allocations = allocation_counter::measure(|| {
            machine.apply(&mut rows, EntryMeta { index: *index, stamp_ms: *stamp_ms }, proposals);
            machine.on_published(*index);
        });
        let log_bytes = proposals.iter().map(|proposal| proposal.command.len()).sum();
        let counts =
            [proposals.len(), log_bytes, rows.written, rows.bytes, rows.read.get(), allocations.count_total as usize];
        (*index, counts.map(|count| count as f64))
    };
    log.iter().map(apply).collect()
}

/// Counts what `apply` asks of the store. The store's own allocations are not counted.
struct CountingRows<'r> {
    stored: &'r mut MemRows,
    /// Rows put or deleted.
    written: usize,
    bytes: usize,
    /// Rows decoded, and lookups that found none.
    read: Cell<usize>,
}

impl RowsRead for CountingRows<'_> {
    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        let mut value = None;
        opt_out(|| value = self.stored.get(table, key));
        self.read.update(|read| read + 1);
        value
    }

    fn scan(&self, table: Table, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row> {
        let mut rows = Vec::new();
        opt_out(|| rows = self.stored.scan(table, prefix, after, limit));
        self.read.update(|read| read + rows.len().max(1));
        rows
    }
}

impl Rows for CountingRows<'_> {
    fn put(&mut self, table: Table, key: &[u8], value: Vec<u8>) {
        self.written += 1;
        self.bytes += key.len() + value.len();
        opt_out(|| self.stored.replace(table, key, value));
    }

    fn delete(&mut self, table: Table, key: &[u8]) {
        self.written += 1;
        self.bytes += key.len();
        opt_out(|| self.stored.remove(table, key));
    }
}
