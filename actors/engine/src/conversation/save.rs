//! Stores a conversation, keeping its agent's inbox, its deadline and the indexes consistent. Also emits its events and
//! updates its counters.

use std::collections::BTreeMap;

use strowger_model::conversation::keys::AliasKind;
use strowger_model::conversation::read::closed_conversation;
use strowger_model::conversation::{
    AccountRow, ConversationPhase, ConversationReply, ConversationRow, InboxSlot, Message, MessageContent, MessageId,
    MessageSender, MessageStatus, WakeTopic, keys,
};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{AccountId, AgentId, InteractionId, TenantId};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::ports::{Rows, Table};
use strowger_model::quality::Contact;
use strowger_model::statistics::counters::{StatsCounters, Subject};
use strowger_model::time::TimeMs;
use strowger_state::Wake;

use crate::Engine;

impl Engine {
    /// A copy of an open or closed conversation.
    pub(crate) fn load_conversation(&self, rows: &dyn Rows, id: InteractionId) -> Option<ConversationRow> {
        self.state.conversations.get(&id).cloned().or_else(|| closed_conversation(rows, id))
    }

    pub(crate) fn save_conversation(&mut self, rows: &mut dyn Rows, mut row: ConversationRow) {
        row.revision += 1;
        self.set_closed_baseline(&mut row);
        // When the deadline moves later, keep the earlier timer and re-arm it when it fires, so that most messages need
        // no timer write.
        let pending = row.due.filter(|due| *due > self.state.meta.now);
        row.due = self.conversation_deadline(&row).map(|due| pending.map_or(due, |pending| pending.min(due)));
        self.replace_conversation(rows, row.id, Some(row));
    }

    /// Saves a redacted conversation. A closed row is overwritten rather than deleted and reinserted, because the
    /// erasure receipt counts every deleted row.
    pub(crate) fn save_redacted_conversation(&mut self, rows: &mut dyn Rows, row: ConversationRow) {
        match row.closed() {
            Some(_) => self.writer(rows).put(Table::ClosedConversation, &keys::closed_key(row.id), &row),
            None => self.save_conversation(rows, row),
        }
    }

    pub(crate) fn replace_conversation(
        &mut self,
        rows: &mut dyn Rows,
        id: InteractionId,
        new: Option<ConversationRow>,
    ) {
        let old = self.state.conversations.remove(&id);
        if let Some(old) = &old {
            self.state.conversation_index.remove(old);
        } else if let Some(closed) = closed_conversation(rows, id)
            && let Some((at, _)) = closed.closed()
        {
            let mut writer = self.writer(rows);
            writer.delete(Table::ClosedConversation, &keys::closed_key(id));
            writer.delete(Table::ConversationIndex, &keys::expiry_key(&closed, at));
        }
        let (before, after) = (old.as_ref().and_then(|row| row.due), new.as_ref().and_then(|row| row.due));
        if let Some(due) = before.filter(|_| before != after) {
            self.cancel_deadline(due, Deadline::Conversation(id));
        }
        if let Some(due) = after {
            self.state.set_deadline(due, Deadline::Conversation(id));
        }
        if let Some(row) = new.as_ref().or(old.as_ref()) {
            let pools = self.state.conversation_index.pools.get(&row.medium());
            let request =
                new.as_ref().zip(pools).and_then(|(new, pools)| self.conversation_routing_request(new, pools));
            if let Some(pools) = self.state.conversation_index.pools.get_mut(&row.medium()) {
                pools.update_request(row.routing_id(), request);
            }
            let assignees = [&old, &new].map(|row| row.as_ref().and_then(ConversationRow::assignee));
            for agent in assignees.into_iter().flatten() {
                self.set_inbox_slot(row, agent, assignees[1] == Some(agent));
            }
        }
        for owner in old.iter().chain(&new).filter_map(ConversationRow::owner_id) {
            let topic = WakeTopic::Inbox(owner.clone());
            self.state.batch.wakes.push(Wake::Conversation(topic));
        }
        self.state.batch.wakes.push(Wake::Conversation(WakeTopic::Conversation(id)));
        let Some(row) = new else { return };
        if let Some((at, _)) = row.closed() {
            let mut writer = self.writer(rows);
            writer.put(Table::ClosedConversation, &keys::closed_key(id), &row);
            writer.put_bytes(Table::ConversationIndex, &keys::expiry_key(&row, at), Vec::new());
            if old.is_some() {
                self.queue_summary(rows, Contact::Conversation(id));
            }
        } else {
            self.state.conversation_index.insert(&row);
            self.state.conversations.insert(row);
        }
    }

    fn set_closed_baseline(&self, row: &mut ConversationRow) {
        if row.unanswered_since.is_none() || row.first_response_ms.is_some() {
            row.counts.closed_baseline = None;
        } else if row.counts.closed_baseline.is_none() && self.has_level(3) {
            row.counts.closed_baseline = self
                .account_spec(&row.tenant, &row.account)
                .and_then(|spec| self.state.hours.get(&(row.tenant.clone(), spec.hours.clone()?)))
                .map(|hours| (hours.times.name.clone(), hours.closed.total_at(self.state.meta.now)));
        }
    }

    fn set_inbox_slot(&mut self, row: &ConversationRow, agent: &AgentId, is_assigned: bool) {
        self.state.batch.wakes.push(Wake::Conversation(WakeTopic::Inbox(agent.clone())));
        let key = (row.tenant.clone(), agent.clone());
        let slot = is_assigned.then_some(InboxSlot { medium: row.medium(), blocks_calls: row.is_blocking() });
        if self.state.agents.get(&key).is_none_or(|agent| agent.inbox.slots.get(&row.id) == slot.as_ref()) {
            return;
        }
        if let Some(agent) = self.state.agents.get_mut(&key) {
            match slot {
                Some(slot) => agent.inbox.slots.insert(row.id, slot),
                None => agent.inbox.slots.remove(&row.id),
            };
        }
        self.update_agent_channel_pools(&key);
    }

    pub(crate) fn conversation_deadline(&self, row: &ConversationRow) -> Option<TimeMs> {
        match &row.phase {
            ConversationPhase::Deferred | ConversationPhase::Closed(..) => None,
            ConversationPhase::Snoozed(until) => Some(*until),
            ConversationPhase::Pending(since) => {
                let timeout = self.conversation_settings(row).pending_ms;
                Some(row.updated_at.max(*since).plus(timeout.unwrap_or(limits::PENDING_MS)))
            }
            ConversationPhase::Active(accepted) => {
                let settings = self.conversation_settings(row);
                let (from, timeout) = match row.awaiting_reply_since() {
                    Some(since) => (since.max(*accepted), settings.reply_ms),
                    None => (row.updated_at, settings.idle_ms),
                };
                (timeout > 0).then(|| from.plus(timeout))
            }
            ConversationPhase::Waiting(queue_entry) => {
                let spec = self.queue_spec(&(row.tenant.clone(), row.queue.clone()))?;
                let waits = spec
                    .relax
                    .iter()
                    .map(|step| step.after_ms)
                    .chain(spec.treatment.max_wait.as_ref().map(|(ms, _)| *ms));
                // A wait threshold that has already passed remains a deadline until the conversation is reviewed, which
                // clears `row.due`.
                let waits = waits
                    .map(|ms| queue_entry.entered_at.plus(ms))
                    .filter(|due| *due > self.state.meta.now || row.due.is_some_and(|scheduled| scheduled <= *due));
                let offers = queue_entry.offers.iter().map(|offer| offer.until);
                let skipped = queue_entry.skipped_agents.iter().filter_map(|agent| agent.until);
                waits.chain(offers).chain(skipped).chain(queue_entry.reserved_until).min()
            }
        }
    }

    /// The row of an account, created on first use.
    pub(crate) fn account_row(&mut self, tenant: &TenantId, id: &AccountId) -> &mut AccountRow {
        let key = (tenant.clone(), id.clone());
        let new = || AccountRow {
            tenant: tenant.clone(),
            id: id.clone(),
            cursor: None,
            is_rewound: false,
            is_probing: false,
            mail_import: None,
            outbox: 0,
            next_due: None,
            problems: 0,
            attachment_bytes: 0,
        };
        if !self.state.conversation_index.pools.contains_key(&id.medium()) {
            self.state.accounts.get_or_insert_with(&key, new);
            self.rebuild_channel_pools();
        }
        self.state.accounts.get_or_insert_with(&key, new)
    }

    pub(crate) fn put_alias(&mut self, rows: &mut dyn Rows, alias: &[u8], id: MessageId) {
        let mut writer = self.writer(rows);
        writer.put(Table::ConversationIndex, alias, &id);
        writer.put_bytes(
            Table::ConversationIndex,
            &[keys::aliases_prefix(id.conversation).as_slice(), alias].concat(),
            Vec::new(),
        );
    }

    pub(super) fn store_message(&mut self, rows: &mut dyn Rows, message: &Message) {
        self.writer(rows).put(Table::ConversationMessage, &keys::message_key(message.id), message);
    }

    pub(super) fn delete_message(&mut self, rows: &mut dyn Rows, id: MessageId) {
        self.writer(rows).delete(Table::ConversationMessage, &keys::message_key(id));
    }

    /// Indexes a message by its provider-assigned part ids, for receipts and bounces.
    pub(super) fn put_part_aliases<'p>(
        &mut self,
        rows: &mut dyn Rows,
        row: &ConversationRow,
        parts: impl IntoIterator<Item = &'p String>,
        id: MessageId,
    ) {
        for part in parts {
            let alias = keys::alias_key(AliasKind::Part, (&row.tenant, &row.account, ""), part);
            self.put_alias(rows, &alias, id);
        }
    }

    pub(crate) fn message_reply(&self, message: MessageId, duplicate: bool) -> ConversationReply {
        ConversationReply { index: self.state.meta.index, message, duplicate, ..ConversationReply::default() }
    }

    /// Emits a conversation event. Events carry no message text or address, so they need neither masking nor erasure.
    pub(crate) fn conversation_event(
        &mut self,
        kind: &str,
        row: &ConversationRow,
        extra: impl IntoIterator<Item = (&'static str, Value)>,
    ) {
        let owner = row.owner_id().filter(|_| row.is_parked() || row.is_assigned());
        let agent = row.assignee().or(owner).or(row.closed().and(row.agent.as_ref()));
        let fields = [
            ("channel", Value::from(row.medium().as_str())),
            ("account", row.account.as_str().into()),
            ("queue", row.queue.as_str().into()),
            ("agent", agent.map(AgentId::as_str).into()),
            ("client", row.client.as_ref().map(|client| client.as_str()).into()),
        ];
        self.event(kind, row.id, fields.into_iter().chain(extra));
    }

    pub(crate) fn count_conversation(
        &mut self,
        row: &ConversationRow,
        agent: Option<&AgentId>,
        change: impl Fn(&mut StatsCounters),
    ) {
        for subject in stats_subjects(row, agent) {
            self.count_with((row.tenant.clone(), subject), &change);
        }
    }
}

pub(super) fn stats_subjects(row: &ConversationRow, agent: Option<&AgentId>) -> Vec<Subject> {
    let queue = (!row.queue.as_str().is_empty()).then(|| Subject::ChannelQueue(row.medium(), row.queue.clone()));
    queue.into_iter().chain(agent.map(|agent| Subject::ChannelAgent(row.medium(), agent.clone()))).collect()
}

pub(super) fn message_id(conversation: InteractionId, seq: u32) -> MessageId {
    MessageId { conversation, seq }
}

/// Creates a message with no delivery attempts. A queued one is due immediately.
pub(super) fn new_message(
    id: MessageId,
    at: TimeMs,
    sender: MessageSender,
    content: MessageContent,
    status: MessageStatus,
) -> Message {
    Message {
        id,
        at,
        sender,
        content,
        status,
        error: None,
        attempts: 0,
        due: (status == MessageStatus::Queued).then_some(at),
        parts: BTreeMap::new(),
        dismissed: false,
        accepted: Vec::new(),
        timeline: None,
        undelivered: Vec::new(),
    }
}
