//! Agents' notices, and their drafts of new messages.

use strowger_model::command::Rejection;
use strowger_model::conversation::{
    ComposeDraft, ComposeDraftRow, ConversationRow, InboxNotice, NoticeCause, WakeTopic,
};
use strowger_model::ids::{AgentId, InteractionId, TenantKey};
use strowger_model::limits;
use strowger_model::ports::{Rows, Table};
use strowger_model::security::ownership::NameKind;
use strowger_state::Wake;

use crate::Engine;

impl Engine {
    /// A mention grants no access, so it is refused unless the colleague can already read the conversation.
    pub(crate) fn check_mentions(&self, row: &ConversationRow, mentions: &[AgentId]) -> Result<(), Rejection> {
        for id in mentions {
            let key = (row.tenant.clone(), id.clone());
            let mut queues = self.known_agent(&key)?.queues(self.agent_spec(&key));
            if !row.is_held_by(id) && !queues.any(|queue| row.queues.contains(queue)) {
                return Err(Rejection::Conflict(format!(
                    "agent {id} is not in queue {}; remove the mention, or assign the conversation",
                    row.queue
                )));
            }
        }
        Ok(())
    }

    pub(crate) fn notify_agent(&mut self, row: &ConversationRow, agent: &AgentId, cause: NoticeCause, by: &str) {
        let notice = InboxNotice { conversation: row.id, cause, by: by.to_owned(), at: self.state.meta.now };
        self.edit_notices(&(row.tenant.clone(), agent.clone()), |notices| {
            notices.retain(|earlier| (earlier.conversation, earlier.cause) != (row.id, cause));
            notices.push(notice);
            notices.drain(..notices.len().saturating_sub(limits::INBOX_NOTICES));
        });
    }

    pub(crate) fn dismiss_notice(&mut self, agent: &TenantKey<AgentId>, id: InteractionId) {
        self.edit_notices(agent, |notices| notices.retain(|notice| notice.conversation != id));
    }

    fn edit_notices(&mut self, key: &TenantKey<AgentId>, edit: impl FnOnce(&mut Vec<InboxNotice>)) {
        if let Some(agent) = self.state.agents.get_mut(key) {
            edit(&mut agent.inbox.notices);
            self.state.batch.wakes.push(Wake::Conversation(WakeTopic::Inbox(key.1.clone())));
        }
    }

    pub(crate) fn save_compose_draft(
        &mut self,
        rows: &mut dyn Rows,
        agent: TenantKey<AgentId>,
        draft: ComposeDraft,
    ) -> Result<(), Rejection> {
        self.known_agent(&agent)?;
        let (tenant, id) = agent;
        let generation = self.ownership_history(&tenant).generation_of(NameKind::Agent, id.as_str());
        let key = ComposeDraftRow::key(&tenant, &id, generation);
        if draft.is_blank() {
            self.writer(rows).delete(Table::ComposeDraft, &key);
        } else {
            let row = ComposeDraftRow { tenant, saved_at: self.state.meta.now, draft };
            self.writer(rows).put(Table::ComposeDraft, &key, &row);
        }
        Ok(())
    }
}
