//! Queues: the overview pane with the next callers, the full list, and the detail page.

use strowger_api::{BoardCaller, BoardQueue, BoardService};

use super::{
    Line, ViewContext, agent_label, agent_tone, heading, outcomes, outsider, percent, plain, short_name, styled,
};
use crate::console::grid::{
    Cell, Column, Grid, Row, Tone, duration_cell, left, number_cell, optional_number_cell, percent_cell, right, row,
    text_cell,
};
use crate::console::target::{Target, TargetKind};
use crate::text;

/// Columns on the overview.
pub static BOARD: [Column; 9] = [
    left("QUEUE", 8),
    right("WAIT", 4),
    right("LONGEST", 7),
    right("READY", 4),
    right("BUSY", 4),
    right("NOT RDY", 6),
    right("SL DAY", 5),
    right("SL 30M", 6),
    right("ABAND", 5),
];

pub static COLUMNS: [Column; 11] = [
    left("QUEUE", 10),
    right("WAIT", 4),
    right("LONGEST", 7),
    right("READY", 4),
    right("BUSY", 4),
    right("NOT RDY", 6),
    right("SL DAY", 5),
    right("SL 30M", 6),
    right("ABAND", 5),
    right("ASA", 5),
    right("AHT", 5),
];

pub static CALLERS: [Column; 4] = [right("#", 1), left("CALLER", 16), right("WAITED", 6), left("WAIT REASON", 18)];

/// The overview's queues, worst first.
pub fn board(look: &ViewContext<'_>) -> Grid {
    let queues = look.model.board.queues.iter();
    let rows = queues.map(|queue| queue_row(look, queue));
    Grid::new(&BOARD, rows.collect(), look.words)
}

/// The full list, which adds ASA and AHT.
pub fn grid(look: &ViewContext<'_>) -> Grid {
    let rows = look.model.board.queues.iter().map(|queue| {
        let (mut row, today) = (queue_row(look, queue), queue.today.as_ref());
        row.cells.push(duration_cell(today.and_then(|one| one.asa_ms)));
        row.cells.push(duration_cell(today.and_then(|one| one.aht_ms)));
        row
    });
    Grid::new(&COLUMNS, rows.collect(), look.words)
}

fn queue_row(look: &ViewContext<'_>, queue: &BoardQueue) -> Row {
    let mut cells = present(look, queue);
    cells.push(percent_cell(queue.today.as_ref().and_then(|one| one.sl_permille)));
    cells.extend(recent(queue));
    let is_urgent = !queue.breaches.is_empty() || (queue.waiting > queue.ringing && queue.free == 0);
    row(TargetKind::Queue, &queue.name, cells).urgent(is_urgent)
}

/// Flags a value that has reached its live threshold, so that it stands out even without colour.
fn flagged(cell: Cell, queue: &BoardQueue, threshold: &str) -> Cell {
    if !queue.is_breached(threshold) {
        return cell;
    }
    Cell { text: format!("!{}", cell.text), tone: Tone::Bad, ..cell }
}

fn present(look: &ViewContext<'_>, queue: &BoardQueue) -> Vec<Cell> {
    let since = queue.oldest_since_at();
    let busy = Tone::Warn.when(queue.all_waiting() > 0);
    let free = match (queue.free, queue.waiting) {
        (0, 0) => Tone::Plain,
        (0, _) => Tone::Bad,
        _ => Tone::Good,
    };
    vec![
        text_cell(&queue.name),
        flagged(number_cell(queue.all_waiting()).tone(busy), queue, "waiting"),
        flagged(duration_cell(since.and_then(|since| look.since(since))).tone(busy), queue, "wait"),
        number_cell(queue.free).tone(free),
        number_cell(queue.busy),
        number_cell(queue.paused),
    ]
}

/// The last half hour's service level, and today's abandons.
fn recent(queue: &BoardQueue) -> [Cell; 2] {
    let level = queue.half_hour.as_ref().and_then(|one| one.sl_permille);
    let is_below = level.zip(queue.sl_goal_permille).is_some_and(|(level, goal)| level < goal);
    let mut shown = percent_cell(level);
    if is_below {
        (shown.text, shown.tone) = (format!("{} ▼", shown.text), Tone::Warn);
    }
    let gone = queue.today.as_ref().map(|one| one.abandoned);
    [flagged(shown, queue, "service_level"), flagged(optional_number_cell(gone), queue, "abandons")]
}

/// A service level with the name of its formula.
fn level(queue: &BoardQueue, service: &BoardService) -> String {
    let share = service.sl_permille.map(text::format_percent);
    let share = share.unwrap_or_else(|| "-".to_owned());
    format!("{} {share}", queue.sl_formula)
}

/// The next callers in the dashboard's selected queue.
pub fn callers(look: &ViewContext<'_>) -> Grid {
    let board = &look.model.board;
    let callers = board.callers.iter().zip(1..);
    let rows = callers.map(|(caller, place)| caller_row(look, caller, place));
    let queue = look.model.shown_queue();
    let chats = queue.and_then(|queue| chat_row(look, queue));
    let total = queue.map_or(0, |queue| queue.waiting) + u64::from(chats.is_some());
    Grid::new(&CALLERS, rows.chain(chats).collect(), look.words).with_total(total)
}

/// The queue's waiting chats, as one row that opens them.
fn chat_row(look: &ViewContext<'_>, queue: &BoardQueue) -> Option<Row> {
    let since = queue.chats_since_at.as_deref()?;
    let cells = vec![
        text_cell(""),
        text_cell(&look.format("chats: {n}", &[("n", queue.chats)])),
        duration_cell(look.since(since)),
        text_cell(look.translate("Enter shows the chats")),
    ];
    Some(row(TargetKind::Channel, &format!("chat:{}", queue.name), cells))
}

fn caller_row(look: &ViewContext<'_>, caller: &BoardCaller, place: u64) -> Row {
    let star = if caller.priority > 0 { "★" } else { "" };
    let who = outsider(caller.name.as_deref(), &caller.from);
    let cells = vec![
        number_cell(place),
        text_cell(&format!("{star}{who}")),
        duration_cell(look.since(&caller.since_at)),
        text_cell(&why(look, caller)),
    ];
    row(TargetKind::Call, &caller.call, cells)
}

/// A caller's wait reason, with their tier and earlier abandons.
fn why(look: &ViewContext<'_>, caller: &BoardCaller) -> String {
    let agent = short_name(look.model, caller.agent.as_deref().unwrap_or_default());
    let state = look.display_state(caller.agent_state.as_deref().unwrap_or_default());
    let values = [("agent", agent.as_str()), ("state", state.as_str())];
    let why = match caller.why.as_str() {
        "rings" => look.format("ringing {agent}", &values),
        "kept" => look.format("reserved: {agent} ({state})", &values),
        "nobody_at_work" => look.translate("no eligible agent signed in").to_owned(),
        "skills" => look.translate("no ready agent has the skills").to_owned(),
        "missed" => look.translate("ready agents did not answer").to_owned(),
        "turn" => look.translate("agent available").to_owned(),
        "unheard" => look.translate("no audio from caller yet").to_owned(),
        _ => look.translate("no agent ready").to_owned(),
    };
    let tier = caller.tier.as_ref().map(|tier| format!("{tier}; "));
    let mut text = format!("{}{why}", tier.unwrap_or_default());
    if caller.gave_up > 0 {
        text += &look.format("; abandoned {times}× before", &[("times", caller.gave_up)]);
    }
    text
}

/// A queue with its callers, agents and statistics.
pub fn detail(look: &ViewContext<'_>, target: &Target) -> Vec<Line> {
    let (board, name) = (&look.model.board, target.id.as_str());
    let Some(queue) = look.model.queue(name) else {
        return Vec::new();
    };
    let mut lines = vec![heading(name)];
    let is_shown = board.queue.as_deref() == Some(name);
    let callers = board.callers.iter().filter(|_| is_shown);
    for (caller, place) in callers.zip(1..) {
        let cells = caller_row(look, caller, place).cells;
        let cells: Vec<&str> = cells.iter().map(|cell| cell.text.as_str()).collect();
        if let [place, who, waited, why] = cells[..] {
            let (place, who) = (text::fit_right(place, 3), text::fit(who, 24));
            let line = format!("{place} {who} {} {why}", text::fit_right(waited, 7));
            lines.push(plain(&line).of(TargetKind::Call, &caller.call));
        }
    }
    let unsent = self::callers(look).unsent;
    if is_shown && unsent > 0 {
        lines.push(plain(&look.format("{n} more waiting", &[("n", unsent)])));
    }
    if queue.chats > 0 {
        let chats = look.field("chats waiting", number_cell(queue.chats));
        lines.push(chats.of(TargetKind::Channel, &format!("chat:{name}")));
    }
    lines.push(heading(look.translate("Agents")));
    let agents = look.model.agents.iter();
    let agents = agents.filter(|agent| agent.queues.iter().any(|own| own == name));
    let mut agents: Vec<_> = agents.collect();
    // Ready agents first, signed-out ones last.
    let place = |state: &str| match state {
        "ready" => 0,
        "signed_out" => 2,
        _ => 1,
    };
    agents.sort_by_cached_key(|agent| (place(&agent.state), text::natural_key(&agent.id)));
    for agent in agents {
        let who = agent_label(agent.name.as_deref(), &agent.id);
        let state = look.agent_state(agent);
        let (who, state) = (text::fit(&who, 24), text::fit(&state, 11));
        let party = super::agents::remote_party(look, agent).unwrap_or_default();
        let reason = agent.reason.as_deref().unwrap_or(&party);
        let ago = text::fit_right(&look.ago(&agent.since_at), 8);
        let value = text_cell(&format!("{who} {state} {ago} {reason}"));
        let line = styled(value.tone(agent_tone(&agent.state)));
        lines.push(line.of(TargetKind::Agent, &agent.id));
    }
    lines.extend(figures(look, queue));
    lines.extend(outcomes::today(look, target));
    lines
}

pub(super) fn figures(look: &ViewContext<'_>, queue: &BoardQueue) -> Vec<Line> {
    let goal = queue.sl_goal_permille.map(percent).unwrap_or_default();
    let target = queue.sl_target_ms.map(text::duration).unwrap_or_default();
    let values = [("goal", goal.as_str()), ("target", target.as_str())];
    let mut lines = vec![
        heading(look.translate("Service level")),
        look.field("goal", text_cell(&look.format("{goal} answered within {target}", &values))),
    ];
    if let Some(missing) = queue.missing_agents {
        let text = look.format("{n} more needed to meet the goal", &[("n", missing)]);
        lines.push(look.field("agents", text_cell(&text).tone(Tone::Warn)));
    }
    if let Some(needed) = queue.needed_next_hour {
        let text = look.format("{n} agents needed", &[("n", needed)]);
        lines.push(look.field("next hour", text_cell(&text)));
    }
    for (name, service) in
        [(look.translate("Today"), &queue.today), (look.translate("Last 30 minutes"), &queue.half_hour)]
    {
        let Some(service) = service else { continue };
        lines.push(heading(name));
        lines.extend([
            look.field("service level", text_cell(&level(queue, service))),
            look.field("calls offered", number_cell(service.offered)),
            look.field("calls answered", number_cell(service.answered)),
            look.field("calls abandoned", number_cell(service.abandoned)),
            look.field("ASA", duration_cell(service.asa_ms)),
            look.field("AHT", duration_cell(service.aht_ms)),
        ]);
    }
    lines
}
