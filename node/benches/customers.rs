//! Measures the latency of the customer lookup by number that every inbound call performs. It uses a real store with
//! ten million rows, more than its caches hold.
//!
//! Run `cargo bench -p strowger-node --bench customers`; `STROWGER_ROWS` sets the row count.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use strowger_actors::command_client::CommandClient;
use strowger_cluster::{Cluster, ClusterConfig, identity};
use strowger_engine::PbxMachine;
use strowger_kit::site;
use strowger_model::command::{Command, CrmChange, ImportBatch, Reply, SiteApply};
use strowger_model::crm::Profile;
use strowger_model::crm::customer::customers_by_number;
use strowger_model::ids::{CustomerId, NodeId, TenantId};
use strowger_model::limits::IMPORT_ROWS;
use strowger_model::number::E164;
use strowger_state::{SharedState, Wake, WakeSink};

/// Numbers are unique, except that one customer in a thousand shares one with another.
const SHARED_EVERY: u64 = 1_000;
const ROWS: u64 = 10_000_000;
const READS: usize = 20_000;
const TIMEOUT: Duration = Duration::from_secs(60);

struct NullWakeSink;

impl WakeSink for NullWakeSink {
    fn wake(&mut self, _wakes: Vec<Wake>) {}
}

fn number(n: u64) -> E164 {
    let shared = if n % SHARED_EVERY == 1 { n - 1 } else { n };
    let text = format!("+8613{:09}", shared % 1_000_000_000);
    text.parse().expect("valid E.164 number")
}

fn profile(n: u64) -> Profile {
    Profile {
        id: CustomerId::from(format!("C{n}")),
        name: format!("Customer {n}"),
        tier: n.is_multiple_of(5).then(|| "gold".to_owned()),
        tags: BTreeSet::from(["imported".to_owned()]),
        fields: BTreeMap::from([
            ("city".to_owned(), format!("City {}", n % 300)),
            ("account".to_owned(), format!("{:012}", n * 7_919)),
        ]),
        numbers: vec![number(n)],
        owner: None,
        client: None,
    }
}

fn batch(offset: u64, rows: u64) -> Command {
    let count = (rows - offset).min(IMPORT_ROWS as u64);
    Command::Crm {
        id: String::new(),
        tenant: site::tenant(),
        change: CrmChange::Import(ImportBatch {
            import: "bench".to_owned(),
            offset,
            count,
            restart: false,
            last: offset + count == rows,
            rows: (offset..offset + count).map(profile).collect(),
            rejects: Vec::new(),
            unchanged: 0,
            columns: BTreeSet::new(),
            watermark: String::new(),
            records: Vec::new(),
            overwrites: false,
            contacts: Vec::new(),
        }),
    }
}

async fn import(commands: &CommandClient, rows: u64) {
    let mut offset = 0;
    while offset < rows {
        let reply = commands.propose(&batch(offset, rows), TIMEOUT).await;
        let Ok(Reply::Import(progress)) = reply else {
            panic!("import failed: {reply:?}");
        };
        offset = progress.next_offset;
    }
}

/// Total size of the files in `dir`, in bytes.
fn dir_size(dir: &Path) -> u64 {
    let files = std::fs::read_dir(dir).expect("readable store directory");
    let sizes = files.filter_map(|file| file.ok()?.metadata().ok());
    sizes.map(|file| file.len()).sum()
}

/// Looks up random customers by number and returns the sorted latencies.
fn measure_lookups(cluster: &Cluster, tenant: &TenantId, rows: u64, seed: u64) -> Vec<Duration> {
    let mut random = SmallRng::seed_from_u64(seed);
    let stored = cluster.rows();
    let mut latencies: Vec<Duration> = (0..READS)
        .map(|_| {
            let number = number(random.random_range(0..rows));
            let started = Instant::now();
            let found = customers_by_number(&*stored, tenant, number);
            let elapsed = started.elapsed();
            assert!((1..=2).contains(&found.len()), "{number}");
            elapsed
        })
        .collect();
    latencies.sort_unstable();
    latencies
}

fn print_percentiles(label: &str, latencies: &[Duration]) {
    let quantile = |permille: usize| latencies[(latencies.len() * permille / 1_000).min(latencies.len() - 1)];
    println!(
        "{label}: p50 {:?}, p99 {:?}, p99.9 {:?}, longest {:?} ({} reads)",
        quantile(500),
        quantile(990),
        quantile(999),
        quantile(1_000),
        latencies.len()
    );
}

fn main() {
    // `cargo test --benches` only checks that the binary starts.
    if !std::env::args().any(|argument| argument == "--bench") {
        return;
    }
    let rows = std::env::var("STROWGER_ROWS").ok();
    let rows: u64 = rows.and_then(|rows| rows.parse().ok()).unwrap_or(ROWS);
    let dir = tempfile::tempdir().expect("temporary directory");
    let address: SocketAddr = "127.0.0.1:47990".parse().expect("an address");
    identity::init(dir.path(), "bench", 1, address).expect("empty data directory");
    let state = SharedState::default();
    let machine = PbxMachine::new(state.clone(), Box::new(NullWakeSink));
    let config = ClusterConfig::new(dir.path(), address);
    let cluster = Cluster::open(config, machine).expect("the port is free");
    let commands = CommandClient::new(Arc::new(cluster.clone()));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    runtime.block_on(async {
        let up = Command::NodeUp {
            node: NodeId(1),
            incarnation: 1,
            address: address.ip(),
            version: "1".to_owned(),
            level: strowger_model::ports::FEATURE_LEVEL,
            witness: false,
        };
        let site = Command::SiteApply(SiteApply {
            site: Arc::new(site::site()),
            text: String::new(),
            base: 0,
            secrets: Vec::new(),
            times: Vec::new(),
        });
        for command in [up, site] {
            let reply = commands.propose(&command, TIMEOUT).await;
            assert!(matches!(reply, Ok(Reply::Done | Reply::Site { .. })), "{reply:?}");
        }
        let started = Instant::now();
        import(&commands, rows).await;
        let elapsed = started.elapsed();
        println!("{rows} customers imported on one node: {elapsed:.0?}, {:.0}/s", rows as f64 / elapsed.as_secs_f64());
    });
    let size = dir_size(&dir.path().join("store"));
    println!("store: {:.1} GiB", size as f64 / f64::from(1u32 << 30));
    // Dropping the page cache needs root; the store's own caches are small either way.
    let dropped = std::fs::write("/proc/sys/vm/drop_caches", "3").is_ok();
    let cache_state = if dropped { "page cache dropped" } else { "page cache not dropped" };
    let tenant = site::tenant();
    print_percentiles(&format!("by number, {cache_state}"), &measure_lookups(&cluster, &tenant, rows, 1));
    print_percentiles("by number, different keys", &measure_lookups(&cluster, &tenant, rows, 2));
    print_percentiles("by number, repeated keys", &measure_lookups(&cluster, &tenant, rows, 2));
    cluster.close();
}
