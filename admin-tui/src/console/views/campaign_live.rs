//! The live part of a campaign's page: progress, pacing, AMD, delivery, the A/B test and survey answers.

use std::collections::BTreeMap;

use strowger_api::{Campaign, CampaignResults, Task};

use super::{Line, ViewContext, field, heading, wrapped};
use crate::console::grid::{Tone, text_cell as cell};

const BAR_WIDTH: usize = 16;

fn bar(part: f64, whole: f64) -> String {
    let filled = ((part / whole * BAR_WIDTH as f64) as usize).min(BAR_WIDTH);
    "█".repeat(filled) + &"░".repeat(BAR_WIDTH - filled)
}

pub(super) fn progress(part: u64, whole: u64) -> String {
    format!("{} {part}/{whole}", bar(part as f64, whole as f64))
}

/// The lines below the campaign's state.
pub(super) fn lines(look: &ViewContext<'_>, campaign: &Campaign) -> Vec<Line> {
    let results = &campaign.results;
    let mut lines = campaign.blocked_by.as_deref().map(wrapped).unwrap_or_default();
    lines.push(look.field("progress", cell(&progress(campaign.done + campaign.never, campaign.all))));
    if let Some(max) = campaign.lines {
        lines.push(look.field("lines in use", cell(&progress(campaign.dialling, max))));
    }
    lines.extend(pacing(look, campaign));
    lines.extend(counts(look, look.translate("AMD"), &results.amd));
    lines.extend(counts(look, look.translate("delivery"), &results.messages));
    if let Some(rate) = results.conversion {
        lines.push(look.field("conversion", cell(&format!("{rate}  {}/{}", results.converted, campaign.reached))));
    }
    let sections: Vec<Line> = super::lead_lists::section(look, &campaign.name)
        .into_iter()
        .chain(variants(look, results))
        .chain(survey(look, results))
        .collect();
    if !sections.is_empty() {
        lines.extend(sections);
        lines.push(heading(look.translate("Call list")));
    }
    lines
}

fn pacing(look: &ViewContext<'_>, campaign: &Campaign) -> Vec<Line> {
    let Some(dialer) = &campaign.dialer else {
        return Vec::new();
    };
    let values = [("ringing", dialer.ringing), ("ready", dialer.ready_agents), ("surplus", dialer.surplus_allowed)];
    let pace = look.format("{ringing} ringing, {ready} Ready, {surplus} surplus allowed", &values);
    let (rate, limit) = (dialer.abandon_percent.unwrap_or(0.0), dialer.abandon_max_percent);
    let abandoned = format!("{} {rate:.1}% / {limit}%  {}/{}", bar(rate, limit), dialer.abandoned, dialer.answered);
    let tone = Tone::Bad.when(rate > limit);
    vec![look.field("pacing", cell(&pace)), look.field("abandon rate", cell(&abandoned).tone(tone))]
}

fn counts(look: &ViewContext<'_>, title: &str, counts: &BTreeMap<String, u64>) -> Option<Line> {
    let parts: Vec<String> =
        counts.iter().map(|(name, count)| format!("{count} {}", look.scoped_state_label("result", name))).collect();
    (!parts.is_empty()).then(|| field(title, cell(&parts.join(", "))))
}

fn variants(look: &ViewContext<'_>, results: &CampaignResults) -> Vec<Line> {
    let mut lines =
        Vec::from_iter(results.variants.first().map(|_| heading(look.translate("A/B test, with 95% intervals"))));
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
            cell(&format!("{points:+}  {}", look.scoped_state_label("result", &variant.verdict))).tone(tone),
        ));
    }
    lines
}

fn survey(look: &ViewContext<'_>, results: &CampaignResults) -> Vec<Line> {
    let mut lines = Vec::from_iter(results.questions.first().map(|_| heading(look.translate("Survey results"))));
    lines.extend(counts(look, look.translate("responses"), &results.responses));
    let complete = results.responses.get("complete").copied().unwrap_or(0);
    lines.extend(results.quota.map(|quota| look.field("quota", cell(&progress(complete, quota)))));
    for one in &results.answers {
        let answer = one.answer.as_deref().unwrap_or_else(|| look.translate("free answer"));
        let quota = one.quota.map(|quota| format!("/{quota}")).unwrap_or_default();
        let shown = format!("{} {:3.0}%  {answer}: {}{quota}", bar(one.percent, 100.0), one.percent, one.count);
        let is_full = one.quota.is_some_and(|quota| one.count >= quota);
        lines.push(field(&one.question, cell(&shown).tone(Tone::Good.when(is_full))));
    }
    lines
}

/// A task's variables, variant, delivery and answers.
pub(super) fn response(look: &ViewContext<'_>, task: &Task) -> Vec<Line> {
    let response = &task.response;
    let status = |word: &Option<String>| word.as_deref().map(|word| look.scoped_state_label("result", word));
    let facts = [
        (look.translate("variant"), response.variant.clone()),
        (look.translate("conversion"), response.converted.then(|| look.translate("converted").to_owned())),
        (look.translate("delivery"), status(&response.delivery)),
        (look.translate("responses"), status(&response.survey)),
    ];
    let facts = facts.into_iter().filter_map(|(title, value)| Some(field(title, cell(&value?))));
    let columns = task.lead.iter().flat_map(|lead| &lead.columns).filter(|(name, _)| !task.data.contains_key(*name));
    let values = response.answers.iter().chain(&task.data).chain(columns);
    facts.chain(values.map(|(name, value)| field(name, cell(value)))).collect()
}
