//! The comparison results: one column per server, one row per workload and metric.

use std::fmt::Write as _;

use strowger_tests::bench::{Figure, Guarded, Load, median, percentile, ratio, record};

use super::server::Subject;
use super::{Cost, RELAYED_CALLS, STEADY_S, TOGETHER, Workload};
use crate::workload::{check_target, scaled};

/// A server with its measurements.
pub struct Column {
    pub name: String,
    pub subject: Subject,
    pub runs: Vec<(Workload, Cost)>,
}

#[derive(Clone, Copy, PartialEq)]
enum Measure {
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

    fn median(&self, workload: Workload, of: fn(&Cost) -> f64) -> f64 {
        median(&self.costs(workload).map(of).collect::<Vec<_>>())
    }

    fn value(&self, workload: Workload, measure: Measure) -> Guarded {
        let costs = self.costs(workload);
        let of: fn(&Cost) -> f64 = match measure {
            Measure::Cpu if workload == Workload::Relay => |cost| cost.each.cpu_ms / 10.0,
            Measure::Cpu => |cost| cost.each.cpu_ms,
            Measure::MachineCpu => |cost| cost.each.machine_cpu_ms / 10.0,
            Measure::Utilisation => |cost| cost.each.cpu_ms * cost.per_second / 10.0,
            Measure::Rate => |cost| cost.per_second,
            Measure::Memory => |cost| cost.each.memory_mib,
            Measure::Switches => |cost| cost.each.switches,
            Measure::Syncs => |cost| cost.each.syncs,
            Measure::Allocations => |cost| cost.each.allocations,
            Measure::Setup => {
                let samples = costs.flat_map(|cost| &cost.setup_ms);
                return percentile(&samples.copied().collect::<Vec<_>>(), 50);
            }
            Measure::Failed => return (costs.map(|cost| cost.failed).sum::<u64>() as f64).into(),
        };
        self.median(workload, of).into()
    }

    fn ratio_to(&self, peer: &Self, workload: Workload, measure: Measure) -> Guarded {
        let load = match workload {
            Workload::Register | Workload::Saturation => Load::Saturation,
            Workload::Steady(_) | Workload::Relay => Load::Fixed {
                busy: peer.median(workload, |cost| cost.each.busy),
                dropped: peer.costs(workload).any(|cost| cost.failed > 0),
            },
        };
        ratio(self.value(workload, measure), peer.value(workload, measure), load)
    }
}

/// Writes the section. The first column is the build under test.
pub fn write(text: &mut String, columns: &[Column], workloads: &[Workload], rounds: usize) {
    let (own, others) = columns.split_first().expect("this build is measured");
    let names: Vec<&str> = columns.iter().map(|column| column.name.as_str()).collect();
    let _ = writeln!(
        text,
        "## Comparison with Asterisk and Kamailio\n\nThe same phones call each server, and every REGISTER and INVITE \
         is challenged. Asterisk runs with a minimal module set, without CDR, CEL or AMI, with pre-started thread \
         pools and native RTP bridging. Kamailio is a stateful proxy with in-memory registrations, and rtpengine runs \
         in user space. Neither peer replicates anything. Only relayed calls have audio (G.711). Linux charges \
         the eBPF relay's work to the sender, so compare the whole machine there.\n\n\
         Setup time runs from the authenticated request to its 200. At saturation the server is pinned to one core, and \
         SIPp keeps {TOGETHER} transactions in flight from the other, timing them in steps of 4 ms. Fixed rates run for \
         {} s, with kernel receive timestamps and a callee that answers at once; their CPU includes the idle load.\n\n\
         The servers take turns, and restart for each workload. Figures are medians of {rounds} rounds; setup times and \
         failures are pooled. Parentheses give Strowger divided by that column, in **bold** where Strowger is behind.\n\n\
         | Workload | Measure | {} |\n|---|---|{}",
        scaled(STEADY_S),
        names.join(" | "),
        "---|".repeat(columns.len())
    );
    for &workload in workloads {
        let mut title = title(workload);
        for (name, measure) in measures(workload) {
            let value = own.value(workload, measure);
            if value == Guarded::Undefined {
                continue;
            }
            let _ = write!(text, "| {} | {name} | {} |", std::mem::take(&mut title), rounded(value));
            for other in others {
                let _ = write!(text, " {} |", cell(own, other, workload, measure));
            }
            text.push('\n');
        }
    }
    text.push('\n');
    record_figures(own, others);
    for other in others {
        check_targets(own, other, workloads);
    }
}

fn record_figures(own: &Column, others: &[Column]) {
    let (saturation, low) = (Workload::Saturation, Workload::Steady(10));
    record(Figure::SaturationCallRate, own.value(saturation, Measure::Rate));
    record(Figure::SetupMs, own.value(low, Measure::Setup));
    if let Some(asterisk) = others.iter().find(|other| matches!(other.subject, Subject::Asterisk(_))) {
        record(Figure::SaturationCpuRatio, own.ratio_to(asterisk, saturation, Measure::Cpu));
        record(Figure::LowLoadCpuRatio, own.ratio_to(asterisk, low, Measure::Cpu));
        record(Figure::AsteriskSetupMs, asterisk.value(low, Measure::Setup));
    }
}

fn check_targets(own: &Column, other: &Column, workloads: &[Workload]) {
    let is_asterisk = matches!(other.subject, Subject::Asterisk(_));
    for &workload in workloads {
        for (name, measure) in measures(workload) {
            let limit = match (is_asterisk, workload, measure) {
                (true, Workload::Steady(_), Measure::Setup) => 2.0,
                (true, Workload::Steady(10..), Measure::Cpu)
                | (true, Workload::Relay, Measure::Memory)
                | (false, Workload::Saturation, Measure::Cpu) => 1.0,
                _ => continue,
            };
            let name = format!("{}, {name}, ratio to {}", title(workload), other.name);
            check_target(&name, own.ratio_to(other, workload, measure), limit);
        }
    }
}

pub fn title(workload: Workload) -> String {
    match workload {
        Workload::Register => "REGISTER at saturation".to_owned(),
        Workload::Saturation => "call at saturation".to_owned(),
        Workload::Steady(rate) => format!("call at {rate} calls/s"),
        Workload::Relay => format!("relayed call, one of {RELAYED_CALLS}"),
    }
}

fn measures(workload: Workload) -> Vec<(&'static str, Measure)> {
    let mut measures = match workload {
        Workload::Relay => vec![
            ("% of a core, in the server's processes", Measure::Cpu),
            ("% of a core, on the whole machine", Measure::MachineCpu),
            ("total memory (PSS), MiB", Measure::Memory),
            ("packets lost", Measure::Failed),
        ],
        Workload::Register | Workload::Saturation | Workload::Steady(_) => vec![
            ("CPU ms", Measure::Cpu),
            ("per second", Measure::Rate),
            ("server CPU, %", Measure::Utilisation),
            ("setup time p50, ms", Measure::Setup),
            ("failed", Measure::Failed),
        ],
    };
    measures.extend([
        ("context switches", Measure::Switches),
        ("syncs", Measure::Syncs),
        ("allocations", Measure::Allocations),
    ]);
    measures
}

/// Another server's result, and the ratio of ours to it.
fn cell(own: &Column, other: &Column, workload: Workload, measure: Measure) -> String {
    let value = rounded(other.value(workload, measure));
    match own.ratio_to(other, workload, measure) {
        _ if matches!(measure, Measure::Failed | Measure::Utilisation) => value,
        Guarded::Value(ratio) if (ratio > 1.0) != (measure == Measure::Rate) => {
            format!("{value} (**{ratio:.2}**)")
        }
        Guarded::Value(ratio) => format!("{value} ({ratio:.2})"),
        Guarded::Saturated => format!("{value} (saturated)"),
        Guarded::TooFewSamples(_) | Guarded::Undefined => value,
    }
}

/// About three significant digits.
fn rounded(result: Guarded) -> String {
    let decimals = match result.value().unwrap_or_default() {
        value if value >= 100.0 || value.fract() == 0.0 => 0,
        10.0.. => 1,
        1.0.. => 2,
        _ => 3,
    };
    format!("{result:.decimals$}")
}
