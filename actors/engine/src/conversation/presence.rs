//! Chat presence for routing: which agents' inboxes are connected, and which visitors have disconnected.

use strowger_model::command::Rejection;
use strowger_model::conversation::{ConversationRow, Medium, Participant};
use strowger_model::ids::{AgentId, InteractionId, TenantId, TenantKey};
use strowger_model::ports::Rows;
use strowger_model::statistics::counters::Subject;

use crate::Engine;

impl Engine {
    /// Refuses to hand a live chat to an agent who would not see it.
    pub(crate) fn check_inbox_connected(
        &self,
        key: &TenantKey<AgentId>,
        row: &ConversationRow,
    ) -> Result<(), Rejection> {
        let agent = self.state.agents.get(key);
        if row.offline || agent.is_none_or(|agent| self.has_inbox_for(agent, row.medium())) {
            return Ok(());
        }
        Err(Rejection::Conflict(format!("agent {} cannot take a chat: their inbox is not connected", key.1)))
    }

    pub(crate) fn record_presence(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        changes: Vec<(Participant, bool)>,
    ) {
        for (participant, is_connected) in changes {
            match participant {
                Participant::Agent(id) => self.set_inbox_connected(&(tenant.clone(), id), is_connected),
                Participant::Visitor(id) => self.set_visitor_connected(rows, id, is_connected),
            }
        }
    }

    /// Treats agents' inboxes as connected when feature level 3 is activated, so that chat stays online. Only the
    /// inboxes of agents who have never taken a chat can then time out.
    pub(crate) fn assume_inboxes_connected(&mut self) {
        let agents = self.state.agents.iter().filter(|_| self.uses_chat());
        let agents: Vec<_> = agents.map(|(key, agent)| (key.clone(), agent.signed_in)).collect();
        for (key, is_signed_in) in agents {
            let chats = (key.0.clone(), Subject::ChannelAgent(Medium::Chat, key.1.clone()));
            let took_chats =
                self.state.stats.get(&chats).is_some_and(|row| row.counters.answered + row.counters.messages_out > 0);
            if took_chats && let Some(agent) = self.state.agents.get_mut(&key) {
                agent.inbox.is_assumed = true;
            } else if is_signed_in {
                self.set_inbox_connected(&key, true);
            }
        }
    }

    /// Stops assuming that an agent's inbox is connected. Handling a chat while connected shows that their client
    /// reports presence.
    pub(crate) fn end_assumed_inbox(&mut self, key: &TenantKey<AgentId>) {
        let inbox = self.state.agents.get(key).map(|agent| &agent.inbox);
        if inbox.is_some_and(|inbox| inbox.is_assumed && inbox.is_connected)
            && let Some(agent) = self.state.agents.get_mut(key)
        {
            agent.inbox.is_assumed = false;
        }
    }

    fn set_inbox_connected(&mut self, key: &TenantKey<AgentId>, is_connected: bool) {
        if let Some(agent) = self.state.agents.get_mut(key) {
            agent.inbox.is_connected = is_connected;
            // The review withdraws offers that the agent would not see.
            self.state.batch.conversations.review.extend(agent.inbox.slots.keys());
        }
        self.update_agent_channel_pools(key);
    }

    fn set_visitor_connected(&mut self, rows: &mut dyn Rows, id: InteractionId, is_connected: bool) {
        let changed = self
            .state
            .conversations
            .get(&id)
            .filter(|row| row.medium() == Medium::Chat && row.disconnected_at.is_none() != is_connected);
        if let Some(mut row) = changed.cloned() {
            row.disconnected_at = (!is_connected).then_some(self.state.meta.now);
            self.conversation_event("interaction.updated", &row, []);
            self.save_conversation(rows, row);
        }
    }
}
