//! The comparison results: one column per server, one row per workload and metric.

use std::fmt::Write as _;

use strowger_tests::bench::{BenchMetric, Load, MetricValue, chart, median, percentile, ratio, record};

use super::server::Subject;
use super::{CONCURRENCY, Cost, RELAYED_CALLS, STEADY_S, Workload, queue};
use crate::CALL_RATE;
use crate::workload::{check_target, scaled};

/// A server with its measurements.
pub struct Column {
    pub name: String,
    pub subject: Subject,
    pub runs: Vec<(Workload, Cost)>,
}

#[derive(Clone, Copy, PartialEq)]
enum Metric {
    Cpu,
    MachineCpu,
    Utilisation,
    Rate,
    Setup,
    Memory,
    Switches,
    Syncs,
    Allocations,
    Failed,
}

impl Column {
    pub fn new(name: String, subject: Subject) -> Self {
        Self { name, subject, runs: Vec::new() }
    }

    fn costs(&self, workload: Workload) -> impl Iterator<Item = &Cost> {
        let runs = self.runs.iter().filter(move |run| run.0 == workload);
        runs.map(|(_, cost)| cost)
    }

    fn median(&self, workload: Workload, extract: fn(&Cost) -> f64) -> f64 {
        median(&self.costs(workload).map(extract).collect::<Vec<_>>())
    }

    fn value(&self, workload: Workload, metric: Metric) -> MetricValue {
        let costs = self.costs(workload);
        let extract: fn(&Cost) -> f64 = match metric {
            Metric::Cpu if workload == Workload::Relay => |cost| cost.usage.cpu_ms / 10.0,
            Metric::Cpu => |cost| cost.usage.cpu_ms,
            Metric::MachineCpu => |cost| cost.usage.machine_cpu_ms / 10.0,
            Metric::Utilisation => |cost| cost.usage.cpu_ms * cost.per_second / 10.0,
            Metric::Rate => |cost| cost.per_second,
            Metric::Memory => |cost| cost.usage.memory_mib,
            Metric::Switches => |cost| cost.usage.switches,
            Metric::Syncs => |cost| cost.usage.syncs,
            Metric::Allocations => |cost| cost.usage.allocations,
            Metric::Setup => {
                let samples = costs.flat_map(|cost| &cost.setup_ms);
                return percentile(&samples.copied().collect::<Vec<_>>(), 50);
            }
            Metric::Failed => return (costs.map(|cost| cost.failed).sum::<u64>() as f64).into(),
        };
        self.median(workload, extract).into()
    }

    fn ratio_to(&self, peer: &Self, workload: Workload, metric: Metric) -> MetricValue {
        let load = match workload {
            Workload::Register | Workload::Saturation => Load::Saturation,
            Workload::Steady(_) | Workload::Queue | Workload::Relay => Load::Fixed {
                busy: peer.median(workload, |cost| cost.usage.busy),
                dropped: peer.costs(workload).any(|cost| cost.failed > 0),
            },
        };
        ratio(self.value(workload, metric), peer.value(workload, metric), load)
    }
}

/// Writes the section. The first column is the build under test.
pub fn write(text: &mut String, columns: &[Column], workloads: &[Workload], rounds: usize) {
    let (ours, others) = columns.split_first().expect("this build is measured");
    let names: Vec<&str> = columns.iter().map(|column| column.name.as_str()).collect();
    let _ = writeln!(
        text,
        "## Comparison with Asterisk and Kamailio\n\nThe same phones call each server, and every REGISTER and INVITE \
         is challenged. Asterisk runs with a minimal module set, without CDR, CEL or AMI, with pre-started thread \
         pools and native RTP bridging. Kamailio is a stateful proxy with in-memory registrations, and rtpengine runs \
         in user space. Neither peer replicates anything. Only relayed calls have audio (G.711). Linux charges \
         the eBPF relay's work to the sender, so compare the whole machine there.\n\n\
         Setup time runs from the authenticated request to its 200. At saturation the server is pinned to one core, and \
         SIPp keeps {CONCURRENCY} transactions in flight from the other, timing them in steps of 4 ms. Fixed rates run for \
         {} s, with kernel receive timestamps and a callee that answers at once; their CPU includes the idle load. \
         Queued calls arrive unchallenged over a trunk, for {} agents with {} s of wrap-up.\n\n\
         The servers take turns, and restart for each workload. Figures are medians of {rounds} rounds; setup times and \
         failures are pooled. Parentheses give Strowger divided by that column, in **bold** where Strowger is behind.\n\n\
         | Workload | Measure | {} |\n|---|---|{}",
        scaled(STEADY_S),
        queue::AGENTS,
        queue::WRAP_UP_S,
        names.join(" | "),
        "---|".repeat(columns.len())
    );
    for &workload in workloads {
        let mut title = title(workload);
        for (name, metric) in metrics(workload) {
            let value = ours.value(workload, metric);
            if value == MetricValue::Undefined {
                continue;
            }
            let _ = write!(text, "| {} | {name} | {} |", std::mem::take(&mut title), rounded(value));
            for other in others {
                let _ = write!(text, " {} |", cell(ours, other, workload, metric));
            }
            text.push('\n');
        }
    }
    text.push('\n');
    record_metrics(ours, others);
    for other in others {
        check_targets(ours, other, workloads);
        chart_ratios(ours, other, workloads);
    }
}

fn chart_ratios(ours: &Column, other: &Column, workloads: &[Workload]) {
    let peer = match other.subject {
        Subject::Asterisk(_) => "Asterisk",
        Subject::Kamailio(_) => "Kamailio",
        Subject::Strowger(_) => return,
    };
    for &workload in workloads.iter().filter(|workload| other.costs(**workload).next().is_some()) {
        let metrics: &[_] = match workload {
            Workload::Relay => &[("CPU", Metric::MachineCpu), ("memory", Metric::Memory)],
            Workload::Steady(10) => &[("CPU", Metric::Cpu), ("setup time", Metric::Setup)],
            _ => &[("CPU", Metric::Cpu)],
        };
        for (name, metric) in metrics {
            chart(format!("{}: {name}", title(workload)), peer, ours.ratio_to(other, workload, *metric));
        }
    }
}

fn record_metrics(ours: &Column, others: &[Column]) {
    let (saturation, low) = (Workload::Saturation, Workload::Steady(10));
    record(BenchMetric::SaturationCallRate, ours.value(saturation, Metric::Rate));
    record(BenchMetric::SetupMs, ours.value(low, Metric::Setup));
    if let Some(asterisk) = others.iter().find(|other| matches!(other.subject, Subject::Asterisk(_))) {
        record(BenchMetric::SaturationCpuRatio, ours.ratio_to(asterisk, saturation, Metric::Cpu));
        record(BenchMetric::LowLoadCpuRatio, ours.ratio_to(asterisk, low, Metric::Cpu));
        record(BenchMetric::AsteriskSetupMs, asterisk.value(low, Metric::Setup));
    }
}

fn check_targets(ours: &Column, other: &Column, workloads: &[Workload]) {
    for &workload in workloads {
        for (name, metric) in metrics(workload) {
            let limit = match (&other.subject, workload, metric) {
                (Subject::Asterisk(_), Workload::Steady(_), Metric::Setup) => 2.0,
                (Subject::Asterisk(_), Workload::Steady(CALL_RATE) | Workload::Queue, Metric::Cpu)
                | (Subject::Kamailio(_), Workload::Saturation, Metric::Cpu) => 1.0,
                (Subject::Asterisk(_), Workload::Relay, Metric::Memory) => 0.8,
                (Subject::Strowger(_), Workload::Queue, Metric::Cpu) => 0.5,
                _ => continue,
            };
            let name = format!("{}, {name}, ratio to {}", title(workload), other.name);
            check_target(&name, ours.ratio_to(other, workload, metric), limit);
        }
    }
}

pub fn title(workload: Workload) -> String {
    match workload {
        Workload::Register => "REGISTER at saturation".to_owned(),
        Workload::Saturation => "call at saturation".to_owned(),
        Workload::Steady(rate) => format!("call at {rate} calls/s"),
        Workload::Queue => format!("queued call at {CALL_RATE} calls/s"),
        Workload::Relay => format!("relayed call, one of {RELAYED_CALLS}"),
    }
}

fn metrics(workload: Workload) -> Vec<(&'static str, Metric)> {
    let mut metrics = match workload {
        Workload::Relay => vec![
            ("% of a core, in the server's processes", Metric::Cpu),
            ("% of a core, on the whole machine", Metric::MachineCpu),
            ("total memory (PSS), MiB", Metric::Memory),
            ("packets lost", Metric::Failed),
        ],
        Workload::Register | Workload::Saturation | Workload::Steady(_) | Workload::Queue => vec![
            ("CPU ms", Metric::Cpu),
            ("per second", Metric::Rate),
            ("server CPU, %", Metric::Utilisation),
            ("setup time p50, ms", Metric::Setup),
            ("failed", Metric::Failed),
        ],
    };
    metrics.extend([
        ("context switches", Metric::Switches),
        ("syncs", Metric::Syncs),
        ("allocations", Metric::Allocations),
    ]);
    metrics
}

/// Another server's result, and the ratio of ours to it.
fn cell(ours: &Column, other: &Column, workload: Workload, metric: Metric) -> String {
    if other.costs(workload).next().is_none() {
        return "–".to_owned();
    }
    let value = rounded(other.value(workload, metric));
    match ours.ratio_to(other, workload, metric) {
        _ if matches!(metric, Metric::Failed | Metric::Utilisation) => value,
        MetricValue::Value(ratio) if (ratio > 1.0) != (metric == Metric::Rate) => {
            format!("{value} (**{ratio:.2}**)")
        }
        MetricValue::Value(ratio) => format!("{value} ({ratio:.2})"),
        MetricValue::Saturated => format!("{value} (saturated)"),
        MetricValue::TooFewSamples(_) | MetricValue::Undefined => value,
    }
}

/// About three significant digits.
fn rounded(result: MetricValue) -> String {
    let decimals = match result.value().unwrap_or_default() {
        value if value >= 100.0 || value.fract() == 0.0 => 0,
        10.0.. => 1,
        1.0.. => 2,
        _ => 3,
    };
    format!("{result:.decimals$}")
}
