//! Resource usage of the three nodes in each phase of a long run, and leak checks afterwards.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use strowger_tests::cluster::Cluster;
use strowger_tests::programs::run;
use strowger_tests::usage;

const NODES: [u64; 3] = [1, 2, 3];
const MIB: f64 = 1_048_576.0;
/// Everything is released within this time; legs linger for 64 · T1.
const SETTLES: Duration = Duration::from_secs(90);
/// In a shorter run the transaction tables are still filling during the first phases, so memory growth is not checked.
const JUDGED_AFTER: Duration = Duration::from_secs(180);
/// Memory at the end may exceed the mid-run value by this factor plus this amount. More counts as a leak.
const GROWTH: f64 = 1.1;
const GROWTH_MIB: f64 = 8.0;
/// Connections that a node may gain after its start: the test's, and those to other nodes.
const CONNECTIONS: usize = 8;

/// Tracks the resource usage of a cluster's nodes.
pub struct Nodes<'c> {
    cluster: &'c Cluster,
    nodes: Vec<Node>,
    began: Instant,
    reported: Instant,
    /// The test process's CPU time at the last report.
    own_cpu_ms: f64,
}

struct Node {
    number: u64,
    sockets_at_first: usize,
    /// CPU time at the last report.
    cpu_ms: f64,
    /// Allocated memory at the end of each phase, excluding the store's buffers and caches and the SIP ladder traces.
    /// Both have their own limits, and may take hours to fill.
    memory_mib: Vec<f64>,
}

impl<'c> Nodes<'c> {
    /// Takes the baseline, before any load.
    pub fn of(cluster: &'c Cluster) -> Self {
        let node = |number| Node {
            number,
            sockets_at_first: usage::descriptors(cluster.pid(number)).others,
            cpu_ms: 0.0,
            memory_mib: Vec::new(),
        };
        Self {
            cluster,
            nodes: NODES.map(node).into(),
            began: Instant::now(),
            reported: Instant::now(),
            own_cpu_ms: 0.0,
        }
    }

    /// Starts the first phase.
    pub fn begin(&mut self) {
        (self.began, self.reported) = (Instant::now(), Instant::now());
        self.own_cpu_ms = usage::cpu_ms("self");
        for node in &mut self.nodes {
            node.cpu_ms = usage::cpu_ms(self.cluster.pid(node.number));
        }
    }

    /// Prints resource usage at the end of a phase.
    pub fn report(&mut self, part: u32) {
        let took = std::mem::replace(&mut self.reported, Instant::now()).elapsed();
        let percent = |last: &mut f64, now: f64| (now - std::mem::replace(last, now)) / took.as_secs_f64() / 10.0;
        let (cluster, own) = (self.cluster, percent(&mut self.own_cpu_ms, usage::cpu_ms("self")));
        let load = std::fs::read_to_string("/proc/loadavg").unwrap_or_default();
        println!(
            "phase {part}, until {:.0?}: {} active calls, {} nodes declared down, term {}; this test \
             uses {own:.0} % of a core, load average {}",
            self.began.elapsed(),
            metric(cluster, 1, "strowger_calls"),
            self.deaths(),
            metric(cluster, 1, "strowger_raft_term"),
            load.split(' ').next().unwrap_or_default()
        );
        for node in &mut self.nodes {
            let (number, process) = (node.number, cluster.pid(node.number));
            let mib = |name: &str| metric(cluster, number, name) / MIB;
            let [all, store, ladders] = ["memory_allocated", "store_memory", "ladder_memory"]
                .map(|name| mib(&format!("strowger_{name}_bytes")));
            let rest = all - store - ladders;
            node.memory_mib.push(rest);
            let (open, folder) = (usage::descriptors(process), cluster.dir().join(format!("n{number}")));
            println!(
                "  node {number}: {:.0} % of a core; {:.0} MiB resident (in use: store {store:.0}, ladders \
                 {ladders:.0}, all else {rest:.1}); {} sockets, {} files; disk {} MiB of data, {} of logs",
                percent(&mut node.cpu_ms, usage::cpu_ms(process)),
                usage::resident_kib(process) / 1_024.0,
                open.others,
                open.files,
                disk_mib(&folder.join("data")),
                disk_mib(&folder.join("log"))
            );
        }
    }

    /// After all `calls` have ended, checks that each has a CDR and that no resources have leaked.
    pub fn finish(self, calls: u64, wrong: &mut Vec<String>) {
        if self.began.elapsed() < JUDGED_AFTER {
            println!("the run is too short to check memory growth");
        } else {
            wrong.extend(self.nodes.iter().filter_map(Node::growth));
        }
        let give_up = Instant::now() + SETTLES;
        while !self.left().is_empty() && Instant::now() < give_up {
            std::thread::sleep(Duration::from_secs(1));
        }
        let left = self.left();
        println!("leaked calls, actors, ports and sockets: {left:?}");
        wrong.extend(left);
        let (records, answered) = self.records();
        let (deaths, panics) = (self.deaths(), self.logged("\"panic\""));
        let sums = format!(
            "{calls} calls, {records} CDRs, {answered} of them answered; {deaths} nodes declared down, \
             {panics} panics"
        );
        println!("{sums}");
        if (records, answered, deaths, panics) != (calls, calls, 0, 0) {
            wrong.push(sums);
        }
    }

    /// Resources that the nodes still hold although no calls remain.
    fn left(&self) -> Vec<String> {
        let mut left = Vec::new();
        for node in &self.nodes {
            let number = node.number;
            for name in ["calls", "call_actors", "rtp_ports_in_use"] {
                let count = metric(self.cluster, number, &format!("strowger_{name}"));
                if count != 0.0 {
                    left.push(format!("node {number}: {count} {name}"));
                }
            }
            let now = usage::descriptors(self.cluster.pid(number)).others;
            let before = node.sockets_at_first;
            if now > before + CONNECTIONS {
                left.push(format!("node {number}: {now} sockets, initially {before}"));
            }
        }
        left
    }

    /// Counts all CDRs and the answered ones, one page at a time to bound memory.
    fn records(&self) -> (u64, u64) {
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
            answered += page.iter().filter(|one| one["disposition"] == "answered").count() as u64;
        }
    }

    fn deaths(&self) -> usize {
        self.logged("declaring a node down")
    }

    /// Counts the lines containing `text` in all nodes' logs, including rotated ones. Uses grep because parsing them
    /// would take seconds.
    fn logged(&self, text: &str) -> usize {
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
        let end = last.fold(f64::INFINITY, f64::min);
        let number = self.number;
        (end > middle * GROWTH + GROWTH_MIB)
            .then(|| format!("node {number}: memory has grown from {middle:.1} to {end:.1} MiB"))
    }
}

/// NaN if the node does not respond.
fn metric(cluster: &Cluster, node: u64, name: &str) -> f64 {
    cluster.api(node).metric(name, &[]).unwrap_or(f64::NAN)
}

fn disk_mib(folder: &Path) -> String {
    let (_, out, _) = run(Command::new("du").arg("-sm").arg(folder));
    out.split('\t').next().unwrap_or_default().to_owned()
}
