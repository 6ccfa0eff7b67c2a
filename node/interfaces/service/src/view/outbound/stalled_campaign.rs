//! Why a campaign that is allowed to dial is placing no calls.

use strowger_model::acd::agent::AgentState;
use strowger_model::ids::CampaignName;
use strowger_model::named_enum;
use strowger_model::site::{CampaignSpec, Site};
use strowger_state::State;

named_enum! {
    /// The reason why no agent can take a task now, ordered from the slowest to the quickest to clear.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum StallReason {
        /// No eligible agent is signed in with a phone.
        Unstaffed = "nobody_at_work",
        /// All signed-in agents are paused.
        Paused = "on_pause",
        /// The signed-in agents are ringing, talking or in wrap-up.
        Busy = "busy",
        /// The free agents have inbound callers waiting, or blending reserves them for inbound calls.
        InboundFirst = "callers_wait",
    }
}

impl StallReason {
    pub fn description(self) -> &'static str {
        match self {
            Self::Unstaffed => "no eligible agent is signed in with a phone",
            Self::Paused => "all eligible agents are Not ready",
            Self::Busy => "all eligible agents are busy",
            Self::InboundFirst => "inbound calls take priority",
        }
    }
}

pub fn stall_reason(state: &State, site: &Site, (name, spec): (&CampaignName, &CampaignSpec)) -> Option<StallReason> {
    if spec.content.is_agentless() {
        return None;
    }
    let mut reason = StallReason::Unstaffed;
    let eligible = site.agents.iter();
    let eligible = eligible.filter(|(id, agent)| spec.admits_agent(id, agent));
    for (id, _) in eligible {
        let key = (site.tenant.clone(), id.clone());
        let Some(row) = state.agents.get(&key) else {
            continue;
        };
        let agent_reason = match state.agent_state(row) {
            AgentState::SignedOut | AgentState::NoPhone => continue,
            AgentState::Ready if state.waiting_callers_for(&key) == 0 && !state.is_blended_out(&key, name, spec) => {
                return None;
            }
            AgentState::Ready => StallReason::InboundFirst,
            AgentState::Offered | AgentState::Talking | AgentState::Held | AgentState::WrapUp => StallReason::Busy,
            AgentState::Paused => StallReason::Paused,
        };
        // Report the reason that will clear soonest.
        reason = reason.max(agent_reason);
    }
    Some(reason)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn campaign_without_agents_is_unstaffed() {
        let (state, site) = (State::default(), Site::default());
        let reason = stall_reason(&state, &site, (&"check".into(), &CampaignSpec::default()));
        assert_eq!(reason, Some(StallReason::Unstaffed));
    }
}
