//! Agents' current activity for display: the remote party, whether the phone is only ringing, and the last unanswered
//! outbound call. Customer names are not in the state; the API layer adds them.

use strowger_api as api;
use strowger_model::acd::agent::{AgentActivity, AgentRow, AgentState};
use strowger_model::call::{CallRow, Cause, LegRole, LegRow};
use strowger_model::ids::{AgentId, Extension};
use strowger_model::time::TimeMs;
use strowger_state::State;
use strowger_state::call::endpoints::CallEndpoint;

use crate::limits;
use crate::view::desktop::is_outbound;

/// An agent's state for display. While a non-queue call rings, the statistics count the agent as talking, but it is
/// shown as offered.
pub fn display_state(state: &State, agent: &AgentRow) -> AgentState {
    let agent_state = state.agent_state(agent);
    let is_direct_call = agent_state == AgentState::Talking && agent.activity == AgentActivity::Idle;
    let call = state.current_call_of(agent).filter(|_| is_direct_call);
    let leg = call.and_then(|call| state.live_agent_leg(call, agent));
    let is_ringing = leg.is_some_and(|leg| leg.answered_at.is_none() && leg.target.is_some());
    if is_ringing { AgentState::Offered } else { agent_state }
}

/// True for an agent who is talking to a queue caller. That call already counts as answered, but its talk time is
/// counted only when it ends.
pub fn is_on_queue_call(state: &State, agent: &AgentRow) -> bool {
    let AgentActivity::Talking(call) = &agent.activity else {
        return false;
    };
    let call = state.calls.get(call);
    call.is_some_and(|call| call.answered_at.is_some() && !call.has_queue_position())
}

/// The configured name of an extension in the call's tenant.
pub fn extension_name(state: &State, call: &CallRow, number: &str) -> Option<String> {
    let site = state.site(&call.tenant)?;
    site.extensions.get(&Extension::from(number))?.name.clone()
}

/// The name of the caller's extension, or else the caller ID name.
pub fn caller_name(state: &State, call: &CallRow) -> Option<String> {
    let extension = call.from.extension.as_ref();
    let configured = extension.and_then(|configured| extension_name(state, call, configured.as_str()));
    let display = Some(&call.from.display).filter(|name| !name.is_empty());
    configured.or_else(|| display.cloned())
}

/// True for a live call from an internal extension to an external number.
pub fn is_outbound_call(call: &CallRow) -> bool {
    let mut roles = call.legs.iter().map(|leg| &leg.role);
    let is_dialled = call.is_originating() || roles.any(|role| matches!(role, LegRole::Trunk(..)));
    call.from.extension.is_some() && call.callback.is_none() && is_dialled
}

/// The agent who handles a live call. On a manual or campaign call, it is the latest to join of those still connected.
pub fn handling_agent<'c>(state: &State, call: &'c CallRow) -> Option<&'c AgentId> {
    if call.agent.is_some() || !is_outbound_call(call) {
        return call.agent.as_ref();
    }
    let is_connected = |id: &&AgentId| {
        let agent = state.agents.get(&(call.tenant.clone(), (*id).clone()));
        agent.is_some_and(|agent| state.live_agent_leg(call, agent).is_some())
    };
    call.attribution().agents().filter(is_connected).last()
}

/// The peer of `leg` after a transfer, when the original caller or callee may have left.
pub fn peer_after_transfer<'c>(call: &'c CallRow, leg: &LegRow) -> Option<&'c LegRow> {
    call.last_effective_transfer()?;
    let first = call.caller().filter(|first| first.id != leg.id);
    call.peers(leg.id).next().or(first)
}

/// The party at the other end of an agent's call.
pub fn remote_party(state: &State, call: &CallRow, agent: &AgentRow) -> Option<api::AgentParty> {
    let leg = state.live_agent_leg(call, agent)?;
    if let Some(other) = peer_after_transfer(call, leg) {
        return Some(api::AgentParty {
            connected: leg.answered_at.is_some(),
            ..party_at(call, state.endpoint_at(call, other))
        });
    }
    let has_dialled = is_outbound(call, leg) && call.callback.is_none();
    let (number, name) = if has_dialled {
        (&call.to, extension_name(state, call, &call.to))
    } else {
        (&call.from.number, caller_name(state, call))
    };
    Some(api::AgentParty {
        number: number.clone(),
        name,
        tier: None,
        customer: call.customer.as_ref().map(Into::into),
        connected: call.answered_at.is_some() && leg.answered_at.is_some(),
    })
}

/// The party at one end of a call.
pub fn party_at(call: &CallRow, end: CallEndpoint) -> api::AgentParty {
    let customer = call.customer.as_ref().filter(|_| end.is_customer);
    api::AgentParty {
        number: end.number,
        name: Some(end.name).filter(|name| !name.is_empty()),
        tier: None,
        customer: customer.map(Into::into),
        connected: end.is_answered,
    }
}

/// The agent's outbound call that has just gone unanswered.
pub fn unanswered(agent: &AgentRow, now: TimeMs) -> Option<api::DeskUnanswered> {
    let attempt = agent.desktop.unanswered.as_ref()?;
    let is_recent = now.since(attempt.at) <= limits::UNANSWERED_SHOWN_MS;
    is_recent.then(|| api::DeskUnanswered {
        call: attempt.call.into(),
        at: attempt.at.into(),
        reason: no_answer_reason(attempt.cause).to_owned(),
    })
}

/// Maps a Q.850 cause to a no-answer reason. Only the SIP status distinguishes a call that the callee declined from one
/// that a rule forbids.
fn no_answer_reason(cause: Cause) -> &'static str {
    match cause.q850 {
        _ if cause.status == 603 => "declined",
        17 => "busy",
        18 | 19 | 102 => "no_answer",
        20 => "no_phone",
        1 | 3 | 22 | 28 => "unknown_number",
        21 | 29 | 47 | 57 => "refused",
        _ => "failed",
    }
}

#[cfg(test)]
mod tests {
    use strowger_model::desktop::session::UnansweredCall;
    use strowger_model::ids::{CallId, TenantId};

    use super::*;

    #[test]
    fn unanswered_reason_is_shown_briefly() {
        let mut agent = AgentRow::new(TenantId::from("t"), AgentId::from("amy"), TimeMs(0));
        for (cause, reason) in [
            (Cause::BUSY, "busy"),
            (Cause::NO_ANSWER, "no_answer"),
            (Cause::from_status(408), "no_answer"),
            (Cause::NOT_REGISTERED, "no_phone"),
            (Cause::UNKNOWN_NUMBER, "unknown_number"),
            (Cause::from_status(484), "unknown_number"),
            (Cause::FORBIDDEN, "refused"),
            (Cause::from_status(603), "declined"),
            (Cause::CONGESTION, "failed"),
        ] {
            let (call, at) = (CallId(1), TimeMs(1_000));
            agent.desktop.unanswered = Some(UnansweredCall { call, cause, at });
            let reason_at = |now: u64| unanswered(&agent, TimeMs(now)).map(|unanswered| unanswered.reason);
            assert_eq!(reason_at(2_000).as_deref(), Some(reason), "{cause:?}");
            assert_eq!(reason_at(20_000), None);
        }
    }
}
