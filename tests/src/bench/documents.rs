//! Generates the benchmarks page, the README's headline results and the capacity table from the sections' results.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use super::conditions::{IDLE_PERCENT, IDLE_WINDOW};
use super::guarded_stats::{SATURATED, TAIL_SAMPLES};
use super::section::{MARKER, Section};
use super::{BenchMetric, capacity, chart, checksum};

/// The files with a generated block.
pub const GENERATED: [&str; 3] = ["docs/reference/benchmarks.md", "README.md", "docs/operations/capacity.md"];
pub const CHART: &str = "docs/images/comparison.svg";
/// The sections behind the README's figures and the chart.
pub const HEADLINE_SECTIONS: [&str; 3] = ["compare", "centre", "gap"];
const BEGIN: &str = "<!-- make bench overwrites this block. -->\n";
const END: &str = "<!-- End of block. ";

/// The named metrics recorded by a run.
pub(super) struct Metrics<'s>(pub &'s [Section]);

impl Metrics<'_> {
    pub fn get(&self, metric: BenchMetric) -> Result<f64, String> {
        let name = format!("{metric:?}");
        let found = self.0.iter().find_map(|section| section.results.metrics.get(&name));
        found.copied().ok_or_else(|| format!("no section recorded the metric {name}"))
    }
}

fn read(root: &Path, path: &str) -> Result<String, String> {
    fs::read_to_string(root.join(path)).map_err(|error| format!("{path}: {error}"))
}

/// The sections on the benchmarks page under `root`.
pub fn published(root: &Path) -> Result<Vec<Section>, String> {
    let (page, damaged) = (read(root, GENERATED[0])?, || format!("{} is damaged", GENERATED[0]));
    let [_, block, ..] = split(&page).ok_or_else(damaged)?;
    block.split(MARKER).skip(1).map(|text| Section::parse(&format!("{MARKER}{text}")).ok_or_else(damaged)).collect()
}

/// Rewrites the generated block of each document under `root`. The README and the chart stay as they are until the
/// headline sections are from one build.
///
/// # Errors
/// If a metric or block marker is missing, in which case no file is changed. Also if a write fails.
pub fn publish(root: &Path, sections: &[Section]) -> Result<(), String> {
    let headline = Vec::from_iter(sections.iter().filter(|section| HEADLINE_SECTIONS.contains(&&*section.name)));
    let builds = BTreeSet::from_iter(headline.iter().map(|section| (&section.build, &section.hardware)));
    let (metrics, mut files) = (Metrics(sections), Vec::new());
    let mut blocks = vec![(GENERATED[0], page(sections)), (GENERATED[2], capacity::render(&metrics)?)];
    if let [(_, hardware)] = Vec::from_iter(builds)[..] {
        blocks.push((GENERATED[1], headlines(hardware, &metrics)?));
        files.push((CHART, chart::render(&Vec::from_iter(headline.iter().flat_map(|section| &section.results.bars)))));
    }
    for (path, block) in blocks {
        let old = read(root, path)?;
        let [before, _, _, after] =
            split(&old).ok_or_else(|| format!("{path} has lost the markers of its generated block"))?;
        let block = format!("\n{}\n\n", block.trim());
        files.push((path, format!("{before}{BEGIN}{block}{END}{} -->{after}", checksum(&block))));
    }
    files
        .into_iter()
        .try_for_each(|(path, text)| fs::write(root.join(path), text).map_err(|error| format!("{path}: {error}")))
}

/// Whether a document has a generated block that matches its checksum. A block without a checksum also passes.
pub fn is_intact(document: &str) -> bool {
    split(document).is_some_and(|[_, block, digest, _]| digest.is_empty() || digest == checksum(block))
}

/// The text before the block, the block, its checksum, and the text after it.
fn split(document: &str) -> Option<[&str; 4]> {
    let (before, rest) = document.split_once(BEGIN)?;
    let (block, rest) = rest.split_once(END)?;
    let (digest, after) = rest.split_once("-->")?;
    Some([before, block, digest.trim(), after])
}

fn page(sections: &[Section]) -> String {
    let mut text = format!(
        "![Strowger's CPU, memory and setup time relative to Asterisk and Kamailio; the next two sections have the \
         figures](../images/comparison.svg)\n\n\
         Nodes and load generators share the machine. Unless noted, Strowger's CPU and memory are the sum over three \
         nodes, including replication, fsync and mutual TLS. Each section names the commit and the machine that it \
         measured. The speed of a virtual machine drifts, so compare within a table. For sizing, see [capacity \
         planning](../operations/capacity.md).\n\n\
         - Figures are published only for an unmodified build of a clean commit, at the default sizes.\n\
         - Each section starts after {} s with a background load of at most {IDLE_PERCENT} % of one core, including I/O \
         wait and steal. That load is not checked again during the section.\n\
         - A column that is named after a commit is the same workload on that earlier build.\n\
         - A percentile is `n/a` unless {TAIL_SAMPLES} samples rank above it, so p99 needs {}.\n\
         - Outside the saturation rows, a ratio is `n/a` if the peer dropped work or its cores were at least {:.0} % busy.\n\
         - A ratio with a range divides the medians of paired rounds, and the range spans the individual pairs. If it \
         includes 1, the difference is within noise.\n",
        IDLE_WINDOW.as_secs(),
        TAIL_SAMPLES * 100,
        SATURATED * 100.0,
    );
    for section in sections {
        let _ = write!(text, "\n{section}");
    }
    text
}

fn headlines(hardware: &str, metrics: &Metrics<'_>) -> Result<String, String> {
    Ok(format!(
        "Three nodes and the load generator share {hardware}. CPU figures are the sum over all nodes, replication included.\n\n\
         | Measurement | Result |\n|---|---|\n\
         | Longest RTP gap after `kill -9` of a node with {:.0} recorded SRTP calls | {:.0} ms at p99 (packets are 20 ms apart) |\n\
         | The same after that node loses power | {:.0} ms at p99 |\n\
         | CPU for {:.0} concurrent queued and recorded SRTP calls | {:.2} × Asterisk's |\n\
         | CPU per call setup at saturation ({:.0} calls/s on one core) | {:.2} × Asterisk's |\n\
         | The same at 10 calls/s | {:.2} × Asterisk's |\n\
         | Median setup time at 10 calls/s | {:.1} ms, against Asterisk's {:.1} ms |",
        metrics.get(BenchMetric::FailoverCalls)?,
        metrics.get(BenchMetric::KillGapP99Ms)?,
        metrics.get(BenchMetric::PowerLossGapP99Ms)?,
        metrics.get(BenchMetric::CentreComparedCalls)?,
        metrics.get(BenchMetric::CentreCpuRatio)?,
        metrics.get(BenchMetric::SaturationCallRate)?,
        metrics.get(BenchMetric::SaturationCpuRatio)?,
        metrics.get(BenchMetric::LowLoadCpuRatio)?,
        metrics.get(BenchMetric::SetupMs)?,
        metrics.get(BenchMetric::AsteriskSetupMs)?,
    ))
}
