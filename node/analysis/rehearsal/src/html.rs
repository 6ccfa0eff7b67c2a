//! The HTML report.

use strowger_formats::document::{Cell, Chart, Colour, Document, Mark, Section, Series, Table, Tile};

use crate::report::{Interval, Metric, Metrics, Report, ScenarioReport};
use crate::text::{self, HEADLINES};

pub fn document(report: &Report) -> Document {
    let mut sections = Vec::new();
    if report.scenarios.len() > 1 {
        sections.extend(Section::from_table(comparison(report), &text::method_description(report)));
    }
    sections.extend((0..report.scenarios.len()).map(|index| scenario(report, index)));
    let input = text::input_summary(report).into_iter().map(|line| ("Input", line));
    let modelled = report.assumptions.iter().cloned().chain(report.modelled.map(str::to_owned));
    let lines =
        input.chain([("Production code", report.real.to_owned())]).chain(modelled.map(|line| ("Modelled", line)));
    let table = Table::new(
        "Input and model",
        &["Part", "Details"],
        lines.map(|(part, line)| vec![Cell::new(part), Cell::new(line)]),
    );
    sections.extend(Section::from_table(Table { text_columns: 2, ..table }, ""));
    let input = &report.input;
    Document {
        language: "en",
        title: "Rehearsal".to_owned(),
        subtitle: format!("{} calls, {} to {} ({})", input.calls, input.from, input.to, input.timezone),
        warnings: report.warnings.clone(),
        sections,
        footer: vec![Cell::new(format!("Seed {}, result hash {}", report.seed, report.hash))],
        ..Document::default()
    }
}

fn comparison(report: &Report) -> Table {
    let subjects = report.scenarios.iter().map(|scenario| (scenario.name.clone(), headlines(&scenario.totals)));
    let mut table = Table { text_columns: 2, ..matrix("Comparison", "Scenario", subjects.collect()) };
    table.headers.insert(0, "No.".to_owned());
    // Every scenario but the first has two rows.
    for (index, row) in table.rows.iter_mut().enumerate() {
        row.insert(0, Cell::new(index.div_ceil(2) + 1));
    }
    table
}

fn scenario(report: &Report, index: usize) -> Section {
    let scenario = &report.scenarios[index];
    let table = |title: &str, metrics: &Metrics| {
        let columns = if index > 0 { 3 } else { 2 };
        let row = |metric: &Metric| {
            [metric.label.to_owned(), text::value(metric), text::difference(metric)].map(Cell::new)[..columns].to_vec()
        };
        Table::new(
            title,
            &["Metric", "Result", "Difference from scenario 1"][..columns],
            text::visible_metrics(metrics).map(row),
        )
    };
    let queues = scenario.queues.iter().map(|(name, metrics)| (name.clone(), metrics.0.iter().collect::<Vec<_>>()));
    Section {
        title: format!("Scenario {}: {}", index + 1, scenario.name),
        tiles: headlines(&scenario.totals).into_iter().map(tile).collect(),
        charts: charts(scenario, report.scenarios.first().filter(|_| index > 0)),
        tables: vec![
            table(&format!("Outcomes of all {} calls", report.input.calls), &scenario.outcomes),
            table("All queues", &scenario.totals),
            matrix("By queue", "Queue", queues.collect()),
        ],
        note: format!(
            "{} The service level is {}, and counts only calls that reach a queue.",
            text::method_description(report),
            scenario.service_level_basis
        ),
    }
}

fn tile(metric: &Metric) -> Tile {
    let format_bare = |value: f64| text::format_value(value, metric.unit);
    let margin = metric.estimate.and_then(|estimate| estimate.margin);
    Tile {
        label: metric.label.to_owned(),
        value: Cell::new(metric.estimate.map_or_else(|| "-".to_owned(), |estimate| format_bare(estimate.value))),
        detail: margin
            .map(|margin| format!("± {}", format_bare(margin)))
            .into_iter()
            .chain(metric.recorded.map(|_| text::recorded(metric)))
            .collect::<Vec<_>>()
            .join(", "),
    }
}

fn headlines(metrics: &Metrics) -> Vec<&Metric> {
    HEADLINES.iter().filter_map(|key| metrics.find(key)).collect()
}

/// A table with one row per subject and one column per metric. Differences from the baseline get an extra row.
fn matrix(title: &str, heading: &str, subjects: Vec<(String, Vec<&Metric>)>) -> Table {
    let (mut headings, mut rows) = (vec![heading], Vec::new());
    for metric in subjects.iter().take(1).flat_map(|(_, metrics)| metrics) {
        headings.push(metric.label);
    }
    for (name, metrics) in &subjects {
        let row = |name: &str, text: fn(&Metric) -> String| {
            std::iter::once(name.to_owned()).chain(metrics.iter().copied().map(text)).map(Cell::new).collect::<Vec<_>>()
        };
        rows.push(row(name, text::value));
        if metrics.iter().any(|metric| metric.difference.is_some()) {
            rows.push(row("↳ difference from scenario 1", text::difference));
        }
    }
    Table::new(title, &headings, rows)
}

fn charts(scenario: &ScenarioReport, baseline: Option<&ScenarioReport>) -> Vec<Chart> {
    let intervals = &scenario.intervals;
    // Starts are `YYYY-MM-DD HH:MM`.
    let same_day = || intervals.windows(2).map(|pair| pair[0].start[..10] == pair[1].start[..10]);
    let part = match (same_day().all(|same| same), same_day().any(|same| same)) {
        (true, _) => 11..16,
        (false, true) => 5..16,
        (false, false) => 5..10,
    };
    let labels: Vec<String> = intervals.iter().map(|interval| interval.start[part.clone()].to_owned()).collect();
    let bars = |name: &str, colour: Colour, value: fn(&Interval) -> Option<f64>| {
        Series::new(name, Mark::Bar, colour, intervals.iter().map(value))
    };
    let calls = vec![
        bars("Answered", Colour::Blue, |interval| interval.answered),
        bars("Abandoned", Colour::Orange, |interval| interval.abandoned),
        bars("Overflow or callback", Colour::Grey, |interval| interval.diverted),
        bars("Blocked or dropped", Colour::Black, |interval| interval.lost),
    ];
    let level = |name: &str, mark: Mark, colour: Colour, scenario: &ScenarioReport| {
        Series::new(
            name,
            mark,
            colour,
            scenario.intervals.iter().map(|interval| interval.service_level.map(|level| level * 100.0)),
        )
    };
    let mut levels = vec![level("This scenario", Mark::Line, Colour::Blue, scenario)];
    levels.extend(baseline.map(|baseline| level("Scenario 1", Mark::Dashed, Colour::Black, baseline)));
    let recorded = intervals.iter().map(|interval| interval.recorded_service_level.map(|level| level * 100.0));
    if recorded.clone().any(|level| level.is_some()) {
        levels.push(Series::new("Recorded", Mark::Dashed, Colour::Orange, recorded));
    }
    vec![Chart::new("Calls", &labels, calls), Chart::new("Service level", &labels, levels).percent()]
}
