//! Runs the benchmarks and writes `docs/reference/benchmarks.md`.
//!
//! Servers are measured from outside, by the kernel's accounting of their processes.

mod ami;
mod backup;
mod bots;
mod centre;
mod chat;
mod clients;
mod compare;
mod console;
mod gap;
mod idle;
mod import;
mod jobs;
mod leads;
mod pacing;
mod queue;
mod rehearse;
mod sites;
mod takeover;

use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use strowger_tests::programs::{repository, run};
use strowger_tests::sipp::Counts;

const DOCUMENT: &str = "docs/reference/benchmarks.md";
const REGISTRATIONS: u32 = 2_000;
/// Calls per second at steady load.
const CALL_RATE: u32 = 50;

/// A name for `ONLY`, and the function that appends its section.
type Part = (&'static str, fn(&mut String));

const PARTS: [Part; 20] = [
    ("compare", compare::measure),
    ("centre", centre::measure),
    ("chat", chat::measure),
    ("bots", bots::measure),
    ("gap", gap::measure),
    ("sites", sites::measure),
    ("takeover", takeover::measure),
    ("queue", queue::measure),
    ("console", console::measure),
    ("ami", ami::measure),
    ("backup", backup::measure),
    ("jobs", jobs::measure),
    ("clients", clients::measure),
    ("leads", leads::measure),
    ("pacing", pacing::measure),
    ("rehearse", rehearse::measure),
    ("media", media),
    ("audio", audio),
    ("idle", idle::measure),
    ("import", import::measure),
];

fn main() {
    // `cargo test --benches` only tests whether this program starts.
    if !std::env::args().any(|argument| argument == "--bench") {
        return;
    }
    let (_, files) = getrlimit(Resource::RLIMIT_NOFILE).expect("a valid resource");
    setrlimit(Resource::RLIMIT_NOFILE, files, files).expect("the hard limit is allowed");
    let names = PARTS.map(|(name, _)| name);
    let only = std::env::args().skip(1);
    let only: Vec<String> = only.filter(|name| !name.starts_with('-')).collect();
    for name in &only {
        assert!(
            names.contains(&name.as_str()),
            "unknown benchmark {name}: choose from {names:?}"
        );
    }
    let mut text = "# Benchmarks\n\n`make bench` writes this page. Nodes and load generators share one machine, and \
        Strowger's figures are the sum over three nodes, including replication, fsync and mutual TLS. Virtual \
        machines vary by about 25 % between runs, so compare within a table. For sizing, see \
        [capacity planning](../operators/capacity.md).\n\n"
        .to_owned();
    machine(&mut text);
    print!("{text}");
    for (name, measure) in PARTS {
        if !only.is_empty() && !only.iter().any(|chosen| chosen == name) {
            continue;
        }
        // A benchmark moves its thread into another network namespace.
        let section = std::thread::spawn(move || {
            let mut section = String::new();
            measure(&mut section);
            section.replacen("\n\n", &format!("\n\n`make bench ONLY={name}`\n\n"), 1)
        });
        let section = section.join().expect("the benchmark completes");
        print!("{section}");
        text.push_str(&section);
    }
    // The page holds one complete run of one commit.
    let is_set = |name: &str| std::env::var_os(name).is_some_and(|value| !value.is_empty());
    if only.is_empty()
        && ![
            "SCALE",
            "ROUNDS",
            "LEADS_SMALL",
            "LEADS_LARGE",
            "DIALS",
            "FROM",
        ]
        .into_iter()
        .any(is_set)
    {
        let text = format!("{}\n", text.trim_end());
        std::fs::write(repository().join(DOCUMENT), text).expect("the repository is writable");
        println!("written to {DOCUMENT}");
    }
}

/// Runs the media engine's own benchmark, which prints Markdown.
fn media(text: &mut String) {
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    let arguments = "bench --locked -p strowger-tests -p strowger-media --bench calls";
    let (code, out, err) = run(cargo.current_dir(repository()).args(arguments.split(' ')));
    assert_eq!(code, 0, "cargo {arguments}:\n{err}");
    let _ = writeln!(text, "## Media processing\n\n{}\n", out.trim());
}

fn audio(text: &mut String) {
    let (code, out, err) = run(&mut Command::new(
        repository().join("packaging/bench-audio.sh"),
    ));
    assert_eq!(code, 0, "the audio benchmark failed:\n{out}\n{err}");
    let _ = writeln!(text, "## Audio quality\n\n{}\n", out.trim());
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
