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
pub fn grid(ctx: &ViewContext<'_>) -> Grid {
    let mut agents: Vec<_> = ctx.model.adherence.iter().collect();
    agents.sort_by_key(|adherence| (adherence.since_at.is_none(), adherence.status == "off"));
    let rows = agents.into_iter().map(|adherence| {
        let (status, tone) = match adherence.status.as_str() {
            "adherent" => (ctx.translate("adherent"), Tone::Good),
            "absent" => (ctx.translate("absent"), Tone::Bad),
            "unavailable" => (ctx.translate("not taking calls"), Tone::Bad),
            "unscheduled" => (ctx.translate("unscheduled"), Tone::Warn),
            _ => (ctx.translate("off shift"), Tone::Plain),
        };
        let activity =
            adherence.activity.as_deref().map(|name| if name == WORK { ctx.translate("taking calls") } else { name });
        let cells = vec![
            text_cell(&agent_label(adherence.name.as_deref(), &adherence.agent)),
            optional_text_cell(activity),
            ctx.state_cell(&adherence.state).tone(agent_tone(&adherence.state)),
            text_cell(status).tone(tone),
            duration_cell(adherence.since_at.as_deref().and_then(|at| ctx.since(at))),
            percent_cell(adherence.adherence_permille),
        ];
        row(TargetKind::Agent, &adherence.agent, cells).urgent(adherence.since_at.is_some())
    });
    Grid::new(&COLUMNS, rows.collect(), ctx.translations)
}
