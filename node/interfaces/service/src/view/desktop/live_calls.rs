//! An agent's live calls, and the other party in each.

use strowger_api as api;
use strowger_dialplan::directory::to_e164;
use strowger_model::acd::agent::AgentRow;
use strowger_model::call::{CallRow, LegRole, LegRow};
use strowger_model::site::Site;
use strowger_state::State;

use super::{call_queue, external_number, is_outbound};
use crate::view::acd::agent_activity::peer_after_transfer;
use crate::view::call::data::call_data;

pub(super) fn list(state: &State, site: &Site, agent: &AgentRow) -> Vec<api::DeskLiveCall> {
    let calls = state.live_calls_of(agent).into_iter();
    calls
        .map(|(call, agent_leg)| {
            let is_out = is_outbound(call, agent_leg)
                || transferred_leg(call, agent_leg).is_some_and(|leg| leg.is_external_party() && leg.target.is_some());
            let answer_times = call.answered_at.zip(agent_leg.answered_at).filter(|_| !agent_leg.answered_late);
            api::DeskLiveCall {
                id: call.id.into(),
                direction: if is_out { "out" } else { "in" }.to_owned(),
                number: remote_number(state, site, call, agent_leg),
                queue: call_queue(agent, call).map(ToString::to_string),
                call_data: call_data(&call.data.variables, &call.menus, &call.segments),
                answered_at: answer_times.map(|(first, second)| first.max(second).into()),
            }
        })
        .collect()
}

/// The other party's number, with its country code if it has one; empty if withheld.
pub(super) fn remote_number(state: &State, site: &Site, call: &CallRow, agent_leg: &LegRow) -> String {
    if let Some(leg) = transferred_leg(call, agent_leg) {
        let party = state.party_at(call, leg);
        let e164 = party.e164.or_else(|| to_e164(site, &party.number));
        return match e164.filter(|_| leg.is_external_party()) {
            _ if party.hidden => String::new(),
            Some(number) => number.to_string(),
            None => party.number,
        };
    }
    let is_dialled = is_outbound(call, agent_leg) && call.callback.is_none();
    match external_number(site, call) {
        Some(number) => number.to_string(),
        None if is_dialled => call.to.clone(),
        None if call.from.hidden => String::new(),
        None => call.from.number.clone(),
    }
}

/// Shows the party that was transferred or connected to the agent, at `number`, instead of the call's originator.
pub(super) fn show_transferred_party(desk_call: &mut api::DeskCall, call: &CallRow, agent_leg: &LegRow, number: &str) {
    if is_outbound(call, agent_leg) || transferred_leg(call, agent_leg).is_none() {
        return;
    }
    desk_call.with = (!number.is_empty()).then(|| number.to_owned());
    // Desktops interpret `ringing` with `out` as a call that the agent is dialling.
    if call.is_customer_first() && desk_call.state != "ringing" {
        "out".clone_into(&mut desk_call.direction);
        number.clone_into(&mut desk_call.to);
    } else {
        number.clone_into(&mut desk_call.from);
    }
}

/// The other party, if it did not originate the call but was transferred, or dialled before the agent.
fn transferred_leg<'c>(call: &'c CallRow, agent_leg: &LegRow) -> Option<&'c LegRow> {
    peer_after_transfer(call, agent_leg)
        .or_else(|| call.caller().filter(|first| first.is_external_party()))
        .filter(|leg| leg.role != LegRole::Caller)
}
