//! Imports of a million customers and leads, compared with the baseline build, and their effect on call set-up.
//!
//! `WORK` selects `customers`, `leads` or `calls`, and `SCALE` scales the rows.

use std::fmt::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use strowger_tests::bench::{EFFECT_ROUNDS, baseline, median_percentile, p99_effect};
use strowger_tests::binaries;
use strowger_tests::call_load::setup_latency::{self, Setup};
use strowger_tests::call_load::{CallLoad, Options, Pair};
use strowger_tests::cluster::Cluster;
use strowger_tests::process::Process;

use crate::workload::{check_target, includes, login, scaled, selected};
use crate::{CALL_RATE, write_users};

const ROWS: u32 = 1_000_000;
/// Calls per round; a p99 needs 1,000.
const CALLS: u32 = 1_100;
const TALK_TIME: Duration = Duration::from_millis(500);
/// A node counts as idle once it uses less than [`IDLE_CPU_MS`] within this window. The threshold allows for
/// rate-limited background scans.
const IDLE_WINDOW: Duration = Duration::from_secs(5);
const IDLE_CPU_MS: f64 = 400.0;
const SETTLE_TIMEOUT: Duration = Duration::from_secs(1_800);

/// Runs the benchmark and appends its section.
pub fn measure(text: &mut String) {
    let work = selected("WORK", &["customers", "leads", "calls"].map(|name| (name, name)));
    let mut builds = vec![("Strowger".to_owned(), binaries::dir())];
    builds.extend(baseline().filter(|_| includes("from")));
    let _ = writeln!(
        text,
        "## Imports\n\nA CSV file of {} rows, in no particular order, is imported into an empty cluster. Customers have \
         five columns, and leads six. The cluster is idle again once it has indexed the rows for reports and search, and \
         compacted its store.\n\n\
         | Rows | Build | Import, s | Until idle, s | Peak memory of the CLI, MiB |\n|---|---|---|---|---|",
        scaled(ROWS)
    );
    for kind in work.iter().filter(|kind| **kind != "calls") {
        let mut seconds = Vec::new();
        for (build, bin_dir) in &builds {
            let cluster = Cluster::start_with_binaries(bin_dir, "lead_figures.toml", |_| Vec::new());
            assert_eq!(cluster.command(&["campaign", "pause", "offer"]).0, 0, "the campaign is paused");
            let mut command = import(&cluster, bin_dir, kind, scaled(ROWS));
            let started = Instant::now();
            let peak_mib = peak_kib(&mut command) / 1_024;
            let import_s = started.elapsed().as_secs_f64();
            wait_until_idle(&cluster);
            let idle_s = started.elapsed().as_secs_f64();
            let _ = writeln!(text, "| {kind} | {build} | {import_s:.0} | {idle_s:.0} | {peak_mib} |");
            seconds.push(import_s);
        }
        if let [current, old] = seconds[..] {
            check_target(&format!("import of {kind}, ratio to the baseline"), current / old, 0.2);
        }
    }
    text.push('\n');
    if work.contains(&"calls") {
        measure_calls(text);
    }
}

fn measure_calls(text: &mut String) {
    let cluster = Cluster::start_with("figures.toml", write_users);
    let pair =
        |n| Pair { server: cluster.service(n as usize % 3), caller: login(n % 500), callee: login(500 + n % 500) };
    let pairs = Vec::from_iter((0..CALLS).map(pair));
    CallLoad::start(Options::default()).register(&pairs[..500]);
    let round = |()| {
        let setups = setup_latency::run(&pairs, CALL_RATE, TALK_TIME);
        assert_eq!(setups.len(), pairs.len(), "all calls succeed");
        Vec::from_iter(setups.iter().map(Setup::ms))
    };
    let unloaded = [(); EFFECT_ROUNDS].map(round);
    // More rows than any machine imports within the rounds.
    let mut importing = Process::spawn(&import(&cluster, &binaries::dir(), "customers", 4 * ROWS));
    let count = || cluster.api(1).list("/v1/imports").and_then(|imports| imports.first()?["rows"].as_u64());
    while count().unwrap_or(0) == 0 {
        sleep(Duration::from_millis(200));
    }
    let started = Instant::now();
    let loaded = [(); EFFECT_ROUNDS].map(round);
    assert!(importing.wait(Duration::ZERO).is_none(), "the import outlasts the calls");
    let _ = writeln!(
        text,
        "Beside {CALL_RATE} calls/s, {:.0} customers are imported per second. The p99 of call setup is {:.1} ms without \
         the import and {:.1} ms with it, as medians of {EFFECT_ROUNDS} rounds: a ratio of {}.\n",
        count().expect("an import") as f64 / started.elapsed().as_secs_f64(),
        median_percentile(&unloaded, 99),
        median_percentile(&loaded, 99),
        p99_effect(&loaded, &unloaded)
    );
}

/// Writes a file, and returns the command that imports it with the CLI in `bin_dir`.
fn import(cluster: &Cluster, bin_dir: &Path, kind: &str, rows: u32) -> Command {
    let (arguments, csv): (&[&str], _) = match kind {
        "leads" => (&["list", "import", "offer"], lead_file(rows)),
        _ => (&["customer", "import"], customer_file(rows)),
    };
    let path = cluster.dir().join("import.csv");
    std::fs::write(&path, csv).expect("a temporary directory");
    let mut command = Command::new(binaries::path_in(bin_dir, "strowger"));
    command.envs(cluster.client().get_envs().filter_map(|(name, value)| Some((name, value?))));
    command.args(arguments).arg(path).stdout(Stdio::null()).stderr(Stdio::null());
    command
}

/// Distinct numbers of seven digits, in no particular order.
fn shuffled(rows: u32) -> impl Iterator<Item = u64> {
    (0..u64::from(rows)).map(|row| row * 7_654_321 % 10_000_000)
}

fn customer_file(rows: u32) -> String {
    let mut csv = "id,name,phone,email,city\n".to_owned();
    for n in shuffled(rows) {
        let _ = writeln!(csv, "C{n},Anna{} Meyer{},+49171{n:07},c{n}@example.com,Berlin", n % 997, n % 9_973);
    }
    csv
}

pub fn lead_file(rows: u32) -> String {
    let mut csv = "vendor_lead_code,first_name,last_name,phone_number,alt_phone,city\n".to_owned();
    for n in shuffled(rows) {
        let _ = writeln!(csv, "L{n},Anna{},Meyer{},+49171{n:07},+49172{n:07},Berlin", n % 997, n % 9_973);
    }
    csv
}

/// Waits for the compaction and indexing that follow an import.
pub fn wait_until_idle(cluster: &Cluster) {
    let started = Instant::now();
    loop {
        let before = cluster.cpu_ms();
        sleep(IDLE_WINDOW);
        if cluster.cpu_ms() - before < IDLE_CPU_MS * cluster.apis().len() as f64 {
            return;
        }
        assert!(started.elapsed() < SETTLE_TIMEOUT, "the node stays busy after the import");
    }
}

/// Runs a command, and samples its peak memory.
pub fn peak_kib(command: &mut Command) -> u64 {
    let mut peak_kib = 0_u64;
    let mut child = command.spawn().expect("the command starts");
    while child.try_wait().expect("child status").is_none() {
        let status = std::fs::read_to_string(format!("/proc/{}/status", child.id())).unwrap_or_default();
        let peak = status.split_once("VmHWM:").and_then(|(_, rest)| rest.split_whitespace().next()?.parse().ok());
        peak_kib = peak.unwrap_or(peak_kib);
        std::thread::sleep(Duration::from_millis(10));
    }
    assert!(child.wait().expect("child status").success(), "{command:?} failed");
    peak_kib
}
