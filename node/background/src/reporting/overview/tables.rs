//! The report's queue, agent and IVR tables, from stored statistics.

use std::collections::BTreeSet;

use strowger_analytics::statistics::StatsGrouping;
use strowger_api::CallStats;
use strowger_formats::document::{Cell, Section, Table};
use strowger_model::ids::{AgentId, QueueName};
use strowger_service::view::acd::agent_name;

use super::Report;
use super::timeline::service_level;
use crate::reporting::format::{NONE, duration, labelled_table, percent, translator};

impl Report<'_> {
    pub(super) fn queue_section(&self) -> Result<Option<Section>, String> {
        let t = translator(self.request.language);
        let queues = self.totals(StatsGrouping::Queue, |name| self.queues.contains(&QueueName::from(name)))?;
        let rows = queues.iter().filter_map(|stats| {
            let calls = |count, name| self.counter_link(count, name, ("queue", &stats.name));
            let goal = self.goal(&QueueName::from(stats.name.as_str()));
            let target = goal.zip(stats.sl_target_ms);
            let target = target.map_or_else(
                || NONE.to_owned(),
                |(goal, ms)| format!("{}% / {} {}", goal / 10, ms / 1_000, t("s", "秒")),
            );
            let late = stats.answered.saturating_sub(stats.answered_in_target);
            let row = [
                (t("Queue", "技能组"), Cell::new(&stats.name)),
                (t("Offered", "呼入"), calls(stats.offered, "offered")),
                (t("Answered", "接听"), calls(stats.answered, "answered")),
                (t("Answered late", "超时接听"), calls(late, "answered_late")),
                (t("Abandoned", "放弃"), calls(stats.abandoned, "abandoned")),
                (t("Overflowed", "溢出"), calls(stats.overflowed, "overflowed")),
                (t("Callbacks", "预约回呼"), calls(stats.callback_taken, "callback_taken")),
                (t("Transfers", "转接"), calls(stats.transfers, "transfers")),
                (t("Service level", "服务水平"), service_level(stats, goal)),
                (t("Goal", "目标"), Cell::new(target)),
                (t("ASA", "平均应答速度"), duration(stats.asa_ms)),
                (t("Slowest answer", "最慢应答"), duration(stats.wait_max_ms)),
                (t("AHT", "平均处理时长"), duration(stats.aht_ms)),
                (t("CSAT", "满意度"), percent(stats.satisfied_permille)),
            ];
            // A removed queue is listed only if it has calls in the period.
            (goal.is_some() || stats.offered > 0).then_some(row)
        });
        Ok(Section::from_table(labelled_table(t("Queues", "技能组"), rows), ""))
    }

    pub(super) fn agent_section(&self) -> Result<Option<Section>, String> {
        let t = translator(self.request.language);
        let mut agents = self.totals(StatsGrouping::Agent, |id| self.includes_agent(id))?;
        agents.retain(|stats| stats.staffed_ms + stats.answered + stats.outbound > 0);
        agents.sort_by_cached_key(|stats| self.agent_label(&stats.name).text);
        let rows = agents.iter().map(|stats| {
            let calls = |count, name| self.counter_link(count, name, ("agent", &stats.name));
            [
                (t("Agent", "坐席"), self.agent_label(&stats.name)),
                (t("Answered", "接听"), calls(stats.answered, "answered")),
                (t("Missed", "未接"), calls(stats.missed, "missed")),
                (t("Transfers", "转接"), calls(stats.transfers, "transfers")),
                (t("Talk", "通话"), duration(stats.talk_ms)),
                (t("Hold", "保持"), duration(stats.hold_ms)),
                (t("Wrap-up", "话后整理"), duration(stats.wrap_ms)),
                (t("AHT", "平均处理时长"), duration(stats.aht_ms)),
                (t("Outbound", "外呼"), calls(stats.outbound, "outbound")),
                (t("Outbound talk", "外呼通话"), duration(stats.outbound_talk_ms)),
                (t("Signed in", "签入"), duration(stats.staffed_ms)),
                (t("Not ready", "示忙"), duration(stats.paused_ms)),
                (t("Occupancy", "占用率"), percent(stats.occupancy_permille)),
            ]
        });
        let note = match self.is_whole_site() {
            true => "",
            false => t(
                "Agents and staffing cover the queues' current members, including their work in other queues.",
                "坐席和人力按技能组的现有成员统计，含其在其他技能组的工作。",
            ),
        };
        let mut section = Section::from_table(labelled_table(t("Agents", "坐席"), rows), note);
        if let Some(section) = &mut section {
            section.tables.push(self.reason_table(&agents));
        }
        Ok(section)
    }

    pub(super) fn agent_label(&self, id: &str) -> Cell {
        let name = agent_name(&self.site, &AgentId::from(id));
        name.map_or_else(|| Cell::new(id), |name| Cell::new(format!("{name} ({id})")))
    }

    fn reason_table(&self, agents: &[CallStats]) -> Table {
        let t = translator(self.request.language);
        let pauses = agents.iter().flat_map(|stats| &stats.pauses);
        let reasons: BTreeSet<&str> = pauses.map(|pause| pause.reason.as_str()).collect();
        let mut headings = vec![t("Agent", "坐席")];
        headings.extend(reasons.iter().map(|reason| match *reason {
            "" => t("No reason", "无原因"),
            reason => reason,
        }));
        let rows = agents.iter().filter(|stats| !stats.pauses.is_empty()).map(|stats| {
            let mut row = vec![self.agent_label(&stats.name)];
            row.extend(reasons.iter().map(|reason| {
                let pause = stats.pauses.iter().find(|pause| pause.reason == *reason);
                duration(pause.map(|pause| pause.paused_ms))
            }));
            row
        });
        Table::new(t("Not ready time by reason", "示忙原因"), &headings, rows)
    }

    pub(super) fn ivr_section(&self) -> Result<Option<Section>, String> {
        let t = translator(self.request.language);
        let entries = self.totals(StatsGrouping::Ivr, |_| self.is_whole_site())?;
        let rows = entries.iter().filter(|stats| stats.ivr_calls > 0).map(|stats| {
            let calls = |count, name| self.counter_link(count, name, ("ivr", &stats.name));
            [
                (t("Entry point", "入口"), Cell::new(&stats.name)),
                (t("Calls", "通话"), calls(stats.ivr_calls, "")),
                (t("Self-service", "自助服务"), calls(stats.self_service, "self_service")),
                (t("Containment", "自助率"), percent(stats.containment_permille)),
            ]
        });
        Ok(self.is_whole_site().then(|| self.section(labelled_table("IVR", rows), "")))
    }

    /// A section with one table, or a note if the table is empty.
    pub(super) fn section(&self, table: Table, note: &str) -> Section {
        let t = translator(self.request.language);
        let empty = Section {
            title: table.title.clone(),
            note: t("None in this period.", "本周期内无数据。").to_owned(),
            ..Section::default()
        };
        Section::from_table(table, note).unwrap_or(empty)
    }

    /// Links a counter to the calls that it counted for one queue, agent or entry point.
    fn counter_link(&self, count: u64, counter: &str, subject: (&str, &str)) -> Cell {
        self.calls_link(count, self.request.period, &[("counted", counter), subject])
    }
}
