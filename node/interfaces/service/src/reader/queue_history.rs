//! An agent's audited, read-only access to the conversations of their queues. Handlers that write never opt in.

use strowger_analytics::search::Query;
use strowger_model::conversation::ConversationRow;
use strowger_model::limits::AUDIT_TEXT_BYTES;

use super::Reader;
use crate::error::ApiError;
use crate::recording::links::author_key;
use crate::search::scope_query;
use crate::security::principal::set_audit_target;

impl Reader {
    /// A reader that also sees the conversations of an agent's queues. The caller audits what it returns.
    #[must_use]
    pub fn with_queue_history(&self) -> Self {
        let served = self.scope.served_queues(&self.state());
        Self { served, ..self.clone() }
    }

    /// Finds a conversation, and returns it with a reader that can access its messages and attachments. If an agent
    /// opens one that is not their current work, the access is audited, at most once an hour.
    pub async fn open_conversation(&self, id: &str) -> Result<(Self, ConversationRow), ApiError> {
        let reader = self.with_queue_history();
        let row = reader.find::<ConversationRow>(id)?;
        let is_own = self.scope.can_view_conversation(&row);
        if self.agent().is_some_and(|agent| !is_own || !row.is_held_by(&agent)) {
            set_audit_target(id);
            let key = format!("{} {}", author_key(self.author), row.id);
            let audited = self.audit_once(key).await;
            // Agents can read their own conversations without quorum.
            if !is_own {
                audited?;
            }
        }
        Ok((reader, row))
    }

    /// Writes the ids that a search returned to the audit trail, split over several entries if necessary. The search
    /// text is omitted, because it may be a partial name that a later erasure could not recognise.
    pub async fn audit_results(&self, found: &[&str]) -> Result<(), ApiError> {
        let mut ids = String::new();
        for id in found {
            if !ids.is_empty() && ids.len() + id.len() > AUDIT_TEXT_BYTES {
                set_audit_target(std::mem::take(&mut ids).trim_end());
                self.audit().await?;
            }
            ids.push_str(id);
            ids.push(' ');
        }
        set_audit_target(ids.trim_end());
        self.audit().await
    }

    /// Like `audit_results`, for conversations that an agent has found in the queue history.
    pub async fn audit_history(&self, found: &[&str]) -> Result<(), ApiError> {
        if self.served.is_none() || found.is_empty() {
            return Ok(());
        }
        self.check_rate_limit()?;
        self.audit_results(found).await
    }

    pub(super) fn reads_conversation(&self, row: &ConversationRow) -> bool {
        self.scope.can_view_conversation(row)
            || self.served.as_ref().is_some_and(|served| self.scope.reads_in_queues(served, row))
    }

    /// The index query for the conversations that this reader may see.
    pub(super) fn conversation_scope_query(&self) -> Query {
        Query::any(self.served.iter().chain([&self.scope]).map(scope_query))
    }
}
