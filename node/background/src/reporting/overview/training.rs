//! The report's table of training time and scores by agent.

use strowger_formats::document::{Cell, Section};

use super::Report;
use crate::reporting::format::{duration, labelled_table, percent, translator};
use crate::reporting::training::{calls, totals};

impl Report<'_> {
    /// `None` for a client's report, which never includes training.
    pub(super) fn training_section(&self) -> Option<Section> {
        if self.client().is_some() {
            return None;
        }
        let (t, (from, to)) = (translator(self.request.language), self.request.period);
        let calls = calls(&*self.context.cluster.rows(), from..to, |call, training| {
            self.request.scope.can_view_training(call, training) && self.includes_agent(training.agent.as_str())
        });
        let rows = totals(&calls).into_iter().map(|totals| {
            [
                (t("Agent", "坐席"), self.agent_label(totals.agent.as_str())),
                (t("Training calls", "培训通话"), Cell::new(totals.calls)),
                (t("Missed", "未接"), Cell::new(totals.missed)),
                (t("Training time", "培训时长"), duration(Some(totals.duration_ms))),
                (t("Scored", "已评分"), Cell::new(totals.scored)),
                (t("Mean score", "平均得分"), percent(totals.score_permille)),
            ]
        });
        Section::from_table(labelled_table(t("Training", "培训"), rows), "")
    }
}
