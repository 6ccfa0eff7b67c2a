//! The report's tables of digital channels, by queue and by agent.

use strowger_analytics::statistics::StatsGrouping;
use strowger_analytics::statistics::channels::queue_or_agent_name;
use strowger_api::CallStats;
use strowger_formats::document::{Cell, Section, Table};
use strowger_model::conversation::Medium;
use strowger_model::ids::QueueName;

use super::Report;
use super::timeline::service_level;
use crate::reporting::format::{channel, duration, labelled_table, percent, translator};

impl Report<'_> {
    pub(super) fn channel_section(&self) -> Result<Option<Section>, String> {
        let t = translator(self.request.language);
        let queues = self
            .totals(StatsGrouping::Channel, |name| self.queues.contains(&QueueName::from(queue_or_agent_name(name))))?;
        let count = |messages: Option<u64>| Cell::new(messages.unwrap_or(0));
        let rows = queues.iter().map(|stats| {
            let goal = self.goal(&QueueName::from(queue_or_agent_name(&stats.name)));
            [
                (t("Queue", "技能组"), Cell::new(queue_or_agent_name(&stats.name))),
                (t("Channel", "渠道"), self.channel_title(stats)),
                (t("Offered", "进入排队"), Cell::new(stats.offered)),
                (t("Accepted", "受理"), Cell::new(stats.answered)),
                (t("Abandoned", "放弃"), Cell::new(stats.abandoned)),
                (t("Service level", "服务水平"), service_level(stats, goal)),
                (t("Threshold", "时限"), duration(stats.sl_target_ms)),
                (t("ASA", "平均应答速度"), duration(stats.asa_ms)),
                (t("First response", "首次响应"), duration(stats.first_response_ms)),
                (t("AHT", "平均处理时长"), duration(stats.aht_ms)),
                (t("Messages in", "收到消息"), count(stats.messages_in)),
                (t("Messages out", "发出消息"), count(stats.messages_out)),
                (t("CSAT", "满意度"), percent(stats.satisfied_permille)),
            ]
        });
        let mut section = Section::from_table(labelled_table(t("Digital channels", "数字渠道"), rows), "");
        if let Some(section) = &mut section {
            section.tables.push(self.agent_channel_table()?);
        }
        Ok(section)
    }

    fn agent_channel_table(&self) -> Result<Table, String> {
        let t = translator(self.request.language);
        let mut agents =
            self.totals(StatsGrouping::AgentChannel, |name| self.includes_agent(queue_or_agent_name(name)))?;
        agents.retain(|stats| stats.offers + stats.answered + stats.talk_ms > 0);
        let rows = agents.iter().map(|stats| {
            [
                (t("Agent", "坐席"), self.agent_label(queue_or_agent_name(&stats.name))),
                (t("Channel", "渠道"), self.channel_title(stats)),
                (t("Accepted", "受理"), Cell::new(stats.answered)),
                (t("Missed", "未接"), Cell::new(stats.missed)),
                (t("Transfers", "转接"), Cell::new(stats.transfers)),
                (t("Handled", "办结"), Cell::new(stats.handled.unwrap_or(0))),
                (t("AHT", "平均处理时长"), duration(stats.aht_ms)),
                (t("CSAT", "满意度"), percent(stats.satisfied_permille)),
            ]
        });
        Ok(labelled_table(t("Conversations by agent", "坐席会话"), rows))
    }

    fn channel_title(&self, stats: &CallStats) -> Cell {
        let medium = stats.channel.as_deref().and_then(Medium::from_name);
        Cell::new(medium.map_or("", |medium| channel(medium, self.request.language)))
    }
}
