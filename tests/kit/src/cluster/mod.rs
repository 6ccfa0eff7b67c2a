//! A simple test state machine, and helpers that start each node on its own loopback address.

pub mod child;

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use strowger_cluster::{Cluster, ClusterConfig, OpenError, Role, identity};
use strowger_model::ports::{EntryMeta, Machine, Outcome, Proposal, Proposer, Rows, RowsRead, Table};

/// Counts commands and deduplicates requests by storing their replies, as the real state machine does. A command is
/// `key`, `key=value` or `wipe key`; the reply is the count and log index. A key that begins with `private` is written
/// to a table that only the state machine reads.
#[derive(Default)]
pub struct Counter {
    total: u64,
    /// The highest supported feature level; 0 means all.
    pub max_level: u32,
    level: u32,
}

impl Counter {
    /// A state machine that supports levels up to `max_level`. The command `level=N` raises the level.
    pub fn with_max_level(max_level: u32) -> Self {
        Self { max_level, ..Self::default() }
    }
}

fn parse_level(command: &[u8]) -> Option<u32> {
    let text = std::str::from_utf8(command).ok()?;
    text.strip_prefix("level=")?.parse().ok()
}

const TOTAL: &[u8] = b"total";
const LEVEL: &[u8] = b"level";

impl Machine for Counter {
    fn unsupported_level(&self, batch: &[Proposal]) -> Option<u32> {
        let raised = batch.iter().filter_map(|proposal| parse_level(&proposal.command));
        let level = raised.chain([self.level]).max();
        level.filter(|level| self.max_level > 0 && *level > self.max_level)
    }

    fn apply(&mut self, rows: &mut dyn Rows, meta: EntryMeta, batch: &[Proposal]) -> Vec<Vec<u8>> {
        batch.iter().map(|proposal| self.apply_one(rows, meta, proposal)).collect()
    }

    fn restore(&mut self, rows: &dyn RowsRead) {
        let total = rows.get(Table::Meta, TOTAL).unwrap_or_default();
        self.total = String::from_utf8_lossy(&total).parse().unwrap_or(0);
        let level = rows.get(Table::Meta, LEVEL).unwrap_or_default();
        self.level = String::from_utf8_lossy(&level).parse().unwrap_or(0);
    }

    fn on_published(&mut self, _: u64) {}

    fn state_hash(&self) -> [u8; 16] {
        let mut hash = [0; 16];
        hash[..8].copy_from_slice(&self.total.to_be_bytes());
        hash
    }
}

impl Counter {
    fn apply_one(&mut self, rows: &mut dyn Rows, meta: EntryMeta, proposal: &Proposal) -> Vec<u8> {
        let id = format!("{}/{}/{}", proposal.request.node, proposal.request.incarnation, proposal.request.sequence);
        if let Some(reply) = rows.get(Table::Reply, id.as_bytes()) {
            return reply;
        }
        let text = String::from_utf8_lossy(&proposal.command).into_owned();
        let (key, value) = text.split_once('=').unwrap_or((&text, ""));
        for table in [Table::Call, Table::Cdr] {
            if let Some(key) = text.strip_prefix("wipe ") {
                rows.delete(table, key.as_bytes());
                rows.wipe_later(table, key.as_bytes());
            } else {
                rows.put(table, key.as_bytes(), value.as_bytes().to_vec());
            }
        }
        self.total += 1;
        if let Some(level) = parse_level(&proposal.command) {
            self.level = level;
            rows.put(Table::Meta, LEVEL, level.to_string().into_bytes());
        }
        rows.put(Table::Meta, TOTAL, self.total.to_string().into_bytes());
        let reply = format!("{}@{}", self.total, meta.index).into_bytes();
        rows.put(Table::Reply, id.as_bytes(), reply.clone());
        reply
    }
}

/// An address that is free for both UDP and TCP. Each node gets its own loopback IP address, so that no other socket
/// can take its port while the node is stopped.
pub fn free_address() -> SocketAddr {
    static NODES: AtomicU32 = AtomicU32::new(1);
    loop {
        let node = NODES.fetch_add(1, Ordering::Relaxed) % 250;
        let process = std::process::id() % (100 * 250);
        let octet = |number: u32| u8::try_from(number).expect("below 256");
        let octets = [127, octet(100 + process / 250), octet(process % 250), octet(node)];
        let tcp = TcpListener::bind((Ipv4Addr::from(octets), 0)).expect("bind tcp");
        let address = tcp.local_addr().expect("address");
        if UdpSocket::bind(address).is_ok() {
            return address;
        }
    }
}

pub fn config(dir: &Path, address: SocketAddr) -> ClusterConfig {
    ClusterConfig::new(dir, address)
}

pub fn init_logging() {
    use tracing_subscriber::filter::Targets;
    use tracing_subscriber::prelude::*;

    let filter = std::env::var("RUST_LOG");
    let filter = filter.as_deref().unwrap_or("strowger_cluster=info,openraft=error");
    let filter: Targets = filter.parse().expect("RUST_LOG is a list of target=level");
    let _ = tracing_subscriber::registry()
        .with(filter)
        .with(tracing_subscriber::fmt::layer().with_test_writer())
        .try_init();
}

/// A test node and its data directory.
pub struct Node {
    pub dir: tempfile::TempDir,
    pub address: SocketAddr,
    pub cluster: Option<Cluster>,
}

impl Node {
    pub fn cluster(&self) -> &Cluster {
        self.cluster.as_ref().expect("the node is open")
    }

    pub fn open(&mut self, tune: impl Fn(&mut ClusterConfig)) {
        self.try_open(tune, Counter::default()).expect("open");
    }

    pub fn try_open(&mut self, tune: impl Fn(&mut ClusterConfig), machine: Counter) -> Result<(), OpenError> {
        let mut config = config(self.dir.path(), self.address);
        tune(&mut config);
        self.cluster = Some(Cluster::open(config, machine)?);
        Ok(())
    }

    pub fn close(&mut self) {
        if let Some(cluster) = self.cluster.take() {
            cluster.close();
            // `close` gives up waiting for a slow disk, but RocksDB cannot be reopened until it has finished.
            let lock = self.dir.path().join("store/LOCK");
            wait("the store is closed", || {
                let descriptors = std::fs::read_dir("/proc/self/fd").expect("procfs").flatten();
                !descriptors.filter_map(|entry| entry.path().read_link().ok()).any(|path| path == lock)
            });
        }
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        if let Some(cluster) = self.cluster.take() {
            cluster.close();
        }
    }
}

pub fn start_first_node(tune: impl Fn(&mut ClusterConfig)) -> Node {
    init_logging();
    let dir = tempfile::tempdir().expect("directory");
    let address = free_address();
    identity::init(dir.path(), "lab", 1, address).expect("init");
    let mut node = Node { dir, address, cluster: None };
    node.open(tune);
    node
}

pub fn prepare_joining_node(member: &Cluster) -> Node {
    let dir = tempfile::tempdir().expect("directory");
    let address = free_address();
    // An invitation is refused during an election.
    let mut token = None;
    wait("an invitation", || {
        token = block_on(member.invite(None, Duration::from_secs(60))).ok();
        token.is_some()
    });
    let token = token.expect("set by the wait");
    identity::join(dir.path(), &token.to_string(), address).expect("join");
    Node { dir, address, cluster: None }
}

/// Starts a cluster of `count` voters.
pub fn cluster_of(count: usize, tune: impl Fn(&mut ClusterConfig)) -> Vec<Node> {
    let mut nodes = vec![start_first_node(&tune)];
    for _ in 1..count {
        let mut node = prepare_joining_node(nodes[0].cluster());
        node.open(&tune);
        nodes.push(node);
    }
    wait("all nodes are voters", || nodes.iter().all(|node| voters(node.cluster()) == count));
    nodes
}

pub fn voters(cluster: &Cluster) -> usize {
    cluster.members().iter().filter(|member| member.role == Role::Voter).count()
}

pub fn wait(what: &str, mut condition: impl FnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(90);
    while !condition() {
        assert!(Instant::now() < deadline, "timed out waiting for: {what}");
        std::thread::sleep(Duration::from_millis(5));
    }
}

pub fn block_on<T>(future: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("runtime");
    runtime.block_on(future)
}

/// Proposes a command, expects a commit, and returns the reply.
pub fn write(cluster: &Cluster, command: &str) -> String {
    let outcome = block_on(cluster.propose(command.as_bytes().to_vec(), Duration::from_secs(10)));
    match outcome {
        Outcome::Committed(reply) => String::from_utf8(reply).expect("text"),
        other => panic!("{command} was not committed: {other:?}"),
    }
}

/// The rows of the call table. Waits until they match the CDR table, which `Counter` writes identically.
pub fn rows(cluster: &Cluster) -> BTreeMap<String, String> {
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).expect("text");
    let rows = cluster.rows();
    let mut live = rows.scan(Table::Call, b"", None, usize::MAX);
    // The two scans may see different states. When no write is pending they must agree.
    wait("live calls and history agree", || {
        let history = rows.scan(Table::Cdr, b"", None, usize::MAX);
        let agree = live == history;
        live = rows.scan(Table::Call, b"", None, usize::MAX);
        agree && live == history
    });
    live.into_iter().map(|(key, value)| (text(key), text(value))).collect()
}

pub fn leader_of(nodes: &[Node]) -> usize {
    let mut found = None;
    wait("all nodes agree on a leader", || {
        let leaders: Vec<_> =
            nodes.iter().filter_map(|node| node.cluster.as_ref()).map(|cluster| cluster.leader()).collect();
        found = leaders.first().copied().flatten();
        found.is_some() && leaders.iter().all(|leader| *leader == found)
    });
    let leader = found.expect("set by the wait");
    nodes
        .iter()
        .position(|node| node.cluster.as_ref().is_some_and(|cluster| cluster.node() == leader))
        .expect("the leader is an open node")
}
