//! The report's quality scores, by queue, agent and criterion.

use strowger_analytics::statistics::format_time;
use strowger_analytics::statistics::quality::totals_by_group;
use strowger_api::ops::ScoresBy;
use strowger_formats::document::{Cell, Section};
use strowger_model::quality::score::{ScoreRow, scores};

use super::Report;
use crate::reporting::format::{NONE, labelled_table, percent, translator, url};

impl Report<'_> {
    pub(super) fn quality_section(&self) -> Option<Section> {
        let (request, rows) = (&self.request, self.context.cluster.rows());
        let (t, client) = (translator(request.language), self.client());
        let is_selected = |score: &ScoreRow| {
            request.scope.can_view_score(&*rows, score)
                && (client.is_none() || client == score.client)
                && request
                    .queue
                    .as_deref()
                    .is_none_or(|name| score.queue.as_ref().is_some_and(|queue| queue.as_str() == name))
        };
        let selected: Vec<ScoreRow> = scores(&*rows, request.period.0, request.period.1).filter(is_selected).collect();
        let table = |title: &str, heading: &str, by: ScoresBy| {
            let mut groups = totals_by_group(selected.iter().cloned(), by, &self.site, &self.zone);
            groups.retain(|group| by != ScoresBy::Agent || self.includes_agent(&group.name));
            let rows = groups.iter().map(|group| {
                let label = match group.name.as_str() {
                    "" => Cell::new(NONE),
                    id if by == ScoresBy::Agent => self.agent_label(id),
                    name => Cell::new(name),
                };
                let link = self.reviews_link(by, &group.name);
                [
                    (heading, label),
                    (t("Reviews", "质检数"), Cell::link(group.reviews, link)),
                    (t("Score", "质检得分"), percent(group.score_permille)),
                    (t("Passed", "合格率"), percent(group.passed_permille)),
                    (t("Critical errors", "致命错误"), Cell::new(group.critical_errors)),
                ]
            });
            labelled_table(title, rows)
        };
        let note = t(
            "By the date of scoring, without calibrations and training calls.",
            "按评分日期统计，不含校准和培训通话。",
        );
        let mut section =
            Section::from_table(table(t("Quality reviews", "质检"), t("Queue", "技能组"), ScoresBy::Queue), note)?;
        section.tables.extend([
            table(t("Quality by agent", "坐席质检"), t("Agent", "坐席"), ScoresBy::Agent),
            table(t("Quality by criterion", "评分项得分"), t("Criterion", "评分项"), ScoresBy::Criterion),
        ]);
        Some(section)
    }

    /// The URL of the list of quality reviews for a queue or agent.
    fn reviews_link(&self, by: ScoresBy, name: &str) -> Option<String> {
        let request = &self.request;
        let origin = request.origin.as_ref().filter(|_| !name.is_empty() && by != ScoresBy::Criterion)?;
        let (queue, agent) =
            if by == ScoresBy::Queue { (name, "") } else { (request.queue.as_deref().unwrap_or_default(), name) };
        let period =
            [request.period.0, request.period.1.before(1)].map(|at| format_time(at, &self.zone, "%Y-%m-%d")).join("..");
        let client = request.client.as_deref().unwrap_or_default();
        Some(url(
            &format!("{origin}/review"),
            [("period", period.as_str()), ("queue", queue), ("agent", agent), ("client", client)],
        ))
    }
}
