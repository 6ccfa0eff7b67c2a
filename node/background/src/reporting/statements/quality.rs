//! The lines of a statement for quality reviews.

use strowger_api::StatementMetric;
use strowger_model::ivr::announcement::Language;
use strowger_model::statistics::statement::Statement;

use crate::reporting::format::translator;

pub(super) fn metrics(statement: &Statement, language: Language) -> [StatementMetric; 4] {
    let (t, sum) = (translator(language), statement.quality);
    #[rustfmt::skip]
    let lines = [
        ("reviews", "count", Some(sum.reviews), t("quality reviews", "质检数"), t("scored in this month", "本月完成评分")),
        ("quality_permille", "permille", sum.mean(), t("quality score", "质检得分"), t("mean of these reviews", "上述质检的平均分")),
        ("reviews_passed_permille", "permille", sum.pass_rate(), t("reviews passed", "质检合格率"), t("reached the scorecard's pass mark", "达到评分表的合格线")),
        ("critical_errors", "count", Some(sum.critical), t("critical errors", "致命错误"), t("reviews with a critical error, which score 0", "含致命错误的质检，计 0 分")),
    ];
    lines.map(|(name, unit, value, title, description)| StatementMetric {
        name: name.to_owned(),
        section: "quality".to_owned(),
        title: title.to_owned(),
        description: description.to_owned(),
        value,
        unit: unit.to_owned(),
        calls: None,
    })
}
