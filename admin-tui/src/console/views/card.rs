//! The customer page: offer, segments, scores and fields, then cases, records, interactions and change history.

use strowger_api::{ComputedProfile, Interaction};

use super::cases::{agent_display_name, changes, indented, line as case_line};
use super::{LINE_WIDTH, Line, ViewContext, field, heading, plain, styled, wrapped};
use crate::console::grid::{Tone, optional_text_cell, text_cell as cell};
use crate::console::model::CustomerRecords;
use crate::console::paths;
use crate::console::target::{Target, TargetKind};
use crate::text;

pub fn card(look: &ViewContext<'_>, id: &str) -> Vec<Line> {
    let card = look.model.card.as_deref();
    let card = card.filter(|card| card.customer.id == id);
    let mut known = look.model.customers.iter();
    let customer = card.map(|card| &card.customer);
    let Some(customer) = customer.or_else(|| known.find(|one| one.id == id)) else {
        return Vec::new();
    };
    let mut lines = vec![heading(&customer.name)];
    let standing = card.map(|card| &card.standing);
    lines.extend(standing.into_iter().flat_map(|one| advice(look, one)));
    let by_rule = standing.and_then(|standing| standing.tier.as_deref());
    lines.extend([
        look.field("tier", optional_text_cell(customer.tier.as_deref().or(by_rule))),
        look.field("numbers", cell(&customer.numbers.join("  "))),
        look.field("owner", look.agent_cell(customer.owner.as_deref())),
    ]);
    let fields = customer.fields.iter();
    lines.extend(fields.map(|(name, value)| field(&text::sanitise(name), cell(value))));
    lines.extend(standing.into_iter().flat_map(|one| worth(look, one)));
    let cases = look.model.own_cases.for_path(&paths::customer_cases(id));
    let cases = cases.map_or(&[][..], |page| page.cases.as_slice());
    if !cases.is_empty() {
        lines.push(heading(look.translate("Cases")));
        lines.extend(cases.iter().map(|case| case_line(look, case)));
    }
    let belongings = look.model.belongings.for_path(id);
    lines.extend(belongings.into_iter().flatten().flat_map(records));
    lines.push(heading(look.translate("Recent contacts")));
    let contacts = card.into_iter().flat_map(|card| &card.interactions);
    lines.extend(contacts.flat_map(|contact| self::contact(look, contact)));
    let path = paths::versions(&Target::new(TargetKind::Customer, id));
    lines.extend(changes(look, look.model.versions.for_path(&path)));
    lines
}

/// The customer's offer, and questions for key fields that are missing or unconfirmed.
fn advice(look: &ViewContext<'_>, standing: &ComputedProfile) -> Vec<Line> {
    let mut lines = Vec::new();
    if let Some(offer) = &standing.offer {
        let offer = text::sanitise(&offer.text);
        let offer = text::wrap(&format!("→ {offer}"), LINE_WIDTH);
        let offer = offer.iter().map(|line| styled(cell(line).tone(Tone::Good)));
        lines.extend(offer);
    }
    for missing in &standing.missing {
        let values = [("question", text::non_empty(&missing.ask).unwrap_or(&missing.title))];
        lines.extend(wrapped(&look.format("to ask: {question}", &values)));
    }
    for known in &standing.unconfirmed {
        let value = known.value.as_deref().unwrap_or_default();
        let values = [("title", known.title.as_str()), ("value", value)];
        lines.extend(wrapped(&look.format("to confirm: {title} {value}", &values)));
    }
    lines
}

/// The customer's segments and scores.
fn worth(look: &ViewContext<'_>, standing: &ComputedProfile) -> Vec<Line> {
    let mut lines = Vec::new();
    if !standing.segments.is_empty() {
        lines.push(heading(look.translate("Segments")));
        let segments = standing.segments.iter();
        lines.extend(segments.map(|one| plain(&one.title).of(TargetKind::Segment, &one.name)));
    }
    if !standing.values.is_empty() {
        lines.push(heading(look.translate("Values")));
        let values = standing.values.iter();
        lines.extend(values.map(|one| field(&text::sanitise(&one.title), cell(&one.value))));
    }
    lines
}

/// One line per record of a kind, with fields in configuration order.
fn records(of_kind: &CustomerRecords) -> Vec<Line> {
    let kind = &of_kind.kind;
    if of_kind.records.is_empty() {
        return Vec::new();
    }
    let mut lines = vec![heading(text::non_empty(&kind.title).unwrap_or(&kind.name))];
    lines.extend(of_kind.records.iter().map(|record| {
        let values = kind.fields.iter();
        let values = values.filter_map(|field| record.fields.get(&field.name));
        let values: Vec<&str> = values.map(String::as_str).collect();
        plain(&format!("{}  {}", record.id, values.join("  ")))
    }));
    lines
}

/// A past interaction, with the agent's notes.
pub(super) fn contact(look: &ViewContext<'_>, contact: &Interaction) -> Vec<Line> {
    let result = text::fit(&look.display_state(&contact.disposition), 12);
    let talk = text::fit_right(&text::duration(contact.talk_ms), 8);
    let agent = contact.agent.as_deref();
    let agent = agent.map(|id| agent_display_name(look.model, id));
    let agent = agent.unwrap_or_default();
    let queue = contact.queue.as_deref().unwrap_or_default();
    let at = look.model.local_time(&contact.at);
    let line = plain(&format!("{at} {result} {talk}  {agent} {queue}"));
    let channel = super::conversations::channel_title(look, &contact.channel);
    let mut lines = vec![match &contact.call {
        Some(call) => line.of(TargetKind::Talk, call),
        None if channel.is_some() => line.of(TargetKind::Conversation, &contact.id),
        None => line,
    }];
    let way = match contact.channel.as_str() {
        "message" => Some(look.translate("left voicemail")),
        "callback" => Some(look.translate("called back")),
        "campaign" => contact.campaign.as_deref(),
        _ => channel,
    };
    let chosen = contact.outcome.iter().map(|one| one.replace('/', " / "));
    let chosen = way.map(str::to_owned).into_iter().chain(chosen);
    let note = contact.note.iter().flat_map(|note| note.lines());
    let chosen = chosen.chain(contact.script.clone());
    let said: Vec<String> = chosen.chain(note.map(str::to_owned)).collect();
    if !said.is_empty() {
        lines.extend(indented(&said.join("; ")));
    }
    lines
}
