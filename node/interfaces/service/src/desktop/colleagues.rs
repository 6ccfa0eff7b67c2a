//! Colleagues on the agent desktop: who is consulting, who transferred the call, and agents' display names.

use std::collections::BTreeMap;

use strowger_api as api;
use strowger_model::call::{CallRow, LegRow};
use strowger_model::ids::{AgentId, Extension};
use strowger_model::site::Site;
use strowger_state::State;

use crate::view::acd::agent_name;
use crate::view::desktop::party_label;

/// The consultation in which `agent_leg` takes part; `None` for the party on hold.
pub fn consult(state: &State, site: &Site, call: &CallRow, agent_leg: &LegRow) -> Option<api::DeskConsult> {
    let consulting = call.consulting_leg().filter(|leg| !call.is_dialling_consult(*leg))?;
    call.caller().filter(|held| held.id != agent_leg.id)?;
    let transfer = call.transfers.last()?;
    let incoming = consulting != agent_leg.id;
    let number = if incoming { &transfer.by } else { &transfer.to };
    Some(api::DeskConsult {
        incoming,
        with: display_name(state, site, number),
        answered: call.consult_peer(consulting).is_some(),
    })
}

/// The colleague who transferred the call to `agent_leg`.
pub fn transferred_by(state: &State, site: &Site, call: &CallRow, agent_leg: &LegRow) -> Option<String> {
    call.caller().filter(|first| first.id != agent_leg.id && call.consulting_leg().is_none())?;
    let transfer = call.last_effective_transfer().filter(|last| last.leg != agent_leg.id)?;
    let is_in_conference = call.connected_legs().any(|leg| leg.id == transfer.leg);
    (!is_in_conference).then(|| display_name(state, site, &transfer.by))
}

/// The name of the agent signed in at a number, else that of the extension, else the number.
fn display_name(state: &State, site: &Site, number: &str) -> String {
    let extension = Some(Extension::from(number));
    let mut agents = state.agents.values();
    let agent = agents.find(|row| row.signed_in && row.extension == extension);
    let name = agent.and_then(|row| agent_name(site, &row.id));
    name.unwrap_or_else(|| party_label(site, number))
}

/// Display names of the agents that appear on an agent's desktop, by id.
pub fn names(site: &Site, desk: &api::Desk) -> BTreeMap<String, String> {
    let mut ids: Vec<&String> = Vec::new();
    if let Some(call) = &desk.call {
        ids.extend(call.notes.iter().filter_map(|note| note.agent.as_ref()));
        ids.extend(call.cases.iter().filter_map(|case| case.owner.as_ref()));
    }
    if let Some(screen_pop) = &desk.screen_pop {
        ids.extend(screen_pop.owner.as_ref());
        ids.extend(screen_pop.contacts.iter().filter_map(|contact| contact.agent.as_ref()));
        ids.extend(screen_pop.cases.iter().filter_map(|case| case.owner.as_ref()));
    }
    let names = ids.into_iter().filter_map(|id| {
        let id = id.strip_prefix("agent:").unwrap_or(id);
        Some((id.to_owned(), agent_name(site, &AgentId::from(id))?))
    });
    names.collect()
}
