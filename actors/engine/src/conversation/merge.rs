//! Merges two conversations. Messages, attachments, aliases and the draft move to the target, so that access, retention
//! and erasure deal with a single row. The source remains as a closed stub that points to the target.

use std::collections::BTreeSet;
use std::mem::take;

use strowger_model::command::Rejection;
use strowger_model::conversation::{
    CloseReason, ConversationPhase, ConversationRow, Medium, Message, MessageContent, MessageId, MessageStatus,
    NoticeCause, ReopenCause, keys, read,
};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::ownership::third_parties;
use strowger_model::ids::{AgentId, AttachmentId, InteractionId};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::ports::{Rows, Table};
use strowger_state::outbound::task_id;

use crate::Engine;
use crate::conversation::save::message_id;

impl Engine {
    /// Merges `source` into another conversation. The caller saves `source`.
    pub(crate) fn merge_conversation(
        &mut self,
        rows: &mut dyn Rows,
        source: &mut ConversationRow,
        into: InteractionId,
        agent: Option<&AgentId>,
    ) -> Result<(), Rejection> {
        let target = self.load_conversation(rows, into).filter(|row| row.tenant == source.tenant);
        let mut target = target.ok_or_else(|| Rejection::NotFound(format!("interaction {into}")))?;
        let id = source.id;
        let rejection = |reason: &str| Rejection::Conflict(format!("cannot merge {id} into {into}: {reason}"));
        self.check_mergeable(source, &target, agent).map_err(rejection)?;
        check_same_person(rows, source, &target).map_err(rejection)?;
        let messages = movable_messages(rows, source, &target).map_err(rejection)?;
        let draft = merged_draft(rows, source, &target).map_err(rejection)?;
        let is_colleagues =
            target.closed().is_none() && agent.zip(target.owner_id()).is_some_and(|(by, owner)| by != owner);
        if draft.is_some() && is_colleagues && self.has_level(4) {
            return Err(rejection("its draft would end up in a colleague's reply; send or discard it"));
        }

        if let Some(draft) = draft {
            self.writer(rows).put(Table::ConversationDraft, &into.0.to_be_bytes(), &draft);
            self.discard_draft(rows, source);
        }
        self.move_aliases(rows, id, &target);
        self.move_attachments(rows, id, into);
        self.move_messages(rows, source, &target, messages);
        for earlier in source.merged.keys() {
            if let Some(mut stub) = read::closed_conversation(rows, *earlier) {
                stub.merged_into = Some(into);
                self.save_conversation(rows, stub);
            }
        }
        self.notify_owners(source, &target, agent);
        self.merge_counts(source, &mut target);
        absorb(&mut target, source);
        target.updated_at = self.state.meta.now;
        self.carry_over_phase(rows, source, &mut target);
        self.conversation_event("interaction.merged", source, [("into", Value::from(into.to_string()))]);
        self.close_conversation(rows, source, CloseReason::Merged, None);
        target.counts.counted_events.append(&mut source.counts.counted_events);
        self.conversation_event("interaction.updated", &target, []);
        self.save_conversation(rows, target);
        Ok(())
    }

    fn check_mergeable(
        &self,
        source: &ConversationRow,
        target: &ConversationRow,
        agent: Option<&AgentId>,
    ) -> Result<(), &'static str> {
        let site = self.site(&source.tenant);
        let clients = |row: &ConversationRow| {
            let queues = row.queues.iter();
            queues.map(|queue| site?.client_of_queue(queue).cloned()).collect::<BTreeSet<_>>()
        };
        let is_permitted =
            |agent: &AgentId| source.is_held_by(agent) || target.is_held_by(agent) && !source.is_active();
        if source.id == target.id {
            Err("choose another conversation")
        } else if source.client != target.client || clients(source) != clients(target) {
            Err("they belong to different clients")
        } else if source.account != target.account {
            Err("they belong to different accounts; link both to one case instead")
        } else if matches!(source.medium(), Medium::Chat | Medium::Fax) {
            Err("chats and faxes cannot be merged; link both to one case instead")
        } else if matches!(target.closed(), Some((_, CloseReason::Merged | CloseReason::Spam))) {
            Err("the target is spam or has been merged itself")
        } else if !agent.is_none_or(is_permitted) {
            Err("an agent must hold one of them, and cannot take the source from a colleague")
        } else {
            Ok(())
        }
    }

    /// Tells the owners of both conversations, except the agent who merges them.
    fn notify_owners(&mut self, source: &ConversationRow, target: &ConversationRow, agent: Option<&AgentId>) {
        if !self.has_level(4) {
            return;
        }
        let by = agent.map(ToString::to_string).or_else(|| self.state.batch.author.clone()).unwrap_or_default();
        let owners = [source, target].into_iter().filter(|row| row.closed().is_none()).filter_map(|row| row.owner_id());
        for owner in owners.filter(|owner| Some(*owner) != agent) {
            self.notify_agent(target, owner, NoticeCause::Merge, &by);
        }
    }

    /// Carries the source's phase over to the target, so that pending work is not lost by merging into a parked or
    /// closed conversation.
    fn carry_over_phase(&mut self, rows: &mut dyn Rows, source: &ConversationRow, target: &mut ConversationRow) {
        let is_closed = target.closed().is_some();
        if is_closed && source.closed().is_none() {
            target.queue = source.queue.clone();
            target.script = source.script.clone().or(target.script.take());
            if !target.counts.queues.is_empty() {
                target.counts.queues.insert(source.queue.clone());
            }
        }
        if let Some(agent) = source.agent.clone().filter(|_| source.is_active()) {
            if self.has_level(4) && !is_closed && target.owner_id().is_some_and(|owner| *owner != agent) {
                // The colleague keeps it. Only an unanswered message ends their snooze.
                if target.is_parked() && source.awaiting_reply_since().is_some() {
                    self.reopen_conversation(rows, target, Some(ReopenCause::Assigned));
                }
            } else if !target.is_active() {
                target.survey_pending = false;
                self.claim_conversation(rows, target, agent);
            }
        } else if source.is_parked() {
            let is_sooner = source
                .snoozed_until()
                .is_some_and(|until| target.snoozed_until().is_none_or(|current| until < current));
            if is_closed {
                (target.owner, target.survey_pending) = (source.owner.clone(), false);
            }
            if is_closed || target.is_parked() && is_sooner {
                target.phase = source.phase.clone();
            }
        } else if let Some((source_closed, _)) = source.closed() {
            // Retention runs from the later close time.
            if let Some((at, reason)) = target.closed() {
                target.phase = ConversationPhase::Closed(at.max(source_closed), reason);
                self.write_timeline(rows, target);
            }
        } else if is_closed || target.is_parked() {
            self.reopen_conversation(rows, target, Some(ReopenCause::Reply));
        }
    }

    fn move_messages(
        &mut self,
        rows: &mut dyn Rows,
        source: &ConversationRow,
        target: &ConversationRow,
        messages: Vec<Message>,
    ) {
        for mut message in messages {
            self.index_message(rows, source, &message, false);
            self.delete_message(rows, message.id);
            message.id = renumbered(message.id, target);
            renumber_parent(&mut message.content, source, target);
            self.store_message(rows, &message);
            self.index_message(rows, target, &message, true);
        }
    }

    /// Repoints aliases, so that replies, redeliveries and bounces find the moved messages.
    fn move_aliases(&mut self, rows: &mut dyn Rows, source: InteractionId, target: &ConversationRow) {
        let prefix = keys::aliases_prefix(source);
        for (entry, _) in rows.scan(Table::ConversationIndex, &prefix, None, usize::MAX) {
            let alias = entry.get(prefix.len()..).unwrap_or_default();
            if let Some(id) = read::resolve_alias(rows, alias).filter(|id| id.conversation == source) {
                self.put_alias(rows, alias, renumbered(id, target));
            }
            self.writer(rows).delete(Table::ConversationIndex, &entry);
        }
    }

    fn move_attachments(&mut self, rows: &mut dyn Rows, source: InteractionId, target: InteractionId) {
        let prefix = keys::attachments_prefix(source);
        for (entry, _) in rows.scan(Table::ConversationIndex, &prefix, None, usize::MAX) {
            let id = AttachmentId(keys::trailing_id(&entry));
            let Some(mut stored) = read::attachment(rows, id) else {
                continue;
            };
            stored.conversation = Some(target);
            let mut writer = self.writer(rows);
            writer.put(Table::Attachment, &id.0.to_be_bytes(), &stored);
            writer.delete(Table::ConversationIndex, &entry);
            writer.put_bytes(Table::ConversationIndex, &keys::attachment_key(Some(target), id), Vec::new());
        }
    }
}

fn renumbered(id: MessageId, target: &ConversationRow) -> MessageId {
    message_id(target.id, target.messages + id.seq)
}

fn renumber_parent(content: &mut MessageContent, source: &ConversationRow, target: &ConversationRow) {
    if let Some(parent) = &mut content.envelope.parent
        && parent.conversation == source.id
    {
        *parent = renumbered(*parent, target);
    }
}

fn has_same_address(source: &ConversationRow, target: &ConversationRow) -> bool {
    let (source_address, target_address) = (&source.party.address, &target.party.address);
    match source.medium() == Medium::Email {
        // Mail without a valid sender has a placeholder address, which must not match.
        true => source_address.contains('@') && source_address.eq_ignore_ascii_case(target_address),
        false => source_address == target_address,
    }
}

/// Checks that both conversations belong to the same person, because a data subject's access request discloses a whole
/// conversation and an erasure deletes it.
fn check_same_person(rows: &dyn Rows, source: &ConversationRow, target: &ConversationRow) -> Result<(), &'static str> {
    let linked = source.customer.as_ref().zip(target.customer.as_ref());
    if linked.is_some_and(|(id, other)| id != other) {
        return Err("they are linked to different customers");
    }
    if has_same_address(source, target) {
        return Ok(());
    }
    if source.medium() != Medium::Email {
        return Err("they have different recipients");
    }
    let customer = linked
        .and_then(|(id, _)| read_customer(rows, &source.tenant, id))
        .ok_or("their addresses differ; link both to the same customer first")?;
    let others = third_parties(&customer.profile);
    match [source, target].iter().any(|row| others.contains(&row.party.address.to_lowercase())) {
        true => Err("one is a third party's; link both to one case instead"),
        false => Ok(()),
    }
}

fn movable_messages(
    rows: &dyn Rows,
    source: &ConversationRow,
    target: &ConversationRow,
) -> Result<Vec<Message>, &'static str> {
    if source.messages > limits::MERGED_MESSAGES {
        return Err("the source has too many messages; merge in the other direction");
    }
    if source.messages + target.messages > limits::CONVERSATION_MESSAGES
        || source.attachment_bytes + target.attachment_bytes > limits::CONVERSATION_BYTES
        || source.merged.len() + target.merged.len() >= limits::MERGED_CONVERSATIONS
    {
        return Err("together they exceed the size limits of a conversation");
    }
    let messages = read::messages(rows, source.id, 0, usize::MAX);
    // A claimed or campaign message cannot move: the connector or the campaign task still refers to it by its old ID.
    let can_move = |message: &Message| {
        message.due.is_none()
            || message.status == MessageStatus::Queued && task_id(message).is_none() && has_same_address(source, target)
    };
    match messages.iter().all(can_move) {
        true => Ok(messages),
        false => Err("a message is being sent; retry once it has left the outbox"),
    }
}

/// The target's new draft, if the source has one.
fn merged_draft(
    rows: &dyn Rows,
    source: &ConversationRow,
    target: &ConversationRow,
) -> Result<Option<MessageContent>, &'static str> {
    let Some(mut moved) = read::draft(rows, source.id) else {
        return Ok(None);
    };
    renumber_parent(&mut moved, source, target);
    let Some(mut draft) = read::draft(rows, target.id) else {
        return Ok(Some(moved));
    };
    let text = [take(&mut draft.text), take(&mut moved.text)].join("\n\n");
    let attachments = [take(&mut draft.attachments), take(&mut moved.attachments)].concat();
    let has_same_recipients = draft == moved;
    (draft.text, draft.attachments) = (text, attachments);
    match has_same_recipients && draft.check().is_ok() {
        true => Ok(Some(draft)),
        false => Err("their drafts cannot be combined; send or discard one"),
    }
}

fn absorb(target: &mut ConversationRow, source: &mut ConversationRow) {
    // The source keeps its message count, so that a later erasure can wipe the rows in which its messages used to be
    // stored.
    target.messages += source.messages;
    target.attachment_bytes += take(&mut source.attachment_bytes);
    target.merged.append(&mut source.merged);
    target.merged.insert(source.id, source.party.address.clone());
    source.merged_into = Some(target.id);
    target.queues.extend(source.queues.iter().cloned());
    target.agents.extend(source.agents.iter().cloned());
    target.customer = target.customer.take().or_else(|| source.customer.clone());
    if target.case.is_none() {
        (target.case, target.opened_case) = (source.case, source.opened_case);
    }
    target.script = target.script.take().or_else(|| source.script.clone());
    target.labels.extend(source.labels.iter().cloned());
    target.priority = target.priority.max(source.priority);
    target.first_response_ms = target.first_response_ms.or(source.first_response_ms);
    if source.unanswered_since.is_some_and(|since| target.unanswered_since.is_none_or(|current| since < current)) {
        target.unanswered_since = source.unanswered_since;
        target.counts.closed_baseline = source.counts.closed_baseline.take();
    }
    target.survey_sent |= source.survey_sent;
    target.agent = target.agent.take().or_else(|| source.agent.clone());
}
