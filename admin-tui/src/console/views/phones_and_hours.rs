//! Registered phones and business hours.

use strowger_api::{Hours, Registration, Timestamp};

use super::{Line, ViewContext, heading};
use crate::console::grid::{Column, Grid, Tone, left, optional_text_cell, row, text_cell};
use crate::console::i18n::english;
use crate::console::target::TargetKind;
use crate::text;

pub static PHONES: [Column; 5] =
    [left("EXTENSION", 9), left("NODE", 8), left("VIA", 4), left("EXPIRES", 9), left("CONTACT", 20)];

pub static HOURS: [Column; 4] = [left("HOURS", 12), left("STATE", 7), left("NEXT CHANGE", 17), left("NUMBERS", 10)];

pub fn phones(ctx: &ViewContext<'_>) -> Grid {
    let zone = ctx.model.zone();
    let rows = ctx.model.phones.iter().map(|phone| {
        let cells = vec![
            text_cell(&phone.extension),
            optional_text_cell(phone.node.as_deref()),
            text_cell(&phone.transport),
            text_cell(&text::time_of_day(&phone.expires_at, &zone)),
            text_cell(&phone.contact),
        ];
        row(TargetKind::Phone, &row_id(phone), cells)
    });
    Grid::new(&PHONES, rows.collect(), ctx.translations)
}

pub fn phone_detail(ctx: &ViewContext<'_>, id: &str) -> Vec<Line> {
    let Some(phone) = ctx.model.phones.iter().find(|phone| row_id(phone) == id) else {
        return Vec::new();
    };
    vec![
        heading(&phone.extension),
        ctx.field("contact", text_cell(&phone.contact)),
        ctx.field("transport", text_cell(&phone.transport)),
        ctx.field("node", optional_text_cell(phone.node.as_deref())),
        ctx.field("expires", ctx.time_cell(&phone.expires_at)),
    ]
}

/// A phone's row id. The extension comes first because commands parse it out.
fn row_id(phone: &Registration) -> String {
    format!("{} {}", phone.extension, phone.contact)
}

pub fn hours(ctx: &ViewContext<'_>) -> Grid {
    let rows = ctx.model.hours.iter().map(|hours| {
        let tone = match (&*hours.state, &hours.overridden_until_at) {
            (_, Some(_)) => Tone::Warn,
            ("open", None) => Tone::Good,
            _ => Tone::Plain,
        };
        let cells = vec![
            text_cell(&hours.name),
            text_cell(ctx.translate(state_label(hours))).tone(tone),
            ctx.optional_time_cell(hours.next_change_at.as_deref()),
            text_cell(&hours.numbers.join(" ")),
        ];
        row(TargetKind::Hours, &hours.name, cells)
    });
    Grid::new(&HOURS, rows.collect(), ctx.translations)
}

/// The state's English label. It avoids the bare word "open", which translates differently as a state and as a verb.
fn state_label(hours: &Hours) -> &'static str {
    if hours.state == "open" { english("open now") } else { english("closed now") }
}

pub fn hours_detail(ctx: &ViewContext<'_>, name: &str) -> Vec<Line> {
    let Some(hours) = ctx.model.hours.iter().find(|hours| hours.name == name) else {
        return Vec::new();
    };
    let time_cell = |time: &Option<Timestamp>| ctx.optional_time_cell(time.as_deref());
    vec![
        heading(name),
        ctx.field("state", text_cell(ctx.translate(state_label(hours)))),
        ctx.field("next change", time_cell(&hours.next_change_at)),
        ctx.field("override until", time_cell(&hours.overridden_until_at)),
        ctx.field("time zone", text_cell(&hours.timezone)),
        ctx.field("numbers", text_cell(&hours.numbers.join(" "))),
    ]
}
