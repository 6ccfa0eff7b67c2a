//! What is derived from open conversations, so that no command scans them; and the work that a command leaves behind.

use std::collections::{BTreeMap, BTreeSet};

use super::{ConversationPhase, ConversationRow, Medium, OutboundMessage};
use crate::acd::dispatch::Dispatch;
use crate::acd::waiting_line::WaitingLine;
use crate::ids::{AccountId, InteractionId, QueueName, TenantId};

/// The indexes of open conversations.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct ConversationIndex {
    /// The ACD pools of each channel in use.
    pub(crate) lanes: BTreeMap<Medium, Dispatch>,
    pub(crate) lines: BTreeMap<((TenantId, QueueName), Medium), WaitingLine>,
    /// Grouped by everything that their release depends on.
    pub(crate) deferred: BTreeMap<(TenantId, AccountId, QueueName), BTreeSet<InteractionId>>,
    pub(crate) open: BTreeMap<(TenantId, AccountId), usize>,
}

impl ConversationIndex {
    pub(crate) fn insert(&mut self, row: &ConversationRow) {
        *self
            .open
            .entry((row.tenant.clone(), row.account.clone()))
            .or_default() += 1;
        if let Some(visit) = row.queue_entry() {
            let line = self
                .lines
                .entry(((row.tenant.clone(), row.queue.clone()), row.medium()))
                .or_default();
            line.insert(visit.priority, visit.since, visit.order);
        }
        if row.phase == ConversationPhase::Deferred {
            self.deferred
                .entry((row.tenant.clone(), row.account.clone(), row.queue.clone()))
                .or_default()
                .insert(row.id);
        }
    }

    pub(crate) fn remove(&mut self, row: &ConversationRow) {
        shrink(
            &mut self.open,
            &(row.tenant.clone(), row.account.clone()),
            |count| {
                *count -= 1;
                *count == 0
            },
        );
        if let Some(visit) = row.queue_entry() {
            shrink(
                &mut self.lines,
                &((row.tenant.clone(), row.queue.clone()), row.medium()),
                |line| {
                    line.remove(visit.priority, visit.since, visit.order);
                    line.is_empty()
                },
            );
        }
        shrink(
            &mut self.deferred,
            &(row.tenant.clone(), row.account.clone(), row.queue.clone()),
            |ids| {
                ids.remove(&row.id);
                ids.is_empty()
            },
        );
    }
}

/// Changes an entry, and removes it if `change` reports it empty.
fn shrink<K: Ord, V>(map: &mut BTreeMap<K, V>, key: &K, change: impl FnOnce(&mut V) -> bool) {
    if map.get_mut(key).is_some_and(change) {
        map.remove(key);
    }
}

/// Input of the follow-up rules.
#[derive(Debug, Default)]
pub(crate) struct PendingConversationWork {
    /// Conversations whose deadline, agent or configuration needs checking.
    pub(crate) review: BTreeSet<InteractionId>,
    /// Messages from rules that have no access to stored rows.
    pub(crate) outbound: Vec<(TenantId, OutboundMessage)>,
    /// Retention is due.
    pub(crate) prune: bool,
    /// Tenants whose customers are being indexed by e-mail address.
    pub(crate) backfill: BTreeSet<TenantId>,
}
