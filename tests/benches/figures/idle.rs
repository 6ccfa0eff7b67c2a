//! CPU usage and failure detection times of an idle cluster with 500 agents, compared with the baseline build.
//!
//! `WORK` selects `measure_cpu` or `measure_detection`, `PAIRS` sets the repetitions of each fault, and `SCALE` the
//! duration.

use std::fmt::Write as _;
use std::net::{SocketAddr, UdpSocket};
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use strowger_tests::bench::{baseline, median, numeric_setting};
use strowger_tests::binaries;
use strowger_tests::cluster::{Cluster, node_number};
use strowger_tests::netns_cluster::site::{FailoverMode, Site};
use strowger_tests::netns_cluster::{NetnsCluster, floating, phone_ip};
use strowger_tests::phone::Phone;
use strowger_tests::poll::eventually;

use crate::compare::server::Server;
use crate::gap::Fault;
use crate::workload::{check_target, includes, scaled_seconds, selected};

const AGENTS: usize = 500;
/// Covers start-up work and the first round of probes.
const WARM_UP_S: u32 = 35;
const MEASURED_S: u32 = 60;
const ROUNDS: usize = 3;
/// Idle time before each fault.
const QUIET: Duration = Duration::from_secs(5);
const TIMEOUT: Duration = Duration::from_secs(120);

/// A metric's name and value.
type Row = (&'static str, f64);

/// Runs the benchmark and appends its section.
pub fn measure(text: &mut String) {
    let work = selected("WORK", &["cpu", "detection"].map(|name| (name, name)));
    let mut builds = vec![("Strowger".to_owned(), binaries::dir())];
    builds.extend(baseline().filter(|_| includes("from")));
    let mut columns: Vec<Vec<Row>> = vec![Vec::new(); builds.len()];
    if work.contains(&"cpu") {
        // Each cluster has its own network namespace, so both run at once and see the same noise.
        std::thread::scope(|scope| {
            for ((name, bin_dir), column) in builds.iter().zip(&mut columns) {
                scope.spawn(|| column.extend(measure_cpu(name, bin_dir)));
            }
        });
        if let [current, old] = &columns[..] {
            check_target("idle CPU, ratio to the baseline", current[0].1 / old[0].1, 0.5);
        }
    }
    if work.contains(&"detection") {
        for ((_, bin_dir), column) in builds.iter().zip(&mut columns) {
            column.extend(measure_detection(bin_dir));
        }
    }
    let names: Vec<&str> = builds.iter().map(|(name, _)| name.as_str()).collect();
    let _ = writeln!(
        text,
        "## Idle cluster\n\nThree nodes have {AGENTS} signed-in agents and no calls. CPU is measured over {} s. A \
         follower's failure counts as detected when the leader's API reports it (median of {}), and that of all phones \
         when no agent is ready any more.\n\n| Measure | {} |\n|---|{}",
        scaled_seconds(MEASURED_S).as_secs(),
        numeric_setting("PAIRS", ROUNDS),
        names.join(" | "),
        "---|".repeat(names.len())
    );
    for (row, (name, current)) in columns[0].iter().enumerate() {
        let decimals = if *current < 20.0 { 2 } else { 0 };
        let _ = write!(text, "| {name} | {current:.decimals$} |");
        for (_, old) in columns[1..].iter().map(|column| column[row]) {
            let _ = write!(text, " {old:.decimals$} ({:.2}) |", current / old);
        }
        text.push('\n');
    }
    text.push('\n');
}

fn measure_cpu(build: &str, bin_dir: &Path) -> [Row; 2] {
    let server = Server::Strowger(Cluster::start_with_binaries(bin_dir, "idle.toml", |_| Vec::new()));
    let device = Phone::at(SocketAddr::from(([127, 0, 0, 60], 6_060)), "agents", "", 440);
    sleep(scaled_seconds(WARM_UP_S));
    let (before, probes) = (server.start_measurement(build), device.options_count());
    let window = scaled_seconds(MEASURED_S);
    sleep(window);
    let seconds = window.as_secs_f64();
    [
        ("CPU, % of a core", server.reading().since(&before, seconds).cpu_ms / 10.0),
        ("OPTIONS probes per second", (device.options_count() - probes) as f64 / seconds),
    ]
}

fn measure_detection(bin_dir: &Path) -> Vec<Row> {
    let address = SocketAddr::new(phone_ip(), 6_060);
    let site = Site::new(FailoverMode::Address, (1..=3).map(floating)).append(&format!(
        "[[queue]]\nname = 'main'\n[[agent]]\nrange = 's001-s{AGENTS}'\ncontact = 'sip:{{id}}@{address}'\n\
         queues = ['main']\nsigned_in = true"
    ));
    let Some(mut cluster) = NetnsCluster::start_with_binaries(bin_dir, 3, site.text(), "") else {
        return Vec::new();
    };
    let device = Phone::at(address, "agents", "", 440);
    let mut rows = Vec::new();
    for (name, fault) in [
        ("Killed node detected, ms", Fault::Killed),
        ("Power loss detected, ms", Fault::PowerLoss),
        ("Stopped process detected, ms", Fault::Stopped),
    ] {
        let times = (0..numeric_setting("PAIRS", ROUNDS)).map(|_| node_detection_ms(&mut cluster, fault));
        rows.push((name, median(&times.collect::<Vec<_>>())));
    }
    let wait_for_ready = |count: usize| {
        eventually(TIMEOUT, &format!("{count} agents are ready"), || {
            let agents = cluster.any_api().list("/v1/agents")?;
            (agents.iter().filter(|agent| agent["state"] == "ready").count() == count).then_some(())
        });
    };
    sleep(QUIET);
    wait_for_ready(AGENTS);
    drop(device);
    // An unplugged phone sends no ICMP error, unlike a closed port.
    let _silent = eventually(TIMEOUT, "the phone is closed", || UdpSocket::bind(address).ok());
    let unplugged = Instant::now();
    wait_for_ready(0);
    rows.push(("Unplugged phones detected, s", unplugged.elapsed().as_secs_f64()));
    rows
}

fn node_detection_ms(cluster: &mut NetnsCluster, fault: Fault) -> f64 {
    let leader = cluster.leader();
    let (api, victim) = (cluster.api(leader), leader % 3 + 1);
    sleep(QUIET);
    let failed = fault.inject(cluster, victim);
    let is_down = |node: &serde_json::Value| node_number(&node["id"]) == Some(victim.into()) && node["state"] == "down";
    // `eventually` polls too coarsely.
    while !api.list("/v1/nodes").is_some_and(|nodes| nodes.iter().any(is_down)) {
        assert!(failed.elapsed() < TIMEOUT, "node {victim} is not declared down");
        sleep(Duration::from_millis(2));
    }
    let elapsed = failed.elapsed();
    fault.repair(cluster, victim);
    elapsed.as_secs_f64() * 1_000.0
}
