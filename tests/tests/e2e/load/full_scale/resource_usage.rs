//! Resource usage of the three nodes in each phase of a long run, and leak checks afterwards.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use strowger_tests::binaries::run;
use strowger_tests::cluster::Cluster;
use strowger_tests::resource_usage;

const NODES: [u64; 3] = [1, 2, 3];
const MIB: f64 = 1_048_576.0;
/// All resources must be released within this time after the calls end. Legs linger for 64 · T1.
const SETTLING_TIME: Duration = Duration::from_secs(90);
/// The shortest run in which memory growth is checked. In a shorter run, the transaction tables are still filling
/// during the first phases.
const GROWTH_CHECK_MIN: Duration = Duration::from_secs(180);
/// Memory at the end may exceed the mid-run value by this factor plus this amount. More counts as a leak.
const GROWTH_FACTOR: f64 = 1.1;
const GROWTH_MIB: f64 = 8.0;
/// Connections that a node may gain after its start: the test's, and those to other nodes.
const EXTRA_CONNECTIONS_MAX: usize = 8;

/// Tracks the resource usage of a cluster's nodes.
pub struct Nodes<'c> {
    cluster: &'c Cluster,
    nodes: Vec<Node>,
    started: Instant,
    last_report: Instant,
    /// The test process's CPU time at the last report.
    test_cpu_ms: f64,
}

struct Node {
    number: u64,
    initial_sockets: usize,
    /// CPU time at the last report.
    cpu_ms: f64,
    /// Allocated memory at the end of each phase, excluding the store's buffers and caches and the SIP ladder traces.
    /// Both have their own limits, and may take hours to fill.
    memory_mib: Vec<f64>,
}

impl<'c> Nodes<'c> {
    /// Takes the baseline, before any load.
    pub fn new(cluster: &'c Cluster) -> Self {
        let node = |number| Node {
            number,
            initial_sockets: resource_usage::descriptors(cluster.pid(number)).others,
            cpu_ms: 0.0,
            memory_mib: Vec::new(),
        };
        Self {
            cluster,
            nodes: NODES.map(node).into(),
            started: Instant::now(),
            last_report: Instant::now(),
            test_cpu_ms: 0.0,
        }
    }

    /// Starts the first phase.
    pub fn begin(&mut self) {
        (self.started, self.last_report) = (Instant::now(), Instant::now());
        self.test_cpu_ms = resource_usage::cpu_ms("self");
        for node in &mut self.nodes {
            node.cpu_ms = resource_usage::cpu_ms(self.cluster.pid(node.number));
        }
    }

    /// Prints resource usage at the end of a phase.
    pub fn report(&mut self, phase: u32) {
        let elapsed = std::mem::replace(&mut self.last_report, Instant::now()).elapsed();
        let percent = |last: &mut f64, now: f64| (now - std::mem::replace(last, now)) / elapsed.as_secs_f64() / 10.0;
        let (cluster, test_cpu) = (self.cluster, percent(&mut self.test_cpu_ms, resource_usage::cpu_ms("self")));
        let load = std::fs::read_to_string("/proc/loadavg").unwrap_or_default();
        println!(
            "phase {phase}, until {:.0?}: {} active calls, {} nodes declared down, term {}; this test \
             uses {test_cpu:.0} % of a core, load average {}",
            self.started.elapsed(),
            metric(cluster, 1, "strowger_calls"),
            self.node_downs(),
            metric(cluster, 1, "strowger_raft_term"),
            load.split(' ').next().unwrap_or_default()
        );
        for node in &mut self.nodes {
            let (number, pid) = (node.number, cluster.pid(node.number));
            let mib = |name: &str| metric(cluster, number, name) / MIB;
            let [allocated, store, ladders] = ["memory_allocated", "store_memory", "ladder_memory"]
                .map(|name| mib(&format!("strowger_{name}_bytes")));
            let rest = allocated - store - ladders;
            node.memory_mib.push(rest);
            let (descriptors, dir) = (resource_usage::descriptors(pid), cluster.dir().join(format!("n{number}")));
            println!(
                "  node {number}: {:.0} % of a core; {:.0} MiB resident (in use: store {store:.0}, ladders \
                 {ladders:.0}, all else {rest:.1}); {} sockets, {} files; disk {} MiB of data, {} of logs",
                percent(&mut node.cpu_ms, resource_usage::cpu_ms(pid)),
                resource_usage::resident_kib(pid) / 1_024.0,
                descriptors.others,
                descriptors.files,
                disk_mib(&dir.join("data")),
                disk_mib(&dir.join("log"))
            );
        }
    }

    /// After all `calls` have ended, checks that each has a CDR and that no resources have leaked.
    pub fn finish(self, calls: u64, failures: &mut Vec<String>) {
        if self.started.elapsed() < GROWTH_CHECK_MIN {
            println!("the run is too short to check memory growth");
        } else {
            failures.extend(self.nodes.iter().filter_map(Node::growth));
        }
        let deadline = Instant::now() + SETTLING_TIME;
        while !self.leaks().is_empty() && Instant::now() < deadline {
            std::thread::sleep(Duration::from_secs(1));
        }
        let leaks = self.leaks();
        println!("leaked calls, actors, ports and sockets: {leaks:?}");
        failures.extend(leaks);
        let (cdrs, answered) = self.count_cdrs();
        let (node_downs, panics) = (self.node_downs(), self.log_count("\"panic\""));
        let summary = format!(
            "{calls} calls, {cdrs} CDRs, {answered} of them answered; {node_downs} nodes declared down, \
             {panics} panics"
        );
        println!("{summary}");
        if (cdrs, answered, node_downs, panics) != (calls, calls, 0, 0) {
            failures.push(summary);
        }
    }

    /// Resources that the nodes still hold although no calls remain.
    fn leaks(&self) -> Vec<String> {
        let mut leaks = Vec::new();
        for node in &self.nodes {
            let number = node.number;
            for name in ["calls", "call_actors", "rtp_ports_in_use"] {
                let count = metric(self.cluster, number, &format!("strowger_{name}"));
                if count != 0.0 {
                    leaks.push(format!("node {number}: {count} {name}"));
                }
            }
            let now = resource_usage::descriptors(self.cluster.pid(number)).others;
            let before = node.initial_sockets;
            if now > before + EXTRA_CONNECTIONS_MAX {
                leaks.push(format!("node {number}: {now} sockets, initially {before}"));
            }
        }
        leaks
    }

    /// Counts all CDRs and the answered ones, one page at a time to bound memory.
    fn count_cdrs(&self) -> (u64, u64) {
        let api = self.cluster.api(1);
        let (mut all, mut answered, mut after) = (0, 0, String::new());
        loop {
            let page = api.list(&format!("/v1/cdrs?limit=500{after}"));
            let page = page.expect("the node lists its CDRs");
            let Some(cursor) = page.last().and_then(|last| last["cursor"].as_str()) else {
                return (all, answered);
            };
            after = format!("&after={cursor}");
            all += page.len() as u64;
            answered += page.iter().filter(|cdr| cdr["disposition"] == "answered").count() as u64;
        }
    }

    fn node_downs(&self) -> usize {
        self.log_count("declaring a node down")
    }

    /// Counts the lines containing `text` in all nodes' logs, including rotated ones. Uses grep because parsing them
    /// would take seconds.
    fn log_count(&self, text: &str) -> usize {
        let logs = NODES.map(|number| self.cluster.dir().join(format!("n{number}/log")));
        let (_, lines, _) = run(Command::new("grep").args(["-rhF", text]).args(logs));
        lines.lines().count()
    }
}

impl Node {
    /// Compares the minimum of the last three phases with the maximum of phases three to five, since memory fluctuates.
    fn growth(&self) -> Option<String> {
        let middle = self.memory_mib[2..5].iter().copied().fold(0.0, f64::max);
        let last = self.memory_mib.iter().rev().take(3).copied();
        let latest = last.fold(f64::INFINITY, f64::min);
        let number = self.number;
        (latest > middle * GROWTH_FACTOR + GROWTH_MIB)
            .then(|| format!("node {number}: memory has grown from {middle:.1} to {latest:.1} MiB"))
    }
}

/// NaN if the node does not respond.
fn metric(cluster: &Cluster, node: u64, name: &str) -> f64 {
    cluster.api(node).metric(name, &[]).unwrap_or(f64::NAN)
}

fn disk_mib(dir: &Path) -> String {
    let (_, out, _) = run(Command::new("du").arg("-sm").arg(dir));
    out.split('\t').next().unwrap_or_default().to_owned()
}
