//! The `delivery` invariant: every acknowledged item is either delivered or reported as failed.
//!
//! The ledger of acknowledged items is built from committed commands and their replies, never from stored rows. It is
//! checked once the run has quiesced. An item is exempt only if its customer has been erased.
//!
//! | Item | Delivered | Visibly failed |
//! |---|---|---|
//! | Inbound message | stored once, in a conversation that an agent then closed | on the problem list, with a reason |
//! | Outbound message | accepted by the provider and not bounced; for chat, stored | on the problem list, with a reason |
//! | Campaign lead | dialled, or still on the call list | closed with a reason, or by the DNC list |
//! | Sales lead | stored | – |

use std::collections::BTreeMap;

use strowger_model::command::{Command, CrmChange, Reply, TaskChange, TaskReply};
use strowger_model::conversation::{
    ConversationAction, ConversationChange as Change, Medium, MessageId, MessageSender, read,
};
use strowger_model::crm::Record;
use strowger_model::ids::{InteractionId, TaskId};
use strowger_model::outbound::task::{TaskState, read_task};
use strowger_model::ports::Table;

use crate::customers::{audit, site};
use crate::disk::Disk;
use crate::site::tenant;
use crate::world::World;

/// An acknowledged item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Item {
    Inbound(MessageId),
    Outbound(MessageId),
    /// A call list entry.
    CampaignLead(TaskId),
    /// A record that an agent saved about a call.
    SalesLead,
}

/// Everything that was acknowledged.
#[derive(Default)]
pub struct Ledger {
    /// Keyed by their unique text.
    items: BTreeMap<String, Item>,
    /// The last message of each conversation when an agent closed it.
    handled: BTreeMap<InteractionId, u32>,
    /// The number of messages in each conversation.
    lengths: BTreeMap<InteractionId, u32>,
}

impl World {
    /// Records the item that a committed command acknowledged.
    pub fn track_delivery(&mut self, command: &Command, reply: &Reply) {
        let acknowledged = match (command, reply) {
            (Command::Conversation { change, .. }, Reply::Conversation(reply)) => {
                if reply.duplicate && matches!(**change, Change::Receive(_)) {
                    self.count("redeliveries");
                }
                let length = self.ledger.lengths.entry(reply.message.conversation).or_default();
                *length = reply.message.seq.max(*length);
                if let Change::Act { action: ConversationAction::Merge(into), .. } = **change
                    && !reply.duplicate
                {
                    self.track_merge(reply.message, into);
                }
                if !reply.duplicate && matches!(&**change, Change::Receive(new) if new.routing.is_unrouted()) {
                    self.ledger.handled.insert(reply.message.conversation, reply.message.seq);
                }
                self.track_message(change, reply.message)
            }
            (Command::Crm { change, .. }, reply) => acknowledged_lead(change, reply),
            _ => None,
        };
        let Some((text, item)) = acknowledged else {
            return;
        };
        let before = self.ledger.items.insert(text.clone(), item);
        if before.is_some_and(|before| before != item) && !self.is_exempt_by_erasure(text) {
            self.record_violation("delivery", format!("`{text}` is stored twice: {before:?}, {item:?}"));
        }
    }

    /// Updates the ledger for a merge: the messages up to `last` are now expected at the end of the conversation
    /// `into`.
    fn track_merge(&mut self, last: MessageId, into: InteractionId) {
        let ledger = &mut self.ledger;
        let offset = ledger.lengths.get(&into).copied().unwrap_or(0);
        ledger.lengths.insert(into, offset + last.seq);
        if ledger.handled.get(&last.conversation) >= Some(&last.seq) && ledger.handled.get(&into) >= Some(&offset) {
            ledger.handled.insert(into, offset + last.seq);
        }
        for item in ledger.items.values_mut() {
            if let Item::Inbound(id) | Item::Outbound(id) = item
                && id.conversation == last.conversation
            {
                let copies = self.providers.delivered.remove(id);
                *id = MessageId { conversation: into, seq: offset + id.seq };
                self.providers.delivered.extend(copies.map(|copies| (*id, copies)));
            }
        }
        self.count("conversation merges");
    }

    fn track_message<'c>(&mut self, change: &'c Change, id: MessageId) -> Option<(&'c String, Item)> {
        match change {
            Change::Receive(new) => return Some((&new.content.text, Item::Inbound(id))),
            Change::Start(new) => return Some((&new.content.text, Item::Outbound(id))),
            Change::Act { action: ConversationAction::Send { sender: MessageSender::Note(_), .. }, .. } => {}
            Change::Act { action: ConversationAction::Send { content, .. }, .. } => {
                return Some((&content.text, Item::Outbound(id)));
            }
            Change::Act { action: ConversationAction::Close { .. }, .. } => {
                self.ledger.handled.insert(id.conversation, id.seq);
            }
            // A message counts as bounced only once the receipt is committed, because the simulated providers do not
            // redeliver receipts.
            Change::Receipt { part, error: Some(_), .. } => {
                for copies in self.providers.delivered.values_mut() {
                    copies.remove(part);
                }
            }
            _ => {}
        }
        None
    }

    /// Checks the invariant against the final rows.
    pub fn check_delivery(&mut self, disk: &Disk) {
        for (text, item) in std::mem::take(&mut self.ledger.items) {
            if self.is_exempt_by_erasure(&text) {
                continue;
            }
            match self.final_state(disk, &text, item) {
                Some(activity) => self.count(activity),
                None => {
                    let reason = format!("`{text}` is neither delivered nor visibly failed: {item:?}");
                    return self.record_violation("delivery", reason);
                }
            }
        }
    }

    fn is_exempt_by_erasure(&self, text: &str) -> bool {
        site::customer_in(text).is_some_and(|customer| self.erasures.contains_key(&customer))
    }

    /// The activity counter for an item's final state; `None` if the item was lost.
    fn final_state(&self, disk: &Disk, text: &str, item: Item) -> Option<&'static str> {
        let stored = |id| read::message(disk, id).filter(|message| message.content.text == text);
        let failed = |id| {
            let is_listed = read::problems(disk, None, usize::MAX).contains(&id);
            (is_listed && stored(id)?.error.is_some()).then_some("messages failed")
        };
        match item {
            Item::Inbound(id) => {
                stored(id)?;
                let is_handled = self.ledger.handled.get(&id.conversation) >= Some(&id.seq);
                is_handled.then_some("messages handled").or_else(|| failed(id))
            }
            Item::Outbound(id) => {
                stored(id)?;
                if read::conversation(disk, id.conversation)?.medium() == Medium::Chat {
                    // The visitor reads the stored message.
                    return Some("chat replies");
                }
                let copies = self.providers.delivered.get(&id);
                let is_delivered = copies.is_some_and(|copies| !copies.is_empty());
                is_delivered.then_some("outbox deliveries").or_else(|| failed(id))
            }
            Item::CampaignLead(id) => {
                let task = read_task(disk, &tenant(), id)?;
                if task.attempts.iter().any(|attempt| self.oracle.dialled.contains_key(&attempt.call)) {
                    return Some("leads dialled");
                }
                match task.state {
                    // Dialling stops when fault injection does, so tasks may remain pending. The `task-lists` check
                    // verifies that a dialler would still find this one.
                    TaskState::Due | TaskState::Retry => Some("leads pending"),
                    TaskState::DoNotCall => Some("leads closed"),
                    TaskState::Done => (!task.note.is_empty()).then_some("leads closed"),
                    TaskState::Dialling { .. } | TaskState::Sending => None,
                }
            }
            Item::SalesLead => {
                let records = audit::read_table::<Record>(disk, Table::Record);
                let mut notes = records.iter().filter_map(|record| record.content.fields.get("note"));
                notes.any(|note| note == text).then_some("sales leads")
            }
        }
    }
}

fn acknowledged_lead<'c>(change: &'c CrmChange, reply: &Reply) -> Option<(&'c String, Item)> {
    match (change, reply) {
        (CrmChange::Task(TaskChange::Add(new)), Reply::Task(TaskReply::Created { task, .. })) => {
            Some((&new.reason, Item::CampaignLead(*task)))
        }
        (CrmChange::Lead(lead), Reply::Done) => Some((lead.fields.get("note")?, Item::SalesLead)),
        _ => None,
    }
}
