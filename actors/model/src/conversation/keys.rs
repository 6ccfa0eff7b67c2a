//! Keys of the conversation tables. In `ConversationIndex`, the first byte names the index.

use super::{ConversationRow, MessageId};
use crate::ids::{AccountId, AttachmentId, InteractionId, TenantId};
use crate::time::TimeMs;

/// Problem messages, newest conversation first.
pub(crate) const PROBLEMS: &[u8] = b"p";
/// Closed conversations by client and closing time.
pub const EXPIRY: &[u8] = b"r";
/// Attachments without a conversation, oldest first.
pub const UPLOADS: &[u8] = b"u";

#[derive(Clone, Copy)]
pub enum AliasKind {
    /// The party's address alone.
    Address = 0,
    /// A threading key.
    Thread = 1,
    /// The source's id of an inbound message.
    Inbound = 2,
    /// The idempotency key of an outbound message.
    Outbound = 3,
    /// The provider's id of a sent part.
    Part = 4,
    /// A threading key among imported messages.
    History = 9,
}

/// Hashes the parts of a key, which keeps keys short and free of personal addresses.
fn digest(parts: &[&str]) -> Vec<u8> {
    let mut hasher = blake3::Hasher::new();
    for part in parts {
        hasher.update(&(part.len() as u64).to_be_bytes()).update(part.as_bytes());
    }
    hasher.finalize().as_bytes()[..16].to_vec()
}

pub fn alias_key(kind: AliasKind, (tenant, account, address): (&TenantId, &AccountId, &str), id: &str) -> Vec<u8> {
    // The user ids of messengers are case-sensitive.
    let address = if account.medium() == super::Medium::Email { address.to_lowercase() } else { address.to_owned() };
    [vec![b'a', kind as u8], digest(&[tenant.as_str(), account.as_str(), &address, id])].concat()
}

/// The prefix of a conversation's aliases, used to delete them with the conversation.
pub fn aliases_prefix(id: InteractionId) -> Vec<u8> {
    [b"b".as_slice(), &id.0.to_be_bytes()].concat()
}

/// The prefix of a conversation's attachments.
pub fn attachments_prefix(id: InteractionId) -> Vec<u8> {
    [b"f".as_slice(), &id.0.to_be_bytes()].concat()
}

pub fn attachment_key(conversation: Option<InteractionId>, id: AttachmentId) -> Vec<u8> {
    [conversation.map_or_else(|| UPLOADS.to_vec(), attachments_prefix), id.0.to_be_bytes().to_vec()].concat()
}

pub fn chunk_key(id: AttachmentId, offset: u64) -> Vec<u8> {
    [id.0.to_be_bytes(), offset.to_be_bytes()].concat()
}

/// Sorts the newest first.
pub fn closed_key(id: InteractionId) -> [u8; 8] {
    (!id.0).to_be_bytes()
}

pub fn message_key(id: MessageId) -> Vec<u8> {
    [id.conversation.0.to_be_bytes().as_slice(), &id.seq.to_be_bytes()].concat()
}

pub fn problem_index_key(id: MessageId) -> Vec<u8> {
    [PROBLEMS, &closed_key(id.conversation), &id.seq.to_be_bytes()].concat()
}

pub(crate) fn outbox_prefix(tenant: &TenantId, account: &AccountId) -> Vec<u8> {
    [vec![b'o'], digest(&[tenant.as_str(), account.as_str()])].concat()
}

/// Like `outbox_prefix`, without campaign messages.
pub fn priority_outbox_prefix(tenant: &TenantId, account: &AccountId) -> Vec<u8> {
    [vec![b'n'], digest(&[tenant.as_str(), account.as_str()])].concat()
}

/// The key prefix of a group of unsent messages that must be sent in order. Text messages are grouped by address rather
/// than by conversation, because a handset shows them all as one thread.
pub fn ordering_prefix(row: &ConversationRow) -> Vec<u8> {
    let thread = match row.medium().threads_by_address() {
        true => row.party.address.clone(),
        false => row.id.to_string(),
    };
    let parts = [row.tenant.as_str(), row.account.as_str(), &thread];
    [vec![b'q'], digest(&parts)].concat()
}

pub fn outbox_key(row: &ConversationRow, due: TimeMs, id: MessageId) -> Vec<u8> {
    [outbox_prefix(&row.tenant, &row.account), due.0.to_be_bytes().to_vec(), message_key(id)].concat()
}

pub fn expiry_key(row: &ConversationRow, closed_at: TimeMs) -> Vec<u8> {
    let client = digest(&[row.tenant.as_str(), row.client.as_ref().map_or("", |client| client.as_str())]);
    [EXPIRY, &client, &closed_at.0.to_be_bytes(), &row.id.0.to_be_bytes()].concat()
}

/// The id at the end of an expiry or attachment key.
pub fn trailing_id(key: &[u8]) -> u64 {
    key.last_chunk().copied().map_or(0, u64::from_be_bytes)
}

/// The prefix of the customers with this e-mail address; the customer id follows.
pub fn email_prefix(tenant: &TenantId, address: &str) -> Vec<u8> {
    [vec![b'e'], digest(&[tenant.as_str(), &address.to_lowercase()])].concat()
}

/// The position of the scan that indexes existing customers.
pub fn email_backfill_key(tenant: &TenantId) -> Vec<u8> {
    [b"c".as_slice(), tenant.as_str().as_bytes()].concat()
}
