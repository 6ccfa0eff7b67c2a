//! Agent desktop queries.

mod outcomes;

use strowger_model::acd::agent::{AgentActivity, AgentRow};
use strowger_model::call::{CallRow, LegRow};

use crate::State;

impl State {
    /// An agent's current or ringing call. It prefers a queue call, then an answered one, then the newest.
    pub fn current_call_of(&self, agent: &AgentRow) -> Option<&CallRow> {
        if let AgentActivity::Offered(call) | AgentActivity::Talking(call) = &agent.activity {
            return self.calls.get(call);
        }
        let station = (agent.tenant.clone(), agent.extension.clone()?);
        let calls = self.extension_calls.get(&station)?.iter();
        let calls = calls.filter_map(|call| self.calls.get(call));
        let live = calls.filter(|call| !call.is_over()).filter_map(|call| {
            let leg = self.live_agent_leg(call, agent)?;
            Some((leg.answered_at.is_some(), call))
        });
        let best = live.max_by_key(|(is_answered, call)| (*is_answered, call.id));
        best.map(|(_, call)| call)
    }

    /// All live calls of an agent, oldest first, each with the agent's leg.
    pub fn live_calls_of(&self, agent: &AgentRow) -> Vec<(&CallRow, &LegRow)> {
        let station = agent.extension.clone().map(|extension| (agent.tenant.clone(), extension));
        let mut ids = station.and_then(|station| self.extension_calls.get(&station).cloned()).unwrap_or_default();
        ids.extend(self.current_call_of(agent).map(|call| call.id));
        ids.into_iter()
            .filter_map(|id| {
                let call = self.calls.get(&id)?;
                Some((call, self.live_agent_leg(call, agent)?))
            })
            .collect()
    }
}
