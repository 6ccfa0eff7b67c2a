//! Real-time schedule adherence. Agents who are missing from their shifts come first.

use strowger_planning::shifts::WORK;

use super::{Look, agent_label, agent_tone, percent};
use crate::console::grid::{Column, Grid, Tone, lasting, left, maybe, right, row, vital, words};
use crate::console::target::Kind;

/// The columns of the list.
pub static COLUMNS: [Column; 6] = [
    left("AGENT", 14),
    left("SCHEDULED", 9),
    left("STATE", 9),
    vital("ADHERENCE", 11),
    right("TIME", 5),
    right("TODAY", 5),
];

/// Agents who have a shift today or are signed in.
pub fn grid(look: &Look<'_>) -> Grid {
    let mut agents: Vec<_> = look.model.adherence.iter().collect();
    agents.sort_by_key(|one| (one.since_at.is_none(), one.status == "off"));
    let rows = agents.into_iter().map(|one| {
        let (status, tone) = match one.status.as_str() {
            "adherent" => (look.say("adherent"), Tone::Good),
            "absent" => (look.say("absent"), Tone::Bad),
            "unavailable" => (look.say("not taking calls"), Tone::Bad),
            "unscheduled" => (look.say("unscheduled"), Tone::Warn),
            _ => (look.say("off shift"), Tone::Plain),
        };
        let activity = one.activity.as_deref().map(|name| {
            if name == WORK {
                look.say("taking calls")
            } else {
                name
            }
        });
        let cells = vec![
            words(&agent_label(one.name.as_deref(), &one.agent)),
            maybe(activity),
            words(&look.state(&one.state)).tone(agent_tone(&one.state)),
            words(status).tone(tone),
            lasting(one.since_at.as_deref().and_then(|at| look.since(at))),
            one.adherence_permille
                .map_or_else(|| maybe(None), |share| words(&percent(share)).rank(share)),
        ];
        row(Kind::Agent, &one.agent, cells).urgent(one.since_at.is_some())
    });
    Grid::new(&COLUMNS, rows.collect(), look.words)
}
