//! Support for `make bench`: decides which results may be published, and generates the documents that report them.

mod capacity;
mod chart;
pub mod conditions;
pub mod documents;
mod guarded_stats;
mod metric;
pub mod section;
#[cfg(test)]
mod tests;

pub use guarded_stats::{
    EFFECT_ROUNDS, Load, MetricValue, effect, maximum, median, median_percentile, p99_effect, percentile, ratio,
};
pub use metric::{BenchMetric, SectionResults, chart, record, recorded};

use std::ffi::OsStr;
use std::path::PathBuf;
use std::process::Command;

use sha2::{Digest, Sha256};

/// The commit and the binaries' directory of the baseline build, if there is one.
pub fn baseline() -> Option<(String, PathBuf)> {
    let directory = PathBuf::from(env_var("STROWGER_FROM_DIR")?);
    // packaging/dev/programs-of.sh names the directory after the commit.
    let commit = format!("{:.8}", directory.file_name()?.to_string_lossy());
    Some((commit, directory))
}

/// An environment variable, unless it is empty.
pub fn env_var(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// Reads an environment variable that overrides a benchmark's workload. If it is set, that benchmark's results are not
/// published.
pub fn setting(name: &str) -> Option<String> {
    env_var(name).inspect(|value| withhold(format!("{name}={value} overrides the workload")))
}

/// A numeric [`setting`].
pub fn numeric_setting<T: std::str::FromStr>(name: &str, default: T) -> T {
    setting(name).map_or(default, |text| text.parse().unwrap_or_else(|_| panic!("{name}={text} is not a valid number")))
}

/// The [`setting`] `SCALE`, which multiplies the size of most workloads.
pub fn scale_factor() -> f64 {
    numeric_setting("SCALE", 1.0)
}

/// Marks the running benchmark section as unpublishable, without stopping it.
pub fn withhold(reason: impl Into<String>) {
    metric::results().blockers.insert(reason.into());
}

/// A command that runs cargo, without the environment variables that cargo set for this process. `ring`'s build script
/// depends on them, so inheriting them would rebuild most of the workspace, both in the nested build and when the
/// benchmark run resumes.
pub fn nested_build(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    for (name, _) in std::env::vars_os() {
        let has_prefix = |prefix| name.to_string_lossy().starts_with(prefix);
        if ["CARGO_MANIFEST_", "CARGO_PKG_", "OUT_DIR"].into_iter().any(has_prefix) {
            command.env_remove(name);
        }
    }
    command
}

fn checksum(bytes: impl AsRef<[u8]>) -> String {
    hex::encode(&Sha256::digest(bytes)[..8])
}
