//! An agent's live calls, and the other party in each.

use strowger_api as api;
use strowger_dialplan::directory::to_e164;
use strowger_model::acd::agent::AgentRow;
use strowger_model::call::{CallRow, LegRole, LegRow};
use strowger_model::site::Site;
use strowger_state::State;

use super::{is_outbound, outside, queue_of};
use crate::view::acd::agent_activity::peer_after_transfer;
use crate::view::call::data::call_data;

pub(super) fn list(state: &State, site: &Site, agent: &AgentRow) -> Vec<api::DeskLiveCall> {
    let calls = state.live_calls_of(agent).into_iter();
    calls
        .map(|(call, own)| {
            let is_out = is_outbound(call, own)
                || handed_leg(call, own).is_some_and(|leg| leg.is_outside_party() && leg.target.is_some());
            let answers = call.answered_at.zip(own.answered_at).filter(|_| !own.late);
            api::DeskLiveCall {
                id: call.id.into(),
                direction: if is_out { "out" } else { "in" }.to_owned(),
                number: remote_number(state, site, call, own),
                queue: queue_of(agent, call).map(ToString::to_string),
                call_data: call_data(&call.data.variables, &call.menus, &call.segments),
                answered_at: answers.map(|(first, second)| first.max(second).into()),
            }
        })
        .collect()
}

/// The other party's number, with its country code if it has one; empty if withheld.
pub(super) fn remote_number(state: &State, site: &Site, call: &CallRow, own: &LegRow) -> String {
    if let Some(leg) = handed_leg(call, own) {
        let party = state.party_at(call, leg);
        let complete = party.e164.or_else(|| to_e164(site, &party.number));
        return match complete.filter(|_| leg.is_outside_party()) {
            _ if party.hidden => String::new(),
            Some(number) => number.to_string(),
            None => party.number,
        };
    }
    let dials = is_outbound(call, own) && call.callback.is_none();
    match outside(site, call) {
        Some(number) => number.to_string(),
        None if dials => call.to.clone(),
        None if call.from.hidden => String::new(),
        None => call.from.number.clone(),
    }
}

/// Shows the party that was transferred or connected to the agent, at `number`, instead of the call's originator.
pub(super) fn show_handed_party(shown: &mut api::DeskCall, call: &CallRow, own: &LegRow, number: &str) {
    if is_outbound(call, own) || handed_leg(call, own).is_none() {
        return;
    }
    shown.with = (!number.is_empty()).then(|| number.to_owned());
    // Desktops interpret `ringing` with `out` as a call that the agent is dialling.
    if call.is_customer_first() && shown.state != "ringing" {
        "out".clone_into(&mut shown.direction);
        number.clone_into(&mut shown.to);
    } else {
        number.clone_into(&mut shown.from);
    }
}

/// The other party, if it did not originate the call but was transferred, or dialled before the agent.
fn handed_leg<'c>(call: &'c CallRow, own: &LegRow) -> Option<&'c LegRow> {
    peer_after_transfer(call, own)
        .or_else(|| call.caller().filter(|first| first.is_outside_party()))
        .filter(|leg| leg.role != LegRole::Caller)
}
