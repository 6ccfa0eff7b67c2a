//! The per-call costs behind the capacity table: disk space, and CPU time on the serial Raft threads.

use std::fmt::Write as _;
use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use rocksdb::{DB, DBCompressionType, Options};
use strowger_tests::bench::{BenchMetric, maximum, record, scale_factor};
use strowger_tests::binaries::run;
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::eventually;
use strowger_tests::resource_usage::cpu_ms;
use strowger_tests::sipp::Sipp;

use crate::{CALL_RATE, assert_successful};

const QUEUES: u32 = 300;
const AGENTS_PER_QUEUE: u32 = 10;
const TALK_TIME: Duration = Duration::from_secs(1);
const RAFT_THREADS: [&str; 3] = ["cluster", "cluster-log", "cluster-apply"];
/// The store's column families that grow with the history.
const HISTORY: [&str; 2] = ["crm", "crm_idx"];

/// Runs the benchmark and appends its section.
pub fn measure(text: &mut String) {
    let calls = (10_000.0 * scale_factor()) as u32;
    let mut cluster = Cluster::start_with("large.toml", |directory| {
        let site = site(QUEUES).replace("[[queue]]\n", "[[queue]]\nrecord = 'always'\n");
        fs::write(directory.join("large.toml"), site).expect("a temporary directory");
    });
    let sample = || RAFT_THREADS.map(|name| [1, 2, 3].map(|node| thread_cpu_ms(&cluster, node, name)));
    let before = sample();
    place_calls(&cluster, calls);
    let after = sample();
    let raft_ms = [0, 1, 2]
        .map(|thread| maximum(&[0, 1, 2].map(|node| after[thread][node] - before[thread][node])) / f64::from(calls));
    let data = cluster.node_file(1).with_file_name("data");
    eventually(Duration::from_secs(120), "the reporting database has every call", || {
        std::thread::sleep(Duration::from_secs(1));
        (query(&data, "SELECT count(*) FROM calls")? == f64::from(calls)).then_some(())
    });
    let recordings = cluster.api(1).list("/v1/recordings?limit=1");
    assert!(recordings.is_some_and(|list| !list.is_empty()), "calls are recorded");
    cluster.terminate(1);
    let reporting = query(&data, "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size");
    let [store, reporting] = [history_bytes(&data), reporting.expect("a size")].map(|bytes| bytes / f64::from(calls));
    record(BenchMetric::CallDiskBytes, store + reporting);
    record(BenchMetric::CallRaftMs, maximum(&raft_ms));
    let [replication, log, apply] = raft_ms;
    let _ = writeln!(
        text,
        "## Disk and Raft cost per call\n\n{} agents in {QUEUES} queues answer {calls} calls of {} s at {CALL_RATE} per \
         second, with recording enabled but without RTP. Disk is one node's compacted history and its reporting \
         database, divided by the calls. It excludes audio, the Raft log and events, which expire after a day. The calls \
         have no notes or transcripts, and span few statistics intervals. Each thread's CPU time is that of the node \
         where it is highest, and excludes waiting for fsync.\n\n\
         | Store, KB | Reporting database, KB | Replication thread, ms | Log thread, ms | Apply thread, ms |\n\
         |---|---|---|---|---|\n| {:.2} | {:.2} | {replication:.2} | {log:.2} | {apply:.2} |\n",
        QUEUES * AGENTS_PER_QUEUE,
        TALK_TIME.as_secs(),
        store / 1e3,
        reporting / 1e3,
    );
}

fn place_calls(cluster: &Cluster, calls: u32) {
    let timeout = Duration::from_secs(u64::from(60 + 2 * calls / CALL_RATE));
    let _agents = Sipp::new("answer", SocketAddr::from(([127, 0, 0, 60], 6060)))
        .pause(TALK_TIME)
        .calls(2 * calls, CALL_RATE)
        .timeout(timeout)
        .start();
    // Scattered numbers, because consecutive ones compress too well.
    let row = |n: u32| format!("+49171{:07};4{:03}", u64::from(n) * 7_654_321 % 10_000_000, n % QUEUES + 1);
    let callers = Sipp::new("call_numbers", SocketAddr::from(([127, 0, 0, 61], 6061)))
        .to(cluster.service(0), "unused")
        .rows((0..calls).map(row))
        .calls(calls, CALL_RATE)
        .timeout(timeout);
    assert_successful("queue calls", &callers.run(), calls);
}

/// The CPU time of a node's runtime worker thread. A runtime's blocking threads have the same name as its worker, so
/// the busiest thread of that name is taken to be the worker.
fn thread_cpu_ms(cluster: &Cluster, node: u64, name: &str) -> f64 {
    let tasks = format!("{}/task", cluster.pid(node));
    let threads = fs::read_dir(format!("/proc/{tasks}")).expect("the node is running").flatten();
    threads
        .filter(|thread| fs::read_to_string(thread.path().join("comm")).is_ok_and(|comm| comm.trim() == name))
        .map(|thread| cpu_ms(format!("{tasks}/{}", thread.file_name().display())))
        .reduce(f64::max)
        .unwrap_or_else(|| panic!("node {node} has no thread named {name}"))
}

fn query(data: &Path, sql: &str) -> Option<f64> {
    let database = data.join("reporting/reporting.db");
    let (_, value, error) = run(Command::new("sqlite3").arg("-readonly").arg(database).arg(sql));
    eprint!("{error}");
    value.trim().parse().ok()
}

/// Compacts a stopped node's history with the node's own compression, and returns its size.
fn history_bytes(data: &Path) -> f64 {
    let (path, mut options) = (data.join("store"), Options::default());
    options.set_compression_type(DBCompressionType::Lz4);
    let families = DB::list_cf(&options, &path).expect("a store");
    let families = families.into_iter().map(|name| (name, options.clone()));
    let store = DB::open_cf_with_opts(&options, &path, families).expect("a stopped node");
    let bytes = HISTORY.map(|name| {
        let family = store.cf_handle(name).expect("a column family");
        store.compact_range_cf(family, None::<&[u8]>, None::<&[u8]>);
        store.get_column_family_metadata_cf(family).size as f64
    });
    bytes.iter().sum()
}

fn site(queues: u32) -> String {
    let (common, _) = include_str!("../../sites/queue_figures.toml").split_once("[[number]]").expect("a number");
    let mut site = format!("{common}[[agent]]\nid = 'zz-last'\nextension = '1001'\nqueues = ['q001']\n");
    for n in 1..=queues {
        let next = n % queues + 1;
        let _ = write!(
            site,
            "[[queue]]\nname = 'q{n:03}'\nwrap_s = 2\nmissed_max = 0\n\
             [[number]]\nnumber = '4{n:03}'\ntarget = 'queue:q{n:03}'\npublic = true\n\
             [[agent]]\nrange = 'a{n:03}x01-a{n:03}x{AGENTS_PER_QUEUE}'\ncontact = 'sip:{{id}}@127.0.0.60:6060'\n\
             queues = ['q{n:03}', 'q{next:03}']\nteam = 't{n}'\nsigned_in = true\nqualify_s = 0\n"
        );
    }
    site + "[[trunk]]\nname = 'town'\ndestinations = ['sip:127.0.0.61:6061']\nsources = ['127.0.0.61/32']\n\
            auth = 'ip'\nchannels = 2000\nqualify_s = 0\n"
}
