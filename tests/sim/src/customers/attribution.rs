//! Generates transfers between agents and outcomes set by an integration, and checks that each call is attributed to
//! every agent who handled it.

use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{CallRow, LegRole};
use strowger_model::command::{Action, Command};
use strowger_state::State;

use super::site::OUTCOMES;
use crate::site::tenant;
use crate::world::World;

/// Transfers a connected call to any agent, or sets its outcome without naming an agent.
pub fn act_on_call(world: &mut World, state: &State) -> Option<Command> {
    let is_connected = |call: &&CallRow| {
        call.connected_legs().count() == 2 && call.transfers.is_empty() && call.attribution().agents().next().is_some()
    };
    let calls: Vec<&CallRow> = state.calls.values().filter(is_connected).collect();
    let call = world.rng.pick(&calls)?.id;
    let action = if world.rng.chance_per_mille(500) {
        let extensions = state.agents.values().filter_map(|agent| agent.extension.as_ref());
        let extensions: Vec<_> = extensions.collect();
        let to = world.rng.pick(&extensions)?.to_string();
        Action::Transfer { call, to, by: None }
    } else {
        let outcome = (*world.rng.pick(&OUTCOMES)?).to_owned();
        Action::Outcome { call, agent: None, outcome, note: None }
    };
    Some(Command::Act { id: String::new(), tenant: tenant(), action })
}

/// Checks that a call is attributed to every agent who talked after a transfer, and that a campaign call is never
/// counted in a queue's inbound statistics.
pub fn check(cdr: &CdrRow) -> Result<(), String> {
    let transferred_at = cdr.transfers.first().map(|transfer| transfer.at);
    let talk_segments = cdr
        .segments
        .iter()
        .filter(|segment| segment.is_connected() && transferred_at.is_some_and(|at| segment.from > at));
    for segment in talk_segments {
        if let Some(LegRole::Agent(agent)) = &segment.with
            && !cdr.attribution().has_agent(agent.as_str())
        {
            return Err(format!("{} is not attributed to {agent}", cdr.call));
        }
    }
    if cdr.campaign_queue.is_some() && cdr.counted.iter().any(|counted| counted.queue.is_some()) {
        return Err(format!("campaign call {} counts as inbound", cdr.call));
    }
    Ok(())
}
