//! One day as a list and charts: the statistics of queues or agents, or the forecast against the shifts.

use std::cmp::Reverse;
use std::collections::HashMap;

use jiff::{SignedDuration, Timestamp};
use strowger_api::{CallStats, CoverageInterval};

use super::PastData;
use crate::console::grid::{
    Cell, Column, Grid, Row, Tone, duration_cell, left, number_cell, optional_number_cell, optional_text_cell,
    percent_cell, priority_column, right, row, text_cell,
};
use crate::console::target::TargetKind;
use crate::console::view::View;
use crate::console::views::{ViewContext, agent_label};
use crate::console::words::english;
use crate::text;

/// The columns of queues, and of one queue's hours.
pub static QUEUES: [[Column; 10]; 2] = [queue_columns("QUEUE"), queue_columns("START")];
/// The columns of agents, and of one agent's hours.
pub static AGENTS: [[Column; 10]; 2] = [agent_columns("AGENT"), agent_columns("START")];
/// The columns of pools, which are queues that share agents.
pub static POOLS: [Column; 6] = [
    left("QUEUES", 14),
    right("CALLS", 5),
    right("NEEDED H", 6),
    right("SCHEDULED H", 6),
    right("MAX SHORTFALL", 5),
    left("WORST AT", 5),
];
/// The columns of one pool's half hours.
pub static COVERAGE: [Column; 6] = [
    left("START", 5),
    right("CALLS", 5),
    right("NEEDED", 5),
    right("SCHEDULED", 5),
    right("SHORTFALL", 5),
    right("SL", 4),
];

const fn queue_columns(first: &'static str) -> [Column; 10] {
    [
        priority_column(first, 16),
        right("OFFERED", 5),
        right("ANSWERED", 5),
        right("ABANDONED", 5),
        right("SL", 6),
        right("ASA", 5),
        right("AHT", 5),
        right("LONGEST", 5),
        right("OVERFLOWED", 5),
        right("TRANSFERS", 5),
    ]
}

const fn agent_columns(first: &'static str) -> [Column; 10] {
    [
        priority_column(first, 16),
        right("ANSWERED", 5),
        right("MISSED", 5),
        right("AHT", 5),
        right("OCCUPANCY", 5),
        right("SIGNED IN", 8),
        right("NOT READY", 8),
        right("TALK", 8),
        right("OUTBOUND", 5),
        right("TRANSFERS", 5),
    ]
}

#[derive(Debug)]
pub struct DayChart {
    /// The translated title.
    pub title: String,
    /// The values are percentages.
    pub is_percent: bool,
    /// One per interval.
    pub bars: Vec<DayBar>,
}

#[derive(Debug)]
pub struct DayBar {
    /// The local start, as `09:30`.
    pub start: String,
    /// `None` if it is unknown.
    pub value: Option<u64>,
    /// A level against which shortfall and surplus are drawn.
    pub needed: Option<u64>,
    pub tone: Tone,
}

pub(super) fn summary(look: &ViewContext<'_>, view: View) -> Vec<Cell> {
    let past = &look.model.past;
    let Some(day) = past.day(view) else {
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
    let subject = past.subject.as_ref().map(|name| format!(" › {name}")).unwrap_or_default();
    let title = format!("{} {day}{subject}", look.translate(weekday.unwrap_or(&"")));
    let mut lines = vec![text_cell(text::fit(&text::sanitise(&title), 58).trim_end())];
    if let Some(pool) = selected_pool(look).filter(|_| view == View::Staffing) {
        if pool.iter().all(|one| one.needed.is_none()) {
            lines.push(text_cell(look.translate("no forecast: too little call history")).tone(Tone::Warn));
        }
        if pool.iter().all(|one| one.scheduled <= 0.0) {
            lines.push(
                text_cell(look.translate("no shifts on this day: load them with strowger shift import"))
                    .tone(Tone::Warn),
            );
        }
    }
    lines
}

pub(super) fn grid(look: &ViewContext<'_>, view: View) -> Grid {
    let past = &look.model.past;
    let [subjects, hours] = if view == View::QueueStatistics { &QUEUES } else { &AGENTS };
    match (view, past.shows_intervals) {
        (View::Staffing, false) => {
            let mut rows: Vec<Row> = pools(look).map(pool_row).collect();
            rows.sort_by_key(|row| !row.is_urgent);
            Grid::new(&POOLS, rows, look.words)
        }
        (View::Staffing, true) => {
            let open =
                selected_pool(look).into_iter().flatten().filter(|one| one.scheduled > 0.0 || one.needed > Some(0));
            Grid::new(&COVERAGE, open.map(coverage_row).collect(), look.words)
        }
        (_, false) => {
            let agents = look.model.agents.iter().filter(|_| view == View::AgentStatistics);
            let names: HashMap<&str, &str> =
                agents.filter_map(|one| Some((one.id.as_str(), one.name.as_deref()?))).collect();
            let mut all: Vec<&CallStats> = statistics(past.listed(view)).into_iter().flatten().collect();
            all.sort_by_key(|one| Reverse((one.offered, one.answered, one.staffed_ms)));
            let rows = all.into_iter().map(|one| {
                let label = agent_label(names.get(one.name.as_str()).copied(), &one.name);
                row(TargetKind::Past, &one.name, statistics_cells(look, view, &label, one))
            });
            Grid::new(subjects, rows.collect(), look.words)
        }
        (_, true) => {
            let rows = hourly(look, view).into_iter().flatten().filter_map(|one| {
                let from = one.from_at.as_ref()?;
                Some(row(
                    TargetKind::Past,
                    from,
                    statistics_cells(look, view, &hour_label(look, from.parse().ok()?), one),
                ))
            });
            Grid::new(hours, rows.collect(), look.words)
        }
    }
}

/// The charts of the selected row, once they are loaded.
pub fn charts(look: &ViewContext<'_>, view: View) -> Option<[DayChart; 2]> {
    if view == View::Staffing {
        return selected_pool(look).map(|pool| staffing_charts(look, pool));
    }
    let (stored, day) = (hourly(look, view)?, look.model.past.day(view)?.to_zoned(look.model.zone()).ok()?);
    let end = day.tomorrow().ok()?.timestamp();
    let chart = |title: &str, is_percent: bool, value: fn(&CallStats) -> Option<u64>| {
        let hours =
            std::iter::successors(Some(day.timestamp()), |at| at.checked_add(SignedDuration::from_hours(1)).ok());
        let bars = hours.take_while(|at| *at < end).map(|at| {
            let hour = at.as_millisecond()..at.as_millisecond() + 3_600_000;
            let found = stored
                .iter()
                .find(|one| one.from_at.as_deref().and_then(text::instant_ms).is_some_and(|from| hour.contains(&from)));
            let tone = match found.filter(|_| is_percent && view == View::QueueStatistics) {
                Some(one) if misses_goal(look, one) => Tone::Bad,
                Some(_) => Tone::Good,
                None => Tone::Plain,
            };
            DayBar { start: hour_label(look, at), value: found.and_then(value), needed: None, tone }
        });
        DayChart { title: look.translate(title).to_owned(), is_percent, bars: bars.collect() }
    };
    Some(match view {
        View::QueueStatistics => [
            chart(english("Offered calls"), false, |one| Some(one.offered)),
            chart(english("Service level"), true, |one| Some(one.sl_permille? / 10)),
        ],
        _ => [
            chart(english("Answered calls"), false, |one| Some(one.answered)),
            chart(english("Occupancy"), true, |one| Some(one.occupancy_permille? / 10)),
        ],
    })
}

fn statistics(data: Option<&PastData>) -> Option<&[CallStats]> {
    match data? {
        PastData::Statistics(list) => Some(list),
        _ => None,
    }
}

fn hourly<'a>(look: &ViewContext<'a>, view: View) -> Option<&'a [CallStats]> {
    statistics(look.model.past.detail_at(&look.model.past.chart_path(view)?))
}

fn hour_label(look: &ViewContext<'_>, at: Timestamp) -> String {
    at.to_zoned(look.model.zone()).strftime("%H:%M").to_string()
}

fn misses_goal(look: &ViewContext<'_>, one: &CallStats) -> bool {
    let queue = look.model.queue(&one.name);
    one.sl_permille.zip(queue.and_then(|queue| queue.sl_goal_permille)).is_some_and(|(level, goal)| level < goal)
}

fn statistics_cells(look: &ViewContext<'_>, view: View, label: &str, one: &CallStats) -> Vec<Cell> {
    if view == View::AgentStatistics {
        return vec![
            text_cell(label),
            number_cell(one.answered),
            number_cell(one.missed),
            duration_cell(one.aht_ms),
            percent_cell(one.occupancy_permille),
            duration_cell(Some(one.staffed_ms)),
            duration_cell(Some(one.paused_ms)),
            duration_cell(Some(one.talk_ms)),
            number_cell(one.outbound),
            number_cell(one.transfers),
        ];
    }
    let mut level = percent_cell(one.sl_permille);
    if misses_goal(look, one) {
        (level.text, level.tone) = (format!("▼ {}", level.text), Tone::Bad);
    }
    vec![
        text_cell(label),
        number_cell(one.offered),
        number_cell(one.answered),
        number_cell(one.abandoned),
        level,
        duration_cell(one.asa_ms),
        duration_cell(one.aht_ms),
        duration_cell(Some(one.wait_max_ms)),
        number_cell(one.overflowed),
        number_cell(one.transfers),
    ]
}

fn pools<'a>(look: &ViewContext<'a>) -> impl Iterator<Item = &'a [CoverageInterval]> {
    let intervals = match look.model.past.listed(View::Staffing) {
        Some(PastData::Coverage(coverage)) => coverage.intervals.as_slice(),
        _ => &[],
    };
    intervals.chunk_by(|one, other| one.queues == other.queues)
}

fn selected_pool<'a>(look: &ViewContext<'a>) -> Option<&'a [CoverageInterval]> {
    pools(look).find(|pool| look.model.past.subject == Some(pool_name(pool)))
}

fn pool_name(pool: &[CoverageInterval]) -> String {
    pool.first().map(|one| one.queues.join(", ")).unwrap_or_default()
}

fn shortfall(one: &CoverageInterval) -> Option<f64> {
    one.surplus.filter(|surplus| *surplus < 0.0).map(f64::abs)
}

fn start_time(one: &CoverageInterval) -> &str {
    one.start.get(11..16).unwrap_or_default()
}

fn pool_row(pool: &[CoverageInterval]) -> Row {
    let short = pool.iter().rev().filter_map(|one| Some((shortfall(one)?, start_time(one))));
    let (worst, name) = (short.max_by(|one, other| one.0.total_cmp(&other.0)), pool_name(pool));
    let cells = vec![
        text_cell(&name),
        optional_number_cell(pool.iter().map(|one| one.calls).sum::<Option<f64>>().map(rounded)),
        decimal_cell(pool.iter().map(|one| one.needed.map(|agents| f64::from(agents) / 2.0)).sum()),
        decimal_cell(Some(pool.iter().map(|one| one.scheduled / 2.0).sum())),
        decimal_cell(worst.map(|(agents, _)| agents)),
        optional_text_cell(worst.map(|(_, start)| start)),
    ];
    row(TargetKind::Past, &name, cells).urgent(worst.is_some())
}

fn coverage_row(one: &CoverageInterval) -> Row {
    let cells = vec![
        text_cell(start_time(one)),
        decimal_cell(one.calls),
        optional_number_cell(one.needed.map(u64::from)),
        decimal_cell(Some(one.scheduled)),
        decimal_cell(shortfall(one)),
        percent_cell(one.sl_permille),
    ];
    row(TargetKind::Past, &one.start, cells).urgent(shortfall(one).is_some())
}

fn staffing_charts(look: &ViewContext<'_>, pool: &[CoverageInterval]) -> [DayChart; 2] {
    let calls = |one: &CoverageInterval| DayBar {
        start: start_time(one).to_owned(),
        value: one.calls.map(rounded),
        needed: None,
        tone: Tone::Plain,
    };
    let agents = |one: &CoverageInterval| DayBar {
        // Rounding up would hide a shortfall.
        value: Some(rounded(one.scheduled.floor())),
        needed: one.needed.map(u64::from),
        tone: Tone::Good,
        ..calls(one)
    };
    let chart =
        |title: &str, bars: Vec<DayBar>| DayChart { title: look.translate(title).to_owned(), is_percent: false, bars };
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
