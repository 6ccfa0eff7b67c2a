//! The report's schedule adherence table.

use strowger_formats::document::{Cell, Section};
use strowger_model::statistics::counters::permille;
use strowger_service::acd::planning::Planner;

use super::Report;
use crate::reporting::format::{duration, labelled_table, percent, translator};

impl Report<'_> {
    pub(super) fn adherence_section(&self) -> Result<Option<Section>, String> {
        let t = translator(self.request.language);
        let mut agents = Planner::new(self.context, &self.request.scope)
            .map(|planner| planner.scheduled_in(self.request.period))
            .and_then(|planner| planner.adherence(self.request.period))
            .map_err(|error| error.0.what)?;
        agents.retain(|adherence| adherence.scheduled_ms > 0 && self.includes_agent(&adherence.agent));
        let row = |label: &str, [scheduled, adherent, worked]: [u64; 3]| {
            let conformance = (worked * 1_000 + scheduled / 2).checked_div(scheduled);
            [
                (t("Agent", "坐席"), Cell::new(label)),
                (t("Scheduled", "排班时长"), duration(scheduled)),
                (t("Not worked", "缺岗"), duration(scheduled - adherent)),
                (t("Unscheduled work", "班外工作"), duration(worked - adherent)),
                (t("Adherence", "遵时率"), percent(permille(adherent, scheduled))),
                (t("Conformance", "工时达成率"), percent(conformance)),
            ]
        };
        let (mut rows, mut total) = (Vec::new(), [0_u64; 3]);
        for adherence in &agents {
            let times = [adherence.scheduled_ms, adherence.adherent_ms, adherence.worked_ms];
            total = std::array::from_fn(|index| total[index] + times[index]);
            let label = adherence.name.as_ref().map(|name| format!("{name} ({})", adherence.agent));
            rows.push(row(label.as_deref().unwrap_or(&adherence.agent), times));
        }
        if rows.len() > 1 {
            rows.push(row(t("Total", "合计"), total));
        }
        let note = t(
            "Adherence is the share of scheduled call time that was worked. Conformance also counts work at other times.",
            "遵时率是排班接听时间内实际工作的比例；工时达成率另计入班外工作。",
        );
        Ok(Section::from_table(labelled_table(t("Schedule adherence", "排班遵时"), rows), note))
    }
}
