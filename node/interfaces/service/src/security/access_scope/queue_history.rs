//! The conversations that an agent may read without having handled them.

use strowger_model::conversation::ConversationRow;
use strowger_state::State;

use super::AccessScope;

impl AccessScope {
    /// A scope over the queues that an agent serves now, including temporary assignments. It excludes rows from those
    /// queues' former clients and from earlier queues with the same names.
    pub fn served_queues(&self, state: &State) -> Option<Self> {
        let Self::Agent(agent_id, _) = self else {
            return None;
        };
        let site = &state.first_site()?.site;
        let agent = state.agents.get(&(site.tenant.clone(), agent_id.clone()))?;
        let queues = agent.queues(site.agents.get(agent_id)).cloned().collect();
        Some(Self::queue_scope(state, &queues, u64::MAX))
    }

    /// True if a conversation is in the `served` queues, and within the limits of the agent's login.
    pub fn reads_in_queues(&self, served: &Self, row: &ConversationRow) -> bool {
        served.can_view_attributed(row.id.0, row.attribution())
            && self.login_client().is_none_or(|client| row.client.as_ref() == Some(client))
            && self.login_admins_can_view(row.id.0, |scope| scope.can_view_conversation(row))
    }
}
