//! Deletes conversations: after the retention period, for an erasure, or on request.

use strowger_model::conversation::{ConversationRow, keys, read};
use strowger_model::crm::DataSubject;
use strowger_model::deadline::Deadline;
use strowger_model::ids::{AttachmentId, InteractionId, TenantId};
use strowger_model::limits;
use strowger_model::ports::{Rows, Table};
use strowger_model::statistics::counters::StatsEvent;
use strowger_model::time::TimeMs;
use strowger_state::crm::personal_data::SubjectScanner;
use strowger_state::tables::conversations::{CLOSED_CONVERSATION, CONVERSATION};

use crate::Engine;
use crate::conversation::save::message_id;

/// Budget of messages and attachment chunks pruned per command.
const PRUNE_BATCH_ROWS: u64 = 256;

impl Engine {
    /// Deletes a conversation and all its data except statistics and the timeline entry.
    pub(crate) fn delete_conversation(&mut self, rows: &mut dyn Rows, row: &ConversationRow) {
        let (id, key) = (row.id, row.id.0.to_be_bytes());
        for seq in 1..=row.messages {
            let Some(message) = read::message(rows, message_id(id, seq)) else {
                if row.merged_into.is_some() {
                    self.delete_message(rows, message_id(id, seq));
                }
                continue;
            };
            self.index_message(rows, row, &message, false);
            self.cancel_task_delivery(rows, row, &message);
            self.delete_message(rows, message.id);
        }
        let prefix = keys::aliases_prefix(id);
        for (entry, _) in rows.scan(Table::ConversationIndex, &prefix, None, usize::MAX) {
            let alias = entry.get(prefix.len()..).unwrap_or_default();
            // A newer conversation may have taken the alias over.
            if read::resolve_alias(rows, alias).is_some_and(|message| message.conversation == id) {
                self.writer(rows).delete(Table::ConversationIndex, alias);
            }
            self.writer(rows).delete(Table::ConversationIndex, &entry);
        }
        for (entry, _) in rows.scan(Table::ConversationIndex, &keys::attachments_prefix(id), None, usize::MAX) {
            if let Some(stored) = read::attachment(rows, AttachmentId(keys::trailing_id(&entry))) {
                self.delete_attachment(rows, &stored);
            }
        }
        // Delete the routing explanations before the other child rows: the state hash of sealed feature levels depends
        // on this order.
        self.writer(rows).delete_children(Table::Conversation, &key, Some(Table::Explanation));
        let account = self.account_row(&row.tenant, &row.account);
        account.attachment_bytes = account.attachment_bytes.saturating_sub(row.attachment_bytes);
        if row.queue_entry().is_some() && !row.counts.is_revisit {
            let event = StatsEvent::Abandoned { in_target: false, short: true };
            self.count_conversation(row, None, |counters| counters.record(event));
        }
        for merged in row.merged.keys() {
            if let Some(stub) = read::closed_conversation(rows, *merged) {
                self.delete_conversation(rows, &stub);
            }
        }
        self.replace_conversation(rows, id, None);
        // An erasure also has to wipe the former versions of rows that are already gone.
        let mut writer = self.writer(rows);
        writer.delete_children(Table::Conversation, &key, None);
        writer.delete(Table::Conversation, &key);
        writer.delete(Table::ClosedConversation, &keys::closed_key(id));
    }

    /// Deletes a conversation for an erasure, with its anonymous case.
    pub(crate) fn erase_conversation(&mut self, rows: &mut dyn Rows, row: &ConversationRow) {
        if let Some(case) = read::anonymous_case(&*rows, row) {
            self.remove_case(rows, &case);
        }
        for merged in row.merged.keys() {
            if let Some(stub) = read::closed_conversation(rows, *merged) {
                self.erase_conversation(rows, &stub);
            }
        }
        self.delete_conversation(rows, row);
    }

    /// Deletes a person's open conversations. The erasure's search finds the closed ones.
    pub(crate) fn erase_open_conversations(&mut self, rows: &mut dyn Rows, tenant: &TenantId, person: &DataSubject) {
        let Some(site) = self.site(tenant).cloned() else {
            return;
        };
        let scanner = SubjectScanner::new(tenant, &site, person);
        let owned = self.state.conversations.values().filter(|row| scanner.owns(&*rows, &CONVERSATION, row));
        for row in owned.cloned().collect::<Vec<_>>() {
            self.erase_conversation(rows, &row);
            self.conversation_event("interaction.deleted", &row, []);
        }
        let unlinked = self.state.conversations.values().filter_map(|row| scanner.unlinked(row));
        for row in unlinked.collect::<Vec<_>>() {
            self.save_conversation(rows, row);
            self.count_erased(Table::Conversation).redacted += 1;
        }
    }

    /// Deletes a batch of expired conversations and abandoned uploads, and schedules the next.
    pub(crate) fn prune_conversations(&mut self, rows: &mut dyn Rows) {
        let (now, chunk) = (self.state.meta.now, limits::CHUNK_BYTES as u64);
        let (mut pruned, mut after) = (0, None::<Vec<u8>>);
        while pruned < PRUNE_BATCH_ROWS
            && let Some((key, _)) = rows.scan(Table::ConversationIndex, keys::EXPIRY, after.as_deref(), 1).pop()
        {
            let row = read::closed_conversation(rows, InteractionId(keys::trailing_id(&key)));
            after = Some(key);
            let Some(row) = row else { continue };
            let retention_ms = CLOSED_CONVERSATION.retention_ms(self, Some(&row.tenant), row.client.as_ref());
            if row.closed().is_some_and(|(at, _)| self.retention_age(None, at) > retention_ms) {
                // Keep a conversation while it has messages in the outbox, so that each one gets a delivery status.
                let messages = read::messages(rows, row.id, 0, row.messages as usize);
                if messages.iter().any(|message| message.due.is_some()) {
                    continue;
                }
                self.delete_conversation(rows, &row);
                pruned += 1 + u64::from(row.messages) + row.attachment_bytes / chunk;
            } else {
                // Skip the client's remaining conversations, which are newer.
                after = Some(keys::expiry_key(&row, TimeMs(u64::MAX)));
            }
        }
        while pruned < PRUNE_BATCH_ROWS
            && let Some((key, _)) = rows.scan(Table::ConversationIndex, keys::UPLOADS, None, 1).pop()
            && let Some(stored) = read::attachment(rows, AttachmentId(keys::trailing_id(&key)))
            && self.retention_age(Some(stored.file.id.0), stored.at) > limits::DAY_MS
        {
            self.delete_attachment(rows, &stored);
            pruned += 1 + stored.stored / chunk;
        }
        if pruned >= PRUNE_BATCH_ROWS {
            self.state.set_deadline(now.plus(limits::RECORDS_PRUNE_BATCH_DELAY_MS), Deadline::ConversationRetention);
        }
    }
}
