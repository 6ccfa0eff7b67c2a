//! Runs the benchmarks behind `docs/reference/benchmarks.md`; see `docs/internals/benchmarking.md`.
//!
//! Servers are measured externally, through the kernel's process accounting.

mod backup;
mod bots;
mod capacity;
mod centre;
mod chat;
mod clients;
mod compare;
mod gap;
mod idle;
mod import;
mod jobs;
mod leads;
mod pacing;
mod rehearse;
mod runner;
mod scale;
mod sites;
mod workload;

use std::fmt::Write as _;
use std::path::Path;
use std::process::ExitCode;

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use strowger_tests::bench::{env_var, nested_build, setting};
use strowger_tests::binaries::{repository, run};
use strowger_tests::sipp::Counts;

const REGISTRATIONS: u32 = 2_000;
/// Calls per second at steady load.
const CALL_RATE: u32 = 50;

/// A benchmark section: its name in `ONLY`, its expected duration in minutes on two cores, and the function that runs
/// it and appends its Markdown.
type SectionSpec = (&'static str, u64, fn(&mut String));

/// In the order of the page.
const SECTIONS: &[SectionSpec] = &[
    ("compare", 22, compare::measure),
    ("centre", 14, centre::compare),
    ("gap", 5, gap::measure_headline),
    ("gap-modes", 7, gap::measure_others),
    ("sites", 7, sites::measure),
    ("full-centre", 7, centre::measure_full_size),
    ("scale", 12, scale::measure),
    ("capacity", 4, capacity::measure),
    ("media", 5, media),
    ("audio", 2, audio),
    ("idle", 2, idle::measure),
    ("chat", 11, chat::measure),
    ("bots", 1, bots::measure),
    ("backup", 3, backup::measure),
    ("jobs", 5, jobs::measure),
    ("clients", 5, clients::measure),
    ("leads", 8, leads::measure),
    ("pacing", 4, pacing::measure),
    ("rehearse", 3, rehearse::measure),
    ("import", 15, import::measure),
];

fn main() -> ExitCode {
    let (_, files) = getrlimit(Resource::RLIMIT_NOFILE).expect("a valid resource");
    setrlimit(Resource::RLIMIT_NOFILE, files, files).expect("the hard limit is allowed");
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let mut arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let outcome = match arguments[..] {
        ["--section", name, result] => runner::measure(name, Path::new(result)),
        _ if arguments.contains(&"--bench") => {
            arguments.retain(|name| !name.starts_with('-'));
            runner::run(&arguments)
        }
        // `cargo test --benches` only checks that this binary starts.
        _ => Ok(()),
    };
    if let Err(error) = outcome {
        eprintln!("bench: {error}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

/// Runs the media engine's own benchmark, which prints Markdown.
fn media(text: &mut String) {
    // The child process inherits these variables. Reading them here records them as overrides of this run.
    for name in ["WORK", "SCALE"] {
        setting(name);
    }
    let mut cargo = nested_build(env_var("CARGO").unwrap_or_else(|| "cargo".into()));
    let arguments = "bench --locked --workspace --bench calls";
    let (code, out, err) = run(cargo.current_dir(repository()).args(arguments.split(' ')));
    eprint!("{err}");
    assert_eq!(code, 0, "cargo {arguments} failed");
    let _ = writeln!(text, "## Media processing\n\n{}\n", out.trim());
}

fn audio(text: &mut String) {
    let (code, out, err) = run(&mut nested_build(repository().join("packaging/dev/bench-audio.sh")));
    assert_eq!(code, 0, "the audio benchmark failed:\n{out}\n{err}");
    let _ = writeln!(text, "## Audio quality\n\n{}\n", out.trim());
}

/// The `n`th generated extension.
fn extension(n: u32) -> String {
    format!("{}", 20_000 + n)
}

fn sipp_credentials(extension: &str) -> String {
    format!("[authentication username={extension} password=p{extension}]")
}

fn assert_successful(what: &str, counts: &Counts, expected: u32) {
    let errors = &counts.errors;
    assert_eq!(counts.successful, u64::from(expected), "{what}: {errors}");
}

/// Writes the generated extensions to `users.csv` in `dir`.
fn write_users(dir: &Path) {
    let rows: String = (0..REGISTRATIONS).map(|n| format!("{0},p{0}\n", extension(n))).collect();
    let text = format!("extension,password\n{rows}");
    std::fs::write(dir.join("users.csv"), text).expect("writable temporary directory");
}
