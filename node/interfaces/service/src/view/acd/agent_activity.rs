//! Agents' current activity for display: the remote party, whether the phone is only ringing, and the last unanswered
//! outbound call. Customer names are not in the state; the API layer adds them.

use strowger_api as api;
use strowger_model::acd::agent::{AgentActivity, AgentRow, AgentState};
use strowger_model::call::{CallRow, Cause, LegRole, LegRow};
use strowger_model::ids::{AgentId, Extension};
use strowger_model::time::TimeMs;
use strowger_state::State;
use strowger_state::call::ends::CallEndpoint;

use crate::limits;
use crate::view::desktop::is_outbound;

/// An agent's state for display. While a non-queue call rings, the statistics count the agent as talking, but it is
/// shown as offered.
pub fn display_state(state: &State, agent: &AgentRow) -> AgentState {
    let shown = state.agent_state(agent);
    let is_own = shown == AgentState::Talking && agent.activity == AgentActivity::Idle;
    let call = state.current_call_of(agent).filter(|_| is_own);
    let own = call.and_then(|call| state.live_agent_leg(call, agent));
    let rings = own.is_some_and(|own| own.answered_at.is_none() && own.target.is_some());
    if rings { AgentState::Offered } else { shown }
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
    let own = call.from.extension.as_ref();
    let own = own.and_then(|own| extension_name(state, call, own.as_str()));
    let told = Some(&call.from.display).filter(|name| !name.is_empty());
    own.or_else(|| told.cloned())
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
pub fn peer_after_transfer<'c>(call: &'c CallRow, own: &LegRow) -> Option<&'c LegRow> {
    call.last_effective_transfer()?;
    let first = call.caller().filter(|first| first.id != own.id);
    call.peers(own.id).next().or(first)
}

/// The party at the other end of an agent's call.
pub fn party_of(state: &State, call: &CallRow, agent: &AgentRow) -> Option<api::AgentParty> {
    let own = state.live_agent_leg(call, agent)?;
    if let Some(other) = peer_after_transfer(call, own) {
        return Some(api::AgentParty {
            talks: own.answered_at.is_some(),
            ..party_at(call, state.endpoint_at(call, other))
        });
    }
    let has_dialled = is_outbound(call, own) && call.callback.is_none();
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
        talks: call.answered_at.is_some() && own.answered_at.is_some(),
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
        talks: end.talks,
    }
}

/// The agent's outbound call that has just gone unanswered.
pub fn unanswered(agent: &AgentRow, now: TimeMs) -> Option<api::DeskUnanswered> {
    let vain = agent.workplace.unanswered.as_ref()?;
    let is_news = now.since(vain.at) <= limits::UNANSWERED_SHOWN_MS;
    is_news.then(|| api::DeskUnanswered {
        call: vain.call.into(),
        at: vain.at.into(),
        why: reason(vain.cause).to_owned(),
    })
}

/// Maps a Q.850 cause to a no-answer reason. Only the SIP status distinguishes a call that the callee declined from one
/// that a rule forbids.
fn reason(cause: Cause) -> &'static str {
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
    fn screen_says_for_some_seconds_why_nobody_has_answered() {
        let mut agent = AgentRow::new(TenantId::from("t"), AgentId::from("amy"), TimeMs(0));
        for (cause, why) in [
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
            agent.workplace.unanswered = Some(UnansweredCall { call, cause, at });
            let told = |now: u64| unanswered(&agent, TimeMs(now)).map(|one| one.why);
            assert_eq!(told(2_000).as_deref(), Some(why), "{cause:?}");
            assert_eq!(told(20_000), None);
        }
    }
}
