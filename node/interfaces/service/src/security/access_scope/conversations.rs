//! Conversation visibility.

use strowger_model::conversation::{ConversationPhase, ConversationRow};
use strowger_model::ids::{AgentId, ClientName, CustomerId, InteractionId, QueueName};
use strowger_model::security::ownership::NameKind;
use strowger_state::State;

use super::AccessScope;

impl AccessScope {
    /// True if a conversation is not hidden. An agent sees those they are offered or have handled.
    pub fn can_view_conversation(&self, row: &ConversationRow) -> bool {
        // An open conversation may predate the queue or agent that it is assigned to now.
        let is_current = match self {
            Self::Agent(agent_id, _) => {
                row.is_held_by(agent_id)
                    && (self.can_work_for(row.client.as_ref())
                        || self.can_view_name_at_id(NameKind::Agent, agent_id.as_str(), row.id.0))
            }
            Self::Queues(queues, _) => {
                !matches!(row.phase, ConversationPhase::Closed(..)) && queues.contains(&row.queue)
            }
            Self::Everything | Self::Client(_) | Self::Extension(_) => false,
        };
        is_current || self.can_view_attributed(row.id.0, row.attribution())
    }

    pub(super) fn can_view_conversation_event<'t>(
        &self,
        state: &State,
        entity: &str,
        field: impl Fn(&str) -> Option<&'t str>,
    ) -> bool {
        let has_queue = |name: &str| self.has_queue(&QueueName::from(name));
        match self {
            Self::Extension(_) => false,
            Self::Agent(agent_id, _) => field("agent") == Some(agent_id.as_str()),
            Self::Queues(..) if field("agent").is_some_and(|agent| self.leads_agent(agent)) => true,
            Self::Everything | Self::Queues(..) => field("queue").is_some_and(has_queue),
            Self::Client(client) => {
                let open = entity.parse().ok().and_then(|id: InteractionId| state.conversations.get(&id));
                field("client") == Some(client.name.as_str())
                    && field("queue").is_some_and(has_queue)
                    && field("to").and_then(|to| to.strip_prefix("queue:")).is_none_or(has_queue)
                    && open.is_none_or(|row| self.can_view_conversation(row))
            }
        }
    }
}

/// The customers of an agent's active and owned conversations, each with the client they wrote to.
pub fn customers_in_inbox(state: &State, agent: &AgentId) -> Vec<(CustomerId, Option<ClientName>)> {
    let agents = state.sites.keys().filter_map(|tenant| state.agents.get(&(tenant.clone(), agent.clone())));
    let owned = agents.clone().flat_map(|agent| state.owned_conversations(&(agent.tenant.clone(), agent.id.clone())));
    let rows = agents.flat_map(|agent| agent.inbox.slots.keys()).filter_map(|id| state.conversations.get(id));
    rows.filter(|row| row.is_active())
        .chain(owned.filter(|row| !row.is_active()))
        .filter_map(|row| Some((row.customer.clone()?, row.client.clone())))
        .collect()
}
