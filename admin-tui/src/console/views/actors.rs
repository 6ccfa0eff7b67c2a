//! Actors with their nodes and restarts. Those that have crashed or are unreachable come first.

use strowger_api::Actor;

use super::{Line, ViewContext, field, heading};
use crate::console::grid::{
    Cell, Column, Grid, left, optional_number_cell, optional_text_cell, right, row, text_cell,
};
use crate::console::target::TargetKind;

/// The columns of the list.
pub static COLUMNS: [Column; 5] = [
    left("TYPE", 6),
    left("ACTOR", 18),
    left("NODE", 8),
    left("STATE", 8),
    right("RESTARTS", 8),
];

/// All actors.
pub fn grid(look: &ViewContext<'_>) -> Grid {
    let rows = look.model.actors.iter().map(|actor| {
        let is_urgent = actor.restarts > Some(0) || actor.state == "unknown";
        row(TargetKind::Actor, &key(actor), cells(look, actor)).urgent(is_urgent)
    });
    let mut rows: Vec<_> = rows.collect();
    rows.sort_by_key(|row| !row.is_urgent);
    Grid::new(&COLUMNS, rows, look.words)
}

/// One actor.
pub fn detail(look: &ViewContext<'_>, id: &str) -> Vec<Line> {
    let Some(actor) = look.model.actors.iter().find(|actor| key(actor) == id) else {
        return Vec::new();
    };
    let fields = COLUMNS.iter().zip(cells(look, actor));
    let fields =
        fields.map(|(column, cell)| field(&look.translate(column.head).to_lowercase(), cell));
    std::iter::once(heading(&actor.id)).chain(fields).collect()
}

fn cells(look: &ViewContext<'_>, actor: &Actor) -> Vec<Cell> {
    let kind = match actor.kind.as_str() {
        "trunk" => look.translate("trunk"),
        "queue" => look.translate("queue"),
        "agent" => look.translate("agent"),
        "call" => look.translate("call"),
        other => other,
    };
    let state = match actor.state.as_str() {
        "running" => look.translate("running"),
        "starting" => look.translate("starting"),
        _ => look.translate("unknown"),
    };
    vec![
        text_cell(kind),
        text_cell(&actor.id),
        optional_text_cell(actor.node.as_deref()),
        text_cell(state),
        optional_number_cell(actor.restarts.map(u64::from)),
    ]
}

fn key(actor: &Actor) -> String {
    format!("{} {}", actor.kind, actor.id)
}
