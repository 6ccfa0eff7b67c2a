//! The mail server, SMSC and messenger bridge, and the customers behind them. They outlive all nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Weak;

use strowger_model::conversation::{
    ConversationChange, ConversationParty, InboundMessage, InboundRouting, Medium, MessageContent, MessageId,
    SendResult,
};
use strowger_model::ids::AccountId;
use strowger_state::State;

use super::{MEDIA, account};
use crate::customers::site;
use crate::world::World;

/// The state of all providers.
#[derive(Default)]
pub struct Providers {
    /// Inbound messages with their customers. They are redelivered until a connector acknowledges them.
    pub backlog: Vec<(u64, InboundMessage)>,
    /// For each outbound message, the provider ids of the copies that reached the recipient.
    pub delivered: BTreeMap<MessageId, BTreeSet<String>>,
    /// Connections by account and node. Each lasts as long as its driver.
    pub connections: Vec<(AccountId, u64, Weak<()>)>,
    serial: u64,
}

impl Providers {
    /// A unique text that contains the customer's id, so that the erasure check can find it.
    pub fn unique_text(&mut self, customer: u64) -> String {
        self.serial += 1;
        format!("text {} about {}", self.serial, site::id(customer))
    }

    /// The node of each open connection to an account.
    pub fn connected_nodes(&self, account: &AccountId) -> Vec<u64> {
        let all = self.connections.iter();
        let open = all.filter(|(id, _, driver)| id == account && driver.strong_count() > 0);
        open.map(|(_, node, _)| *node).collect()
    }
}

impl World {
    /// Generates a message from a customer. A chat message is returned, because the chat widget posts it directly to a
    /// node. Other messages go into the provider's backlog for a connector to fetch.
    pub(super) fn generate_inbound_message(&mut self, state: &State) -> Option<ConversationChange> {
        let (customer, medium) = (self.any_customer(), *self.rng.pick(&MEDIA)?);
        let text = self.providers.unique_text(customer);
        let mut inbound = InboundMessage {
            account: account(medium),
            from: party(customer, medium),
            subject: format!("{} {}", site::SUBJECT, site::id(customer)),
            content: MessageContent::text(text.as_str()),
            dedup: Some(text),
            ..InboundMessage::default()
        };
        if medium == Medium::Chat {
            return Some(ConversationChange::Receive(inbound));
        }
        if medium == Medium::Email {
            inbound.thread.push(format!("thread of {}", site::id(customer)));
            if self.rng.chance_per_mille(200) {
                inbound.routing = InboundRouting::SetAside("malformed MIME".to_owned());
            } else if state.has_level(3) && self.rng.chance_per_mille(200) {
                inbound.routing = match self.rng.chance_per_mille(500) {
                    true => InboundRouting::Spam,
                    false => InboundRouting::History { at: state.meta.now, is_sent: false },
                };
            }
        }
        self.providers.backlog.push((customer, inbound));
        None
    }

    /// The provider's response to an outbound message. Its errors quote the recipient, as SMTP replies do.
    pub(super) fn submit_message(&mut self, id: MessageId, to: &str) -> SendResult {
        self.providers.serial += 1;
        let part = format!("part-{}", self.providers.serial);
        let draw = if self.is_settling { 0 } else { self.rng.range(0, 99) };
        if draw < 65 {
            self.providers.delivered.entry(id).or_default().insert(part.clone());
        }
        match draw {
            0..60 => SendResult::Sent(vec![part]),
            // Half of these were delivered.
            60..70 => SendResult::Unknown("response timeout".to_owned()),
            70..85 => SendResult::Failed(format!("{to} rejected")),
            85..92 => SendResult::Released { after_ms: 0, error: format!("quota exceeded for {to}") },
            _ => SendResult::Retry { after_ms: 2_000, error: format!("{to} deferred") },
        }
    }
}

/// The address that agents add as Cc.
pub(super) const CC_ADDRESS: &str = "colleague@example.net";

/// A customer's identity on a channel.
pub(super) fn party(customer: u64, medium: Medium) -> ConversationParty {
    let (address, claimed) = match medium {
        Medium::Chat => (format!("visitor-{}", site::id(customer)), site::email(customer)),
        Medium::Email => (site::email(customer), String::new()),
        Medium::Sms | Medium::Connector | Medium::Fax => (site::number(customer).to_string(), String::new()),
    };
    ConversationParty { address, name: site::profile(customer).name, claimed }
}
