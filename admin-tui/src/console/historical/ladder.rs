//! A call's SIP ladder, and its messages in full.

use jiff::Timestamp;
use strowger_api::{Ladder, LadderStep, ops};

use super::HistoricalData;
use crate::console::grid::{Tone, text_cell};
use crate::console::target::TargetKind;
use crate::console::views::{Line, ViewContext, styled};
use crate::text;

/// The text width of an 80-column terminal.
const WIDTH: usize = 76;
/// The label on an arrow.
const LABEL_WIDTH: usize = 26;

/// The request for `CALL` or `CALL#STEP`.
pub(super) fn path(id: &str) -> String {
    ops::call_ladder(id.split_once('#').map_or(id, |(call, _)| call)).to_string()
}

/// The ladder of `CALL`, or the message or event `CALL#STEP`.
pub fn detail(ctx: &ViewContext<'_>, id: &str) -> Vec<Line> {
    match (ctx.model.historical.detail_at(&path(id)), id.split_once('#')) {
        (Some(HistoricalData::Ladder(ladder)), None) => diagram(ctx, id, ladder),
        (Some(HistoricalData::Ladder(ladder)), Some((_, index))) => {
            let step = index.parse().ok().and_then(|index: usize| ladder.steps.get(index));
            step.map(full_text).unwrap_or_default()
        }
        (Some(HistoricalData::Rejected(reason)), _) => wrapped(reason, Tone::Warn),
        // The loading line has the first step as its target. Otherwise, the input guard would treat the arrival of the
        // response as a selection change.
        (_, None) => {
            vec![line(ctx.translate("loading…"), Tone::Dim).with_target(TargetKind::Ladder, &format!("{id}#0"))]
        }
        _ => wrapped(ctx.translate("loading…"), Tone::Dim),
    }
}

fn diagram(ctx: &ViewContext<'_>, call: &str, ladder: &Ladder) -> Vec<Line> {
    let mut lines = Vec::new();
    for node in &ladder.unresponsive_nodes {
        lines.extend(wrapped(
            &ctx.format("{node} is not responding; its SIP messages are missing", &[("node", node)]),
            Tone::Warn,
        ));
    }
    if ladder.steps.iter().all(|step| step.text.is_none()) {
        lines.extend(wrapped(ctx.translate("no SIP trace: nodes retain only recent messages"), Tone::Warn));
    }
    let width = ladder.steps.iter().map(|step| text::width(peer(step))).max().unwrap_or(0);
    for (index, step) in ladder.steps.iter().enumerate() {
        let time = step
            .at
            .parse::<Timestamp>()
            .map(|at| at.to_zoned_datetime(ctx.model.zone()).strftime("%T%.3f").to_string());
        let (arrow, tone) = arrow(step);
        let drawn = format!("{} {} {arrow}", time.unwrap_or_default(), text::fit_right(peer(step), width));
        lines.push(line(&drawn, tone).with_target(TargetKind::Ladder, &format!("{call}#{index}")));
    }
    lines
}

fn peer(step: &LadderStep) -> &str {
    let address = if step.is_sent { &step.to } else { &step.from };
    address.as_deref().unwrap_or_default()
}

/// Renders a step as an arrow between the peer on the left and the cluster on the right.
fn arrow(step: &LadderStep) -> (String, Tone) {
    if step.text.is_none() {
        return (format!("│   {}", step.what), Tone::Dim);
    }
    let start = step.what.trim_start_matches("SIP/2.0 ");
    let (label, tone) = match start.chars().next() {
        Some('1' | '3') => (start, Tone::Plain),
        Some('2') => (start, Tone::Good),
        Some('4'..='6') => (start, Tone::Warn),
        _ => (start.split(' ').next().unwrap_or(start), Tone::Plain),
    };
    let label = text::fit(&text::sanitise(label), LABEL_WIDTH);
    let label = label.trim_end();
    let shaft = "─".repeat(LABEL_WIDTH.saturating_sub(text::width(label)));
    let (left, right) = if step.is_sent { ("│<─", "─┤") } else { ("├──", ">│") };
    (format!("{left} {label} {shaft}{right} {}", step.node.as_deref().unwrap_or_default()), tone)
}

fn full_text(step: &LadderStep) -> Vec<Line> {
    let fields = step.fields.iter().filter(|(_, value)| !value.is_null());
    let fields = fields.map(|(name, value)| format!("{name}: {}", crate::render::cell(name, value)));
    let body = step.text.as_ref().unwrap_or(&step.what).lines().map(str::to_owned);
    body.chain(fields)
        .flat_map(
            |body_line| {
                if body_line.is_empty() { vec![line("", Tone::Plain)] } else { wrapped(&body_line, Tone::Plain) }
            },
        )
        .collect()
}

fn wrapped(content: &str, tone: Tone) -> Vec<Line> {
    text::wrap(&text::sanitise(content), WIDTH).iter().map(|part| line(part, tone)).collect()
}

fn line(text: &str, tone: Tone) -> Line {
    styled(text_cell(text).tone(tone))
}
