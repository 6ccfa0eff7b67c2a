//! Real-time schedule adherence. Agents who are missing from their shifts come first.

use strowger_planning::shifts::WORK;

use super::{ViewContext, agent_label, agent_tone};
use crate::console::grid::{
    Column, Grid, Tone, duration_cell, left, optional_text_cell, percent_cell, priority_column, right, row, text_cell,
};
use crate::console::target::TargetKind;

pub static COLUMNS: [Column; 6] = [
    left("AGENT", 14),
    left("SCHEDULED", 9),
    left("STATE", 9),
    priority_column("ADHERENCE", 11),
    right("TIME", 5),
    right("TODAY", 5),
];

/// Agents who have a shift today or are signed in.
pub fn grid(look: &ViewContext<'_>) -> Grid {
    let mut agents: Vec<_> = look.model.adherence.iter().collect();
    agents.sort_by_key(|one| (one.since_at.is_none(), one.status == "off"));
    let rows = agents.into_iter().map(|one| {
        let (status, tone) = match one.status.as_str() {
            "adherent" => (look.translate("adherent"), Tone::Good),
            "absent" => (look.translate("absent"), Tone::Bad),
            "unavailable" => (look.translate("not taking calls"), Tone::Bad),
            "unscheduled" => (look.translate("unscheduled"), Tone::Warn),
            _ => (look.translate("off shift"), Tone::Plain),
        };
        let activity =
            one.activity.as_deref().map(|name| if name == WORK { look.translate("taking calls") } else { name });
        let cells = vec![
            text_cell(&agent_label(one.name.as_deref(), &one.agent)),
            optional_text_cell(activity),
            look.state_cell(&one.state).tone(agent_tone(&one.state)),
            text_cell(status).tone(tone),
            duration_cell(one.since_at.as_deref().and_then(|at| look.since(at))),
            percent_cell(one.adherence_permille),
        ];
        row(TargetKind::Agent, &one.agent, cells).urgent(one.since_at.is_some())
    });
    Grid::new(&COLUMNS, rows.collect(), look.words)
}
