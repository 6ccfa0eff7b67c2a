//! Agents: the overview's attention list, the full list, and the detail page with the current call.

use strowger_api::{Agent, BoardAgent};

use super::{Line, ViewContext, agent_label, agent_tone, alarms, call, calls, heading, outcomes, short_label, starred};
use crate::console::grid::{
    Cell, Column, Grid, Tone, duration_cell, left, number_cell, optional_text_cell, priority_column, right, row,
    text_cell,
};
use crate::console::target::{Target, TargetKind};
use crate::console::words::english;
use crate::{limits, text};

pub static NOTICES: [Column; 4] =
    [left("AGENT", 8), left("STATE", 7), right("TIME", 5), priority_column("DETAILS", 10)];

pub static COLUMNS: [Column; 7] = [
    left("AGENT", 14),
    left("STATE", 9),
    right("TIME", 5),
    priority_column("DETAILS", 12),
    left("EXT", 4),
    right("CALLS", 5),
    left("QUEUES", 8),
];

/// Columns for a site with teams, where membership matters more than the extension.
static TEAM_COLUMNS: [Column; 8] = [
    COLUMNS[0],
    COLUMNS[1],
    COLUMNS[2],
    COLUMNS[3],
    left(english("TEAM"), 8),
    left("QUEUES", 14),
    COLUMNS[4],
    COLUMNS[5],
];

/// An agent's state, abbreviated for the overview's narrow column.
fn short_state(label: &str, state: &str) -> Cell {
    let label = label.replace("not ready", "not rdy").replace("chatting", "in chat");
    text_cell(&label).tone(agent_tone(state))
}

/// Agents who need attention, worst first, then as many other signed-in agents as a screen could fit.
pub fn attention_grid(look: &ViewContext<'_>) -> Grid {
    let notices = &look.model.board.notices;
    let first = notices.iter().map(|agent| {
        let cells = vec![
            text_cell(&short_label(look.model, &agent.id, agent.name.as_deref())),
            short_state(&notice_state(look, agent), &agent.state),
            duration_cell(look.since(&agent.since_at)),
            text_cell(&why(look, agent)),
        ];
        row(TargetKind::Agent, &agent.id, cells).urgent(agent.is_urgent)
    });
    let is_other = |agent: &&Agent| agent.state != "signed_out" && notices.iter().all(|one| one.id != agent.id);
    let others = look.model.agents.iter().filter(is_other);
    let mut others: Vec<&Agent> = others.take(limits::FIRST_AGENTS_MAX).collect();
    others.sort_by_cached_key(|agent| (agent.state == "ready", text::natural_key(&agent.id)));
    let others = others.into_iter().map(|agent| {
        let cells = vec![
            text_cell(&short_label(look.model, &agent.id, agent.name.as_deref())),
            short_state(&look.agent_state(agent), &agent.state),
            duration_cell(look.since(&agent.since_at)),
            remark(look, agent),
        ];
        row(TargetKind::Agent, &agent.id, cells)
    });
    Grid::new(&NOTICES, first.chain(others).collect(), look.words)
}

fn notice_state(look: &ViewContext<'_>, notice: &BoardAgent) -> String {
    match look.model.agent(&notice.id) {
        Some(agent) if agent.state == notice.state => look.agent_state(agent),
        _ => look.display_state(&notice.state),
    }
}

fn why(look: &ViewContext<'_>, agent: &BoardAgent) -> String {
    let reason = agent.reason.as_deref().unwrap_or_default();
    let limit = agent.limit_ms.map(text::duration).unwrap_or_default();
    let values = [("reason", reason), ("limit", limit.as_str())];
    match agent.why.as_str() {
        "pause_over" => look.format("{reason} (max {limit})", &values),
        "help" if reason.is_empty() => look.translate("needs help").to_owned(),
        "help" => look.format("needs help: {reason}", &values),
        "hold" => with_party(look, agent, look.translate("caller on hold")),
        "long_talk" => with_party(look, agent, &look.format("typical: {limit}", &values)),
        "pause_follows" => look.format("next: {reason}", &values),
        "sign_out_follows" => look.translate("signing out").to_owned(),
        "missed" => {
            let times = reason.trim_start_matches(|letter: char| !letter.is_ascii_digit());
            look.format("no answer {times}×", &[("times", times)])
        }
        _ => look.translate(reason).to_owned(),
    }
}

/// Prefixes `reason` with the agent's remote party.
fn with_party(look: &ViewContext<'_>, agent: &BoardAgent, reason: &str) -> String {
    let party = look.model.agent(&agent.id).and_then(|agent| remote_party(look, agent));
    party.map_or_else(|| reason.to_owned(), |party| format!("{party}, {reason}"))
}

/// All agents, signed-in ones first.
pub fn grid(look: &ViewContext<'_>) -> Grid {
    let mut agents: Vec<&Agent> = look.model.agents.iter().collect();
    agents.sort_by_cached_key(|agent| (agent.state == "signed_out", text::natural_key(&agent.id)));
    let has_teams = agents.iter().any(|agent| agent.team.is_some());
    let rows = agents.into_iter().map(|agent| {
        let queues = agent.queues.join(" ");
        let mut cells = vec![
            text_cell(&agent_label(agent.name.as_deref(), &agent.id)),
            text_cell(&look.agent_state(agent)).tone(agent_tone(&agent.state)),
            duration_cell(look.since(&agent.since_at)),
            remark(look, agent),
            optional_text_cell(agent.extension.as_deref()),
            number_cell(agent.calls),
            optional_text_cell(text::non_empty(&queues)),
        ];
        if has_teams {
            cells[4..].rotate_right(1);
            cells.insert(4, optional_text_cell(agent.team.as_deref()));
        }
        row(TargetKind::Agent, &agent.id, cells)
    });
    let columns: &'static [Column] = if has_teams { &TEAM_COLUMNS } else { &COLUMNS };
    Grid::new(columns, rows.collect(), look.words)
}

/// The DETAILS cell: the remote party, the Not ready reason, and any state change pending after the call.
fn remark(look: &ViewContext<'_>, agent: &Agent) -> Cell {
    let caller = remote_party(look, agent);
    let next = match (&agent.next_pause, agent.next_sign_out) {
        (_, true) => Some(look.translate("signing out").to_owned()),
        (Some(reason), _) => Some(look.format("next: Not ready ({reason})", &[("reason", reason)])),
        (None, false) => agent.reason.clone(),
    };
    let chats = (agent.chats > 0).then(|| look.format("chats: {n}", &[("n", agent.chats)]));
    let is_offline = agent.inbox_connected == Some(false) && (agent.state == "ready" || agent.chats > 0);
    let inbox = is_offline.then(|| look.translate("inbox offline").to_owned());
    let parts: Vec<String> = [caller, chats, next, inbox].into_iter().flatten().collect();
    let is_pending = agent.next_sign_out || agent.next_pause.is_some();
    let tone = Tone::Warn.when(is_pending);
    match parts.as_slice() {
        [] => optional_text_cell(None),
        parts => text_cell(&parts.join(", ")).tone(tone),
    }
}

pub(super) fn remote_party(look: &ViewContext<'_>, agent: &Agent) -> Option<String> {
    let Some(party) = &agent.with else {
        let call = agent.call.as_deref();
        return call.and_then(|call| calls::caller(look.model, call));
    };
    let who = starred(party.tier.as_ref(), party.name.as_deref(), &party.number);
    // The agent's leg is answered, but the far end is still ringing.
    let calls = agent.state == "talking" && !party.talks;
    Some(if calls { look.format("out: {who}", &[("who", &who)]) } else { who })
}

pub fn detail(look: &ViewContext<'_>, target: &Target) -> Vec<Line> {
    let id = target.id.as_str();
    let Some(agent) = look.model.agent(id) else {
        return Vec::new();
    };
    let mut lines = vec![heading(&agent_label(agent.name.as_deref(), id))];
    lines.extend(alarms::for_agent(look, id));
    lines.extend([
        look.field("state", text_cell(&look.agent_state(agent)).tone(agent_tone(&agent.state))),
        look.field("duration", duration_cell(look.since(&agent.since_at))),
        look.field("since", look.time_cell(&agent.since_at)),
        look.field("details", remark(look, agent)),
        look.field("extension", optional_text_cell(agent.extension.as_deref())),
        look.field("calls answered", number_cell(agent.calls)),
        look.field("team", optional_text_cell(agent.team.as_deref())),
    ]);
    let queues = agent.queues.iter();
    lines.extend(queues.map(|queue| look.field("queue", text_cell(queue)).of(TargetKind::Queue, queue)));
    if let Some(call) = &agent.call {
        let mut parties = call::party_lines(look, call).into_iter();
        lines.extend(parties.next().map(|first| first.of(TargetKind::Call, call)));
        lines.extend(parties);
    }
    lines.extend(outcomes::today(look, target));
    lines
}
