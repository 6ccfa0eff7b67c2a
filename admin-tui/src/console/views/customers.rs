//! Abandoned callers, callbacks and the global search.

use strowger_api::{AbandonedCaller, Customer};

use super::{Line, ViewContext, agent_label, agent_tone, heading, outsider, short_name};
use crate::console::grid::{
    Cell, Column, Grid, Row, Tone, duration_cell, left, number_cell, optional_text_cell, right, row, text_cell,
};
use crate::console::model::Model;
use crate::console::target::{Target, TargetKind};

pub static UNREACHED: [Column; 6] = [
    left("CALLER", 16),
    right("ATTEMPTS", 5),
    right("WAITED", 6),
    right("AGO", 7),
    left("QUEUE", 8),
    left("STATUS", 12),
];

pub static CALLBACKS: [Column; 6] =
    [left("CUSTOMER", 14), left("QUEUE", 8), left("STATE", 9), right("AGE", 9), right("ATTEMPTS", 8), left("AGENT", 8)];

pub static ANYONE: [Column; 4] = [left("NAME", 16), left("CATEGORY", 9), left("NUMBER", 14), left("STATUS", 10)];

pub fn abandoned(look: &ViewContext<'_>) -> Grid {
    let rows = look.model.unreached.iter().map(|caller| {
        let cells = vec![
            text_cell(&outsider(caller.name.as_deref(), &caller.from)),
            number_cell(caller.times),
            duration_cell(Some(caller.waited_ms)),
            duration_cell(look.since(&caller.last_at)),
            text_cell(&caller.queue),
            present(look, caller),
        ];
        row(TargetKind::Unreached, &caller.id, cells)
    });
    Grid::new(&UNREACHED, rows.collect(), look.words)
}

/// Any follow-up already in progress for a caller.
fn present(look: &ViewContext<'_>, caller: &AbandonedCaller) -> Cell {
    match caller.live.as_deref() {
        Some("waits") => text_cell(look.translate("back in queue")).tone(Tone::Warn),
        Some(_) => text_cell(look.translate("dialling")).tone(Tone::Good),
        None if caller.callback.is_some() => text_cell(look.translate("callback queued")).tone(Tone::Good),
        None => optional_text_cell(None),
    }
}

pub fn abandoned_detail(look: &ViewContext<'_>, id: &str) -> Vec<Line> {
    let Some(caller) = look.model.unreached.iter().find(|one| one.id == id) else {
        return Vec::new();
    };
    let mut lines = vec![
        heading(&outsider(caller.name.as_deref(), &caller.from)),
        look.field("number", text_cell(&caller.from)),
        look.field("abandons", number_cell(caller.times)),
        look.field("total wait", duration_cell(Some(caller.waited_ms))),
        look.field("first abandon", look.time_cell(&caller.since_at)),
        look.field("last abandon", look.time_cell(&caller.last_at)),
        look.field("queue", text_cell(&caller.queue)).of(TargetKind::Queue, &caller.queue),
        look.field("status", present(look, caller)),
    ];
    if let Some(customer) = &caller.customer {
        let who = outsider(caller.name.as_deref(), customer);
        lines.push(look.field("customer", text_cell(&who)).of(TargetKind::Customer, customer));
    }
    lines
}

pub fn callbacks(look: &ViewContext<'_>) -> Grid {
    let rows = look.model.callbacks.iter().map(|callback| {
        let agent = callback.agent.as_ref();
        let agent = agent.map(|id| short_name(look.model, id));
        let cells = vec![
            text_cell(&outsider(callback.name.as_deref(), &callback.number)),
            text_cell(&callback.queue),
            look.state_cell(&callback.state),
            duration_cell(look.since(&callback.taken_at)),
            number_cell(callback.attempts),
            optional_text_cell(agent.as_deref()),
        ];
        row(TargetKind::Callback, &callback.id, cells).with_alias(Some(&callback.number))
    });
    Grid::new(&CALLBACKS, rows.collect(), look.words)
}

pub fn callback_detail(look: &ViewContext<'_>, id: &str) -> Vec<Line> {
    let Some(callback) = look.model.callbacks.iter().find(|one| one.id == id) else {
        return Vec::new();
    };
    vec![
        heading(&outsider(callback.name.as_deref(), &callback.number)),
        look.field("number", text_cell(&callback.number)),
        look.field("state", look.state_cell(&callback.state)),
        look.field("queue", text_cell(&callback.queue)).of(TargetKind::Queue, &callback.queue),
        look.field("requested at", look.time_cell(&callback.taken_at)),
        look.field("attempts", number_cell(callback.attempts)),
        look.field("next attempt", look.optional_time_cell(callback.next_at.as_deref())),
        look.field("agent", optional_text_cell(callback.agent.as_deref())),
    ]
}

/// The display name of an abandoned caller, callback or customer.
pub fn name(model: &Model, target: &Target) -> Option<String> {
    let id = target.id.as_str();
    match target.kind {
        TargetKind::Unreached => {
            let caller = model.unreached.iter().find(|one| one.id == id)?;
            Some(outsider(caller.name.as_deref(), &caller.from))
        }
        TargetKind::Callback => {
            let callback = model.callbacks.iter().find(|one| one.id == id)?;
            Some(outsider(callback.name.as_deref(), &callback.number))
        }
        _ => model.customer(id).map(|one| one.name.clone()),
    }
}

/// Agents, queues, live calls and customers that match `filter`. Customers are searched on the server, by name prefix,
/// number or id.
pub fn global_search(look: &ViewContext<'_>, filter: &str) -> Grid {
    if filter.trim().is_empty() {
        return Grid::new(&ANYONE, Vec::new(), look.words);
    }
    let (model, none) = (look.model, || optional_text_cell(None));
    let agents = model.agents.iter().map(|agent| {
        let cells = vec![
            text_cell(&agent_label(agent.name.as_deref(), &agent.id)),
            text_cell(look.translate("agent")),
            optional_text_cell(agent.extension.as_deref()),
            text_cell(&look.agent_state(agent)).tone(agent_tone(&agent.state)),
        ];
        row(TargetKind::Agent, &agent.id, cells)
    });
    let queues = model.board.queues.iter().map(|queue| {
        let cells =
            vec![text_cell(&queue.name), text_cell(look.translate("queue")), none(), number_cell(queue.waiting)];
        row(TargetKind::Queue, &queue.name, cells)
    });
    let calls = model.calls.iter().map(|call| {
        let cells = vec![
            text_cell(&super::calls::name(model, &call.id).unwrap_or_default()),
            text_cell(look.translate("call")),
            text_cell(&call.from),
            look.state_cell(&call.state),
        ];
        row(TargetKind::Call, &call.id, cells).with_alias(Some(&call.to))
    });
    let rows = agents.chain(queues).chain(calls).collect();
    let mut grid = Grid::new(&ANYONE, rows, look.words).filtered(filter);
    let customers = model.customers.iter();
    grid.rows.extend(customers.map(|customer| customer_row(look, customer)));
    grid.rows.extend(super::history::search_rows(look, filter));
    grid.total = grid.rows.len();
    grid.truncated(super::history::has_more(look, filter))
}

fn customer_row(look: &ViewContext<'_>, customer: &Customer) -> Row {
    let number = customer.numbers.first();
    let cells = vec![
        text_cell(&customer.name),
        text_cell(look.translate("customer")),
        optional_text_cell(number.map(String::as_str)),
        optional_text_cell(customer.tier.as_deref()),
    ];
    row(TargetKind::Customer, &customer.id, cells)
}
