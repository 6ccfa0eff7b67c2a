//! Agents: the overview's attention list, the full list, and the detail page with the current call.

use std::sync::LazyLock;

use strowger_api::{Agent, DashboardAgent};

use super::{
    Line, ViewContext, agent_label, alarms, call, calls, heading, outcomes, short_label, starred_label, state_tone,
};
use crate::console::grid::{
    Cell, Column, Grid, Tone, columns, duration_cell, left, number_cell, optional_text_cell, priority_column, right,
    row, text_cell,
};
use crate::console::target::{Target, TargetKind};
use crate::{limits, text};

pub static ATTENTION_COLUMNS: [Column; 4] =
    [left("AGENT", 8), left("STATE", 7), right("TIME", 5), priority_column("DETAILS", 10)];

columns!(COLUMNS, cells(ctx: &ViewContext<'_>, agent: &Agent) {
    left("AGENT", 14) => text_cell(&agent_label(agent.name.as_deref(), &agent.id)),
    left("STATE", 9) => text_cell(&ctx.agent_state(agent)).tone(state_tone(&agent.state)),
    right("TIME", 5) => duration_cell(ctx.since(&agent.since_at)),
    priority_column("DETAILS", 12) => details_cell(ctx, agent),
    left("TEAM", 8) => optional_text_cell(agent.team.as_deref()),
    left("QUEUES", 14) => optional_text_cell(text::non_empty(&agent.queues.join(" "))),
    left("EXT", 4) => optional_text_cell(agent.extension.as_deref()),
    right("CALLS", 5) => number_cell(agent.calls),
});

/// The index of the column that a site without teams omits.
const TEAM: usize = 4;
static WITHOUT_TEAM: LazyLock<Vec<Column>> = LazyLock::new(|| [&COLUMNS[..TEAM], &COLUMNS[TEAM + 1..]].concat());

/// An agent's state, abbreviated for the overview's narrow column.
fn short_state(label: &str, state: &str) -> Cell {
    let label = label.replace("not ready", "not rdy").replace("chatting", "in chat");
    text_cell(&label).tone(state_tone(state))
}

/// Agents who need attention, worst first, then as many other signed-in agents as a screen could fit.
pub fn attention_grid(ctx: &ViewContext<'_>) -> Grid {
    let notices = &ctx.model.dashboard.notices;
    let flagged = notices.iter().map(|agent| {
        let cells = vec![
            text_cell(&short_label(ctx.model, &agent.id, agent.name.as_deref())),
            short_state(&notice_state(ctx, agent), &agent.state),
            duration_cell(ctx.since(&agent.since_at)),
            text_cell(&issue_text(ctx, agent)),
        ];
        row(TargetKind::Agent, &agent.id, cells).urgent(agent.is_urgent)
    });
    let is_unflagged = |agent: &&Agent| {
        agent.state != "signed_out" && notices.iter().all(|dashboard_agent| dashboard_agent.id != agent.id)
    };
    let others = ctx.model.agents.iter().filter(is_unflagged);
    let mut others: Vec<&Agent> = others.take(limits::OVERVIEW_AGENTS_MAX).collect();
    others.sort_by_cached_key(|agent| (agent.state == "ready", text::natural_key(&agent.id)));
    let others = others.into_iter().map(|agent| {
        let cells = vec![
            text_cell(&short_label(ctx.model, &agent.id, agent.name.as_deref())),
            short_state(&ctx.agent_state(agent), &agent.state),
            duration_cell(ctx.since(&agent.since_at)),
            details_cell(ctx, agent),
        ];
        row(TargetKind::Agent, &agent.id, cells)
    });
    Grid::new(&ATTENTION_COLUMNS, flagged.chain(others).collect(), ctx.translations)
}

fn notice_state(ctx: &ViewContext<'_>, notice: &DashboardAgent) -> String {
    match ctx.model.agent(&notice.id) {
        Some(agent) if agent.state == notice.state => ctx.agent_state(agent),
        _ => ctx.display_state(&notice.state),
    }
}

fn issue_text(ctx: &ViewContext<'_>, agent: &DashboardAgent) -> String {
    let reason = agent.reason.as_deref().unwrap_or_default();
    let limit = agent.limit_ms.map(text::duration).unwrap_or_default();
    let values = [("reason", reason), ("limit", limit.as_str())];
    match agent.issue.as_str() {
        "pause_over" => ctx.format("{reason} (max {limit})", &values),
        "help" if reason.is_empty() => ctx.translate("needs help").to_owned(),
        "help" => ctx.format("needs help: {reason}", &values),
        "hold" => with_party(ctx, agent, ctx.translate("caller on hold")),
        "long_talk" => with_party(ctx, agent, &ctx.format("typical: {limit}", &values)),
        "pause_follows" => ctx.format("next: {reason}", &values),
        "sign_out_follows" => ctx.translate("signing out").to_owned(),
        "missed" => {
            let count = reason.trim_start_matches(|c: char| !c.is_ascii_digit());
            ctx.format("no answer {times}×", &[("times", count)])
        }
        _ => ctx.translate(reason).to_owned(),
    }
}

/// Prefixes `reason` with the agent's remote party.
fn with_party(ctx: &ViewContext<'_>, agent: &DashboardAgent, reason: &str) -> String {
    let party = ctx.model.agent(&agent.id).and_then(|agent| remote_party(ctx, agent));
    party.map_or_else(|| reason.to_owned(), |party| format!("{party}, {reason}"))
}

/// All agents, signed-in ones first.
pub fn grid(ctx: &ViewContext<'_>) -> Grid {
    let mut agents: Vec<&Agent> = ctx.model.agents.iter().collect();
    agents.sort_by_cached_key(|agent| (agent.state == "signed_out", text::natural_key(&agent.id)));
    let has_teams = agents.iter().any(|agent| agent.team.is_some());
    let rows = agents.into_iter().map(|agent| {
        let mut cells = cells(ctx, agent);
        cells.drain(TEAM..TEAM + usize::from(!has_teams));
        row(TargetKind::Agent, &agent.id, cells)
    });
    let columns = if has_teams { COLUMNS } else { WITHOUT_TEAM.as_slice() };
    Grid::new(columns, rows.collect(), ctx.translations)
}

/// The DETAILS cell: the remote party, the Not ready reason, and any state change pending after the call.
fn details_cell(ctx: &ViewContext<'_>, agent: &Agent) -> Cell {
    let caller = remote_party(ctx, agent);
    let next = match (&agent.next_pause, agent.next_sign_out) {
        (_, true) => Some(ctx.translate("signing out").to_owned()),
        (Some(reason), _) => Some(ctx.format("next: Not ready ({reason})", &[("reason", reason)])),
        (None, false) => agent.reason.clone(),
    };
    let chats = (agent.chats > 0).then(|| ctx.format("chats: {n}", &[("n", agent.chats)]));
    let is_offline = agent.inbox_connected == Some(false) && (agent.state == "ready" || agent.chats > 0);
    let inbox = is_offline.then(|| ctx.translate("inbox offline").to_owned());
    let inbox = inbox.or_else(|| agent.no_desktop.then(|| ctx.translate("no desktop").to_owned()));
    let parts: Vec<String> = [caller, chats, next, inbox].into_iter().flatten().collect();
    let is_pending = agent.next_sign_out || agent.next_pause.is_some();
    let tone = Tone::Warn.when(is_pending);
    match parts.as_slice() {
        [] => optional_text_cell(None),
        parts => text_cell(&parts.join(", ")).tone(tone),
    }
}

pub(super) fn remote_party(ctx: &ViewContext<'_>, agent: &Agent) -> Option<String> {
    let Some(party) = &agent.with else {
        let call = agent.call.as_deref();
        return call.and_then(|call| calls::caller(ctx.model, call));
    };
    let who = starred_label(party.tier.as_ref(), party.name.as_deref(), &party.number);
    // The agent's leg is answered, but the far end is still ringing.
    let is_dialling = agent.state == "talking" && !party.connected;
    Some(if is_dialling { ctx.format("out: {who}", &[("who", &who)]) } else { who })
}

pub fn detail(ctx: &ViewContext<'_>, target: &Target) -> Vec<Line> {
    let id = target.id.as_str();
    let Some(agent) = ctx.model.agent(id) else {
        return Vec::new();
    };
    let mut lines = vec![heading(&agent_label(agent.name.as_deref(), id))];
    lines.extend(alarms::for_agent(ctx, id));
    lines.extend([
        ctx.field("state", text_cell(&ctx.agent_state(agent)).tone(state_tone(&agent.state))),
        ctx.field("duration", duration_cell(ctx.since(&agent.since_at))),
        ctx.field("since", ctx.time_cell(&agent.since_at)),
        ctx.field("details", details_cell(ctx, agent)),
        ctx.field("extension", optional_text_cell(agent.extension.as_deref())),
        ctx.field("calls answered", number_cell(agent.calls)),
        ctx.field("team", optional_text_cell(agent.team.as_deref())),
    ]);
    let queues = agent.queues.iter();
    lines.extend(queues.map(|queue| ctx.field("queue", text_cell(queue)).with_target(TargetKind::Queue, queue)));
    if let Some(call) = &agent.call {
        let mut parties = call::party_lines(ctx, call).into_iter();
        lines.extend(parties.next().map(|first| first.with_target(TargetKind::Call, call)));
        lines.extend(parties);
    }
    lines.extend(outcomes::today(ctx, target));
    lines
}
