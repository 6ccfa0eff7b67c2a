//! The report's KPIs, and its charts of volume, service level and staffing.

use std::collections::{BTreeMap, BTreeSet};

use strowger_analytics::statistics::{self, StatsGrouping, StatsInterval};
use strowger_api::CallStats;
use strowger_formats::document::{Cell, Chart, Colour, Mark, Section, Series, Table, Tile};
use strowger_model::ivr::announcement::Language;
use strowger_model::statistics::counters::permille;

use super::{Report, Span};
use crate::reporting::format::{duration, labelled_table, percent, translator};
use crate::reporting::staffing;

struct Interval {
    span: Span,
    /// The elapsed part of the interval: less than its length for the current interval, and 0 for a future one.
    elapsed_ms: u64,
    stats: CallStats,
}

impl Interval {
    /// The average number of concurrent agents that `ms` of agent time represents.
    fn mean_agents(&self, ms: u64) -> f64 {
        ms as f64 / self.elapsed_ms.max(1) as f64
    }
}

/// A service level, marked if it misses the goal.
pub(super) fn service_level(stats: &CallStats, goal: Option<u64>) -> Cell {
    Cell {
        is_below_goal: stats.sl_permille.zip(goal).is_some_and(|(level, goal)| level < goal),
        ..percent(stats.sl_permille)
    }
}

impl Report<'_> {
    /// The first sections of the report: the inbound summary and charts, then the campaign section. Without inbound
    /// calls, only the campaign section is returned.
    pub(super) fn opening_sections(&self, mut campaigns: Option<Section>) -> Result<Vec<Section>, String> {
        let t = translator(self.request.language);
        let mut total = self.summed_queue_stats(StatsInterval::Whole)?.pop().unwrap_or_default();
        let queue_stats = self.summed_queue_stats(self.by)?.into_iter();
        let mut by_start: BTreeMap<_, _> = queue_stats.map(|stats| (stats.from_at.clone(), stats)).collect();
        let agents = self.selection(StatsGrouping::Agent, self.by);
        staffing::for_each_interval(
            self.context,
            &agents,
            &self.request.scope,
            |id| self.includes_agent(id),
            |agent| {
                staffing::add_agent_time(by_start.entry(agent.from_at.clone()).or_default(), &agent);
                staffing::add_agent_time(&mut total, &agent);
            },
        )?;
        let interval = |span: &Span| Interval {
            span: *span,
            elapsed_ms: span.1.min(self.now).since(span.0),
            stats: by_start.remove(&Some(span.0.into())).unwrap_or_default(),
        };
        let intervals: Vec<Interval> = self.intervals.iter().map(interval).collect();
        let goals: BTreeSet<u64> = self.queues.iter().filter_map(|queue| self.goal(queue)).collect();
        let goal = goals.first().copied().filter(|_| goals.len() == 1);
        let [volume, service, staff] = self.charts(&intervals, goal);
        if let Some(mut outbound) = campaigns.take_if(|_| total.offered + total.answered + total.abandoned == 0) {
            outbound.charts.extend((total.staffed_ms > 0).then_some(staff));
            return Ok(vec![outbound]);
        }
        let charts = Section {
            title: t("Volume, service level and staffing", "话务量、服务水平与人力").to_owned(),
            charts: vec![volume, service, staff],
            tables: vec![self.interval_table(&intervals, goal)],
            note: t(
                "A call counts as offered in its arrival interval, and as answered or abandoned in the interval in which it leaves the queue.",
                "呼入计入到达时段，接听和放弃计入等待结束的时段。",
            )
            .to_owned(),
            ..Section::default()
        };
        Ok([self.summary_section(&total, goal), charts].into_iter().chain(campaigns).collect())
    }

    fn summed_queue_stats(&self, by: StatsInterval) -> Result<Vec<CallStats>, String> {
        let source = statistics::source_of_queues(
            &self.context.state.read(),
            &self.site,
            &self.queues,
            self.now,
            &self.visibility(),
        );
        let rows = self.context.cluster.rows();
        let list =
            statistics::intervals(&*rows, vec![source.without_outcomes()], &self.selection(StatsGrouping::Queue, by));
        list.map_err(|error| error.to_string())
    }

    fn summary_section(&self, total: &CallStats, goal: Option<u64>) -> Section {
        let t = translator(self.request.language);
        let calls = |count, name| self.selected_calls_link(count, self.request.period, &[("counted", name)]);
        let rate = |count| percent(permille(count, total.offered)).text;
        let detail = |label: &str, value: Cell| format!("{label} {}", value.text);
        let target = match goal.zip(total.sl_target_ms) {
            Some((goal, ms)) => format!("{} {}% / {} {}", t("Goal", "目标"), goal / 10, ms / 1_000, t("s", "秒")),
            None => t("Goals are per queue", "目标见各技能组").to_owned(),
        };
        let longest = detail(t("Slowest answer", "最慢应答"), duration(total.wait_max_ms));
        let talk_time = detail(t("Talk time", "通话时长"), duration(total.talk_ms));
        let staffed = detail(t("Signed in", "签入时长"), duration(total.staffed_ms));
        let tiles = [
            (t("Offered", "呼入"), calls(total.offered, "offered"), String::new()),
            (t("Answered", "接听"), calls(total.answered, "answered"), rate(total.answered)),
            (t("Abandoned", "放弃"), calls(total.abandoned, "abandoned"), rate(total.abandoned)),
            (t("Service level", "服务水平"), service_level(total, goal), target),
            (t("ASA", "平均应答速度"), duration(total.asa_ms), longest),
            (t("AHT", "平均处理时长"), duration(total.aht_ms), talk_time),
            (t("Occupancy", "占用率"), percent(total.occupancy_permille), staffed),
        ];
        let terms = t(
            "ASA: average speed of answer. AHT: average handling time. ▼ marks a missed goal. Service level formula:",
            "▼ 表示未达目标。服务水平公式：",
        );
        let formula = match self.request.language {
            Language::Zh => total.sl_formula.clone(),
            _ => format!("{}, {}.", total.sl_formula, total.sl_description),
        };
        Section {
            title: t("Summary", "概览").to_owned(),
            tiles: tiles.map(|(label, value, detail)| Tile { label: label.to_owned(), value, detail }).into(),
            note: format!("{terms} {formula}"),
            ..Section::default()
        }
    }

    fn charts(&self, intervals: &[Interval], goal: Option<u64>) -> [Chart; 3] {
        let (t, labels) = (translator(self.request.language), self.labels());
        let past = || intervals.iter().take_while(|interval| interval.elapsed_ms > 0);
        let calls = |name, mark, colour, count: fn(&CallStats) -> u64| {
            Series::new(name, mark, colour, past().map(|interval| Some(count(&interval.stats) as f64)))
        };
        let agents = |name, colour, ms: fn(&CallStats) -> u64| {
            Series::new(name, Mark::Bar, colour, past().map(|interval| Some(interval.mean_agents(ms(&interval.stats)))))
        };
        let volume = vec![
            calls(t("Answered", "接听"), Mark::Bar, Colour::Blue, |stats| stats.answered),
            calls(t("Abandoned", "放弃"), Mark::Bar, Colour::Orange, |stats| stats.abandoned),
            calls(t("Other", "其他"), Mark::Bar, Colour::Grey, |stats| {
                stats.overflowed + stats.callback_taken + stats.node_lost
            }),
            calls(t("Offered", "呼入"), Mark::Line, Colour::Black, |stats| stats.offered),
        ];
        let scaled = |permille: u64| permille as f64 / 10.0;
        let levels = past().map(|interval| interval.stats.sl_permille.map(scaled));
        let mut service = vec![Series::new(t("Achieved", "实际"), Mark::Line, Colour::Blue, levels)];
        service.extend(goal.map(|goal| {
            let values = intervals.iter().map(|_| Some(scaled(goal)));
            Series::new(t("Goal", "目标"), Mark::Dashed, Colour::Black, values)
        }));
        let staff = vec![
            agents(t("Handling calls", "处理通话"), Colour::Blue, |stats| stats.busy_ms),
            agents(t("Ready or other work", "示闲或其他工作"), Colour::Green, |stats| {
                stats.staffed_ms.saturating_sub(stats.busy_ms + stats.paused_ms)
            }),
            agents(t("Not ready", "示忙"), Colour::Grey, |stats| stats.paused_ms),
        ];
        [
            Chart::new(t("Call volume", "话务量"), &labels, volume),
            Chart::new(t("Service level", "服务水平"), &labels, service).percent(),
            Chart::new(t("Staffing (average agents signed in)", "人力（平均签入坐席数）"), &labels, staff),
        ]
    }

    fn interval_table(&self, intervals: &[Interval], goal: Option<u64>) -> Table {
        let t = translator(self.request.language);
        let empty = CallStats::default();
        let active = intervals.iter().zip(self.labels()).filter(|(interval, _)| interval.stats != empty);
        let rows = active.map(|(interval, label)| {
            let stats = &interval.stats;
            let calls = |count, name| self.selected_calls_link(count, interval.span, &[("counted", name)]);
            let agents = format!("{:.1}", interval.mean_agents(stats.staffed_ms));
            [
                (t("Interval", "时段"), Cell::new(label)),
                (t("Offered", "呼入"), calls(stats.offered, "offered")),
                (t("Answered", "接听"), calls(stats.answered, "answered")),
                (t("Abandoned", "放弃"), calls(stats.abandoned, "abandoned")),
                (t("Service level", "服务水平"), service_level(stats, goal)),
                (t("ASA", "平均应答速度"), duration(stats.asa_ms)),
                (t("AHT", "平均处理时长"), duration(stats.aht_ms)),
                (t("Agents signed in", "签入坐席"), Cell::new(agents)),
                (t("Occupancy", "占用率"), percent(stats.occupancy_permille)),
            ]
        });
        Table {
            is_collapsed: true, ..labelled_table(t("Values and calls per interval", "各时段数据与通话"), rows)
        }
    }
}
