//! Abandoned callers, callbacks and the global search.

use strowger_api::{AbandonedCaller, Customer};

use super::{Line, ViewContext, agent_label, agent_tone, heading, party_label, short_name};
use crate::console::grid::{
    Cell, Column, Grid, Row, Tone, duration_cell, left, number_cell, optional_text_cell, right, row, text_cell,
};
use crate::console::model::Model;
use crate::console::target::{Target, TargetKind};

pub static ABANDONED: [Column; 6] = [
    left("CALLER", 16),
    right("ATTEMPTS", 5),
    right("WAITED", 6),
    right("AGO", 7),
    left("QUEUE", 8),
    left("STATUS", 12),
];

pub static CALLBACKS: [Column; 6] =
    [left("CUSTOMER", 14), left("QUEUE", 8), left("STATE", 9), right("AGE", 9), right("ATTEMPTS", 8), left("AGENT", 8)];

pub static SEARCH: [Column; 4] = [left("NAME", 16), left("CATEGORY", 9), left("NUMBER", 14), left("STATUS", 10)];

pub fn abandoned(ctx: &ViewContext<'_>) -> Grid {
    let rows = ctx.model.abandoned.iter().map(|caller| {
        let cells = vec![
            text_cell(&party_label(caller.name.as_deref(), &caller.from)),
            number_cell(caller.abandoned_calls),
            duration_cell(Some(caller.waited_ms)),
            duration_cell(ctx.since(&caller.last_at)),
            text_cell(&caller.queue),
            follow_up_status(ctx, caller),
        ];
        row(TargetKind::Abandoned, &caller.id, cells)
    });
    Grid::new(&ABANDONED, rows.collect(), ctx.translations)
}

/// Any follow-up already in progress for a caller.
fn follow_up_status(ctx: &ViewContext<'_>, caller: &AbandonedCaller) -> Cell {
    match caller.live.as_deref() {
        Some("waits") => text_cell(ctx.translate("back in queue")).tone(Tone::Warn),
        Some(_) => text_cell(ctx.translate("dialling")).tone(Tone::Good),
        None if caller.callback.is_some() => text_cell(ctx.translate("callback queued")).tone(Tone::Good),
        None => optional_text_cell(None),
    }
}

pub fn abandoned_detail(ctx: &ViewContext<'_>, id: &str) -> Vec<Line> {
    let Some(caller) = ctx.model.abandoned.iter().find(|caller| caller.id == id) else {
        return Vec::new();
    };
    let mut lines = vec![
        heading(&party_label(caller.name.as_deref(), &caller.from)),
        ctx.field("number", text_cell(&caller.from)),
        ctx.field("abandons", number_cell(caller.abandoned_calls)),
        ctx.field("total wait", duration_cell(Some(caller.waited_ms))),
        ctx.field("first abandon", ctx.time_cell(&caller.since_at)),
        ctx.field("last abandon", ctx.time_cell(&caller.last_at)),
        ctx.field("queue", text_cell(&caller.queue)).with_target(TargetKind::Queue, &caller.queue),
        ctx.field("status", follow_up_status(ctx, caller)),
    ];
    if let Some(customer) = &caller.customer {
        let who = party_label(caller.name.as_deref(), customer);
        lines.push(ctx.field("customer", text_cell(&who)).with_target(TargetKind::Customer, customer));
    }
    lines
}

pub fn callbacks(ctx: &ViewContext<'_>) -> Grid {
    let rows = ctx.model.callbacks.iter().map(|callback| {
        let agent = callback.agent.as_ref();
        let agent = agent.map(|id| short_name(ctx.model, id));
        let cells = vec![
            text_cell(&party_label(callback.name.as_deref(), &callback.number)),
            text_cell(&callback.queue),
            ctx.state_cell(&callback.state),
            duration_cell(ctx.since(&callback.requested_at)),
            number_cell(callback.attempts),
            optional_text_cell(agent.as_deref()),
        ];
        row(TargetKind::Callback, &callback.id, cells).with_alias(Some(&callback.number))
    });
    Grid::new(&CALLBACKS, rows.collect(), ctx.translations)
}

pub fn callback_detail(ctx: &ViewContext<'_>, id: &str) -> Vec<Line> {
    let Some(callback) = ctx.model.callbacks.iter().find(|callback| callback.id == id) else {
        return Vec::new();
    };
    vec![
        heading(&party_label(callback.name.as_deref(), &callback.number)),
        ctx.field("number", text_cell(&callback.number)),
        ctx.field("state", ctx.state_cell(&callback.state)),
        ctx.field("queue", text_cell(&callback.queue)).with_target(TargetKind::Queue, &callback.queue),
        ctx.field("requested at", ctx.time_cell(&callback.requested_at)),
        ctx.field("attempts", number_cell(callback.attempts)),
        ctx.field("next attempt", ctx.optional_time_cell(callback.next_at.as_deref())),
        ctx.field("agent", optional_text_cell(callback.agent.as_deref())),
    ]
}

/// The display name of an abandoned caller, callback or customer.
pub fn name(model: &Model, target: &Target) -> Option<String> {
    let id = target.id.as_str();
    match target.kind {
        TargetKind::Abandoned => {
            let caller = model.abandoned.iter().find(|caller| caller.id == id)?;
            Some(party_label(caller.name.as_deref(), &caller.from))
        }
        TargetKind::Callback => {
            let callback = model.callbacks.iter().find(|callback| callback.id == id)?;
            Some(party_label(callback.name.as_deref(), &callback.number))
        }
        _ => model.customer(id).map(|customer| customer.name.clone()),
    }
}

/// Agents, queues, live calls and customers that match `filter`. Customers are searched on the server, by name prefix,
/// number or id.
pub fn global_search(ctx: &ViewContext<'_>, filter: &str) -> Grid {
    if filter.trim().is_empty() {
        return Grid::new(&SEARCH, Vec::new(), ctx.translations);
    }
    let (model, none) = (ctx.model, || optional_text_cell(None));
    let agents = model.agents.iter().map(|agent| {
        let cells = vec![
            text_cell(&agent_label(agent.name.as_deref(), &agent.id)),
            text_cell(ctx.translate("agent")),
            optional_text_cell(agent.extension.as_deref()),
            text_cell(&ctx.agent_state(agent)).tone(agent_tone(&agent.state)),
        ];
        row(TargetKind::Agent, &agent.id, cells)
    });
    let queues = model.dashboard.queues.iter().map(|queue| {
        let cells = vec![text_cell(&queue.name), text_cell(ctx.translate("queue")), none(), number_cell(queue.waiting)];
        row(TargetKind::Queue, &queue.name, cells)
    });
    let calls = model.calls.iter().map(|call| {
        let cells = vec![
            text_cell(&super::calls::name(model, &call.id).unwrap_or_default()),
            text_cell(ctx.translate("call")),
            text_cell(&call.from),
            ctx.state_cell(&call.state),
        ];
        row(TargetKind::Call, &call.id, cells).with_alias(Some(&call.to))
    });
    let rows = agents.chain(queues).chain(calls).collect();
    let mut grid = Grid::new(&SEARCH, rows, ctx.translations).filtered(filter);
    let customers = model.customers.iter();
    grid.rows.extend(customers.map(|customer| customer_row(ctx, customer)));
    grid.rows.extend(super::call_history::search_rows(ctx, filter));
    grid.total = grid.rows.len();
    grid.truncated(super::call_history::has_more(ctx, filter))
}

fn customer_row(ctx: &ViewContext<'_>, customer: &Customer) -> Row {
    let number = customer.numbers.first();
    let cells = vec![
        text_cell(&customer.name),
        text_cell(ctx.translate("customer")),
        optional_text_cell(number.map(String::as_str)),
        optional_text_cell(customer.tier.as_deref()),
    ];
    row(TargetKind::Customer, &customer.id, cells)
}
