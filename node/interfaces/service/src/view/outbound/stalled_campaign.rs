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
        NobodyAtWork = "nobody_at_work",
        /// All signed-in agents are paused.
        OnPause = "on_pause",
        /// The signed-in agents are ringing, talking or in wrap-up.
        Busy = "busy",
        /// The free agents have inbound callers waiting, or blending reserves them for inbound calls.
        CallersWait = "callers_wait",
    }
}

impl StallReason {
    pub fn description(self) -> &'static str {
        match self {
            Self::NobodyAtWork => "no eligible agent is signed in with a phone",
            Self::OnPause => "all eligible agents are Not ready",
            Self::Busy => "all eligible agents are busy",
            Self::CallersWait => "inbound calls take priority",
        }
    }
}

pub fn stall_reason(state: &State, site: &Site, (name, spec): (&CampaignName, &CampaignSpec)) -> Option<StallReason> {
    if spec.content.is_agentless() {
        return None;
    }
    let mut why = StallReason::NobodyAtWork;
    let invited = site.agents.iter();
    let invited = invited.filter(|(id, agent)| spec.admits_agent(id, agent));
    for (id, _) in invited {
        let key = (site.tenant.clone(), id.clone());
        let Some(row) = state.agents.get(&key) else {
            continue;
        };
        let found = match state.agent_state(row) {
            AgentState::SignedOut | AgentState::NoPhone => continue,
            AgentState::Ready if state.waiting_callers_for(&key) == 0 && !state.is_blended_out(&key, name, spec) => {
                return None;
            }
            AgentState::Ready => StallReason::CallersWait,
            AgentState::Offered | AgentState::Talking | AgentState::Held | AgentState::WrapUp => StallReason::Busy,
            AgentState::Paused => StallReason::OnPause,
        };
        // Report the reason that will clear soonest.
        why = why.max(found);
    }
    Some(why)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn campaign_without_agents_says_that_nobody_is_at_work() {
        let (state, site) = (State::default(), Site::default());
        let why = stall_reason(&state, &site, (&"check".into(), &CampaignSpec::default()));
        assert_eq!(why, Some(StallReason::NobodyAtWork));
    }
}
