//! Derives node sizes and the limits of one cluster from the benchmark results.

use std::fmt::Write as _;

use super::BenchMetric;
use super::documents::Metrics;

const AGENTS: [f64; 5] = [20.0, 50.0, 200.0, 1_000.0, 3_000.0];
const NODES: f64 = 3.0;
const CALL_S: f64 = 180.0;
const CALLS_PER_AGENT_DAY: f64 = 100.0;
const WORKING_DAYS: f64 = 250.0;
/// The load at which a media thread refuses calls.
const MEDIA_LIMIT_PERCENT: f64 = 80.0;
const MEDIA_THREADS_MAX: f64 = 16.0;
const CORES_PER_MEDIA_THREAD: f64 = 2.0;
/// Leaves room for bursts, and for a follower to catch up.
const RAFT_LIMIT_PERCENT: f64 = 50.0;
/// Stereo G.711.
const RECORDING_BYTES_PER_S: f64 = 16_000.0;
const RECORDING_COPIES: f64 = 2.0;
/// Two legs of 50 Ethernet frames of 228 bytes per second, and the recording's replica.
const CALL_KBIT_PER_S: f64 = (2.0 * 50.0 * 228.0 + RECORDING_BYTES_PER_S) * 8.0 / 1e3;
const BENCHMARKS: &str = "../reference/benchmarks.md";

struct Costs {
    measured_calls: f64,
    measured_agents: f64,
    call_cpu_percent: f64,
    call_mib: f64,
    node_mib: f64,
    call_disk_bytes: f64,
    call_raft_ms: f64,
}

pub(super) fn render(metrics: &Metrics<'_>) -> Result<String, String> {
    let positive = |metric: BenchMetric| match metrics.get(metric)? {
        value if value > 0.0 => Ok(value),
        value => Err(format!("{metric:?} is {value}, but must be positive")),
    };
    let costs = Costs {
        measured_calls: positive(BenchMetric::CentreCalls)?,
        measured_agents: positive(BenchMetric::ScaleAgents)?,
        call_cpu_percent: positive(BenchMetric::CentreCpuPercent)?,
        call_mib: positive(BenchMetric::CentreMemoryMib)? / positive(BenchMetric::CentreCalls)?,
        node_mib: positive(BenchMetric::ScaleMemoryMib)? / NODES,
        call_disk_bytes: positive(BenchMetric::CallDiskBytes)?,
        call_raft_ms: positive(BenchMetric::CallRaftMs)?,
    };
    Ok([costs.table(), costs.derivation(), costs.limits()].join("\n"))
}

impl Costs {
    fn raft_calls_per_s(&self) -> f64 {
        RAFT_LIMIT_PERCENT * 10.0 / self.call_raft_ms
    }

    fn media_calls(&self) -> f64 {
        MEDIA_THREADS_MAX * MEDIA_LIMIT_PERCENT / self.call_cpu_percent
    }

    fn max_agents(&self) -> f64 {
        let derived = self.media_calls().min(self.raft_calls_per_s() * CALL_S);
        round_down(derived.min(self.measured_agents))
    }

    fn table(&self) -> String {
        let mut text = format!(
            "Sizes are for **each of three nodes**, so that any one can carry all calls after a failover. At the peak, every \
             agent is on a queued and recorded G.711 call with SRTP. Each takes {CALLS_PER_AGENT_DAY} calls of {CALL_S} s \
             a day, on {WORKING_DAYS} days a year.\n\n\
             The table is derived from the [benchmarks]({BENCHMARKS}#contact-centre-at-full-size). Rows above {:.0} agents \
             are **extrapolated**, so confirm them with a [load test](#load-tests).\n\n\
             | Agents | Cores | Memory, GiB | Network, Mbit/s | Databases, GB per year | Recordings, GB per year |\n\
             |---|---|---|---|---|---|\n",
            self.measured_calls
        );
        let max_agents = self.max_agents();
        for agents in AGENTS.into_iter().filter(|agents| *agents < max_agents).chain([max_agents]) {
            let calls_per_year = agents * CALLS_PER_AGENT_DAY * WORKING_DAYS;
            let [threads, memory, network, databases, recordings] = [
                agents * self.call_cpu_percent / MEDIA_LIMIT_PERCENT,
                2.0 * (self.node_mib + agents * self.call_mib) / 1_024.0,
                agents * CALL_KBIT_PER_S / 1e3,
                calls_per_year * self.call_disk_bytes / 1e9,
                calls_per_year * CALL_S * RECORDING_BYTES_PER_S * RECORDING_COPIES / NODES / 1e9,
            ]
            .map(f64::ceil);
            let cores = threads * CORES_PER_MEDIA_THREAD;
            let _ = writeln!(text, "| {agents} | {cores} | {memory} | {network} | {databases} | {recordings} |");
        }
        text
    }

    fn derivation(&self) -> String {
        format!(
            "- **Cores:** a call takes {:.3} % of a core across the cluster. All of it is charged to one node's media \
             threads, which run one per {CORES_PER_MEDIA_THREAD} cores and refuse calls at {MEDIA_LIMIT_PERCENT} % load. \
             Transcoding and conferences [cost more]({BENCHMARKS}#media-processing).\n\
             - **Memory:** {:.0} MiB for a node with {:.0} agents, plus {:.2} MiB per call (the cluster's memory divided by \
             its calls), doubled for the page cache.\n\
             - **Network:** {CALL_KBIT_PER_S:.0} kbit/s per call in each direction, for two legs and the recording's replica.\n\
             - **Databases:** {:.1} KB [per call]({BENCHMARKS}#disk-and-raft-cost-per-call) on every node.\n\
             - **Recordings:** {:.0} MB per hour, with {RECORDING_COPIES} copies spread over {NODES} nodes.\n",
            self.call_cpu_percent,
            self.node_mib,
            self.measured_agents,
            self.call_mib,
            self.call_disk_bytes / 1e3,
            RECORDING_BYTES_PER_S * 3_600.0 / 1e6,
        )
    }

    fn limits(&self) -> String {
        format!(
            "## Limits of one cluster\n\n\
             A cluster is one Raft group. Plan for at most **{} agents**, the lowest of these limits:\n\n\
             - **Raft:** every node logs and applies every command in order, so more cores or nodes do not raise the call \
             rate. The busiest Raft thread spends {:.2} ms per queued call. At {RAFT_LIMIT_PERCENT} % load, that allows \
             about {} calls/s, or {} agents on calls of {CALL_S} s.\n\
             - **Media:** a node has at most {MEDIA_THREADS_MAX} media threads, which at the cost above carry about {} calls.\n\
             - **Tested size:** the largest benchmarked site has {:.0} agents, without audio.\n",
            self.max_agents(),
            self.call_raft_ms,
            round_down(self.raft_calls_per_s()),
            round_down(self.raft_calls_per_s() * CALL_S),
            round_down(self.media_calls()),
            self.measured_agents,
        )
    }
}

/// Rounds down to an integer with two significant digits.
fn round_down(value: f64) -> f64 {
    let unit = 10_f64.powi((value.log10() as i32 - 1).max(0));
    (value / unit).floor() * unit
}
