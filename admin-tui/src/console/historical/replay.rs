//! Replay of a point in time: waiting contacts, then agents by state.

use std::cmp::Reverse;

use jiff::Timestamp;
use strowger_api::{ReplayAgent, ReplayContact, ReplayWait};

use super::HistoricalModel;
use crate::console::grid::{
    Cell, Column, Grid, Row, Tone, duration_cell, left, optional_text_cell, priority_column, right, row, text_cell,
};
use crate::console::i18n::english;
use crate::console::target::{Target, TargetKind};
use crate::console::view::View;
use crate::console::views::{ViewContext, agent_label, state_tone};

pub static COLUMNS: [Column; 7] = [
    left("NAME", 17),
    left("STATE", 9),
    right("TIME", 5),
    right("TOTAL", 5),
    priority_column("DETAILS", 14),
    left("QUEUE", 9),
    left("TEAM", 6),
];

/// The display order of agent states. Agents who were not on a call come first, because they help explain why a caller
/// was waiting.
const STATES: [&str; 7] = ["ready", "paused", "no_phone", "wrap_up", "offered", "held", "talking"];

/// Describes an entry of a replay's `gaps`, in English.
pub fn describe_gap(gap: &str) -> &str {
    match gap {
        "catching_up" => english("the reporting database is catching up"),
        "no_quorum" => english("this node has no quorum"),
        "expired" => english("records of that time have expired"),
        "agent_states" => english("agent states were not yet recorded"),
        other => other,
    }
}

pub(super) fn summary(ctx: &ViewContext<'_>) -> Vec<Cell> {
    let Some(replay) = ctx.model.historical.last_replay() else {
        return Vec::new();
    };
    let time = replay
        .at
        .parse::<Timestamp>()
        .map(|at| at.to_zoned_datetime(ctx.model.zone()).strftime("%F %T %Z").to_string());
    let mut title = ctx.format("REPLAY {time}", &[("time", time.as_deref().unwrap_or(&replay.at))]);
    if ctx.model.historical.list_data(View::Replay).is_none() {
        title = format!("{title} {}", ctx.translate("loading…"));
    }
    let agents = STATES.map(|state| (state, replay.agents.iter().filter(|agent| agent.state == state).count()));
    let non_empty = agents.into_iter().filter(|(state, count)| *count > 0 || *state == "ready");
    let counts = std::iter::once(("queued", replay.waiting.len())).chain(non_empty);
    let counts: Vec<String> = counts.map(|(state, count)| format!("{} {count}", ctx.display_state(state))).collect();
    let mut lines = vec![text_cell(&title), text_cell(&counts.join(" · "))];
    lines.extend(replay.gaps.iter().map(|gap| {
        text_cell(&ctx.format("may be incomplete: {why}", &[("why", ctx.translate(describe_gap(gap)))]))
            .tone(Tone::Warn)
    }));
    lines
}

pub(super) fn grid(ctx: &ViewContext<'_>) -> Grid {
    let replay = ctx.model.historical.last_replay();
    let mut rows: Vec<Row> = replay.iter().flat_map(|replay| &replay.waiting).map(|wait| wait_row(ctx, wait)).collect();
    rows.sort_by_key(|row| !row.is_urgent);
    let mut agents: Vec<&ReplayAgent> = replay.iter().flat_map(|replay| &replay.agents).collect();
    agents.sort_by_cached_key(|agent| (STATES.iter().position(|state| *state == agent.state), Reverse(agent.state_ms)));
    rows.extend(agents.into_iter().map(|agent| agent_row(ctx, agent)));
    Grid::new(&COLUMNS, rows, ctx.translations)
}

/// The target that an agent's row opens: the contact they were handling, or else the agent's page. `None` for a former
/// agent, whose ID may have been reused.
pub(super) fn agent_target(historical: &HistoricalModel, id: &str) -> Option<Target> {
    let agent = historical.last_replay().and_then(|replay| replay.agents.iter().find(|agent| agent.id == id))?;
    match &agent.contact {
        Some(contact) => Some(Target::new(contact_kind(contact), &contact.id)),
        None => (!agent.former).then(|| Target::new(TargetKind::Agent, id)),
    }
}

fn wait_row(ctx: &ViewContext<'_>, wait: &ReplayWait) -> Row {
    let (contact, result) = (&wait.contact, wait.result.as_deref());
    let result_label =
        result.map(|result| ctx.format("then {result}", &[("result", ctx.display_state(result).as_str())]));
    let tone = Tone::Bad.when(matches!(result, Some("abandoned" | "node_lost")));
    let cells = vec![
        text_cell(&contact_label(ctx, contact)),
        ctx.state_cell("queued").tone(Tone::Warn),
        duration_cell(Some(wait.wait_ms)),
        duration_cell(wait.total_ms),
        optional_text_cell(result_label.as_deref()).tone(tone),
        optional_text_cell(contact.queue.as_deref()),
        text_cell(""),
    ];
    row(contact_kind(contact), &contact.id, cells)
        .with_alias(contact.number.as_deref())
        .urgent(ctx.model.historical.call.as_ref() == Some(&contact.id))
}

fn agent_row(ctx: &ViewContext<'_>, agent: &ReplayAgent) -> Row {
    let (contact, queues) = (agent.contact.as_ref(), agent.queues.join(", "));
    let state = match contact.map(contact_kind) {
        Some(TargetKind::Conversation) => ctx.translate("chatting").to_owned(),
        _ => ctx.display_state(&agent.state),
    };
    let details = contact.map(|contact| contact_label(ctx, contact));
    let name = if agent.former {
        text_cell(&ctx.format("{agent} (former)", &[("agent", &agent.id)]))
    } else {
        text_cell(&agent_label(agent.name.as_deref(), &agent.id))
    };
    let cells = vec![
        name,
        text_cell(&state).tone(state_tone(&agent.state)),
        duration_cell(Some(agent.state_ms)),
        duration_cell(agent.total_ms),
        optional_text_cell(details.as_deref().or(agent.reason.as_deref())),
        text_cell(contact.and_then(|contact| contact.queue.as_ref()).unwrap_or(&queues)),
        optional_text_cell(agent.team.as_deref()),
    ];
    row(TargetKind::Historical, &agent.id, cells).with_alias(Some(&queues))
}

fn contact_kind(contact: &ReplayContact) -> TargetKind {
    if contact.channel == "voice" { TargetKind::Cdr } else { TargetKind::Conversation }
}

fn contact_label(ctx: &ViewContext<'_>, contact: &ReplayContact) -> String {
    let who = contact.name.as_deref().or(contact.number.as_deref()).unwrap_or(ctx.translate("anonymous"));
    match contact_kind(contact) {
        TargetKind::Cdr => who.to_owned(),
        _ => ctx.format("chat: {who}", &[("who", who)]),
    }
}
