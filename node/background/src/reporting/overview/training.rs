//! The report's table of training time and scores by agent.

use strowger_formats::document::{Cell, Section, Table};

use super::Report;
use crate::reporting::format::{duration, percent, translator};
use crate::reporting::training::{calls, totals};

impl Report<'_> {
    /// A client's report has none.
    pub(super) fn training_section(&self) -> Option<Section> {
        if self.client().is_some() {
            return None;
        }
        let (t, (from, to)) = (translator(self.request.language), self.request.period);
        let calls = calls(&*self.context.cluster.rows(), from..to, |call, one| {
            self.request.scope.sees_training(call, one) && self.has_agent(one.agent.as_str())
        });
        let heads = [
            t("Agent", "坐席"),
            t("Training calls", "培训通话"),
            t("Missed", "未接"),
            t("Training time", "培训时长"),
            t("Scored", "已评分"),
            t("Mean score", "平均得分"),
        ];
        let rows = totals(&calls).into_iter().map(|line| {
            vec![
                self.agent_label(line.agent.as_str()),
                Cell::new(line.calls),
                Cell::new(line.missed),
                duration(Some(line.duration_ms)),
                Cell::new(line.scored),
                percent(line.score_permille),
            ]
        });
        Section::from_table(Table::new(t("Training", "培训"), &heads, rows), "")
    }
}
