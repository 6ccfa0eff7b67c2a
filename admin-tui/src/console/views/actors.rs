//! Actors with their nodes and restarts. Those that have crashed or are unreachable come first.

use strowger_api::Actor;

use super::{Line, Look, field, heading};
use crate::console::grid::{Cell, Column, Grid, left, maybe, maybe_number, right, row, words};
use crate::console::target::Kind;

/// The columns of the list.
pub static COLUMNS: [Column; 5] = [
    left("TYPE", 6),
    left("ACTOR", 18),
    left("NODE", 8),
    left("STATE", 8),
    right("RESTARTS", 8),
];

/// All actors.
pub fn grid(look: &Look<'_>) -> Grid {
    let rows = look.model.actors.iter().map(|actor| {
        let is_urgent = actor.restarts > Some(0) || actor.state == "unknown";
        row(Kind::Actor, &key(actor), cells(look, actor)).urgent(is_urgent)
    });
    let mut rows: Vec<_> = rows.collect();
    rows.sort_by_key(|row| !row.is_urgent);
    Grid::new(&COLUMNS, rows, look.words)
}

/// One actor.
pub fn detail(look: &Look<'_>, id: &str) -> Vec<Line> {
    let Some(actor) = look.model.actors.iter().find(|actor| key(actor) == id) else {
        return Vec::new();
    };
    let fields = COLUMNS.iter().zip(cells(look, actor));
    let fields = fields.map(|(column, cell)| field(&look.say(column.head).to_lowercase(), cell));
    std::iter::once(heading(&actor.id)).chain(fields).collect()
}

fn cells(look: &Look<'_>, actor: &Actor) -> Vec<Cell> {
    let kind = match actor.kind.as_str() {
        "trunk" => look.say("trunk"),
        "queue" => look.say("queue"),
        "agent" => look.say("agent"),
        "call" => look.say("call"),
        other => other,
    };
    let state = match actor.state.as_str() {
        "running" => look.say("running"),
        "starting" => look.say("starting"),
        _ => look.say("unknown"),
    };
    vec![
        words(kind),
        words(&actor.id),
        maybe(actor.node.as_deref()),
        words(state),
        maybe_number(actor.restarts.map(u64::from)),
    ]
}

fn key(actor: &Actor) -> String {
    format!("{} {}", actor.kind, actor.id)
}
