//! The report's targets section: each target's result for the period, and each day that breached it, with the driver
//! metrics for that day.

use strowger_analytics::statistics::targets::{TargetMeasurement, TargetMeter};
use strowger_formats::document::{Cell, Section, Table};
use strowger_model::targets::metric::{Driver, Metric};
use strowger_model::targets::{Goal, TargetSpec};

use super::{Report, days};
use crate::reporting::format::{duration, percent, translator};

impl Report<'_> {
    pub(super) fn target_section(&self) -> Option<Section> {
        let mut meter = TargetMeter::new(&self.context.state.read(), self.now)?.restricted(&self.request.scope);
        let (rows, period) = (self.context.cluster.rows(), self.request.period);
        let (mut summary, mut breaches) = (Vec::new(), Vec::new());
        for (name, spec) in self.site.targets.iter().filter(|(_, spec)| self.includes_target(spec)) {
            let goal = &spec.goal;
            let mut checked_days = meter.daily(&*rows, goal, period);
            checked_days.retain(|day| day.check.to <= self.now && goal.is_met(day.check.measured).is_some());
            let count = checked_days.len();
            checked_days.retain(|day| goal.is_met(day.check.measured) == Some(false));
            let overall = meter.window(&*rows, goal, period.1.before(1), u32::try_from(days(period)).ok()?);
            let mut row = vec![Cell::new(name), Cell::new(&spec.owner), Cell::new(self.goal_label(goal))];
            row.extend(self.result_cells(name, goal, &overall));
            row.push(Cell::new(goal.days));
            row.push(Cell::new(format!("{} / {count}", count - checked_days.len())));
            summary.push(row);
            for day in &checked_days {
                let mut row =
                    vec![Cell::new(name), Cell::new(&day.check.day), Cell::new(self.drivers_label(spec, day))];
                row.extend(self.result_cells(name, goal, day));
                breaches.push(row);
            }
        }
        self.target_tables(summary, breaches)
    }

    fn target_tables(&self, summary: Vec<Vec<Cell>>, breaches: Vec<Vec<Cell>>) -> Option<Section> {
        let t = translator(self.request.language);
        let (target, result) = (t("Target", "目标"), t("Result", "结果"));
        let (sample, misses) = (t("Sample", "样本"), t("Misses", "未达标"));
        let headings = [
            target,
            t("Owner", "负责人"),
            t("Goal", "目标值"),
            result,
            sample,
            misses,
            t("Window (days)", "考核窗口（天）"),
            t("Days met", "达标天数"),
        ];
        let mut section = Section::from_table(
            Table { text_columns: 3, ..Table::new(t("Targets", "目标"), &headings, summary) },
            t(
                "The result covers this report's period. Each day is evaluated over its trailing window.",
                "结果按本报表周期计算；每天是否达标，按截至当天的考核窗口判定。",
            ),
        )?;
        let headings = [target, t("Day", "日期"), t("Drivers and process steps", "影响因素"), result, sample, misses];
        section.tables.push(Table {
            text_columns: 3,
            is_collapsed: breaches.len() > 10,
            ..Table::new(t("Breaches", "未达标记录"), &headings, breaches)
        });
        Some(section)
    }

    fn includes_target(&self, spec: &TargetSpec) -> bool {
        let queues = &spec.goal.queues;
        self.is_whole_site() || self.client().is_none() && !queues.is_empty() && queues.is_subset(&self.queues)
    }

    fn result_cells(
        &self,
        name: &str,
        goal: &Goal,
        TargetMeasurement { check, misses, .. }: &TargetMeasurement,
    ) -> [Cell; 3] {
        [
            Cell { is_below_goal: goal.is_met(check.measured) == Some(false), ..percent(check.measured.permille) },
            Cell::new(check.measured.sample),
            self.calls_link(*misses, (check.from, check.to), &[("target", name)]),
        ]
    }

    fn goal_label(&self, goal: &Goal) -> String {
        let t = translator(self.request.language);
        let metric = match goal.metric {
            Metric::ServiceLevel => t("Service level", "服务水平"),
            Metric::Abandonment => t("Abandonment", "放弃率"),
            Metric::Fcr => t("FCR", "首次解决率"),
            Metric::Csat => t("CSAT", "满意度"),
            Metric::Quality => t("Quality", "质检得分"),
        };
        let bound = if goal.metric.has_ceiling() { '≤' } else { '≥' };
        format!("{metric} {bound} {}", percent(Some(goal.permille)).text)
    }

    fn drivers_label(&self, spec: &TargetSpec, day: &TargetMeasurement) -> String {
        let t = translator(self.request.language);
        let drivers = spec.drivers.iter().filter_map(|driver| {
            let value = driver.value(&day.counters)?;
            let (label, cell) = match driver {
                Driver::Offered => (t("Offered", "呼入"), Cell::new(value)),
                Driver::Asa => (t("ASA", "平均应答速度"), duration(value)),
                Driver::Aht => (t("AHT", "平均处理时长"), duration(value)),
                Driver::Missed => (t("Missed", "未接"), Cell::new(value)),
                Driver::Transfers => (t("Transfers", "转接"), Cell::new(value)),
                Driver::Overflowed => (t("Overflowed", "溢出"), Cell::new(value)),
            };
            Some(format!("{label} {}", cell.text))
        });
        drivers.chain(spec.process.iter().cloned()).collect::<Vec<_>>().join(" · ")
    }
}
