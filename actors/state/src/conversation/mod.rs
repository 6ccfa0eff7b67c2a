//! Conversation queries.

mod routing;

use strowger_model::cluster::host::DiskStatus;
use strowger_model::conversation::{ConversationRow, Medium, Participant};
use strowger_model::ids::{AccountId, AgentId, TenantId, TenantKey};
use strowger_model::time::TimeMs;

use crate::State;

impl State {
    /// When the account's next outbound message is due; `None` if there is none, or if sending is suspended after a
    /// restore.
    pub fn next_claim_at(&self, account: &TenantKey<AccountId>) -> Option<TimeMs> {
        let is_held = self.meta.restore_hold.covers_account(&account.0, &account.1);
        self.accounts.get(account)?.next_due.filter(|_| !is_held)
    }

    /// The open conversations that an agent owns, oldest first.
    pub fn owned_conversations(&self, agent: &TenantKey<AgentId>) -> Vec<&ConversationRow> {
        let ids = self.conversation_index.owned.get(agent).into_iter().flatten();
        ids.filter_map(|id| self.conversations.get(id)).collect()
    }

    /// True if web chat is configured, or has been used.
    pub fn uses_chat(&self) -> bool {
        self.conversation_index.pools.contains_key(&Medium::Chat)
    }

    /// Every agent and every visitor of an open chat, and whether they are recorded as connected.
    pub fn chat_participants(&self) -> impl Iterator<Item = (Participant, bool)> {
        let agents = self.agents.values().map(|agent| (Participant::Agent(agent.id.clone()), agent.inbox.is_connected));
        let chats = self.conversations.values().filter(|row| row.medium() == Medium::Chat);
        agents.chain(chats.map(|row| (Participant::Visitor(row.id), row.disconnected_at.is_none())))
    }

    /// The reason to pause an account's history import, if any. Pausing leaves the remaining storage for new mail and
    /// recordings.
    pub fn history_import_pause(&self, tenant: &TenantId, account: &AccountId) -> Option<&'static str> {
        if self.nodes.values().any(|node| node.is_serving() && node.host.disk != DiskStatus::Normal) {
            return Some("disk");
        }
        let site = self.site(tenant)?;
        let client = site.client_of_queue(&site.accounts.get(account)?.queue)?;
        self.meta.storage_alerts.contains_key(client).then_some("storage_quota")
    }
}
