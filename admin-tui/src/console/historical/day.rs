//! Tables and charts for a single day: queue statistics, agent statistics, or forecast staffing needs compared with
//! scheduled shifts.

use std::cmp::Reverse;
use std::collections::HashMap;

use jiff::{SignedDuration, Timestamp};
use strowger_api::{CallStats, CoverageInterval};

use super::HistoricalData;
use crate::console::grid::{
    Cell, Grid, Row, Tone, columns, duration_cell, left, number_cell, optional_number_cell, optional_text_cell,
    percent_cell, priority_column, right, row, text_cell,
};
use crate::console::i18n::english;
use crate::console::target::TargetKind;
use crate::console::view::View;
use crate::console::views::chart::{Bar, Chart};
use crate::console::views::{ViewContext, agent_label};
use crate::text;

columns!(QUEUES, queue_cells(ctx: &ViewContext<'_>, label: &str, stats: &CallStats) {
    let level = percent_cell(stats.sl_permille);
    let missed = Cell { text: format!("▼ {}", level.text), tone: Tone::Bad, ..level };
    priority_column("QUEUE", 16) => text_cell(label),
    right("OFFERED", 5) => number_cell(stats.offered),
    right("ANSWERED", 5) => number_cell(stats.answered),
    right("ABANDONED", 5) => number_cell(stats.abandoned),
    right("SL", 6) => if misses_goal(ctx, stats) { missed } else { level },
    right("ASA", 5) => duration_cell(stats.asa_ms),
    right("AHT", 5) => duration_cell(stats.aht_ms),
    right("LONGEST", 5) => duration_cell(Some(stats.wait_max_ms)),
    right("OVERFLOWED", 5) => number_cell(stats.overflowed),
    right("TRANSFERS", 5) => number_cell(stats.transfers),
});

columns!(AGENTS, agent_cells(label: &str, stats: &CallStats) {
    priority_column("AGENT", 16) => text_cell(label),
    right("ANSWERED", 5) => number_cell(stats.answered),
    right("MISSED", 5) => number_cell(stats.missed),
    right("AHT", 5) => duration_cell(stats.aht_ms),
    right("OCCUPANCY", 5) => percent_cell(stats.occupancy_permille),
    right("SIGNED IN", 8) => duration_cell(Some(stats.staffed_ms)),
    right("NOT READY", 8) => duration_cell(Some(stats.paused_ms)),
    right("TALK", 8) => duration_cell(Some(stats.talk_ms)),
    right("OUTBOUND", 5) => number_cell(stats.outbound),
    right("TRANSFERS", 5) => number_cell(stats.transfers),
});

// A pool is a set of queues that share agents.
columns!(POOLS, pool_cells(pool: &[CoverageInterval], worst: Option<(f64, &str)>) {
    left("QUEUES", 14) => text_cell(&pool_name(pool)),
    right("CALLS", 5) => optional_number_cell(pool.iter().map(|part| part.calls).sum::<Option<f64>>().map(rounded)),
    right("NEEDED H", 6) => decimal_cell(pool.iter().map(|part| Some(f64::from(part.needed?) / 2.0)).sum()),
    right("SCHEDULED H", 6) => decimal_cell(Some(pool.iter().map(|part| part.scheduled / 2.0).sum())),
    right("MAX SHORTFALL", 5) => decimal_cell(worst.map(|(agents, _)| agents)),
    left("WORST AT", 5) => optional_text_cell(worst.map(|(_, start)| start)),
});

columns!(COVERAGE, coverage_cells(interval: &CoverageInterval) {
    left("START", 5) => text_cell(start_time(interval)),
    right("CALLS", 5) => decimal_cell(interval.calls),
    right("NEEDED", 5) => optional_number_cell(interval.needed.map(u64::from)),
    right("SCHEDULED", 5) => decimal_cell(Some(interval.scheduled)),
    right("SHORTFALL", 5) => decimal_cell(shortfall(interval)),
    right("SL", 4) => percent_cell(interval.sl_permille),
});

pub(super) fn summary(ctx: &ViewContext<'_>, view: View) -> Vec<Cell> {
    let historical = &ctx.model.historical;
    let Some(day) = historical.day(view) else {
        return Vec::new();
    };
    let weekdays = [
        english("Mon"),
        english("Tue"),
        english("Wed"),
        english("Thu"),
        english("Fri"),
        english("Sat"),
        english("Sun"),
    ];
    let weekday = weekdays.get(usize::from(day.weekday().to_monday_zero_offset().unsigned_abs()));
    let subject = historical.subject.as_ref().map(|name| format!(" › {name}")).unwrap_or_default();
    let title = format!("{} {day}{subject}", ctx.translate(weekday.unwrap_or(&"")));
    let mut lines = vec![text_cell(text::fit(&text::sanitise(&title), 58).trim_end())];
    if let Some(pool) = selected_pool(ctx).filter(|_| view == View::Staffing) {
        if pool.iter().all(|interval| interval.needed.is_none()) {
            lines.push(text_cell(ctx.translate("no forecast: too little call history")).tone(Tone::Warn));
        }
        if pool.iter().all(|interval| interval.scheduled <= 0.0) {
            lines.push(
                text_cell(ctx.translate("no shifts on this day: load them with strowger shift import"))
                    .tone(Tone::Warn),
            );
        }
    }
    lines
}

pub(super) fn grid(ctx: &ViewContext<'_>, view: View) -> Grid {
    let historical = &ctx.model.historical;
    let is_queues = view == View::QueueStatistics;
    let columns = if is_queues { QUEUES } else { AGENTS };
    let cells = |label: &str, stats| if is_queues { queue_cells(ctx, label, stats) } else { agent_cells(label, stats) };
    match (view, historical.shows_intervals) {
        (View::Staffing, false) => {
            let mut rows: Vec<Row> = pools(ctx).map(pool_row).collect();
            rows.sort_by_key(|row| !row.is_urgent);
            Grid::new(POOLS, rows, ctx.translations)
        }
        (View::Staffing, true) => {
            let staffed = selected_pool(ctx)
                .into_iter()
                .flatten()
                .filter(|interval| interval.scheduled > 0.0 || interval.needed > Some(0));
            Grid::new(COVERAGE, staffed.map(coverage_row).collect(), ctx.translations)
        }
        (_, false) => {
            let agents = ctx.model.agents.iter().filter(|_| view == View::AgentStatistics);
            let names: HashMap<&str, &str> =
                agents.filter_map(|agent| Some((agent.id.as_str(), agent.name.as_deref()?))).collect();
            let mut all: Vec<&CallStats> = statistics(historical.list_data(view)).into_iter().flatten().collect();
            all.sort_by_key(|stats| Reverse((stats.offered, stats.answered, stats.staffed_ms)));
            let rows = all.into_iter().map(|stats| {
                let label = agent_label(names.get(stats.name.as_str()).copied(), &stats.name);
                row(TargetKind::Historical, &stats.name, cells(&label, stats))
            });
            Grid::new(columns, rows.collect(), ctx.translations)
        }
        (_, true) => {
            let rows = hourly(ctx, view).into_iter().flatten().filter_map(|stats| {
                let from = stats.from_at.as_ref()?;
                Some(row(TargetKind::Historical, from, cells(&hour_label(ctx, from.parse().ok()?), stats)))
            });
            let mut grid = Grid::new(columns, rows.collect(), ctx.translations);
            ctx.translate("START").clone_into(&mut grid.headings[0]);
            grid
        }
    }
}

/// The charts of the selected row, once they are loaded.
pub fn charts(ctx: &ViewContext<'_>, view: View) -> Option<[Chart; 2]> {
    if view == View::Staffing {
        return selected_pool(ctx).map(|pool| staffing_charts(ctx, pool));
    }
    let (stored, day) = (hourly(ctx, view)?, ctx.model.historical.day(view)?.to_zoned_datetime(ctx.model.zone()).ok()?);
    let end = day.tomorrow().ok()?.timestamp();
    let chart = |title: &str, is_percent: bool, value: fn(&CallStats) -> Option<u64>| {
        let hours =
            std::iter::successors(Some(day.timestamp()), |at| at.checked_add(SignedDuration::from_hours(1)).ok());
        let bars = hours.take_while(|at| *at < end).map(|at| {
            let hour = at.as_millisecond()..at.as_millisecond() + 3_600_000;
            let found = stored.iter().find(|stats| {
                stats.from_at.as_deref().and_then(text::parse_timestamp_ms).is_some_and(|from| hour.contains(&from))
            });
            let tone = match found.filter(|_| is_percent && view == View::QueueStatistics) {
                Some(stats) if misses_goal(ctx, stats) => Tone::Bad,
                Some(_) => Tone::Good,
                None => Tone::Plain,
            };
            Bar { label: axis_label(&hour_label(ctx, at)), value: found.and_then(value), needed: None, tone }
        });
        Chart { summary: String::new(), title: ctx.translate(title).to_owned(), is_percent, bars: bars.collect() }
    };
    Some(match view {
        View::QueueStatistics => [
            chart(english("Offered calls"), false, |stats| Some(stats.offered)),
            chart(english("Service level"), true, |stats| Some(stats.sl_permille? / 10)),
        ],
        _ => [
            chart(english("Answered calls"), false, |stats| Some(stats.answered)),
            chart(english("Occupancy"), true, |stats| Some(stats.occupancy_permille? / 10)),
        ],
    })
}

fn statistics(data: Option<&HistoricalData>) -> Option<&[CallStats]> {
    match data? {
        HistoricalData::Statistics(list) => Some(list),
        _ => None,
    }
}

fn hourly<'a>(ctx: &ViewContext<'a>, view: View) -> Option<&'a [CallStats]> {
    statistics(ctx.model.historical.detail_at(&ctx.model.historical.chart_path(view)?))
}

fn hour_label(ctx: &ViewContext<'_>, at: Timestamp) -> String {
    at.to_zoned_datetime(ctx.model.zone()).strftime("%H:%M").to_string()
}

/// Labels every third hour.
fn axis_label(time: &str) -> String {
    let hour = time.strip_suffix(":00").filter(|hour| hour.parse().is_ok_and(|hour: u8| hour.is_multiple_of(3)));
    hour.unwrap_or_default().to_owned()
}

fn misses_goal(ctx: &ViewContext<'_>, stats: &CallStats) -> bool {
    let queue = ctx.model.queue(&stats.name);
    stats.sl_permille.zip(queue.and_then(|queue| queue.sl_goal_permille)).is_some_and(|(level, goal)| level < goal)
}

fn pools<'a>(ctx: &ViewContext<'a>) -> impl Iterator<Item = &'a [CoverageInterval]> {
    let intervals = match ctx.model.historical.list_data(View::Staffing) {
        Some(HistoricalData::Coverage(coverage)) => coverage.intervals.as_slice(),
        _ => &[],
    };
    intervals.chunk_by(|interval, other| interval.queues == other.queues)
}

fn selected_pool<'a>(ctx: &ViewContext<'a>) -> Option<&'a [CoverageInterval]> {
    pools(ctx).find(|pool| ctx.model.historical.subject == Some(pool_name(pool)))
}

fn pool_name(pool: &[CoverageInterval]) -> String {
    pool.first().map(|interval| interval.queues.join(", ")).unwrap_or_default()
}

fn shortfall(interval: &CoverageInterval) -> Option<f64> {
    interval.surplus.filter(|surplus| *surplus < 0.0).map(f64::abs)
}

fn start_time(interval: &CoverageInterval) -> &str {
    interval.start.get(11..16).unwrap_or_default()
}

fn pool_row(pool: &[CoverageInterval]) -> Row {
    let shortfalls = pool.iter().rev().filter_map(|interval| Some((shortfall(interval)?, start_time(interval))));
    let worst = shortfalls.max_by(|a, b| a.0.total_cmp(&b.0));
    row(TargetKind::Historical, &pool_name(pool), pool_cells(pool, worst)).urgent(worst.is_some())
}

fn coverage_row(interval: &CoverageInterval) -> Row {
    row(TargetKind::Historical, &interval.start, coverage_cells(interval)).urgent(shortfall(interval).is_some())
}

fn staffing_charts(ctx: &ViewContext<'_>, pool: &[CoverageInterval]) -> [Chart; 2] {
    let calls = |interval: &CoverageInterval| Bar {
        label: axis_label(start_time(interval)),
        value: interval.calls.map(rounded),
        needed: None,
        tone: Tone::Plain,
    };
    let agents = |interval: &CoverageInterval| Bar {
        // Rounding up would hide a shortfall.
        value: Some(rounded(interval.scheduled.floor())),
        needed: interval.needed.map(u64::from),
        tone: Tone::Good,
        ..calls(interval)
    };
    let chart = |title: &str, bars: Vec<Bar>| Chart {
        summary: String::new(),
        title: ctx.translate(title).to_owned(),
        is_percent: false,
        bars,
    };
    [
        chart(english("Scheduled agents (░ shortfall, + surplus)"), pool.iter().map(agents).collect()),
        chart(english("Forecast calls per half hour"), pool.iter().map(calls).collect()),
    ]
}

fn decimal_cell(value: Option<f64>) -> Cell {
    value.map_or_else(
        || optional_text_cell(None),
        |value| text_cell(&format!("{value:.1}")).with_sort_key(rounded(10.0 * value)),
    )
}

fn rounded(value: f64) -> u64 {
    value.round() as u64
}
