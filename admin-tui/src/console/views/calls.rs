//! Live calls: the stuck calls pane and the full list.

use strowger_api::{AgentParty, Call};

use super::{ViewContext, outsider, short_labels, short_name};
use crate::console::grid::{
    Cell, Column, Grid, Tone, duration_cell, left, optional_number_cell, optional_text_cell, priority_column, right,
    row, text_cell,
};
use crate::console::model::Model;
use crate::console::target::TargetKind;

pub static STUCK: [Column; 2] = [left("CALLER", 12), priority_column("ISSUE", 20)];

pub static COLUMNS: [Column; 9] = [
    priority_column("FROM", 12),
    left("TO", 10),
    left("STATE", 8),
    right("TIME", 6),
    left("QUEUE", 6),
    right("WAIT", 5),
    right("POS", 5),
    left("NUMBER", 12),
    left("NODE", 6),
];

/// Calls with no audio, or on hold for too long.
pub fn stuck(look: &ViewContext<'_>) -> Grid {
    let rows = look.model.board.stuck.iter().map(|call| {
        let party = call.party.as_deref().unwrap_or_default();
        let party = if party == call.from {
            look.translate("caller").to_owned()
        } else {
            super::cases::agent_display_name(look.model, party)
        };
        let ago = call.since_at.as_deref().map(|since| look.ago(since));
        let values = [("party", party), ("time", ago.unwrap_or_default())];
        let odd = match call.why.as_str() {
            "no_sound_from" => look.format("no audio from {party}, {time}", &values),
            "no_sound_to" => look.format("no audio to {party}", &values),
            _ => look.format("on hold for {time}", &values),
        };
        let who = outsider(call.name.as_deref(), &call.from);
        let cells = vec![text_cell(&who), text_cell(&odd).tone(Tone::Warn)];
        row(TargetKind::Call, &call.call, cells)
    });
    Grid::new(&STUCK, rows.collect(), look.words)
}

pub fn grid(look: &ViewContext<'_>) -> Grid {
    let labels = short_labels(look.model);
    let rows = look.model.calls.iter().map(|call| {
        let (from, to) = ends(call, |agent| {
            let label = labels.get(agent.as_str());
            label.unwrap_or(agent).clone()
        });
        let number = external_number(call);
        let star = |now: Option<&AgentParty>, is_theirs: bool| {
            let has_tier = now.map_or(is_theirs && call.tier.is_some(), |now| now.tier.is_some());
            if has_tier { "★" } else { "" }
        };
        let cells = vec![
            text_cell(&format!("{}{from}", star(call.now_from.as_ref(), !call.calls_out))),
            text_cell(&format!("{}{to}", star(call.now_to.as_ref(), call.calls_out))),
            state(look, call),
            duration_cell(look.since(&call.started_at)),
            optional_text_cell(call.queue.as_deref().or(call.menu.as_deref())),
            duration_cell(call.wait_ms),
            position_cell(call),
            text_cell(number),
            optional_text_cell(call.node.as_deref()),
        ];
        // Let the filter match numbers and ids as well as names.
        let agent = call.agent.as_deref().unwrap_or_default();
        let now = call.now_from.iter().chain(&call.now_to);
        let now: Vec<&str> = now.map(|now| now.number.as_str()).collect();
        let others = format!("{} {} {agent} {}", call.from, call.to, now.join(" "));
        row(TargetKind::Call, &call.id, cells).with_alias(Some(&others))
    });
    Grid::new(&COLUMNS, rows.collect(), look.words)
}

/// The external party's number: the callee on outbound calls, otherwise the caller.
pub(super) fn external_number(call: &Call) -> &str {
    let (now, first) = if call.calls_out { (&call.now_to, &call.to) } else { (&call.now_from, &call.from) };
    now.as_ref().map_or(first.as_str(), |now| now.number.as_str())
}

/// Display names of the caller and of the agent or callee. If a party has been replaced, the current one is named.
fn ends(call: &Call, label: impl FnOnce(&String) -> String) -> (String, String) {
    let from = outsider(call.from_name.as_deref(), &call.from);
    let to = match &call.agent {
        Some(agent) if !call.calls_out => label(agent),
        _ => outsider(call.to_name.as_deref(), &call.to),
    };
    let named = |now: &AgentParty| outsider(now.name.as_deref(), &now.number);
    (call.now_from.as_ref().map_or(from, named), call.now_to.as_ref().map_or(to, named))
}

/// The caller of a call, by name if it is known.
pub fn caller(model: &Model, id: &str) -> Option<String> {
    parties(model, id).map(|(caller, _)| caller)
}

/// A call's display name: the caller, and the agent if there is one.
pub fn name(model: &Model, id: &str) -> Option<String> {
    let (caller, other) = parties(model, id)?;
    Some(match other {
        Some(other) => format!("{caller} – {other}"),
        None => caller,
    })
}

fn parties(model: &Model, id: &str) -> Option<(String, Option<String>)> {
    let callers = model.board.callers.iter();
    let callers = callers.map(|one| (&one.call, &one.name, &one.from, None));
    let stuck = model.board.stuck.iter();
    let stuck = stuck.map(|one| (&one.call, &one.name, &one.from, one.agent.as_ref()));
    let mut known = callers.chain(stuck);
    let label = |agent: &String| short_name(model, agent);
    // The dashboard names the original caller, who may have left the call.
    let has_left = model.call(id).is_some_and(|call| call.now_from.is_some());
    if let Some((_, name, from, agent)) = known.find(|(call, ..)| *call == id && !has_left) {
        return Some((outsider(name.as_deref(), from), agent.map(label)));
    }
    let (from, to) = ends(model.call(id)?, label);
    Some((from, Some(to)))
}

/// The queue position or parking slot.
pub(super) fn position_cell(call: &Call) -> Cell {
    match &call.parked_at {
        Some(place) => text_cell(place),
        None => optional_number_cell(call.position),
    }
}

/// The call's state; missing audio takes precedence.
fn state(look: &ViewContext<'_>, call: &Call) -> Cell {
    let (from, to) = (&call.sound.no_sound_from, &call.sound.no_sound_to);
    if from.is_empty() && to.is_empty() {
        look.state_cell(&call.state).tone(tone(call))
    } else {
        text_cell(look.translate("no audio")).tone(Tone::Bad)
    }
}

pub(super) fn tone(call: &Call) -> Tone {
    match call.state.as_str() {
        "bridged" => Tone::Good,
        "queued" | "offered" => Tone::Warn,
        "clearing" => Tone::Dim,
        _ => Tone::Plain,
    }
}
