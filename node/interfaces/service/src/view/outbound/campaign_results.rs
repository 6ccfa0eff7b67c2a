//! A campaign's results, with confidence intervals for its conversion rates.

use std::collections::BTreeSet;

use strowger_api::{self as api, PercentEstimate};
use strowger_model::outbound::campaign::CampaignRow;
use strowger_model::outbound::response::{Funnel, ResponseCounts};
use strowger_model::outbound::task::Task;
use strowger_model::site::ContentSpec;

/// The normal quantile of a two-sided 95 % interval.
const Z_95: f64 = 1.959_964;
/// Below this many contacts in an arm, the normal approximation is too rough for a verdict.
const VERDICT_SAMPLE_MIN: u64 = 30;

pub fn results(content: &ContentSpec, row: Option<&CampaignRow>) -> api::CampaignResults {
    let counts = row.map(|row| row.responses.clone()).unwrap_or_default();
    let is_tracked = counts.converted > 0 || !content.conversion.is_empty();
    let reached = row.filter(|_| is_tracked).map_or(0, |row| row.counts.reached);
    api::CampaignResults {
        converted: counts.converted,
        conversion: wilson(counts.converted, reached, Z_95).map(rounded),
        variants: variants(content, &counts),
        questions: content.questions.clone(),
        answers: answers(content, &counts),
        quota: content.quota,
        responses: counts.surveys,
        messages: counts.messages,
        amd: counts.amd,
    }
}

pub fn response(task: &Task) -> api::TaskResponse {
    let (response, message) = (&task.response, task.response.message.as_ref());
    api::TaskResponse {
        variant: response.variant.clone(),
        converted: task.is_converted(),
        survey: response.survey.map(|status| status.as_str().to_owned()),
        answers: response.answers.clone(),
        interaction: message.map(|message| message.id.conversation.into()),
        sent_at: message.map(|message| message.at.into()),
        delivery: message.map(|message| message.status.as_str().to_owned()),
    }
}

fn variants(content: &ContentSpec, counts: &ResponseCounts) -> Vec<api::VariantResult> {
    let funnel = |name: &str| counts.variants.get(name).copied().unwrap_or_default();
    let control = content.variants.first().map(|first| funnel(&first.name)).unwrap_or_default();
    // Bonferroni correction: the 5 % significance level is split across the comparisons with the control.
    let z = match content.variants.len() {
        ..=2 => Z_95,
        3 => 2.241_403,
        _ => 2.393_980,
    };
    let results = content.variants.iter().enumerate().map(|(index, variant)| {
        let arm = funnel(&variant.name);
        let difference = newcombe(arm, control, z).filter(|_| index > 0);
        let verdict = match difference.filter(|_| arm.reached.min(control.reached) >= VERDICT_SAMPLE_MIN) {
            _ if index == 0 => "control",
            Some(difference) if difference.low > 0.0 => "better",
            Some(difference) if difference.high < 0.0 => "worse",
            _ => "inconclusive",
        };
        api::VariantResult {
            variant: variant.name.clone(),
            attempted: arm.attempted,
            reached: arm.reached,
            converted: arm.converted,
            conversion: wilson(arm.converted, arm.reached, Z_95).map(rounded),
            difference: difference.map(rounded),
            verdict: verdict.to_owned(),
        }
    });
    results.collect()
}

fn answers(content: &ContentSpec, counts: &ResponseCounts) -> Vec<api::AnswerCount> {
    let cells: BTreeSet<&String> = counts.cells.keys().chain(content.quotas.keys()).collect();
    let answers = cells.into_iter().filter_map(|cell| {
        let (question, answer) = cell.split_once('=')?;
        let count = counts.cells.get(cell).copied().unwrap_or(0);
        Some(api::AnswerCount {
            question: question.to_owned(),
            answer: (!answer.is_empty()).then(|| answer.to_owned()),
            count,
            percent: (1_000.0 * count as f64 / counts.completes().max(1) as f64).round() / 10.0,
            quota: content.quotas.get(cell).copied(),
        })
    });
    let mut answers: Vec<_> = answers.collect();
    answers.sort_by_cached_key(|count| {
        let index = content.questions.iter().position(|question| *question == count.question);
        (index, count.question.clone(), count.answer.as_ref().and_then(|answer| answer.parse::<u64>().ok()))
    });
    answers
}

/// The Wilson score interval, which stays within 0 to 100 % for small samples.
fn wilson(successes: u64, trials: u64, z: f64) -> Option<PercentEstimate> {
    let (k, n) = (successes as f64, trials as f64);
    let (centre, scale) = (k + z * z / 2.0, 100.0 / (n + z * z));
    let margin = z * (k * (n - k) / n + z * z / 4.0).sqrt();
    (trials > 0).then_some(PercentEstimate {
        percent: 100.0 * k / n,
        low: ((centre - margin) * scale).max(0.0),
        high: (centre + margin) * scale,
    })
}

/// Newcombe's hybrid score interval for a difference of proportions.
fn newcombe(arm: Funnel, control: Funnel, z: f64) -> Option<PercentEstimate> {
    let (a, b) = (wilson(arm.converted, arm.reached, z)?, wilson(control.converted, control.reached, z)?);
    let percent = a.percent - b.percent;
    Some(PercentEstimate {
        percent,
        low: percent - (a.percent - a.low).hypot(b.high - b.percent),
        high: percent + (a.high - a.percent).hypot(b.percent - b.low),
    })
}

fn rounded(estimate: PercentEstimate) -> PercentEstimate {
    let [percent, low, high] =
        [estimate.percent, estimate.low, estimate.high].map(|value| (value * 100.0).round() / 100.0);
    PercentEstimate { percent, low, high }
}

#[cfg(test)]
mod tests {
    use strowger_model::site::VariantSpec;

    use super::*;

    fn challenger(arms: &[(u64, u64)]) -> api::VariantResult {
        let (mut content, mut counts) = (ContentSpec::default(), ResponseCounts::default());
        for (name, &(converted, reached)) in ('a'..='d').zip(arms) {
            content.variants.push(VariantSpec { name: name.to_string(), ..VariantSpec::default() });
            counts.variants.insert(name.to_string(), Funnel { attempted: reached, reached, converted });
        }
        variants(&content, &counts).remove(1)
    }

    #[test]
    fn confidence_intervals_match_reference_values() {
        let bounds = |estimate: Option<PercentEstimate>| estimate.map(|estimate| (estimate.low, estimate.high));
        assert_eq!(bounds(challenger(&[(0, 0), (81, 263)]).conversion), Some((25.53, 36.62)));
        assert_eq!(bounds(challenger(&[(0, 0), (0, 20)]).conversion), Some((0.0, 16.11)));
        assert_eq!(bounds(challenger(&[(48, 80), (56, 70)]).difference), Some((5.24, 33.39)));
        assert_eq!(challenger(&[(0, 0), (5, 9)]).difference, None);
    }

    #[test]
    fn verdict_needs_a_significant_difference() {
        assert_eq!(challenger(&[(20, 100), (33, 100)]).verdict, "better");
        assert_eq!(challenger(&[(33, 100), (20, 100)]).verdict, "worse");
        assert_eq!(challenger(&[(20, 100), (33, 100), (20, 100)]).verdict, "inconclusive");
        assert_eq!(challenger(&[(0, 5), (5, 5)]).verdict, "inconclusive");
    }
}
