//! Conversations and their messages.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use strowger_analytics::search::{Collection, Query};
use strowger_api as api;
use strowger_model::conversation::{
    Attachment, AttachmentRow, CloseReason, ComposeDraft, ComposeDraftRow, ConversationAction, ConversationChange,
    ConversationRow, Medium, Message, MessageId, MessageSender, OutboundMessage, WakeTopic, read,
};
use strowger_model::ids::{AgentId, InteractionId};
use strowger_model::security::ownership::NameKind;
use strowger_model::time::TimeMs;
use strowger_platform::masking::HIDDEN;
use strowger_platform::operator_error::code;
use strowger_state::tables::conversations::COMPOSE_DRAFT;
use tokio::time::{Instant, timeout_at};

use super::Reader;
use super::rules::{DiskRow, MemoryRow};
use crate::commit::{outcome_unknown, wait_stored};
use crate::conversation::participant_mask::ParticipantMask;
use crate::error::ApiError;
use crate::search::candidates;
use crate::{conversation, view};

/// The longest long poll or search, below the request timeout.
const TIMEOUT: Duration = Duration::from_secs(20);

const PAGE: usize = 256;

/// Maximum owned conversations in an inbox, which is resent in full after every change.
const OWNED_MAX: usize = 500;

impl Reader {
    /// Renders a conversation, with names, subject and e-mail addresses masked.
    pub fn conversation(&self, row: &ConversationRow) -> api::Conversation {
        let now = self.now();
        let mut conversation = view::conversation::conversation(&self.state(), row, now);
        conversation.presence = self.chat_presence(row);
        conversation.agent_name = self.colleague_name(conversation.agent.as_deref());
        conversation.owner_name = self.colleague_name(conversation.owner.as_deref());
        for (text, is_hidden) in
            [(&mut conversation.name, !self.can_view_names()), (&mut conversation.subject, self.mask.redacts_content())]
        {
            if is_hidden && !text.is_empty() {
                HIDDEN.clone_into(text);
            }
        }
        conversation.labels.retain(|_| !self.mask.redacts_content());
        for address in conversation.claimed.iter_mut().chain([&mut conversation.address]) {
            if let Some(at) = address.rfind('@').filter(|_| !self.mask.shows_numbers()) {
                address.replace_range(..at, HIDDEN);
            }
        }
        conversation
    }

    /// Applies an action to a conversation. An agent must be its assignee.
    pub async fn act(&self, row: &ConversationRow, action: ConversationAction) -> Result<(), ApiError> {
        conversation::act(&self.context, row.id, self.agent(), action).await.map(drop)
    }

    /// Like `act`, but fails if an inbound message arrived after the sequence number `seen`. If such a message races
    /// with the commit, the conversation is reopened.
    pub async fn act_if_seen(
        &self,
        row: &ConversationRow,
        action: ConversationAction,
        seen: u32,
    ) -> Result<(), ApiError> {
        let id = row.id;
        let has_unseen = |last: u32| {
            let mut later = (seen.saturating_add(1)..=last)
                .rev()
                .filter_map(|seq| read::message(self.rows(), MessageId { conversation: id, seq }));
            later.any(|message| message.sender == MessageSender::Customer && !message.content.envelope.is_automatic)
        };
        if !has_unseen(row.messages) {
            let is_reversible = row.medium() != Medium::Chat
                && self.context.has_level(3)
                && matches!(
                    action,
                    ConversationAction::Close { .. } | ConversationAction::Pending | ConversationAction::Snooze(_)
                );
            let reply = conversation::act(&self.context, id, self.agent(), action).await?;
            if !is_reversible || !has_unseen(reply.message.seq) {
                return Ok(());
            }
            self.act(row, ConversationAction::Resume).await?;
        }
        Err(ApiError::new(code::REFUSED, format!("{id} has a new message"), "read it, then try again"))
    }

    /// Renders a conversation after a change, which may have moved it out of scope.
    pub async fn reload(&self, row: &ConversationRow) -> Result<api::Conversation, ApiError> {
        Ok(self.conversation(&conversation::conversation(&self.context, row.id).await?))
    }

    /// Commits a `Send` action, and returns its message.
    pub async fn reply(&self, row: &ConversationRow, action: ConversationAction) -> Result<Message, ApiError> {
        let reply = conversation::act(&self.context, row.id, self.agent(), action).await?;
        self.set_typing(row, false);
        self.sent_message(reply.message).await
    }

    /// Queues an outbound message, and returns it.
    pub async fn send(&self, message: OutboundMessage) -> Result<Message, ApiError> {
        let reply = conversation::start(&self.context, message).await?;
        self.sent_message(reply.message).await
    }

    async fn sent_message(&self, id: MessageId) -> Result<Message, ApiError> {
        let found = wait_stored(&self.context, move |rows| read::message(rows, id)).await?;
        found.ok_or_else(outcome_unknown)
    }

    /// Renders a page of a conversation's messages.
    pub async fn messages(
        &self,
        row: &ConversationRow,
        after: u32,
        limit: usize,
    ) -> Result<Vec<api::ConversationMessage>, ApiError> {
        let page = conversation::messages(&self.context, row.id, after, limit).await?;
        let mask = ParticipantMask::new(self.rows(), row, self.mask.level());
        let render = |mut message: Message| {
            let mut subject = view::conversation::changed_subject(row, &message).map(str::to_owned);
            if let Some(subject) = &mut subject {
                mask.redact(subject);
            }
            mask.redact_content(&mut message.content);
            api::ConversationMessage { subject, ..self.render_message(message) }
        };
        Ok(page.into_iter().map(render).collect())
    }

    pub fn render_message(&self, mut message: Message) -> api::ConversationMessage {
        DiskRow::mask(&mut message, &self.mask);
        let mut message = view::conversation::message(&message);
        message.headers.retain(|_, _| self.mask.shows_numbers());
        message.original.take_if(|_| !self.can_view_originals());
        message.author_name = self.colleague_name(message.author.as_deref());
        message.from_name.take_if(|_| !self.can_view_names());
        message
    }

    /// Only agents get display names here, because they cannot list their colleagues.
    pub(super) fn colleague_name(&self, id: Option<&str>) -> Option<String> {
        let id = id.filter(|_| self.agent().is_some())?;
        self.site().ok()?.agent_name(&id.into())
    }

    /// The raw source of an e-mail cannot be masked, so it requires unmasked access.
    fn can_view_originals(&self) -> bool {
        self.mask.shows_numbers() && !self.mask.redacts_content()
    }

    /// The messages whose delivery failed or is unknown. Blocks.
    pub fn undelivered_messages(&self, after: Option<MessageId>) -> impl Iterator<Item = Message> {
        let page = |after| read::problems(self.rows(), after, PAGE);
        let pages = std::iter::successors(Some(page(after)), move |ids| Some(page(Some(*ids.last()?))));
        pages.flatten().filter_map(|id| self.row(id))
    }

    pub async fn upload(
        &self,
        id: Option<InteractionId>,
        name: &str,
        media_type: &str,
        bytes: axum::body::Bytes,
    ) -> Result<Attachment, ApiError> {
        conversation::upload(&self.context, id, name, media_type, bytes).await
    }

    pub async fn download(&self, row: &AttachmentRow) -> Result<Vec<u8>, ApiError> {
        if row.file.name == Attachment::ORIGINAL && !self.can_view_originals() {
            return Err(self.forbid("may not download an original e-mail, whose addresses are not masked"));
        }
        conversation::download(&self.context, row.file.id).await
    }

    /// The newest selected conversations with an id below `before`. Closed conversations are included only if `closed`
    /// gives an index query for them. `is_selected` runs under the state lock. Blocks.
    pub fn conversations(
        &self,
        before: InteractionId,
        limit: usize,
        started: Range<TimeMs>,
        closed: Option<Query>,
        is_selected: impl Fn(&ConversationRow) -> bool,
    ) -> Result<Vec<api::Conversation>, ApiError> {
        let is_match = |row: &ConversationRow| {
            started.contains(&row.started_at) && self.reads_conversation(row) && is_selected(row)
        };
        let mut found: Vec<ConversationRow> = {
            let state = self.state();
            state
                .conversations
                .range(..before)
                .rev()
                .map(|(_, row)| row)
                .filter(|row| is_match(row))
                .take(limit)
                .cloned()
                .collect()
        };
        let (target_len, deadline) = (found.len() + limit, Instant::now() + TIMEOUT);
        let (index, query) =
            (self.index(), Query::all([closed.unwrap_or(Query::Nothing), self.conversation_scope_query()]));
        for id in candidates(self.rows(), &index, Collection::Conversations, query, 0..before.0).map(InteractionId) {
            let row = read::conversation(self.rows(), id);
            // Stop at a conversation that closed before the period, since all lower IDs started even earlier. Imported
            // conversations are backdated, so this does not hold for them.
            if row
                .as_ref()
                .and_then(ConversationRow::closed)
                .is_some_and(|(at, reason)| at < started.start && reason != CloseReason::Imported)
            {
                break;
            }
            found.extend(row.filter(|row| row.closed().is_some() && is_match(row)));
            if found.len() >= target_len {
                break;
            }
            if Instant::now() > deadline {
                let next = format!("lower `limit`, or search older conversations with before={id}");
                return Err(ApiError::new(code::BUSY, "the search timed out", next));
            }
        }
        found.sort_by_key(|row| Reverse((row.id, row.revision)));
        found.dedup_by_key(|row| row.id);
        Ok(found.iter().take(limit).map(|row| self.conversation(row)).collect())
    }

    /// The waiting conversations that the principal may pick, if that is an agent.
    pub fn pickable_conversations(&self) -> BTreeSet<InteractionId> {
        let (agent, state) = (self.agent(), self.state());
        let can_pick = |row: &&ConversationRow| {
            row.assignee().is_none() && agent.as_ref().is_some_and(|agent| state.pick_rejection(row, agent).is_none())
        };
        state.conversations.values().filter(can_pick).map(|row| row.id).collect()
    }

    /// Commits a change of the principal's own notices or draft.
    pub async fn change_own_inbox(&self, change: ConversationChange) -> Result<(), ApiError> {
        self.require_level(4, "notices and drafts of new messages")?;
        self.check_rate_limit()?;
        conversation::propose(&self.context, change).await.map(drop)
    }

    /// The principal's own draft of a new message.
    pub fn compose_draft(&self) -> ComposeDraft {
        let read = |agent: AgentId| {
            let tenant = self.tenant();
            let generation = self.state().ownership_history(&tenant).generation_of(NameKind::Agent, agent.as_str());
            Some(COMPOSE_DRAFT.read(self.rows(), &ComposeDraftRow::key(&tenant, &agent, generation))?.draft)
        };
        self.agent().and_then(read).unwrap_or_default()
    }

    /// An agent's inbox. If its version still equals `after`, waits for a change (long polling).
    pub async fn inbox(&self, id: AgentId, after: Option<String>) -> Result<api::AgentInbox, ApiError> {
        let deadline = Instant::now() + TIMEOUT;
        let mut changes = self.context.conversations.subscribe(WakeTopic::Inbox(id.clone()));
        loop {
            let inbox = self.read_inbox(&id).await?;
            if after.as_ref() != Some(&inbox.version) {
                return Ok(inbox);
            }
            let changed = self.context.stop.run_until_cancelled(timeout_at(deadline, changes.changed())).await;
            if !matches!(changed, Some(Ok(()))) || self.context.remaining_validity(self.author).is_none() {
                return Ok(inbox);
            }
        }
    }

    async fn read_inbox(&self, id: &AgentId) -> Result<api::AgentInbox, ApiError> {
        let (tenant, site) = (self.tenant(), self.site()?);
        let (agent, mut rows, index) = {
            let state = self.state();
            let key = (tenant, id.clone());
            let agent = state.agents.get(&key);
            let agent = agent.filter(|row| MemoryRow::is_visible(*row, self, &state)).cloned();
            let ids = agent.iter().flat_map(|agent| agent.inbox.slots.keys());
            let mut owned = state.owned_conversations(&key);
            owned.retain(|row| row.assignee() != Some(id));
            owned.sort_by_key(|row| (row.is_parked(), Reverse(row.id)));
            let rows: Vec<ConversationRow> = ids
                .filter_map(|id| state.conversations.get(id))
                .chain(owned.into_iter().take(OWNED_MAX))
                .cloned()
                .collect();
            (agent, rows, state.meta.index)
        };
        let (agent, spec) = agent.zip(site.agents.get(id)).ok_or_else(|| ApiError::not_found(format!("agent {id}")))?;
        // The state in memory is ahead of the stored messages, which the desktop fetches next.
        conversation::wait_readable(&self.context, index).await;
        rows.retain(|row| self.scope.can_view_conversation(row));
        let accounts = site.accounts.iter().filter(|(_, account)| {
            agent.queues(Some(spec)).any(|queue| account.queues().any(|account_queue| account_queue == queue))
        });
        let revisions: Vec<_> = rows.iter().map(|row| (row.id.0, row.revision, self.chat_presence(row))).collect();
        let can_pick =
            agent.queues(Some(spec)).any(|queue| site.queues.get(queue).is_some_and(|spec| spec.allow_picking));
        let version = (revisions, agent.inbox.away, can_pick, &agent.inbox.notices);
        let version = blake3::hash(&strowger_model::encoding::encode(&version));
        let notices = agent.inbox.notices.iter().filter_map(|notice| {
            self.with_queue_history().row::<ConversationRow>(notice.conversation)?;
            Some(api::InboxNotice {
                interaction: notice.conversation.into(),
                cause: notice.cause.as_str().to_owned(),
                by: self.colleague_name(Some(&notice.by)).unwrap_or_else(|| notice.by.clone()),
                at: notice.at.into(),
            })
        });
        let (rows, owned): (Vec<_>, Vec<_>) = rows.into_iter().partition(|row| row.assignee() == Some(id));
        Ok(api::AgentInbox {
            version: format!("v_{:.16}", version.to_hex().as_str()),
            away: agent.inbox.away,
            can_pick,
            notices: notices.collect(),
            capacity: Medium::ALL.map(|medium| (medium.as_str().to_owned(), spec.capacity_for(medium) as u64)).into(),
            accounts: accounts.map(|(id, _)| id.to_string()).collect(),
            owned: owned.iter().map(|row| self.conversation(row)).collect(),
            interactions: rows.iter().map(|row| self.conversation(row)).collect(),
        })
    }
}
