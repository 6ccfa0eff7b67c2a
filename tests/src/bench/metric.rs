//! Named results, from which the README's headlines and the capacity table are derived.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

use super::MetricValue;

/// The benchmark results that documents refer to. Unless noted, CPU and memory are totals for three nodes, and ratios
/// are Strowger's value divided by Asterisk's. Each variant names the benchmark that records it.
#[derive(Clone, Copy, Debug)]
pub enum BenchMetric {
    /// `gap`: recorded SRTP calls on the failing node.
    FailoverCalls,
    /// `gap`: their p99 RTP gap after SIGKILL with address failover, the worse of leader and follower.
    KillGapP99Ms,
    /// `gap`: the same after a power loss.
    PowerLossGapP99Ms,
    /// `centre`: concurrent calls in the comparison with Asterisk.
    CentreComparedCalls,
    /// `centre`: the CPU ratio at that size.
    CentreCpuRatio,
    /// `full-centre`: concurrent calls.
    CentreCalls,
    /// `full-centre`: percent of a core per concurrent call.
    CentreCpuPercent,
    /// `full-centre`: memory.
    CentreMemoryMib,
    /// `compare`: calls per second at saturation, on one core.
    SaturationCallRate,
    /// `compare`: CPU per call at saturation.
    SaturationCpuRatio,
    /// `compare`: CPU per call at 10 calls/s.
    LowLoadCpuRatio,
    /// `compare`: median setup time at 10 calls/s.
    SetupMs,
    /// `compare`: the same for Asterisk.
    AsteriskSetupMs,
    /// `scale`: agents in the large site.
    ScaleAgents,
    /// `scale`: memory with the large site.
    ScaleMemoryMib,
    /// `capacity`: disk per queued call on one node, without its recording.
    CallDiskBytes,
    /// `capacity`: CPU per queued call on the busiest Raft thread of any node.
    CallRaftMs,
}

/// What a section reports besides its Markdown.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SectionResults {
    /// Values by the name of their [`BenchMetric`].
    pub metrics: BTreeMap<String, f64>,
    /// The chart's bars: a label, a peer, and our cost divided by the peer's.
    pub bars: Vec<(String, String, f64)>,
    /// Why the section must not be published.
    pub blockers: BTreeSet<String>,
}

/// Global because each section has its own process.
static RESULTS: Mutex<SectionResults> =
    Mutex::new(SectionResults { metrics: BTreeMap::new(), bars: Vec::new(), blockers: BTreeSet::new() });

pub(super) fn results() -> MutexGuard<'static, SectionResults> {
    RESULTS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Records a metric for the running section. If the value is suppressed (`n/a`), the section is not published.
pub fn record(metric: BenchMetric, value: impl Into<MetricValue>) {
    let value = value.into();
    if let Some(number) = value.value() {
        results().metrics.insert(format!("{metric:?}"), number);
    } else {
        super::withhold(format!("{metric:?} is {value}"));
    }
}

/// Adds a bar to the chart that opens the page, unless the ratio is suppressed.
pub fn chart(label: impl Into<String>, peer: &str, ratio: MetricValue) {
    results().bars.extend(ratio.value().map(|ratio| (label.into(), peer.to_owned(), ratio)));
}

/// Everything that the running section has reported.
pub fn recorded() -> SectionResults {
    results().clone()
}
