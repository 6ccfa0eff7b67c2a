//! The participants of an e-mail conversation, and the recipients of a reply.
//!
//! Participants are derived from the messages, so a merge or an erasure has no second list to update.

use super::{
    ConversationParty, ConversationRow, MailEnvelope, Message, MessageId, MessageSender, is_same_address, read,
};
use crate::crm::field::is_email;
use crate::limits;
use crate::ports::RowsRead;
use crate::site::{EmailSpec, Site};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SenderRole {
    Customer,
    ThirdParty,
}

impl ConversationRow {
    /// True for the customer's e-mail address, also in a merged conversation.
    pub fn is_customer_address(&self, address: &str) -> bool {
        is_same_address(address, &self.party.address) || self.has_merged_address(address)
    }

    pub fn is_customer_in(&self, envelope: &MailEnvelope) -> bool {
        envelope.recipients().any(|address| self.is_customer_address(address))
    }
}

/// The latest messages other than notes, newest first.
pub fn recent_messages<'r>(rows: &'r dyn RowsRead, row: &'r ConversationRow) -> impl Iterator<Item = Message> + 'r {
    let load = move |seq: u32| read::message(rows, MessageId { conversation: row.id, seq });
    let moved = row.merged.len() * limits::MERGED_MESSAGES as usize;
    let mut order: Vec<u32> = (1..=row.messages).rev().take(limits::PARTICIPANT_MESSAGES + moved).collect();
    // A merge appends messages that may be older.
    if !row.merged.is_empty() {
        order.sort_by_cached_key(|seq| std::cmp::Reverse(load(*seq).map(|message| message.at)));
    }
    order
        .into_iter()
        .take(limits::PARTICIPANT_MESSAGES)
        .filter_map(load)
        .filter(|message| !matches!(message.sender, MessageSender::Note(_)))
}

/// An e-mail's envelope, completed for automatic messages and those from before feature level 3.
pub fn envelope_of(row: &ConversationRow, message: &Message) -> MailEnvelope {
    let mut envelope = (*message.content.envelope).clone();
    let header_addresses = |name: &str| -> Vec<String> {
        let values = message.content.headers.get(name).into_iter();
        let addresses = values.flat_map(|value| value.split(", ")).map(str::to_lowercase);
        addresses.filter(|address| is_email(address)).collect()
    };
    let is_inbound = message.sender == MessageSender::Customer;
    if is_inbound && envelope.from.is_empty() {
        envelope.from.clone_from(&row.party.address);
        (envelope.to, envelope.cc) = (header_addresses("to"), header_addresses("cc"));
    } else if !is_inbound && envelope.to.is_empty() {
        envelope.to.push(row.party.address.clone());
    }
    envelope
}

/// The customer, and the senders and recipients of recent messages.
pub fn addresses(rows: &dyn RowsRead, row: &ConversationRow) -> Vec<String> {
    let participants = recent_messages(rows, row).flat_map(|message| envelope_addresses(envelope_of(row, &message)));
    let mut all: Vec<String> =
        participants.chain([row.party.address.clone()]).map(|address| address.to_lowercase()).collect();
    all.sort();
    all.dedup();
    all
}

/// The `From` of agents' messages: with `reply_from_alias`, the alias that the first message was sent to.
pub fn reply_address(rows: &dyn RowsRead, spec: &EmailSpec, row: &ConversationRow) -> String {
    let id = MessageId { conversation: row.id, seq: 1 };
    let first = spec.reply_from_alias.then(|| read::message(rows, id)).flatten();
    let alias = first.and_then(|first| spec.aliases.iter().find(|alias| first.content.envelope.is_addressed_to(alias)));
    alias.unwrap_or(&spec.address).clone()
}

/// The `To` of a reply, and the `Cc` that reply-all adds. Outside side threads, a reply always goes to the customer.
pub fn reply_recipients(
    rows: &dyn RowsRead,
    site: &Site,
    row: &ConversationRow,
    parent: Option<&Message>,
) -> (Vec<String>, Vec<String>) {
    let mut others: Vec<String> = parent.iter().flat_map(|message| external_addresses(site, row, message)).collect();
    if parent.is_none() {
        // Use the latest inbound message, plus any recipients that agents have added since.
        let mut undelivered = Vec::new();
        for message in recent_messages(rows, row).filter(|message| !message.content.envelope.is_side_thread) {
            others.extend(external_addresses(site, row, &message));
            let is_latest_inbound = message.sender == MessageSender::Customer && !message.content.envelope.is_automatic;
            undelivered.extend(message.undelivered.into_iter().filter(|_| message.due.is_none()));
            if is_latest_inbound {
                break;
            }
        }
        others.retain(|address| !undelivered.iter().any(|failed| is_same_address(&failed.address, address)));
    }
    // `claimed` is a contact form's address, or the customer's address before a correction.
    others.retain(|address| !is_same_address(address, &row.party.claimed));
    let mut envelope = MailEnvelope {
        to: match parent.is_some_and(|message| message.content.envelope.is_side_thread) {
            true => others.iter().take(1).cloned().collect(),
            false => vec![row.party.address.clone()],
        },
        cc: others,
        ..MailEnvelope::default()
    };
    envelope.dedup();
    (envelope.to, envelope.cc)
}

/// The parent of a reply unless the author chooses one. Always a message that the recipient already has.
pub fn default_parent(rows: &dyn RowsRead, row: &ConversationRow, reply: &MailEnvelope) -> Option<Message> {
    let other = reply.to.first().filter(|_| !row.is_customer_in(reply));
    let mut latest_outbound = None;
    for message in recent_messages(rows, row) {
        let envelope = envelope_of(row, &message);
        let is_known = other.map_or(!envelope.is_side_thread, |other| envelope.involves(other));
        if !is_known || envelope.is_automatic {
            continue;
        }
        if message.sender == MessageSender::Customer {
            return Some(message);
        }
        latest_outbound = latest_outbound.or(Some(message));
    }
    latest_outbound
}

/// The sender's role in the conversation, or `None` for a non-participant. Only `From` is checked, so putting a
/// participant's address in `Reply-To` grants no access.
pub fn sender_role(rows: &dyn RowsRead, row: &ConversationRow, from: &ConversationParty) -> Option<SenderRole> {
    let (party, author) = (&row.party, author(from));
    let is_same_form = is_same_address(&from.address, &party.address) && from.claimed == party.claimed;
    if is_same_form || row.is_customer_address(author) {
        return Some(SenderRole::Customer);
    }
    let mut role = None;
    for message in recent_messages(rows, row) {
        let (envelope, is_inbound) = (envelope_of(row, &message), message.sender == MessageSender::Customer);
        let is_sender = is_inbound && is_same_address(&envelope.from, author);
        // The customer's address before a correction.
        if is_sender && !envelope.is_third_party {
            return Some(SenderRole::Customer);
        }
        if is_sender || envelope.is_addressed_to(author) {
            role = Some(SenderRole::ThirdParty);
        }
    }
    role
}

/// The `From` address of an e-mail.
pub(crate) fn author(from: &ConversationParty) -> &str {
    if from.claimed.is_empty() { &from.address } else { &from.claimed }
}

/// The sender and recipients of a message, without our own addresses and erased ones.
fn external_addresses(site: &Site, row: &ConversationRow, message: &Message) -> Vec<String> {
    let is_own = |address: &String| site.accounts.values().any(|spec| spec.email.receives(address));
    let mut envelope = envelope_of(row, message);
    if message.sender != MessageSender::Customer {
        envelope.from.clear();
    } else if !envelope.recipients().any(is_own)
        && let Some((_, domain)) = site.accounts.get(&row.account).and_then(|spec| spec.email.address.rsplit_once('@'))
    {
        // It arrived through an alias that the site does not list.
        let is_foreign =
            |address: &String| address.rsplit_once('@').is_none_or(|(_, other)| !is_same_address(domain, other));
        envelope.to.retain(is_foreign);
        envelope.cc.retain(is_foreign);
    }
    envelope_addresses(envelope).filter(|address| !is_own(address)).collect()
}

fn envelope_addresses(envelope: MailEnvelope) -> impl Iterator<Item = String> {
    let all = [envelope.from].into_iter().chain(envelope.to).chain(envelope.cc);
    all.filter(|address| address.contains('@'))
}
