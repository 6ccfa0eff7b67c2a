//! The lines of a statement for each digital channel that was used.

use strowger_api::StatementMetric;
use strowger_model::ivr::announcement::Language;
use strowger_model::statistics::statement::Statement;

use crate::reporting::format::translator;

pub(super) fn metrics(statement: &Statement, language: Language) -> Vec<StatementMetric> {
    let (t, mut stats) = (translator(language), Vec::new());
    for (medium, sum) in &statement.channels {
        let level = sum.service_level(statement.sla.sl_formula, sum.entered);
        #[rustfmt::skip]
        let lines = [
            ("offered", "count", Some(sum.entered), t("offered", "进入排队"), t("entered a queue; once per conversation and queue", "进入技能组，每个会话在每个技能组计一次")),
            ("handled", "count", Some(sum.handled), t("handled", "办结"), t("accepted by an agent and closed", "坐席受理并已结束")),
            ("sl_permille", "permille", level, t("service level", "服务水平"), t("accepted within the channel's threshold", "在该渠道的时限内受理")),
            ("first_response_ms", "ms", sum.first_response_ms.checked_div(sum.first_responses),
                t("first response", "首次响应"), t("average time to the first reply, without closed hours", "首次回复的平均用时，不含非营业时间")),
            ("messages_in", "count", Some(sum.messages_in), t("messages in", "收到消息"), t("from customers", "来自客户")),
            ("messages_out", "count", Some(sum.messages_out), t("messages out", "发出消息"), t("including automatic ones", "含自动消息")),
        ];
        stats.extend(lines.map(|(name, unit, value, title, description)| StatementMetric {
            name: format!("{}_{name}", medium.as_str()),
            section: medium.as_str().to_owned(),
            title: title.to_owned(),
            description: description.to_owned(),
            value,
            unit: unit.to_owned(),
            calls: None,
        }));
    }
    stats
}
