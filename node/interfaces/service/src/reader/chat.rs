//! Chat presence: reads the visitor's, and infers the agent's from their requests.

use std::time::Duration;

use strowger_api as api;
use strowger_model::conversation::{ConversationRow, Medium};
use strowger_model::ids::AgentId;
use strowger_model::security::access::Role;
use tokio::time::timeout;

use super::Reader;
use super::rules::MemoryRow;
use crate::conversation::presence::{Side, set_typing};
use crate::conversation::presence_monitor::{POLL_TTL, STREAM_TTL, report_inbox};
use crate::error::ApiError;

/// The heartbeat interval during a long poll.
const HEARTBEAT: Duration = Duration::from_secs(5);

impl Reader {
    /// Like [`Self::inbox`], but also sends presence heartbeats so that the agent's inbox counts as connected.
    pub async fn follow_inbox(&self, id: AgentId, after: Option<String>) -> Result<api::AgentInbox, ApiError> {
        let ttl = if after.is_some() { STREAM_TTL } else { POLL_TTL };
        let mut poll = Box::pin(self.inbox(id.clone(), after));
        loop {
            self.report_inbox(&id, ttl).await;
            if let Ok(inbox) = timeout(HEARTBEAT, &mut poll).await {
                return inbox;
            }
        }
    }

    /// Counts a list request as a poll of the principal's own inbox, or else of the named agent's.
    pub async fn report_list_poll(&self, agent: Option<&str>) {
        if let Some(id) = self.agent().or_else(|| agent.map(AgentId::from)) {
            self.report_inbox(&id, POLL_TTL).await;
        }
    }

    /// Shows or hides the agent's typing indicator, if the principal can reply in this chat.
    pub fn set_typing(&self, row: &ConversationRow, is_typing: bool) {
        let can_reply = self.agent().is_none_or(|agent| row.is_active() && row.assignee() == Some(&agent));
        if is_open_chat(row) && can_reply {
            set_typing(&self.context, row.id, Side::Agent, is_typing);
        }
    }

    pub(super) fn chat_presence(&self, row: &ConversationRow) -> Option<api::ChatPresence> {
        let presence = &self.context.presence;
        is_open_chat(row).then(|| api::ChatPresence {
            gone_at: row.disconnected_at.map(Into::into),
            page: presence.page(row.id).filter(|_| !self.mask.redacts_content()),
            typing: presence.is_typing(row.id, Side::Visitor),
        })
    }

    /// Marks the inbox as connected, but only for a principal who could accept the agent's offers.
    async fn report_inbox(&self, id: &AgentId, ttl: Duration) {
        let key = (self.tenant(), id.clone());
        let can_accept = match self.role {
            Role::Agent => self.agent().as_ref() == Some(id),
            Role::Admin | Role::Supervisor => {
                let state = self.state();
                state.agents.get(&key).is_some_and(|row| MemoryRow::is_visible(row, self, &state))
            }
            Role::Reader | Role::User | Role::Auditor => false,
        };
        if can_accept {
            report_inbox(&self.context, id, ttl).await;
        }
    }
}

fn is_open_chat(row: &ConversationRow) -> bool {
    row.medium() == Medium::Chat && row.closed().is_none()
}
