//! Unambiguous agent labels for use in messages.

use std::cell::OnceCell;
use std::collections::BTreeMap;

use strowger_model::acd::agent::AgentRow;
use strowger_state::State;

use super::agent_name;

pub struct AgentLabels<'s> {
    state: &'s State,
    /// The number of agents with each name. Computed lazily, since most renders name no agent.
    counts: OnceCell<BTreeMap<String, u32>>,
}

impl<'s> AgentLabels<'s> {
    pub fn new(state: &'s State) -> Self {
        Self { state, counts: OnceCell::new() }
    }

    fn display_name(&self, agent: &AgentRow) -> Option<String> {
        agent_name(self.state.site(&agent.tenant)?, &agent.id)
    }

    fn count(&self) -> BTreeMap<String, u32> {
        let mut counts: BTreeMap<String, u32> = BTreeMap::new();
        let agents = self.state.agents.values();
        for name in agents.filter_map(|agent| self.display_name(agent)) {
            *counts.entry(name).or_default() += 1;
        }
        counts
    }

    /// The agent's name, with the id appended if the name is ambiguous; the id alone if there is no name.
    pub fn name(&self, agent: &AgentRow) -> String {
        let id = &agent.id;
        let Some(name) = self.display_name(agent) else {
            return id.to_string();
        };
        let counts = self.counts.get_or_init(|| self.count());
        match counts.get(&name) {
            Some(2..) => format!("{name} ({id})"),
            _ => name,
        }
    }
}
