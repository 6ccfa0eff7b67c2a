//! The lines of a statement for quality reviews.

use strowger_api::StatementFigure;
use strowger_model::ivr::speech::Language;
use strowger_model::statistics::statement::Statement;

use crate::reporting::format::translator;

pub(super) fn stats(statement: &Statement, language: Language) -> [StatementFigure; 4] {
    let (t, sum) = (translator(language), statement.quality);
    #[rustfmt::skip]
    let lines = [
        ("reviews", "count", Some(sum.reviews), t("quality reviews", "质检数"), t("scored in this month", "本月完成评分")),
        ("quality_permille", "permille", sum.mean(), t("quality score", "质检得分"), t("mean of these reviews", "上述质检的平均分")),
        ("reviews_passed_permille", "permille", sum.pass_rate(), t("reviews passed", "质检合格率"), t("reached the scorecard's pass mark", "达到评分表的合格线")),
        ("critical_errors", "count", Some(sum.critical), t("critical errors", "致命错误"), t("reviews with a critical error, which score 0", "含致命错误的质检，计 0 分")),
    ];
    lines.map(|(name, unit, value, title, words)| StatementFigure {
        name: name.to_owned(),
        part: "quality".to_owned(),
        title: title.to_owned(),
        words: words.to_owned(),
        value,
        unit: unit.to_owned(),
        calls: None,
    })
}
