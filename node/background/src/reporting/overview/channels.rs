//! The report's tables of digital channels, by queue and by agent.

use strowger_analytics::statistics::StatsGrouping;
use strowger_analytics::statistics::channels::owner;
use strowger_api::CallStats;
use strowger_formats::document::{Cell, Section, Table};
use strowger_model::conversation::Medium;
use strowger_model::ids::QueueName;

use super::Report;
use super::timeline::service_level;
use crate::reporting::format::{channel, duration, percent, translator};

impl Report<'_> {
    pub(super) fn channel_section(&self) -> Result<Option<Section>, String> {
        let t = translator(self.request.language);
        let heads = [
            t("Queue", "技能组"),
            t("Channel", "渠道"),
            t("Offered", "进入排队"),
            t("Accepted", "受理"),
            t("Abandoned", "放弃"),
            t("Service level", "服务水平"),
            t("Threshold", "时限"),
            t("ASA", "平均应答速度"),
            t("First response", "首次响应"),
            t("AHT", "平均处理时长"),
            t("Messages in", "收到消息"),
            t("Messages out", "发出消息"),
            t("CSAT", "满意度"),
        ];
        let queues = self.totals(StatsGrouping::Channel, |name| {
            self.queues.contains(&QueueName::from(owner(name)))
        })?;
        let rows = queues.iter().map(|one| {
            vec![
                Cell::new(owner(&one.name)),
                self.channel_title(one),
                Cell::new(one.offered),
                Cell::new(one.answered),
                Cell::new(one.abandoned),
                service_level(one, self.goal(&QueueName::from(owner(&one.name)))),
                duration(one.sl_target_ms),
                duration(one.asa_ms),
                duration(one.first_response_ms),
                duration(one.aht_ms),
                Cell::new(one.messages_in.unwrap_or(0)),
                Cell::new(one.messages_out.unwrap_or(0)),
                percent(one.satisfied_permille),
            ]
        });
        let mut section = Section::from_table(
            Table::new(t("Digital channels", "数字渠道"), &heads, rows),
            "",
        );
        if let Some(section) = &mut section {
            section.tables.push(self.agent_channel_table()?);
        }
        Ok(section)
    }

    fn agent_channel_table(&self) -> Result<Table, String> {
        let t = translator(self.request.language);
        let heads = [
            t("Agent", "坐席"),
            t("Channel", "渠道"),
            t("Accepted", "受理"),
            t("Missed", "未接"),
            t("Transfers", "转接"),
            t("Handled", "办结"),
            t("AHT", "平均处理时长"),
            t("CSAT", "满意度"),
        ];
        let mut agents = self.totals(StatsGrouping::AgentChannel, |name| {
            self.has_agent(owner(name))
        })?;
        agents.retain(|one| one.offers + one.answered + one.talk_ms > 0);
        let rows = agents.iter().map(|one| {
            vec![
                self.agent_label(owner(&one.name)),
                self.channel_title(one),
                Cell::new(one.answered),
                Cell::new(one.missed),
                Cell::new(one.transfers),
                Cell::new(one.handled.unwrap_or(0)),
                duration(one.aht_ms),
                percent(one.satisfied_permille),
            ]
        });
        Ok(Table::new(
            t("Conversations by agent", "坐席会话"),
            &heads,
            rows,
        ))
    }

    fn channel_title(&self, figures: &CallStats) -> Cell {
        let medium = figures.channel.as_deref().and_then(Medium::from_name);
        Cell::new(medium.map_or("", |medium| channel(medium, self.request.language)))
    }
}
