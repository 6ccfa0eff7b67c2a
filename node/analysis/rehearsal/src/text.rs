//! The terminal summary, and the wording that it shares with the HTML report.

use crate::estimate::Estimate;
use crate::input::list;
use crate::report::{Metric, Metrics, Report, Unit};

/// The headline metrics of a queue or scenario.
pub const HEADLINES: [&str; 5] = ["service_level", "abandon_rate", "asa_s", "occupancy", "lost"];

pub fn summary(report: &Report) -> String {
    let mut lines = input_summary(report);
    lines.extend(report.assumptions.iter().cloned());
    for (index, scenario) in report.scenarios.iter().enumerate() {
        lines.extend([String::new(), format!("Scenario {}: {}", index + 1, scenario.name)]);
        let versus = if index > 0 { "DIFFERENCE FROM 1" } else { "" };
        lines.push(format!("{:<48}{versus}", format!("All queues ({})", scenario.service_level_basis)));
        lines.extend(visible_metrics(&scenario.totals).map(row));
        lines.push(format!("Outcomes of all {} calls", report.input.calls));
        lines.extend(visible_metrics(&scenario.outcomes).map(row));
        for (name, queue) in scenario.queues.iter().filter(|_| scenario.queues.len() > 1) {
            lines.push(format!("Queue {name}"));
            let brief = queue.0.iter().filter(|metric| metric.key == "offered" || HEADLINES.contains(&metric.key));
            lines.extend(brief.filter(|metric| metric.estimate.is_some()).map(row));
        }
    }
    lines.extend([
        String::new(),
        method_description(report),
        format!("Seed {}, result hash {}", report.seed, report.hash),
    ]);
    lines.extend(report.warnings.iter().map(|warning| format!("warning: {warning}")));
    let printable: Vec<String> = lines.iter().map(|line| line.trim_end().replace(char::is_control, " ")).collect();
    printable.join("\n")
}

fn row(metric: &Metric) -> String {
    format!("  {:<26}{:<19} {}{}", metric.label, value(metric), difference(metric), recorded(metric))
}

/// All metrics except counts that are zero here and in the baseline.
pub fn visible_metrics(metrics: &Metrics) -> impl Iterator<Item = &Metric> {
    metrics.0.iter().filter(|metric| {
        !matches!(metric.unit, Unit::Count)
            || metric.estimate.iter().chain(&metric.difference).any(|estimate| estimate.value != 0.0)
    })
}

/// Summarises the rows and columns of the input.
pub fn input_summary(report: &Report) -> Vec<String> {
    let input = &report.input;
    let skipped: Vec<String> =
        input.skipped.iter().map(|(reason, count)| format!(", {count} skipped as {reason}")).collect();
    let mut lines = vec![
        format!("{}: {} rows, {} calls replayed{}.", input.file, input.rows, input.calls, skipped.concat()),
        format!("Period: {} to {}, {}.", input.from, input.to, input.timezone),
    ];
    if !input.ignored_columns.is_empty() {
        lines.push(format!("Columns not used: {}.", list(input.ignored_columns.iter().map(String::as_str))));
    }
    if let Some((rate, wait)) = input.recorded_abandon_rate.zip(input.recorded_mean_wait_s) {
        lines.push(format!("Recorded in the file: {:.1} % abandoned, mean wait {wait:.1} s.", rate * 100.0));
    }
    lines
}

pub fn method_description(report: &Report) -> String {
    let method = match (report.input.is_forecast, report.runs) {
        (true, runs) => {
            format!("Means of {runs} runs with Poisson arrivals, ± the 95 % confidence interval.")
        }
        (false, runs) if report.shrinkage > 0.0 => {
            format!("Means of {runs} replays with random breaks, ± the 95 % range of a single run.")
        }
        (false, runs) => {
            format!("One replay, ± the 95 % confidence interval from {} bootstrap samples of the calls.", runs - 1)
        }
    };
    method + if report.scenarios.len() > 1 { " * marks a significant difference." } else { "" }
}

pub fn value(metric: &Metric) -> String {
    metric.estimate.map_or_else(|| "-".to_owned(), |estimate| format_estimate(estimate, metric.unit, " %"))
}

pub fn recorded(metric: &Metric) -> String {
    metric.recorded.map(|value| format!("recorded {}", format_value(value, metric.unit))).unwrap_or_default()
}

pub fn difference(metric: &Metric) -> String {
    let Some(estimate) = metric.difference else {
        return String::new();
    };
    let sign = if estimate.value > 0.0 { "+" } else { "" };
    let mark = if estimate.excludes_zero() { " *" } else { "" };
    format!("{sign}{}{mark}", format_estimate(estimate, metric.unit, " points"))
}

fn format_estimate(estimate: Estimate, unit: Unit, percent: &str) -> String {
    let (scale, decimals, suffix) = match unit {
        Unit::Count => (1.0, usize::from(estimate.value.fract() != 0.0), ""),
        Unit::Ratio => (100.0, 1, percent),
        Unit::Seconds => (1.0, 1, " s"),
    };
    let margin =
        estimate.margin.filter(|margin| *margin > 0.0).map(|margin| format!(" ± {:.decimals$}", margin * scale));
    format!("{:.decimals$}{}{suffix}", estimate.value * scale, margin.unwrap_or_default())
}

/// Formats a value without a margin.
pub fn format_value(value: f64, unit: Unit) -> String {
    let margin = None;
    format_estimate(Estimate { value, margin }, unit, " %")
}
