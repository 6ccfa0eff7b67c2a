//! The table of the comparison: a column for each subject, and a row for each work and resource.

use std::fmt::Write as _;

use strowger_tests::agent_calls::quantile;

use super::server::Subject;
use super::{Cost, LOW_RATE, TALKS, TOGETHER, Turn};
use crate::CALL_RATE;

/// The position of the talk in a [`Turn`].
const TALK: usize = 4;

/// A subject with its measurements.
pub struct Column {
    pub name: String,
    pub subject: Subject,
    pub turns: Vec<Turn>,
    /// The turn in which allocations were counted.
    pub counted: Option<Turn>,
}

#[derive(Clone, Copy)]
enum Figure {
    Cpu,
    MachineCpu,
    PerSecond,
    Latency,
    Memory,
    Switches,
    Syncs,
    Allocations,
    Failed,
}

impl Column {
    pub fn new(name: String, subject: Subject) -> Self {
        Self {
            name,
            subject,
            turns: Vec::new(),
            counted: None,
        }
    }

    /// The figure of a work, once for each turn that has measured it. Failures are one sum over all turns.
    fn values(&self, work: usize, figure: Figure) -> Vec<f64> {
        if work == TALK && !self.subject.relays() {
            return Vec::new();
        }
        let timed = |of: fn(&Cost) -> f64| self.turns.iter().map(move |turn| of(&turn[work]));
        match figure {
            Figure::Cpu if work == TALK => timed(|cost| cost.each.cpu_ms / 10.0).collect(),
            Figure::Cpu => timed(|cost| cost.each.cpu_ms).collect(),
            Figure::MachineCpu => timed(|cost| cost.each.machine_cpu_ms / 10.0).collect(),
            Figure::PerSecond => timed(|cost| cost.per_second).collect(),
            Figure::Latency => timed(|cost| cost.latency_ms).collect(),
            Figure::Memory => timed(|cost| cost.each.memory_mib).collect(),
            Figure::Switches => timed(|cost| cost.each.switches).collect(),
            Figure::Syncs => timed(|cost| cost.each.syncs).collect(),
            Figure::Allocations => {
                let counted = self.counted.iter();
                counted.map(|turn| turn[work].each.allocations).collect()
            }
            Figure::Failed => vec![timed(|cost| cost.failed).sum()],
        }
    }
}

/// Writes the section. The last of `builds` is the one with which all others are compared.
pub fn write(text: &mut String, builds: &[Column], peers: &[Column], missing: &[&str]) {
    let (now, old) = builds.split_last().expect("these programs are measured");
    let _ = writeln!(
        text,
        "## Comparison with Asterisk and Kamailio\n\nThe same phones call each server, and every REGISTER and INVITE \
         is challenged. Asterisk runs with a minimal module set, without CDR, CEL or AMI, with pre-started thread \
         pools and native RTP bridging. Kamailio is a stateful proxy with in-memory registrations, and rtpengine runs \
         in user space. Neither peer replicates anything. At saturation the server is pinned to one core, and SIPp \
         keeps {TOGETHER} transactions in flight from the other. Only relayed calls have audio (G.711). Linux charges \
         the eBPF relay's work to the sender, so compare the whole machine there.\n\n\
         Strowger's figures are medians of {} runs, the peers' are single runs. Parentheses give Strowger divided by \
         that column, in **bold** where Strowger is behind. Under load, Strowger batches commits for up to 30 ms, \
         which trades setup time for CPU. At low load, heartbeats dominate its CPU. SIPp measures \
         time in steps of 4 ms.\n",
        now.turns.len()
    );
    let others: Vec<&Column> = old.iter().chain(peers).collect();
    let names: String = others
        .iter()
        .map(|one| format!(" {} |", one.name))
        .collect();
    let rule = "---|".repeat(others.len());
    let _ = writeln!(
        text,
        "| Workload | Measure | Strowger |{names}\n|---|---|---|{rule}"
    );
    let works = [
        "REGISTER at saturation".to_owned(),
        "call at saturation".to_owned(),
        format!("call at {CALL_RATE} calls/s"),
        format!("call at {LOW_RATE} calls/s"),
        format!("relayed call, one of {TALKS}"),
    ];
    for (work, mut title) in works.into_iter().enumerate() {
        for &(name, figure) in figures(work) {
            let is_internal = matches!(
                figure,
                Figure::Switches | Figure::Syncs | Figure::Allocations
            );
            let is_fixed_rate = work > 1 && matches!(figure, Figure::PerSecond);
            if is_fixed_rate || (is_internal && old.is_empty()) {
                continue;
            }
            let own = now.values(work, figure);
            let title = std::mem::take(&mut title);
            let _ = write!(text, "| {title} | {name} | {} |", shown(median(&own)));
            for other in &others {
                let _ = write!(
                    text,
                    " {} |",
                    cell(&own, &other.values(work, figure), figure)
                );
            }
            text.push('\n');
        }
    }
    text.push('\n');
    for name in missing {
        let _ = writeln!(text, "{name} is not available on this machine.\n");
    }
}

fn figures(work: usize) -> &'static [(&'static str, Figure)] {
    const SIGNALLING: [(&str, Figure); 7] = [
        ("CPU ms", Figure::Cpu),
        ("context switches", Figure::Switches),
        ("syncs", Figure::Syncs),
        ("allocations", Figure::Allocations),
        ("per second", Figure::PerSecond),
        ("setup time p50, ms", Figure::Latency),
        ("failed", Figure::Failed),
    ];
    const SOUND: [(&str, Figure); 5] = [
        ("% of a core, in the server's processes", Figure::Cpu),
        ("% of a core, on the whole machine", Figure::MachineCpu),
        ("context switches per second", Figure::Switches),
        ("total memory (PSS), MiB", Figure::Memory),
        ("packets lost", Figure::Failed),
    ];
    if work == TALK { &SOUND } else { &SIGNALLING }
}

/// The figure of another subject, and the ratio of ours to it.
fn cell(own: &[f64], other: &[f64], figure: Figure) -> String {
    let ratio = if own.len() == other.len() {
        let pairs = own.iter().zip(other).map(|(own, other)| own / other);
        median(&pairs.collect::<Vec<_>>())
    } else {
        median(own) / median(other)
    };
    let value = shown(median(other));
    if ratio.is_finite() && !matches!(figure, Figure::Failed) {
        let is_behind = (ratio > 1.0) != matches!(figure, Figure::PerSecond);
        let bold = if is_behind { "**" } else { "" };
        return format!("{value} ({bold}{ratio:.2}{bold})");
    }
    value
}

/// With an even number of values, the mean of the two in the middle.
fn median(values: &[f64]) -> f64 {
    (quantile(values, 0.499) + quantile(values, 0.5)) / 2.0
}

/// About three digits.
fn shown(value: f64) -> String {
    let decimals = match value {
        _ if value.is_nan() => return "–".to_owned(),
        _ if value >= 100.0 || value.fract() == 0.0 => 0,
        _ if value >= 10.0 => 1,
        _ if value >= 1.0 => 2,
        _ => 3,
    };
    format!("{value:.decimals$}")
}
