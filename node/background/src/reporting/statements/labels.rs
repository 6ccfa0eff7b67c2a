//! The line definitions of a statement, and its English and Chinese labels.

use LineValue::{Calls, Ms, Permille};
use StatementStat as Stat;
use strowger_api::STAT_DEFINITIONS;
use strowger_model::conversation::Medium;
use strowger_model::ivr::announcement::Language;
use strowger_model::site::{PricedUnit, SlaSpec};
use strowger_model::statistics::counters::Formula;
use strowger_model::statistics::statement::{Statement, StatementStat};

use crate::reporting::format::{channel, translator};

/// The source of a line's value.
#[derive(Clone, Copy)]
pub(super) enum LineValue {
    /// A call count.
    Calls(StatementStat),
    /// A duration in ms, with its API name.
    Ms(&'static str, fn(&Statement) -> Option<u64>),
    /// A per-mille ratio, with its API name.
    Permille(&'static str, fn(&Statement) -> Option<u64>),
}

/// A pair of strings: either a title and its definition, or a label in English and Chinese.
type Texts = [&'static str; 2];

pub(super) struct LineDefinition {
    /// The statement section that contains it.
    pub(super) section: &'static str,
    pub(super) value: LineValue,
    /// `None` to use the text in `STAT_DEFINITIONS`.
    english: Option<Texts>,
    chinese: Texts,
}

const fn line(section: &'static str, value: LineValue, english: Option<Texts>, chinese: Texts) -> LineDefinition {
    LineDefinition { section, value, english, chinese }
}

/// All lines, in order. Outcomes and charges are listed separately.
#[rustfmt::skip]
pub(super) const LINES: &[LineDefinition] = &[
    line("volume", Calls(Stat::Calls),
        Some(["calls", "inbound and outbound calls on your behalf"]),
        ["通话总数", "呼入，以及为贵公司呼出的通话"]),
    line("volume", Calls(Stat::Closed),
        Some(["after hours", "calls received outside business hours"]),
        ["非工作时间来电", "其中在非工作时间呼入"]),
    line("volume", Calls(Stat::Offered),
        Some(["offered", "entered a queue; the sum of the next five lines"]),
        ["进入排队", "进入技能组，为以下五行之和"]),
    line("volume", Calls(Stat::Answered), None, ["人工接听", "由坐席接听"]),
    line("volume", Calls(Stat::Abandoned), None, ["排队放弃", "接听前挂机"]),
    line("volume", Calls(Stat::Overflowed), None, ["溢出", "按技能组的规则转往别处"]),
    line("volume", Calls(Stat::CallbackTaken), None, ["预约回呼", "不再等待，改为回呼"]),
    line("volume", Calls(Stat::NodeLost),
        Some(["disconnected", "cut off by a technical fault while waiting"]),
        ["故障中断", "等待时因设备故障中断"]),
    line("volume", Calls(Stat::Shared),
        Some(["shared calls", "also handled in a queue other than yours"]),
        ["共享通话", "同时经由贵公司以外的技能组处理"]),
    line("service", Permille("sl_permille", Statement::service_level),
        Some(["service level", ""]), ["服务水平", ""]),
    line("service", Permille("sl_goal_permille", goal),
        Some(["agreed service level", "contractual service level goal"]),
        ["约定服务水平", "合同约定的比例"]),
    line("service", Calls(Stat::AnsweredInTarget),
        Some(["answered within target", "answered within the agreed service level threshold"]),
        ["及时接听", "在约定时间内接听"]),
    line("service", Calls(Stat::AnsweredLate),
        Some(["answered late", "answered after the threshold"]),
        ["超时接听", "超过约定时间后接听"]),
    line("service", Calls(Stat::ShortAbandoned),
        Some(["short abandons", "abandoned too quickly for an agent to answer"]),
        ["短时放弃", "排队放弃中来不及接听的来电"]),
    line("service", Ms("asa_ms", |statement| statement.counters().mean_wait_ms()), None,
        ["平均等待时长", "已接听来电的等待时间除以其数量"]),
    line("work", Calls(Stat::Contacts),
        Some(["handled calls", "connected calls handled on your behalf"]),
        ["有效通话", "有人代表贵公司与对方通话"]),
    line("work", Ms("talk_ms", |statement| Some(statement.talk_ms)),
        Some(["talk time", "total for all calls, including hold"]), ["通话时长", "全部通话，含保持"]),
    line("work", Ms("wrap_ms", |statement| Some(statement.wrap_ms)),
        Some(["wrap-up time", "agents' after-call work for these calls"]),
        ["话后整理", "坐席在通话后的整理时间"]),
    line("work", Ms("aht_ms", Statement::handling_ms),
        Some(["average handle time (AHT)", "talk, hold and wrap-up time in your queues, divided by answered calls"]),
        ["平均处理时长", "队列中的通话、保持和话后整理除以接听数"]),
    line("quality", Calls(Stat::Surveys), None, ["满意度评价", "通话后给出 1 至 5 分的来电"]),
    line("quality", Permille("satisfied_permille", |statement| statement.counters().satisfaction_rate()), None,
        ["满意度", "其中给出 4 或 5 分的比例"]),
    line("quality", Calls(Stat::CalledAgain), None,
        ["重复来电", "接听后 7 天内再次进入同一技能组，计入再次来电之时"]),
    line("quality", Permille("resolved_permille", |statement| statement.counters().resolution_rate()), None,
        ["首次解决率", "未重复来电的接听数除以全部接听数"]),
];

fn goal(statement: &Statement) -> Option<u64> {
    statement.sla.sl_percent.map(|percent| percent * 10)
}

impl LineDefinition {
    /// The line's name in the API.
    pub(super) fn name(&self) -> &'static str {
        match self.value {
            LineValue::Calls(stat) => stat.as_str(),
            LineValue::Ms(name, _) | LineValue::Permille(name, _) => name,
        }
    }

    /// The unit's name in the API.
    pub(super) fn unit(&self) -> &'static str {
        match self.value {
            LineValue::Calls(_) => "calls",
            LineValue::Ms(..) => "ms",
            LineValue::Permille(..) => "permille",
        }
    }

    pub(super) fn value_in(&self, statement: &Statement) -> Option<u64> {
        match self.value {
            LineValue::Calls(stat) => Some(statement.count(stat)),
            LineValue::Ms(_, compute) | LineValue::Permille(_, compute) => compute(statement),
        }
    }

    pub(super) fn title_and_definition(&self, language: Language, sla: &SlaSpec) -> [String; 2] {
        let default_texts = || {
            let definition = STAT_DEFINITIONS.iter().find(|definition| definition.field == self.name());
            definition.map_or(["", ""], |definition| [definition.label(), definition.description])
        };
        let [title, description] = match language {
            Language::En | Language::Pack(_) => self.english.unwrap_or_else(default_texts),
            Language::Zh => self.chinese,
        };
        let description = match self.name() {
            "sl_permille" => describe_formula(language, sla),
            _ => description.to_owned(),
        };
        [title.to_owned(), description]
    }
}

/// Describes the service level formula.
fn describe_formula(language: Language, sla: &SlaSpec) -> String {
    let seconds = sla.sl_ms / 1_000;
    match (language, sla.sl_formula) {
        (Language::En | Language::Pack(_), formula) => {
            strowger_analytics::statistics::describe_service_level(formula, sla.sl_ms)
        }
        (Language::Zh, Formula::A) => format!("{seconds} 秒内接听，除以全部接听"),
        (Language::Zh, Formula::B) => {
            format!("{seconds} 秒内接听或放弃，除以全部接听和放弃")
        }
        (Language::Zh, Formula::C) => {
            format!("{seconds} 秒内接听，除以进入排队的来电（不含短时放弃）")
        }
        (Language::Zh, Formula::D) => format!("{seconds} 秒内接听，除以全部进入排队的来电"),
    }
}

pub(super) fn unit_label(per: &PricedUnit, language: Language) -> String {
    let texts = match per {
        PricedUnit::Call => ["handled calls", "有效通话（次）"],
        PricedUnit::Minute => ["billable minutes", "通话（分钟）"],
        PricedUnit::Outcome(name) => return name.clone(),
        PricedUnit::Conversation(medium) => {
            return channel(*medium, language).to_owned() + &translate([" conversations", "会话（次）"], language);
        }
        PricedUnit::SmsPart => ["SMS parts sent", "发送短信（条）"],
        PricedUnit::Dial => ["dials", "拨号（次）"],
        PricedUnit::AgentlessMinute => ["agentless minutes", "自动外呼（分钟）"],
        PricedUnit::Survey => ["completed surveys", "完成问卷（份）"],
        PricedUnit::AgentHour => ["agent hours", "坐席工时（小时）"],
        PricedUnit::Maintenance => ["maintenance", "维护费"],
        PricedUnit::Month => ["monthly fee", "月费"],
        PricedUnit::AgentMinute => ["agent minutes, including wrap-up", "坐席工时（分钟，含话后整理）"],
        PricedUnit::InboundMinute => ["toll-free inbound minutes", "被叫付费呼入（分钟）"],
        PricedUnit::TrunkRental(trunk) => {
            return format!("{} {trunk}", translate(["trunk rental", "中继月租"], language));
        }
        PricedUnit::TrunkMinute => ["outbound minutes", "外线呼出（分钟）"],
    };
    translate(texts, language)
}

pub(super) fn translate([english, chinese]: Texts, language: Language) -> String {
    translator(language)(english, chinese).to_owned()
}

/// Static labels of the HTML page and worksheet, by key.
#[rustfmt::skip]
pub(super) const LABELS: &[(&str, [&str; 2])] = &[
    ("heading", ["Monthly statement", "月度服务账单"]),
    ("number", ["Statement number", "账单编号"]),
    ("period", ["Billing period", "账单周期"]),
    ("issuer", ["Issued by", "出具方"]),
    ("address", ["Bill to", "付款方"]),
    ("so_far", ["month to date", "截至目前：本月尚未结束"]),
    ("made", ["Generated", "生成时间"]),
    ("deleted", [
        "CDRs for this month were deleted by the retention policy, so it cannot be recalculated.",
        "本月的通话记录已按保存期限删除，无法重新统计。",
    ]),
    ("volume", ["Volume", "业务量"]),
    ("service", ["Service level", "服务水平"]),
    ("work", ["Workload", "工作量"]),
    ("quality", ["Quality", "服务质量"]),
    ("outcomes", ["Outcomes", "服务小结"]),
    ("prices", ["Charges", "费用"]),
    ("costs", ["Internal cost", "内部成本"]),
    ("unit", ["Item", "计费项目"]),
    ("units", ["Quantity", "数量"]),
    ("price", ["Unit price", "单价"]),
    ("sum", ["Amount", "金额"]),
    ("total", ["Total", "合计"]),
    ("per_contact", ["Per handled call", "每次有效通话"]),
    ("value", ["Value", "数值"]),
    ("counted", ["Definition", "统计口径"]),
    ("without_outcome", ["no outcome", "未选择服务小结"]),
    ("none_given", ["required outcome not given", "必填服务小结未填写"]),
    ("rounding", [
        "Amounts exclude tax. Minutes are rounded up. Line amounts are exact; only totals are rounded, to two decimals.",
        "金额不含税。不足一分钟按一分钟计。各项金额为精确值，仅合计四舍五入到小数点后两位。",
    ]),
];

pub(super) fn label(name: &str, language: Language) -> String {
    if let Some(medium) = Medium::from_name(name) {
        return channel(medium, language).to_owned();
    }
    let entry = LABELS.iter().find(|(key, _)| *key == name);
    entry.map_or_else(|| name.to_owned(), |(_, texts)| translate(*texts, language))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_line_has_text_in_both_languages() {
        let sla = SlaSpec::default();
        for line in LINES {
            for language in Language::ALL {
                let texts = line.title_and_definition(language, &sla);
                assert!(texts.iter().all(|text| !text.is_empty()), "{}", line.name());
                assert_ne!(label(line.section, language), line.section);
            }
        }
    }
}
