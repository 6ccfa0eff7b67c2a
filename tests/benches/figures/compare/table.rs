//! The table of the comparison: a column for each subject, and a row for each work and resource.

use std::fmt::Write as _;

use strowger_tests::agent_calls::quantile;

use super::server::Subject;
use super::{Cost, TALKS, TOGETHER, Turn};
use crate::CALL_RATE;

/// The position of the talk in a [`Turn`].
const TALK: usize = 3;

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
        "## Side by side\n\nThe same phones against each server, in one run. Strowger is three nodes, with everything \
         replicated and synced, and its figures are their sums. Asterisk writes no call records here, and Kamailio \
         is a proxy that keeps everything in memory. Every REGISTER and INVITE is challenged. At saturation the \
         server has one core, and SIPp on the other has {TOGETHER} under way; else all share the cores. Only relayed \
         calls have sound: G.711 in both directions. The kernel relays most of it for Strowger, and Linux \
         charges that work to the sender of a packet. So the whole machine is measured too, with the phones.\n\n\
         The figures of Strowger are medians of {} turns, and a peer has one turn. In parentheses is \"now\" divided \
         by that column; for another build, it is the median over pairs of turns that followed each other. Syncs \
         are those of the replicated log. jemalloc has counted the allocations in a further turn.\n",
        now.turns.len()
    );
    let others: Vec<&Column> = old.iter().chain(peers).collect();
    let names: String = others
        .iter()
        .map(|one| format!(" {} |", one.name))
        .collect();
    let rule = "---|".repeat(others.len());
    let _ = writeln!(text, "| Work | Figure | now |{names}\n|---|---|---|{rule}");
    let works = [
        "REGISTER at saturation".to_owned(),
        "call at saturation".to_owned(),
        format!("call at {CALL_RATE} calls/s"),
        format!("relayed call, one of {TALKS}"),
    ];
    for (work, mut title) in works.into_iter().enumerate() {
        for &(name, figure) in figures(work) {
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
        let _ = writeln!(
            text,
            "{name} cannot be had on this machine, and was left out.\n"
        );
    }
}

fn figures(work: usize) -> &'static [(&'static str, Figure)] {
    const SIGNALLING: [(&str, Figure); 6] = [
        ("CPU ms", Figure::Cpu),
        ("context switches", Figure::Switches),
        ("syncs", Figure::Syncs),
        ("allocations", Figure::Allocations),
        ("done per second", Figure::PerSecond),
        ("failed, in all turns", Figure::Failed),
    ];
    const SOUND: [(&str, Figure); 4] = [
        ("% of a core, in the server's processes", Figure::Cpu),
        ("% of a core, on the whole machine", Figure::MachineCpu),
        ("context switches per second", Figure::Switches),
        ("packets lost, in all turns", Figure::Failed),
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
        return format!("{value} ({ratio:.2})");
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
