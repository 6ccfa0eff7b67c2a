//! Trunks with their health and calls. Those that are down come first.

use strowger_api::Trunk;

use super::{Line, ViewContext, heading, plain};
use crate::console::grid::{Cell, Column, Grid, Tone, left, number_cell, optional_text_cell, right, row, text_cell};
use crate::console::target::TargetKind;
use crate::text;

pub static COLUMNS: [Column; 7] = [
    left("TRUNK", 10),
    left("STATE", 11),
    right("CALLS", 5),
    right("CHANNELS", 8),
    right("PEAK", 4),
    right("REJECTED", 7),
    left("REGISTRAR", 10),
];

pub fn grid(ctx: &ViewContext<'_>) -> Grid {
    let mut trunks: Vec<&Trunk> = ctx.model.trunks.iter().collect();
    trunks.sort_by_key(|trunk| (trunk.state != "down", !trunk.disabled));
    let rows = trunks.into_iter().map(|trunk| {
        let cells = vec![
            text_cell(&trunk.name),
            trunk_state_cell(ctx, trunk),
            active_calls_cell(trunk),
            number_cell(trunk.channels),
            number_cell(trunk.peak),
            number_cell(trunk.refused),
            optional_text_cell(trunk.registrar_response.as_deref()),
        ];
        row(TargetKind::Trunk, &trunk.name, cells).urgent(trunk.state == "down")
    });
    Grid::new(&COLUMNS, rows.collect(), ctx.translations)
}

pub fn detail(ctx: &ViewContext<'_>, name: &str) -> Vec<Line> {
    let Some(trunk) = ctx.model.trunks.iter().find(|trunk| trunk.name == name) else {
        return Vec::new();
    };
    let mut lines = vec![
        heading(name),
        ctx.field("state", trunk_state_cell(ctx, trunk)),
        ctx.field("calls", active_calls_cell(trunk)),
        ctx.field("channels", number_cell(trunk.channels)),
        ctx.field("peak", number_cell(trunk.peak)),
        ctx.field("peak at", ctx.optional_time_cell(trunk.peak_at.as_deref())),
        ctx.field("total calls", number_cell(trunk.seized)),
        ctx.field("rejected", number_cell(trunk.refused)),
        ctx.field("no final reply", number_cell(trunk.unconfirmed_releases)),
        ctx.field("registrar", optional_text_cell(trunk.registrar_response.as_deref())),
        ctx.field("registered", optional_text_cell(trunk.registered.as_deref())),
        heading(ctx.translate("Destinations")),
    ];
    for destination in &trunk.destinations {
        let state = text::fit(&ctx.display_state(&destination.state), 7);
        let addresses = destination.addresses.join(" ");
        let line = format!("{state}  {}  {addresses}", destination.uri);
        lines.push(plain(line.trim_end()));
    }
    lines
}

fn trunk_state_cell(ctx: &ViewContext<'_>, trunk: &Trunk) -> Cell {
    if trunk.disabled {
        return text_cell(ctx.translate("disabled")).tone(Tone::Warn);
    }
    ctx.state_cell(&trunk.state).tone(match trunk.state.as_str() {
        "up" => Tone::Good,
        "registering" => Tone::Warn,
        "down" => Tone::Bad,
        _ => Tone::Plain,
    })
}

/// Active calls, highlighted when all channels are in use.
fn active_calls_cell(trunk: &Trunk) -> Cell {
    let is_full = trunk.in_use >= trunk.channels;
    number_cell(trunk.in_use).tone(Tone::Warn.when(is_full))
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use strowger_api::Destination;

    use super::*;
    use crate::console::i18n::Translations;
    use crate::console::model::{Model, TopicResponse};
    use crate::console::views::LineStyle;

    fn trunk(name: &str, state: &str) -> Trunk {
        Trunk {
            name: name.to_owned(),
            state: state.to_owned(),
            channels: 30,
            in_use: 30,
            destinations: vec![Destination {
                uri: "sip:telco.example".to_owned(),
                state: state.to_owned(),
                addresses: vec!["192.0.2.50:5060/udp".to_owned()],
            }],
            ..Trunk::default()
        }
    }

    #[test]
    fn down_trunk_sorts_first_and_has_details() {
        let (now, mut model) = (Instant::now(), Model::default());
        let trunks = vec![trunk("old", "up"), trunk("telco", "down")];
        model.update(TopicResponse::Trunks(trunks), now);
        let english = Translations::default();
        let ctx = ViewContext { model: &model, translations: &english, now };
        let grid = grid(&ctx);
        let first = grid.rows.first().expect("a row");
        assert_eq!((&*first.target.id, first.cells[1].tone), ("telco", Tone::Bad));
        let calls = &first.cells[2];
        assert_eq!((&*calls.text, calls.tone), ("30", Tone::Warn));
        let lines = detail(&ctx, "telco");
        let last = lines.last().expect("a destination");
        let expected = "down     sip:telco.example  192.0.2.50:5060/udp";
        let is_match = matches!(&last.style, LineStyle::Text(text) if text.text == expected);
        assert!(is_match, "{last:?}");
    }
}
