//! The live statistics on a campaign's detail page: progress, pacing, AMD, delivery, the A/B test and survey answers.

use std::collections::BTreeMap;

use strowger_api::{Campaign, CampaignResults, Task};

use super::{Line, ViewContext, field, heading, wrapped};
use crate::console::grid::{Tone, text_cell as cell};

const BAR_WIDTH: usize = 16;

fn bar(count: f64, total: f64) -> String {
    let filled = ((count / total * BAR_WIDTH as f64) as usize).min(BAR_WIDTH);
    "█".repeat(filled) + &"░".repeat(BAR_WIDTH - filled)
}

pub(super) fn progress(count: u64, total: u64) -> String {
    format!("{} {count}/{total}", bar(count as f64, total as f64))
}

/// Builds the live statistics, which are shown below the campaign's state.
pub(super) fn lines(ctx: &ViewContext<'_>, campaign: &Campaign) -> Vec<Line> {
    let results = &campaign.results;
    let mut lines = campaign.blocked_by.as_deref().map(wrapped).unwrap_or_default();
    lines.push(ctx.field("progress", cell(&progress(campaign.done + campaign.dnc, campaign.all))));
    if let Some(line_limit) = campaign.lines {
        lines.push(ctx.field("lines in use", cell(&progress(campaign.dialling, line_limit))));
    }
    lines.extend(pacing_lines(ctx, campaign));
    lines.extend(counts_line(ctx, ctx.translate("AMD"), &results.amd));
    lines.extend(counts_line(ctx, ctx.translate("delivery"), &results.messages));
    if let Some(rate) = results.conversion {
        lines.push(ctx.field("conversion", cell(&format!("{rate}  {}/{}", results.converted, campaign.reached))));
    }
    let sections: Vec<Line> = super::lead_lists::section(ctx, &campaign.name)
        .into_iter()
        .chain(variant_lines(ctx, results))
        .chain(survey_lines(ctx, results))
        .collect();
    if !sections.is_empty() {
        lines.extend(sections);
        lines.push(heading(ctx.translate("Call list")));
    }
    lines
}

fn pacing_lines(ctx: &ViewContext<'_>, campaign: &Campaign) -> Vec<Line> {
    let Some(dialer) = &campaign.dialer else {
        return Vec::new();
    };
    let values = [("ringing", dialer.ringing), ("ready", dialer.ready_agents), ("surplus", dialer.surplus_allowed)];
    let pacing = ctx.format("{ringing} ringing, {ready} Ready, {surplus} surplus allowed", &values);
    let (rate, limit) = (dialer.abandon_percent.unwrap_or(0.0), dialer.abandon_max_percent);
    let abandoned = format!("{} {rate:.1}% / {limit}%  {}/{}", bar(rate, limit), dialer.abandoned, dialer.answered);
    let tone = Tone::Bad.when(rate > limit);
    vec![ctx.field("pacing", cell(&pacing)), ctx.field("abandon rate", cell(&abandoned).tone(tone))]
}

fn counts_line(ctx: &ViewContext<'_>, title: &str, counts: &BTreeMap<String, u64>) -> Option<Line> {
    let parts: Vec<String> =
        counts.iter().map(|(name, count)| format!("{count} {}", ctx.scoped_state_label("result", name))).collect();
    (!parts.is_empty()).then(|| field(title, cell(&parts.join(", "))))
}

fn variant_lines(ctx: &ViewContext<'_>, results: &CampaignResults) -> Vec<Line> {
    let mut lines =
        Vec::from_iter(results.variants.first().map(|_| heading(ctx.translate("A/B test, with 95% intervals"))));
    for variant in &results.variants {
        let rate = variant.conversion.map_or_else(|| "-".to_owned(), |rate| rate.to_string());
        lines.push(field(&variant.variant, cell(&format!("{rate}  {}/{}", variant.converted, variant.reached))));
        let Some(points) = variant.difference else {
            continue;
        };
        let tone = match variant.verdict.as_str() {
            "better" => Tone::Good,
            "worse" => Tone::Warn,
            _ => Tone::Dim,
        };
        lines.push(field(
            "",
            cell(&format!("{points:+}  {}", ctx.scoped_state_label("result", &variant.verdict))).tone(tone),
        ));
    }
    lines
}

fn survey_lines(ctx: &ViewContext<'_>, results: &CampaignResults) -> Vec<Line> {
    let mut lines = Vec::from_iter(results.questions.first().map(|_| heading(ctx.translate("Survey results"))));
    lines.extend(counts_line(ctx, ctx.translate("responses"), &results.responses));
    let complete = results.responses.get("complete").copied().unwrap_or(0);
    lines.extend(results.quota.map(|quota| ctx.field("quota", cell(&progress(complete, quota)))));
    for count in &results.answers {
        let answer = count.answer.as_deref().unwrap_or_else(|| ctx.translate("free-form answer"));
        let quota = count.quota.map(|quota| format!("/{quota}")).unwrap_or_default();
        let text = format!("{} {:3.0}%  {answer}: {}{quota}", bar(count.percent, 100.0), count.percent, count.count);
        let is_full = count.quota.is_some_and(|quota| count.count >= quota);
        lines.push(field(&count.question, cell(&text).tone(Tone::Good.when(is_full))));
    }
    lines
}

/// A task's variables, variant, delivery and answers.
pub(super) fn response_lines(ctx: &ViewContext<'_>, task: &Task) -> Vec<Line> {
    let response = &task.response;
    let status = |state: &Option<String>| state.as_deref().map(|state| ctx.scoped_state_label("result", state));
    let details = [
        (ctx.translate("variant"), response.variant.clone()),
        (ctx.translate("conversion"), response.converted.then(|| ctx.translate("converted").to_owned())),
        (ctx.translate("delivery"), status(&response.delivery)),
        (ctx.translate("responses"), status(&response.survey)),
    ];
    let details = details.into_iter().filter_map(|(title, value)| Some(field(title, cell(&value?))));
    let columns = task.lead.iter().flat_map(|lead| &lead.columns).filter(|(name, _)| !task.data.contains_key(*name));
    let values = response.answers.iter().chain(&task.data).chain(columns);
    details.chain(values.map(|(name, value)| field(name, cell(value)))).collect()
}
