//! Indexes over open conversations, so that no command has to scan them, and the follow-up work that a command queues.

use std::collections::{BTreeMap, BTreeSet};

use super::{ConversationPhase, ConversationRow, Medium, OutboundMessage};
use crate::acd::dispatch::Dispatch;
use crate::acd::waiting_line::QueuePriorityIndex;
use crate::collections::{remove_member, shrink};
use crate::ids::{AccountId, AgentId, InteractionId, QueueName, TenantId};
use crate::time::TimeMs;

#[derive(Debug, Default, PartialEq, Eq)]
pub struct ConversationIndex {
    /// The ACD pools of each channel in use.
    pub pools: BTreeMap<Medium, Dispatch>,
    pub priority_indexes: BTreeMap<((TenantId, QueueName), Medium), QueuePriorityIndex>,
    /// Waiting chats by queue entry time. `lines` orders them by seniority instead, which survives a requeue.
    pub chat_entries: BTreeMap<(TenantId, QueueName), BTreeSet<(TimeMs, InteractionId)>>,
    /// Deferred conversations, grouped by tenant, account and queue, which determine when they are released.
    pub deferred: BTreeMap<(TenantId, AccountId, QueueName), BTreeSet<InteractionId>>,
    /// Open conversations per account, excluding parked ones.
    pub open: BTreeMap<(TenantId, AccountId), usize>,
    pub parked: BTreeMap<(TenantId, AccountId), usize>,
    pub owned: BTreeMap<(TenantId, AgentId), BTreeSet<InteractionId>>,
}

impl ConversationIndex {
    pub fn insert(&mut self, row: &ConversationRow) {
        if let Some(owner) = row.owner_id() {
            let key = (row.tenant.clone(), owner.clone());
            self.owned.entry(key).or_default().insert(row.id);
        }
        *self.counts_for(row).entry((row.tenant.clone(), row.account.clone())).or_default() += 1;
        if let Some(entry) = row.queue_entry().filter(|_| row.counts_as_queued()) {
            let line =
                self.priority_indexes.entry(((row.tenant.clone(), row.queue.clone()), row.medium())).or_default();
            line.insert(entry.priority, entry.since, entry.order);
            if row.medium() == Medium::Chat {
                self.chat_entries
                    .entry((row.tenant.clone(), row.queue.clone()))
                    .or_default()
                    .insert((entry.entered_at, row.id));
            }
        }
        if row.phase == ConversationPhase::Deferred {
            self.deferred
                .entry((row.tenant.clone(), row.account.clone(), row.queue.clone()))
                .or_default()
                .insert(row.id);
        }
    }

    pub fn remove(&mut self, row: &ConversationRow) {
        if let Some(owner) = row.owner_id() {
            remove_member(&mut self.owned, &(row.tenant.clone(), owner.clone()), &row.id);
        }
        shrink(self.counts_for(row), &(row.tenant.clone(), row.account.clone()), |count| {
            *count -= 1;
            *count == 0
        });
        if let Some(entry) = row.queue_entry().filter(|_| row.counts_as_queued()) {
            let queue = (row.tenant.clone(), row.queue.clone());
            remove_member(&mut self.chat_entries, &queue, &(entry.entered_at, row.id));
            shrink(&mut self.priority_indexes, &(queue, row.medium()), |line| {
                line.remove(entry.priority, entry.since, entry.order);
                line.is_empty()
            });
        }
        let key = (row.tenant.clone(), row.account.clone(), row.queue.clone());
        remove_member(&mut self.deferred, &key, &row.id);
    }

    fn counts_for(&mut self, row: &ConversationRow) -> &mut BTreeMap<(TenantId, AccountId), usize> {
        match row.is_parked() {
            true => &mut self.parked,
            false => &mut self.open,
        }
    }
}

/// Follow-up work that a command has queued for conversations.
#[derive(Debug, Default)]
pub struct PendingConversationWork {
    /// Conversations whose deadline, agent or configuration needs checking.
    pub review: BTreeSet<InteractionId>,
    /// Messages from rules that have no access to stored rows.
    pub outbound: Vec<(TenantId, OutboundMessage)>,
    /// Conversations in which a reply has failed.
    pub bounced: BTreeSet<InteractionId>,
    /// Retention is due.
    pub prune: bool,
    /// Tenants whose customers are being indexed by e-mail address.
    pub backfill: BTreeSet<TenantId>,
}
