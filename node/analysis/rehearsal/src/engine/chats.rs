//! Modelled chat visitors. The real state machine handles routing, capacity and blending with calls.

use strowger_model::command::{Command, Reply};
use strowger_model::conversation::{
    ConversationAction, ConversationChange, ConversationParty, ConversationPhase, InboundMessage, Medium,
    MessageContent,
};
use strowger_model::ids::{AccountId, InteractionId};

use super::{Engine, Event};
use crate::time::MINUTE;
use crate::traffic::{Caller, exponential};

/// Each chat arrives in the same window of this length as a randomly chosen call, so that chat traffic follows call
/// traffic.
const SPREAD_MS: u64 = 15 * MINUTE;

pub struct Visitor {
    account: AccountId,
    leaves_at: u64,
    handle_ms: u64,
}

impl Engine<'_> {
    pub(super) fn schedule_chats(&mut self, callers: &[Caller]) {
        let (workload, traffic) = (&self.rehearsal.options.workload, &self.rehearsal.traffic);
        for (name, count) in &workload.chats {
            let account = AccountId::new(Medium::Chat, name);
            if !self.site.accounts.contains_key(&account) {
                continue;
            }
            for index in 0..*count {
                let [pick, within, handle] = self.rng.sample(account.as_str(), index as u64);
                let template = &callers[(pick * callers.len() as f64) as usize];
                let window = template.at - template.at % SPREAD_MS;
                let (from, to) = (window.max(traffic.start), (window + SPREAD_MS).min(traffic.end));
                let at = from + (within * to.saturating_sub(from) as f64) as u64;
                let visitor = Visitor {
                    account: account.clone(),
                    leaves_at: at + template.patience_ms,
                    handle_ms: exponential(workload.chat_handle, handle),
                };
                self.events.add(at, Event::Chat(visitor));
            }
        }
    }

    pub(super) fn open_chat(&mut self, visitor: Visitor) {
        self.run.chats += 1;
        let message = InboundMessage {
            account: visitor.account.clone(),
            from: ConversationParty { address: format!("visitor{}", self.run.chats), ..ConversationParty::default() },
            content: MessageContent::text("Hello"),
            ..InboundMessage::default()
        };
        if let Reply::Conversation(reply) = self.change_chat(ConversationChange::Receive(message)) {
            self.visitors.push((reply.message.conversation, visitor));
        }
    }

    /// Schedules the end of each chat that has reached an agent. Visitors whose patience has expired abandon.
    pub(super) fn poll_visitors(&mut self) {
        for (id, visitor) in std::mem::take(&mut self.visitors) {
            match self.state.conversations.get(&id).map(|row| &row.phase) {
                None => {}
                Some(ConversationPhase::Active(since)) => {
                    self.events.add(since.0 + visitor.handle_ms, Event::CloseChat(id))
                }
                Some(_) if visitor.leaves_at <= self.now => {
                    self.change_chat(ConversationChange::Act { id, agent: None, action: ConversationAction::Leave });
                    self.close_chat(id);
                }
                Some(_) => self.visitors.push((id, visitor)),
            }
        }
    }

    pub(super) fn close_chat(&mut self, id: InteractionId) {
        if self.state.conversations.contains_key(&id) {
            let action = ConversationAction::Close { outcome: None, note: String::new() };
            self.change_chat(ConversationChange::Act { id, agent: None, action });
        }
    }

    fn change_chat(&mut self, change: ConversationChange) -> Reply {
        self.apply(Command::Conversation { tenant: self.site.tenant.clone(), change: Box::new(change) })
    }
}
