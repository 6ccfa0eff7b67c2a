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
pub fn consult(state: &State, site: &Site, call: &CallRow, own: &LegRow) -> Option<api::DeskConsult> {
    let asking = call.consulting_leg().filter(|leg| !call.is_dialling_consult(*leg))?;
    call.caller().filter(|held| held.id != own.id)?;
    let transfer = call.transfers.last()?;
    let incoming = asking != own.id;
    let number = if incoming { &transfer.by } else { &transfer.to };
    Some(api::DeskConsult {
        incoming,
        with: name_at(state, site, number),
        answered: call.consult_peer(asking).is_some(),
    })
}

/// The colleague who transferred the call to `agent_leg`.
pub fn transferred_by(state: &State, site: &Site, call: &CallRow, own: &LegRow) -> Option<String> {
    call.caller().filter(|first| first.id != own.id && call.consulting_leg().is_none())?;
    let transfer = call.last_effective_transfer().filter(|last| last.leg != own.id)?;
    let is_in_conference = call.connected_legs().any(|leg| leg.id == transfer.leg);
    (!is_in_conference).then(|| name_at(state, site, &transfer.by))
}

/// The name of the agent signed in at a number, else that of the extension, else the number.
fn name_at(state: &State, site: &Site, number: &str) -> String {
    let extension = Some(Extension::from(number));
    let mut agents = state.agents.values();
    let agent = agents.find(|row| row.signed_in && row.extension == extension);
    let name = agent.and_then(|row| agent_name(site, &row.id));
    name.unwrap_or_else(|| party_label(site, number))
}

/// Display names of the agents that a desk mentions, by id.
pub fn names(site: &Site, desk: &api::Desk) -> BTreeMap<String, String> {
    let mut ids: Vec<&String> = Vec::new();
    if let Some(call) = &desk.call {
        ids.extend(call.notes.iter().filter_map(|note| note.agent.as_ref()));
        ids.extend(call.cases.iter().filter_map(|case| case.owner.as_ref()));
    }
    if let Some(card) = &desk.card {
        ids.extend(card.owner.as_ref());
        ids.extend(card.contacts.iter().filter_map(|one| one.agent.as_ref()));
        ids.extend(card.cases.iter().filter_map(|case| case.owner.as_ref()));
    }
    let named = ids.into_iter().filter_map(|id| {
        let id = id.strip_prefix("agent:").unwrap_or(id);
        Some((id.to_owned(), agent_name(site, &AgentId::from(id))?))
    });
    named.collect()
}
