//! The customer page: offer, segments, scores and fields, then cases, records, interactions and change history.

use strowger_api::{ComputedProfile, Interaction};

use super::cases::{agent_display_name, change_history, indented, line as case_line};
use super::{LINE_WIDTH, Line, ViewContext, field, heading, plain, styled, wrapped};
use crate::console::grid::{Tone, optional_text_cell, text_cell as cell};
use crate::console::model::CustomerRecords;
use crate::console::paths;
use crate::console::target::{Target, TargetKind};
use crate::text;

pub fn detail(ctx: &ViewContext<'_>, id: &str) -> Vec<Line> {
    let details = ctx.model.customer_details.as_deref();
    let details = details.filter(|details| details.customer.id == id);
    let mut search_results = ctx.model.customers.iter();
    let customer = details.map(|details| &details.customer);
    let Some(customer) = customer.or_else(|| search_results.find(|customer| customer.id == id)) else {
        return Vec::new();
    };
    let mut lines = vec![heading(&customer.name)];
    let segmentation = details.map(|details| &details.segmentation);
    lines.extend(segmentation.into_iter().flat_map(|profile| advice_lines(ctx, profile)));
    let computed_tier = segmentation.and_then(|segmentation| segmentation.tier.as_deref());
    lines.extend([
        ctx.field("tier", optional_text_cell(customer.tier.as_deref().or(computed_tier))),
        ctx.field("numbers", cell(&customer.numbers.join("  "))),
        ctx.field("owner", ctx.agent_cell(customer.owner.as_deref())),
    ]);
    let fields = customer.fields.iter();
    lines.extend(fields.map(|(name, value)| field(&text::sanitise(name), cell(value))));
    lines.extend(segmentation.into_iter().flat_map(|profile| segmentation_lines(ctx, profile)));
    let cases = ctx.model.customer_cases.for_path(&paths::customer_cases(id));
    let cases = cases.map_or(&[][..], |page| page.cases.as_slice());
    if !cases.is_empty() {
        lines.push(heading(ctx.translate("Cases")));
        lines.extend(cases.iter().map(|case| case_line(ctx, case)));
    }
    let customer_records = ctx.model.customer_records.for_path(id);
    lines.extend(customer_records.into_iter().flatten().flat_map(record_lines));
    lines.push(heading(ctx.translate("Recent contacts")));
    let contacts = details.into_iter().flat_map(|details| &details.interactions);
    lines.extend(contacts.flat_map(|contact| self::interaction_lines(ctx, contact)));
    let path = paths::versions(&Target::new(TargetKind::Customer, id));
    lines.extend(change_history(ctx, ctx.model.versions.for_path(&path)));
    lines
}

/// The customer's offer, and questions for key fields that are missing or unconfirmed.
fn advice_lines(ctx: &ViewContext<'_>, segmentation: &ComputedProfile) -> Vec<Line> {
    let mut lines = Vec::new();
    if let Some(offer) = &segmentation.offer {
        let offer = text::sanitise(&offer.text);
        let offer = text::wrap(&format!("→ {offer}"), LINE_WIDTH);
        let offer = offer.iter().map(|line| styled(cell(line).tone(Tone::Good)));
        lines.extend(offer);
    }
    for missing in &segmentation.missing {
        let values = [("question", text::non_empty(&missing.question).unwrap_or(&missing.title))];
        lines.extend(wrapped(&ctx.format("to ask: {question}", &values)));
    }
    for unconfirmed in &segmentation.unconfirmed {
        let value = unconfirmed.value.as_deref().unwrap_or_default();
        let values = [("title", unconfirmed.title.as_str()), ("value", value)];
        lines.extend(wrapped(&ctx.format("to confirm: {title} {value}", &values)));
    }
    lines
}

/// The customer's segments and scores.
fn segmentation_lines(ctx: &ViewContext<'_>, segmentation: &ComputedProfile) -> Vec<Line> {
    let mut lines = Vec::new();
    if !segmentation.segments.is_empty() {
        lines.push(heading(ctx.translate("Segments")));
        let segments = segmentation.segments.iter();
        lines.extend(segments.map(|segment| plain(&segment.title).with_target(TargetKind::Segment, &segment.name)));
    }
    if !segmentation.values.is_empty() {
        lines.push(heading(ctx.translate("Values")));
        let values = segmentation.values.iter();
        lines.extend(values.map(|value| field(&text::sanitise(&value.title), cell(&value.value))));
    }
    lines
}

/// One line per record of a kind, with fields in configuration order.
fn record_lines(group: &CustomerRecords) -> Vec<Line> {
    let kind = &group.kind;
    if group.records.is_empty() {
        return Vec::new();
    }
    let mut lines = vec![heading(text::non_empty(&kind.title).unwrap_or(&kind.name))];
    lines.extend(group.records.iter().map(|record| {
        let values = kind.fields.iter();
        let values = values.filter_map(|field| record.fields.get(&field.name));
        let values: Vec<&str> = values.map(String::as_str).collect();
        plain(&format!("{}  {}", record.id, values.join("  ")))
    }));
    lines
}

/// A past interaction, with the agent's notes.
pub(super) fn interaction_lines(ctx: &ViewContext<'_>, contact: &Interaction) -> Vec<Line> {
    let result = text::fit(&ctx.display_state(&contact.disposition), 12);
    let talk_time = text::fit_right(&text::duration(contact.talk_ms), 8);
    let agent = contact.agent.as_deref();
    let agent = agent.map(|id| agent_display_name(ctx.model, id));
    let agent = agent.unwrap_or_default();
    let queue = contact.queue.as_deref().unwrap_or_default();
    let at = ctx.model.local_time(&contact.at);
    let line = plain(&format!("{at} {result} {talk_time}  {agent} {queue}"));
    let channel = super::conversations::channel_title(ctx, &contact.channel);
    let mut lines = vec![match &contact.call {
        Some(call) => line.with_target(TargetKind::Cdr, call),
        None if channel.is_some() => line.with_target(TargetKind::Conversation, &contact.id),
        None => line,
    }];
    let channel_label = match contact.channel.as_str() {
        "message" => Some(ctx.translate("left voicemail")),
        "callback" => Some(ctx.translate("called back")),
        "campaign" => contact.campaign.as_deref(),
        _ => channel,
    };
    let parts = contact.outcome.iter().map(|outcome| outcome.replace('/', " / "));
    let parts = channel_label.map(str::to_owned).into_iter().chain(parts);
    let note = contact.note.iter().flat_map(|note| note.lines());
    let parts = parts.chain(contact.script.clone());
    let summary: Vec<String> = parts.chain(note.map(str::to_owned)).collect();
    if !summary.is_empty() {
        lines.extend(indented(&summary.join("; ")));
    }
    lines
}
