//! Finished calls, their recordings, and pending CRM write-backs.

use strowger_api::Alarm;

use super::cases::{agent_display_name, indented};
use super::{Line, ViewContext, heading, outsider, plain, wrapped};
use crate::console::grid::{
    Column, Grid, duration_cell, left, optional_text_cell, ranked_cell, right, row, text_cell as cell,
};
use crate::console::model::Model;
use crate::console::target::TargetKind;
use crate::console::words::english;
use crate::limits;

/// Alarm code: a report is missing.
pub const REPORT_MISSING: &str = "SW0674";
/// Alarm code: write-backs to the external CRM are failing.
pub const CALLS_UNWRITTEN: &str = "SW0665";

pub static UNWRITTEN: [Column; 5] =
    [left("SYSTEM", 10), left("CUSTOMER", 16), right("PENDING", 6), left("AGENT", 10), left("PROBLEM", 20)];

pub static RECORDINGS: [Column; 7] = [
    left("WHEN", 11),
    left("CUSTOMER", 12),
    right("LENGTH", 6),
    left("AGENT", 10),
    left("OUTCOME", 9),
    left("SCORE", 16),
    left("QUEUE", 6),
];

/// Calls awaiting write-back to the external CRM, oldest first.
pub fn pending_write_backs(look: &ViewContext<'_>) -> Grid {
    let rows = look.model.unwritten.iter().map(|call| {
        let cells = vec![
            cell(&call.crm),
            cell(&outsider(call.name.as_deref(), &call.number)),
            ranked_cell(look.since(&call.since_at), |ms| look.format_duration(ms)),
            look.agent_cell(call.agent.as_deref()),
            optional_text_cell(alarm(look, CALLS_UNWRITTEN, &call.crm).map(|one| one.what.as_str())),
        ];
        row(TargetKind::Talk, &call.call, cells).with_alias(Some(&call.number))
    });
    Grid::new(&UNWRITTEN, rows.collect(), look.words)
}

/// Call recordings with their scores, newest first. Caller input recorded by an IVR flow is excluded.
pub fn recordings(look: &ViewContext<'_>) -> Grid {
    let all = &look.model.recordings;
    let talks = all.iter().filter(|one| one.answers.is_none());
    let rows = talks.map(|one| {
        let agents = one.agents.iter().map(|id| agent_display_name(look.model, id));
        let agents: Vec<String> = agents.collect();
        let mark = one.review.as_ref();
        let mark = mark.map(|review| format!("{} {}", review.mark, review.text));
        let cells = vec![
            super::history::started(look, &one.began_at),
            cell(&outsider(one.name.as_deref(), &one.from)),
            duration_cell(one.length_ms),
            cell(&agents.join(", ")),
            optional_text_cell(one.outcome.as_deref()),
            optional_text_cell(mark.as_deref()),
            optional_text_cell(one.queue.as_deref()),
        ];
        let unshown = format!("{} {} {}", one.from, one.to, look.model.local_time(&one.began_at));
        row(TargetKind::Talk, &one.call, cells).with_alias(Some(&unshown))
    });
    let has_more = all.len() >= limits::RECORDINGS_SHOWN;
    Grid::new(&RECORDINGS, rows.collect(), look.words).truncated(has_more)
}

/// A completed call, with the agents' notes.
pub fn detail(look: &ViewContext<'_>, id: &str) -> Vec<Line> {
    let Some(talk) = look.model.talk.as_deref().filter(|talk| talk.call == id) else {
        return Vec::new();
    };
    let mut lines = vec![heading(&name(look.model, id).unwrap_or_default())];
    // The write-back list has no room for the full reason.
    let owed = look.model.unwritten.iter().find(|one| one.call == id);
    let reason = owed.map(|one| alarm_lines(look, CALLS_UNWRITTEN, &one.crm));
    lines.extend(reason.into_iter().flatten());
    lines.extend([
        look.field("from", cell(&talk.from)),
        look.field("to", cell(&talk.to)),
        look.field("started", look.time_cell(&talk.started_at)),
        look.field("wait", duration_cell(talk.wait_ms)),
        look.field("talk time", duration_cell(Some(talk.talk_ms))),
        look.field("result", look.state_cell(&talk.disposition)),
    ]);
    if let Some(customer) = &talk.customer {
        let who = cell(&outsider(talk.name.as_deref(), customer));
        lines.push(look.field("customer", who).of(TargetKind::Customer, customer));
    }
    lines.extend(look.link(english("queue"), TargetKind::Queue, talk.queue.as_deref()));
    if let Some(agent) = &talk.agent {
        lines.push(look.field("agent", look.agent_cell(Some(agent))).of(TargetKind::Agent, agent));
    }
    let summary = &talk.summary;
    let outcome = summary.outcome.as_deref();
    let offer = summary.offer.as_ref().and_then(|offer| offer.result.as_deref());
    lines.extend(outcome.map(|outcome| look.field("outcome", cell(outcome))));
    lines.extend(offer.map(|result| look.field("offer", look.state_cell(result))));
    if let Some(script) = &summary.script {
        lines.push(heading(look.translate("Script")));
        lines.extend(indented(script));
    }
    let recording = if talk.recordings.is_empty() {
        let is_refused = talk.recording_refused;
        is_refused.then(|| look.translate("caller opted out"))
    } else {
        Some(look.translate("press h to play"))
    };
    lines.extend(recording.map(|words| look.field("recording", cell(words))));
    if !summary.notes.is_empty() {
        lines.push(heading(look.translate("Notes")));
    }
    for note in &summary.notes {
        let by = note.agent.as_deref().unwrap_or(&note.by);
        let by = agent_display_name(look.model, by);
        lines.push(plain(&format!("{}  {by}", look.model.local_time(&note.at))));
        lines.extend(indented(&note.text));
    }
    lines
}

/// A completed call's display name, from its parties.
pub fn name(model: &Model, id: &str) -> Option<String> {
    let talk = model.cdr(id).map(|talk| {
        let mut agents = model.agents.iter();
        let calls = agents.any(|agent| agent.extension.as_ref() == Some(&talk.from));
        let name = talk.name.as_ref();
        if calls {
            return (&talk.from, None, name.unwrap_or(&talk.to));
        }
        let from = name.unwrap_or(&talk.from);
        (from, talk.agent.as_ref(), &talk.to)
    });
    let recorded = model.recordings.iter().find(|one| one.call == id);
    let recorded = recorded.map(|one| (&one.from, one.agents.last(), &one.to));
    let (from, agent, to) = talk.or(recorded)?;
    let other = agent.map_or_else(|| to.clone(), |agent| agent_display_name(model, agent));
    Some(format!("{from} – {other}"))
}

pub(super) fn alarm<'a>(look: &ViewContext<'a>, code: &str, about: &str) -> Option<&'a Alarm> {
    let mut alarms = look.model.board.alarms.iter();
    alarms.find(|alarm| alarm.code == code && alarm.about.iter().any(|name| name == about))
}

/// The full text of the alarm with this code and entity, if there is one.
pub fn alarm_lines(look: &ViewContext<'_>, code: &str, about: &str) -> Vec<Line> {
    let texts = alarm(look, code, about).map(|one| [&one.what, &one.next]);
    let texts = texts.into_iter().flatten();
    texts.flat_map(|text| wrapped(text)).collect()
}
