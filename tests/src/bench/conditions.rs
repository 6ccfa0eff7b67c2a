//! The conditions for a publishable measurement: a clean commit, its release build and an idle machine.
//!
//! | Condition | Check |
//! |---|---|
//! | one clean commit | `git status` shows only the generated documents, at the start and after each section |
//! | its release build | both binaries report that commit; no `RUSTFLAGS`, profile override or `STROWGER__` variable |
//! | an idle machine | within two minutes, 5 s with at most 10 % of one core busy, including I/O wait and steal |
//! | default sizes | no variable that the section reads, such as `SCALE` or `ROUNDS`, is set |
//! | complete results | no peer or browser is missing, and no headline figure is `n/a` |
//!
//! With `ONLY`, a section that misses a condition is printed but not published. The measured commit is the last one that
//! could have changed the binaries, as printed by `packaging/dev/bench-commit.sh`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use super::documents::{CHART, GENERATED};
use super::{checksum, env_var};
use crate::binaries::{self, run};
use crate::resource_usage::machine_cpu_ms;

/// The highest background CPU load that counts as idle, in percent of one core.
pub const IDLE_PERCENT: f64 = 10.0;
pub(super) const IDLE_WINDOW: Duration = Duration::from_secs(5);
const BINARIES: [&str; 2] = ["strowgerd", "strowger"];
/// Prefixes of variables that change the build, the nodes or the media benchmark.
const OVERRIDES: [&str; 7] = [
    "CARGO_PROFILE_RELEASE_",
    "CARGO_PROFILE_BENCH_",
    "RUSTC_WORKSPACE_WRAPPER",
    "STROWGER_COMMIT",
    "STROWGER_BENCH_",
    "STROWGER__",
    "LD_PRELOAD",
];

/// The build under test and the machine that it runs on.
#[derive(Clone, Debug, PartialEq)]
pub struct Build {
    /// The commit, profile and compiler, as published.
    pub description: String,
    /// The CPU and memory, as published.
    pub hardware: String,
    /// A checksum of the binaries.
    pub binaries: String,
    /// Why its results must not be published.
    pub blockers: Vec<String>,
}

impl Build {
    /// Inspects the checkout, the binaries under test and the environment.
    pub fn inspect(root: &Path) -> Self {
        let commit = measured_commit(root).unwrap_or_else(|| "unknown".to_owned());
        let mut blockers = Vec::from_iter(uncommitted_changes(root));
        blockers.extend(release_build_blockers(root, &commit));
        let hardware = hardware();
        let (_, compiler, _) = run(Command::new("rustc").arg("--version"));
        let pgo_note = env_var("TUNED").map_or("", |_| " with PGO");
        let description = format!("commit {commit:.8} (release build{pgo_note}), {}", compiler.trim());
        let binaries = BINARIES.map(|name| checksum(fs::read(binaries::path(name)).expect(name)));
        Self { description, hardware, binaries: checksum(binaries.concat()), blockers }
    }
}

/// The last commit of the checkout `root` that could have changed the binaries.
pub(super) fn measured_commit(root: &Path) -> Option<String> {
    let script = binaries::repository().join("packaging/dev/bench-commit.sh");
    let (code, commit, _) = run(Command::new(script).current_dir(root));
    (code == 0).then(|| commit.trim().to_owned())
}

/// Reports uncommitted changes, other than the files that `make bench` writes.
pub(super) fn uncommitted_changes(root: &Path) -> Option<String> {
    let (code, changes, error) = run(Command::new("git")
        .args(["status", "--porcelain", "--untracked-files=normal", "--", "."])
        .args(GENERATED.map(|path| format!(":!{path}")))
        .arg(format!(":!{CHART}"))
        .current_dir(root));
    if code != 0 {
        return Some(format!("git status failed: {}", error.trim()));
    }
    let first = changes.lines().next()?.trim();
    Some(format!("the checkout has uncommitted changes ({first})"))
}

fn release_build_blockers(root: &Path, commit: &str) -> Vec<String> {
    let mut blockers = Vec::new();
    if cfg!(debug_assertions) || !binaries::dir().ends_with("release") {
        blockers.push("the binaries and the harness must be release builds".to_owned());
    }
    for name in BINARIES {
        let (_, version, _) = run(Command::new(binaries::path(name)).arg("--version"));
        if !version.contains(&format!("+{commit:.8}")) {
            blockers.push(format!("{} was not built from {commit:.8}", version.trim()));
        }
    }
    for (name, value) in std::env::vars_os() {
        if !value.is_empty() && is_override(&name.to_string_lossy()) {
            blockers.push(format!("{} is set", name.display()));
        }
    }
    let directories = root.ancestors().map(|directory| directory.join(".cargo"));
    for directory in directories.chain(env_var("CARGO_HOME").map(PathBuf::from)) {
        let path = directory.join("config.toml");
        let text = fs::read_to_string(&path).unwrap_or_default();
        if ["profile.release", "profile.bench", "rustflags"].iter().any(|key| text.contains(key)) {
            blockers.push(format!("{} changes the release build", path.display()));
        }
    }
    blockers
}

pub(super) fn is_override(name: &str) -> bool {
    OVERRIDES.iter().any(|prefix| name.starts_with(prefix))
        || name.ends_with("RUSTFLAGS")
        || name.ends_with("MALLOC_CONF")
}

fn hardware() -> String {
    let field = |path: &str, name: &str| {
        let text = fs::read_to_string(path).ok()?;
        let (_, value) = text.lines().find(|line| line.starts_with(name))?.split_once(':')?;
        Some(value.trim().trim_end_matches(" kB").to_owned())
    };
    let model = field("/proc/cpuinfo", "model name").unwrap_or_else(|| std::env::consts::ARCH.to_owned());
    let kib = field("/proc/meminfo", "MemTotal").and_then(|kib| kib.parse::<f64>().ok());
    let gib = kib.expect("MemTotal in /proc/meminfo") / 1_048_576.0;
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    format!("{cores} cores of {model} with {gib:.0} GiB")
}

/// Waits until the machine is idle or the timeout passes. Returns the last reading, in percent of one core.
pub fn wait_until_idle(timeout: Duration) -> f64 {
    // Writeback from a build or the previous section would delay the Raft log.
    nix::unistd::sync();
    let deadline = Instant::now() + timeout;
    loop {
        let percent = background_percent();
        if percent <= IDLE_PERCENT || Instant::now() >= deadline {
            return percent;
        }
    }
}

/// The background CPU load, in percent of one core. It takes the larger of two readings, because per-process CPU times
/// omit other containers, and on some virtual machines `/proc/stat` is only sampled.
fn background_percent() -> f64 {
    let read = || [machine_cpu_ms(), busy_ms(&fs::read_to_string("/proc/stat").expect("procfs is mounted"))];
    let before = read();
    std::thread::sleep(IDLE_WINDOW);
    let after = read();
    (after[0] - before[0]).max(after[1] - before[1]) / IDLE_WINDOW.as_secs_f64() / 10.0
}

/// The non-idle CPU time in `/proc/stat`, including I/O wait and steal. Guest time is already part of user time.
pub(super) fn busy_ms(stat: &str) -> f64 {
    const IDLE_COLUMN: usize = 3;
    let columns = stat.split_whitespace().skip(1).take(8).enumerate();
    let busy = columns.filter(|(column, _)| *column != IDLE_COLUMN);
    busy.map(|(_, ticks)| ticks.parse::<f64>().expect("a number") * 10.0).sum()
}
