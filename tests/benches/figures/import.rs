//! How a customer import scales from 100,000 rows to a million.

use std::fmt::Write as _;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use strowger_tests::cluster::Cluster;

/// Runs the benchmark and appends its section.
pub fn measure(text: &mut String) {
    text.push_str(
        "## Customer import\n\nA CSV file with five columns, in no particular order, is imported once into an empty cluster.\n\n\
         | Customers | Seconds | µs per row | Peak memory of the CLI, MiB |\n|---|---|---|---|\n",
    );
    for rows in [100_000, 1_000_000] {
        run(text, rows);
    }
    text.push('\n');
}

fn run(text: &mut String, rows: u64) {
    let cluster = Cluster::start("basic.toml");
    let mut csv = "id,name,phone,email,city\n".to_owned();
    for row in 0..rows {
        let n = row * 7_654_321 % 10_000_000;
        let _ = writeln!(csv, "C{n},Anna{} Meyer{},+49171{n:07},c{n}@example.com,Berlin", n % 997, n % 9_973);
    }
    let path = cluster.dir().join("customers.csv");
    std::fs::write(&path, csv).expect("a temporary directory");
    let (mut command, started) = (cluster.client(), Instant::now());
    command.args(["customer", "import"]).arg(path).stdout(Stdio::null()).stderr(Stdio::null());
    let peak_kib = peak_kib(&mut command);
    let seconds = started.elapsed().as_secs_f64();
    let per_row = seconds * 1e6 / rows as f64;
    let _ = writeln!(text, "| {rows} | {seconds:.1} | {per_row:.0} | {} |", peak_kib / 1_024);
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
