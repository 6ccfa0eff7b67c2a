//! Trunks with their health and calls. Those that are down come first.

use strowger_api::Trunk;

use super::{Line, Look, field, heading, plain};
use crate::console::grid::{Cell, Column, Grid, Tone, left, maybe, number, right, row, words};
use crate::console::target::Kind;
use crate::text;

/// Columns of the list.
pub static COLUMNS: [Column; 7] = [
    left("TRUNK", 10),
    left("STATE", 11),
    right("CALLS", 5),
    right("CHANNELS", 8),
    right("PEAK", 4),
    right("REJECTED", 7),
    left("REGISTRAR", 10),
];

/// All trunks.
pub fn grid(look: &Look<'_>) -> Grid {
    let mut trunks: Vec<&Trunk> = look.model.trunks.iter().collect();
    trunks.sort_by_key(|trunk| (trunk.state != "down", !trunk.off));
    let rows = trunks.into_iter().map(|trunk| {
        let cells = vec![
            words(&trunk.name),
            state(look, trunk),
            calls(trunk),
            number(trunk.channels),
            number(trunk.peak),
            number(trunk.refused),
            maybe(trunk.answer.as_deref()),
        ];
        row(Kind::Trunk, &trunk.name, cells).urgent(trunk.state == "down")
    });
    Grid::new(&COLUMNS, rows.collect(), look.words)
}

/// A trunk with its destinations.
pub fn detail(look: &Look<'_>, name: &str) -> Vec<Line> {
    let Some(trunk) = look.model.trunks.iter().find(|trunk| trunk.name == name) else {
        return Vec::new();
    };
    let peak_at = trunk.peak_at.as_deref().map(|time| look.model.moment(time));
    let mut lines = vec![
        heading(name),
        field(look.say("state"), state(look, trunk)),
        field(look.say("calls"), calls(trunk)),
        field(look.say("channels"), number(trunk.channels)),
        field(look.say("peak"), number(trunk.peak)),
        field(look.say("peak at"), maybe(peak_at.as_deref())),
        field(look.say("total calls"), number(trunk.seized)),
        field(look.say("rejected"), number(trunk.refused)),
        field(look.say("no final reply"), number(trunk.doubtful)),
        field(look.say("registrar"), maybe(trunk.answer.as_deref())),
        field(look.say("registered"), maybe(trunk.registered.as_deref())),
        heading(look.say("Destinations")),
    ];
    for destination in &trunk.destinations {
        let state = text::fit(&look.state(&destination.state), 7);
        let addresses = destination.addresses.join(" ");
        let line = format!("{state}  {}  {addresses}", destination.uri);
        lines.push(plain(line.trim_end()));
    }
    lines
}

fn state(look: &Look<'_>, trunk: &Trunk) -> Cell {
    if trunk.off {
        return words(look.say("disabled")).tone(Tone::Warn);
    }
    words(&look.state(&trunk.state)).tone(match trunk.state.as_str() {
        "up" => Tone::Good,
        "registering" => Tone::Warn,
        "down" => Tone::Bad,
        _ => Tone::Plain,
    })
}

/// The calls over a trunk now. One without a free channel takes no more.
fn calls(trunk: &Trunk) -> Cell {
    let is_full = trunk.in_use >= trunk.channels;
    number(trunk.in_use).tone(if is_full { Tone::Warn } else { Tone::Plain })
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use strowger_api::Destination;

    use super::*;
    use crate::console::model::{Answer, Model};
    use crate::console::views::Shape;
    use crate::console::words::Words;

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
    fn trunk_that_is_down_comes_first_and_can_be_opened() {
        let (now, mut model) = (Instant::now(), Model::default());
        let trunks = vec![trunk("old", "up"), trunk("telco", "down")];
        model.fold(Answer::Trunks(trunks), now);
        let english = Words::default();
        let look = Look {
            model: &model,
            words: &english,
            now,
        };
        let grid = grid(&look);
        let first = grid.rows.first().expect("a row");
        assert_eq!(
            (&*first.target.id, first.cells[1].tone),
            ("telco", Tone::Bad)
        );
        let calls = &first.cells[2];
        assert_eq!((&*calls.text, calls.tone), ("30", Tone::Warn));
        let lines = detail(&look, "telco");
        let last = lines.last().expect("a destination");
        let wanted = "down     sip:telco.example  192.0.2.50:5060/udp";
        let is_told = matches!(&last.shape, Shape::Text(text) if text.text == wanted);
        assert!(is_told, "{last:?}");
    }
}
