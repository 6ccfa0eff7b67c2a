//! Measures the cost of a call, a packet, a commit and of idle state; the results go to
//! `docs/FIGURES.md`.
//!
//! Signalling and memory are measured from outside, on three daemons with SIPp as phones, by
//! the kernel's figures for the processes. Commits and packets are measured by the benches of
//! their crates, whose output is copied unchanged.

mod compare;
mod gap;
mod idle;
mod queue;
mod saturation;
mod state;
mod takeover;

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use strowger_tests::cluster::Cluster;
use strowger_tests::figures::replace_sections;
use strowger_tests::poll::eventually;
use strowger_tests::programs::{repository, run};
use strowger_tests::sipp::{Counts, Sipp};

const DOCUMENT: &str = "docs/FIGURES.md";
/// Extensions registered for the memory and REGISTER figures.
const REGISTRATIONS: u32 = 2_000;
/// Calls for the CPU figure, and how many begin each second.
const CALLS: u32 = 1_500;
const CALL_RATE: u32 = 50;
/// Calls up at once for the memory figure.
const IDLE_CALLS: u32 = 300;

fn main() {
    // `cargo test --benches` only tests whether this program starts.
    if !std::env::args().any(|argument| argument == "--bench") {
        return;
    }
    let mut text = String::new();
    machine(&mut text);
    // `make bench ONLY=queue` measures one part and keeps the tables of the others.
    let only: Vec<String> = std::env::args()
        .skip(1)
        .filter(|argument| !argument.starts_with('-'))
        .collect();
    if !only.is_empty() {
        return replace(&only, &text);
    }
    text.insert_str(
        0,
        "# Figures\n\nMeasured by `make bench`; rewritten by each run.\n\n",
    );
    // This must be first: it may have to fetch the peers, and every cluster takes this thread off the network.
    compare::measure(&mut text);
    signalling(&mut text);
    saturation::measure(&mut text);
    queue::measure(&mut text);
    state::measure(&mut text);
    idle::measure(&mut text);
    takeover::measure(&mut text);
    let mut alone = String::new();
    part(&mut alone, "Relayed packets", "strowger-media", "relay");
    sound(&mut alone);
    part(
        &mut alone,
        "Replicated commits",
        "strowger-cluster",
        "commits",
    );
    part(
        &mut alone,
        "The contact centre alone",
        "strowger-core",
        "apply",
    );
    part(&mut alone, "Customers", "strowger-node", "customers");
    // This must be last: from then on, this thread and its child processes are in the phones'
    // network.
    gap::measure(&mut text);
    text.push_str(&alone);
    text.push_str(include_str!("peers.md"));
    write_document(&text);
    println!("{text}\nwritten to {DOCUMENT}");
}

/// Measures some parts and puts their tables in the place of the old ones.
fn replace(names: &[String], machine: &str) {
    let mut text = String::new();
    for name in names {
        match name.as_str() {
            "compare" => compare::measure(&mut text),
            "signalling" => signalling(&mut text),
            "idle" => idle::measure(&mut text),
            "queue" => queue::measure(&mut text),
            "state" => state::measure(&mut text),
            "saturation" => saturation::measure(&mut text),
            "takeover" => takeover::measure(&mut text),
            "gap" => gap::measure(&mut text),
            "sound" => sound(&mut text),
            name => panic!(
                "no part is called {name}; there are compare, signalling, saturation, queue, \
                 state, idle, takeover, gap and sound"
            ),
        }
    }
    if std::env::var_os("SCALE").is_some() {
        return println!("{machine}{text}\nnot written to {DOCUMENT}: SCALE was set");
    }
    if gap::rounds().is_some() {
        return println!("{machine}{text}\nnot written to {DOCUMENT}: rounds were chosen");
    }
    let old = std::fs::read_to_string(repository().join(DOCUMENT)).expect("it is there");
    write_document(&replace_sections(&old, &text, machine));
    println!("{machine}{text}\nwritten to {DOCUMENT}; its other tables stay");
}

fn write_document(text: &str) {
    std::fs::write(repository().join(DOCUMENT), text).expect("the repository is writable");
}

fn sound(text: &mut String) {
    part(text, "Calls with sound", "strowger-media", "calls");
}

fn machine(text: &mut String) {
    let read = |path: &str| std::fs::read_to_string(path).unwrap_or_default();
    let model = read("/proc/cpuinfo")
        .lines()
        .find_map(|line| {
            line.strip_prefix("model name")?
                .split(": ")
                .nth(1)
                .map(str::to_owned)
        })
        .unwrap_or_default();
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let load = read("/proc/loadavg")
        .split(' ')
        .next()
        .unwrap_or_default()
        .to_owned();
    let (_, commit, _) = run(Command::new("git")
        .args(["rev-parse", "--short", "HEAD"])
        .current_dir(repository()));
    let (_, version, _) = run(Command::new("rustc").arg("--version"));
    let tuned = match std::env::var_os("TUNED") {
        Some(set) if !set.is_empty() => " tuned as in the package",
        _ => "",
    };
    let _ = writeln!(
        text,
        "Commit {}{tuned}, {}, {cores} cores of {model}, load {load} at the start.\n",
        commit.trim(),
        version.trim()
    );
}

/// Processor milliseconds of the three nodes so far.
fn cpu_ms(cluster: &Cluster) -> f64 {
    cluster.cpu_ms()
}

/// Resident kilobytes of the three nodes.
fn resident_kib(cluster: &Cluster) -> f64 {
    (1..=3)
        .map(|number| {
            let status = std::fs::read_to_string(format!("/proc/{}/status", cluster.pid(number)));
            let status = status.expect("the node runs");
            let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
            line.and_then(|rest| rest.split_whitespace().next()?.parse::<f64>().ok())
                .expect("the kernel tells")
        })
        .sum()
}

/// Extension `n` of the file written for the site.
fn extension(n: u32) -> String {
    format!("{}", 20_000 + n)
}

fn digest(extension: &str) -> String {
    format!("[authentication username={extension} password=p{extension}]")
}

fn checked(what: &str, counts: &Counts, wanted: u32) {
    let errors = &counts.errors;
    assert_eq!(counts.successful, u64::from(wanted), "{what}: {errors}");
}

/// Writes the extensions of the site into its folder.
fn write_users(folder: &Path) {
    let rows: String = (0..REGISTRATIONS)
        .map(|n| format!("{0},p{0}\n", extension(n)))
        .collect();
    let text = format!("extension,password\n{rows}");
    std::fs::write(folder.join("users.csv"), text).expect("a temporary folder");
}

fn signalling(text: &mut String) {
    let cluster = Cluster::start_with("figures.toml", write_users);
    let server = cluster.service(0);
    // The demo trusts this address, so one source may send more than a phone would.
    let phones: SocketAddr = "127.0.0.1:6090".parse().expect("an address");
    let idle = resident_kib(&cluster);
    let before = cpu_ms(&cluster);
    let counts = Sipp::new("register", phones)
        .to(server, "0")
        .rows((0..REGISTRATIONS).map(|n| format!("{0};{1}", extension(n), digest(&extension(n)))))
        .calls(REGISTRATIONS, 150)
        .timeout(Duration::from_secs(120))
        .run();
    checked("registrations", &counts, REGISTRATIONS);
    let per_register = (cpu_ms(&cluster) - before) / f64::from(REGISTRATIONS);
    let per_registration = (resident_kib(&cluster) - idle) / f64::from(REGISTRATIONS);

    let callers = |calls: u32, rate: u32, talk_ms: &str| {
        let caller = "127.0.0.1:6091".parse().expect("an address");
        let rows = (0..REGISTRATIONS / 2).map(|n| {
            let (from, to) = (extension(n), extension(n + REGISTRATIONS / 2));
            format!("{from};{};{to}", digest(&from))
        });
        Sipp::new("call_auth", caller)
            .to(server, "0")
            .rows(rows)
            .key("talk_ms", talk_ms)
            .calls(calls, rate)
            .timeout(Duration::from_secs(180))
            .start()
    };
    let answering = Sipp::new("stay", phones)
        .calls(CALLS + IDLE_CALLS, 10)
        .timeout(Duration::from_secs(300))
        .start();
    let before = cpu_ms(&cluster);
    let counts = callers(CALLS, CALL_RATE, "500").wait();
    checked("calls", &counts, CALLS);
    let per_call = (cpu_ms(&cluster) - before) / f64::from(CALLS);

    let api = cluster.api(1);
    let up = || api.metric("strowger_calls", &[]).unwrap_or_default();
    eventually(Duration::from_secs(20), "all calls are over", || {
        (up() < 0.5).then_some(())
    });
    let before = resident_kib(&cluster);
    let standing = callers(IDLE_CALLS, CALL_RATE, "20000");
    eventually(Duration::from_secs(30), "all calls are up", || {
        (up() >= f64::from(IDLE_CALLS)).then_some(())
    });
    let per_idle_call = (resident_kib(&cluster) - before) / f64::from(IDLE_CALLS);
    checked("standing calls", &standing.wait(), IDLE_CALLS);
    drop(answering);
    let _ = write!(
        text,
        "## Signalling and memory\n\nThree daemons on this machine, SIPp as phones, all at one \
         service address; every figure is the sum over the three nodes, replication with fsync \
         and mutual TLS included. A call is INVITE challenged and repeated, ringing, answer, \
         BYE, and its record.\n\n\
         | Work | Cost |\n|---|---|\n\
         | CPU ms per REGISTER with digest (challenge and binding) | {per_register:.3} |\n\
         | CPU ms per call, set up and cleared, no RTP, at {CALL_RATE} calls/s | {per_call:.3} |\n\
         | KiB per registration, three replicas | {per_registration:.1} |\n\
         | KiB per idle call, three replicas | {per_idle_call:.1} |\n\n"
    );
}

/// Runs the bench of a crate and copies what it prints.
fn part(text: &mut String, title: &str, package: &str, bench: &str) {
    // The cargo that runs this bench, so that the crates are built by the same compiler.
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let mut command = Command::new(cargo);
    command
        .current_dir(repository())
        .args(["bench", "--locked", "-p", package, "--bench", bench]);
    let (code, out, err) = run(&mut command);
    assert_eq!(code, 0, "cargo bench -p {package} --bench {bench}:\n{err}");
    // Log lines (coloured, hence the escape) are no figures.
    let lines: Vec<&str> = out
        .lines()
        .filter(|line| !line.starts_with('\u{1b}'))
        .collect();
    let out = lines.join("\n");
    let table = out.lines().any(|line| line.starts_with('|'));
    // The log of the nodes under measurement is not a figure.
    let body: Vec<&str> = out
        .lines()
        .filter(|line| !line.contains('\u{1b}'))
        .collect();
    let body = body.join("\n");
    let body = body.trim();
    let fence = if table { "" } else { "```\n" };
    let _ = write!(
        text,
        "## {title}\n\n`cargo bench -p {package} --bench {bench}`\n\n{fence}{body}\n{fence}\n"
    );
}
