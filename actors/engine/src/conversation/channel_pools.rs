//! Each channel has its own instance of the ACD's pools. Membership, skills, temporary assignments, and caller and
//! agent ordering are the same as for calls; only agent readiness differs.

use std::borrow::Cow;

use strowger_model::acd::dispatch::{AgentSearch, Dispatch};
use strowger_model::conversation::{ConversationRow, Medium};
use strowger_model::ids::{AgentId, InteractionId, TenantKey};
use strowger_model::site::AccountSpec;

use crate::Engine;

impl Engine {
    /// The settings of a conversation's account, or the channel's defaults if it is not configured.
    pub(crate) fn conversation_settings(&self, row: &ConversationRow) -> Cow<'_, AccountSpec> {
        self.account_spec(&row.tenant, &row.account)
            .map_or_else(|| Cow::Owned(AccountSpec::new(row.medium())), Cow::Borrowed)
    }

    /// Updates an agent in every channel's pools. If the agent is unavailable, schedules a review of the conversations
    /// that depend on them.
    pub(crate) fn update_agent_channel_pools(&mut self, key: &TenantKey<AgentId>) {
        if self.state.conversation_index.pools.is_empty() {
            return;
        }
        let mut channel_pools = std::mem::take(&mut self.state.conversation_index.pools);
        for (medium, pools) in &mut channel_pools {
            let presence = self.channel_presence(key, *medium);
            if presence.as_ref().is_none_or(|presence| !presence.overrides.excluded.is_empty()) {
                self.state
                    .batch
                    .conversations
                    .review
                    .extend(pools.reserved_for(key).map(|work_item| InteractionId(work_item.0)));
            }
            pools.update_agent(key, presence);
        }
        self.state.conversation_index.pools = channel_pools;
        if let Some(agent) = self.state.agents.get(key).filter(|agent| !self.takes_conversations(agent)) {
            self.state.batch.conversations.review.extend(agent.inbox.slots.keys());
        }
    }

    /// Rebuilds the pools after the site or a temporary assignment changes, and schedules a review of every open
    /// conversation.
    pub(crate) fn rebuild_channel_pools(&mut self) {
        self.state.conversation_index = self.derived_conversation_index();
        self.review_all_conversations();
    }

    /// A cheaper `rebuild_channel_pools` for a site change that leaves the pools intact.
    pub(crate) fn refresh_channel_requests(&mut self) {
        let mut channel_pools = std::mem::take(&mut self.state.conversation_index.pools);
        for row in self.state.conversations.values() {
            if let Some(pools) = channel_pools.get_mut(&row.medium()) {
                let request = self.conversation_routing_request(row, pools);
                pools.update_request(row.routing_id(), request);
            }
        }
        self.state.conversation_index.pools = channel_pools;
        self.review_all_conversations();
    }

    fn review_all_conversations(&mut self) {
        self.mark_channel_pools_dirty();
        let review = &mut self.state.batch.conversations.review;
        review.extend(self.state.conversations.keys());
    }

    pub(crate) fn mark_channel_pools_dirty(&mut self) {
        self.state.conversation_index.pools.values_mut().for_each(Dispatch::mark_all_dirty);
    }

    /// Takes a channel's dirty agent searches, which are those that may now find a match.
    pub(crate) fn take_channel_searches(&mut self, medium: Medium) -> Vec<AgentSearch> {
        self.state.conversation_index.pools.get_mut(&medium).map(Dispatch::take_dirty).unwrap_or_default()
    }
}
