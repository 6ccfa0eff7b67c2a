//! Reads conversations, messages and attachments from stored rows.

use std::collections::BTreeSet;

use super::keys::AliasKind;
use super::{AttachmentRow, ConversationRow, Message, MessageContent, MessageId, keys};
use crate::crm::case::{Case, read_case};
use crate::crm::customer::{customers_by_number, read_customer};
use crate::crm::field::is_email;
use crate::crm::keys::id_after;
use crate::crm::merge::canonical_id;
use crate::crm::{Customer, Profile};
use crate::encoding::decode_row;
use crate::ids::{AccountId, AttachmentId, InteractionId, TenantId};
use crate::limits;
use crate::number::E164;
use crate::ports::{RowsRead, Table};
use crate::time::TimeMs;

/// An open or closed conversation.
pub fn conversation(rows: &(impl RowsRead + ?Sized), id: InteractionId) -> Option<ConversationRow> {
    let open = || decode_row(&rows.get(Table::Conversation, &id.0.to_be_bytes())?);
    // Check the open table again, in case the conversation was reopened between the first two reads.
    open().or_else(|| closed_conversation(rows, id)).or_else(open)
}

pub fn closed_conversation(rows: &(impl RowsRead + ?Sized), id: InteractionId) -> Option<ConversationRow> {
    decode_closed(rows, &rows.get(Table::ClosedConversation, &keys::closed_key(id))?)
}

/// Decodes a closed conversation and resolves its customer id, because merging customers does not rewrite closed
/// conversations.
fn decode_closed(rows: &(impl RowsRead + ?Sized), value: &[u8]) -> Option<ConversationRow> {
    let mut row: ConversationRow = decode_row(value)?;
    row.customer = row.customer.take().map(|id| canonical_id(rows, &row.tenant, id));
    Some(row)
}

/// The latest conversation with this address.
pub fn latest(
    rows: &(impl RowsRead + ?Sized),
    tenant: &TenantId,
    account: &AccountId,
    address: &str,
) -> Option<ConversationRow> {
    conversation(
        rows,
        resolve_alias(rows, &keys::alias_key(AliasKind::Address, (tenant, account, address), ""))?.conversation,
    )
}

pub fn resolve_alias(rows: &(impl RowsRead + ?Sized), alias: &[u8]) -> Option<MessageId> {
    decode_row(&rows.get(Table::ConversationIndex, alias)?)
}

/// True if the inbound message with this deduplication id is stored.
pub fn is_received(rows: &(impl RowsRead + ?Sized), party: (&TenantId, &AccountId, &str), id: &str) -> bool {
    resolve_alias(rows, &keys::alias_key(AliasKind::Inbound, party, id)).is_some()
}

/// True while existing customers are being indexed by e-mail address.
pub fn is_indexing_emails(rows: &(impl RowsRead + ?Sized), tenant: &TenantId) -> bool {
    rows.get(Table::ConversationIndex, &keys::email_backfill_key(tenant)).is_some()
}

pub fn message(rows: &(impl RowsRead + ?Sized), id: MessageId) -> Option<Message> {
    decode_row(&rows.get(Table::ConversationMessage, &keys::message_key(id))?)
}

/// The messages after a sequence number, oldest first.
pub fn messages(rows: &(impl RowsRead + ?Sized), id: InteractionId, after: u32, limit: usize) -> Vec<Message> {
    let ids = (after.saturating_add(1)..u32::MAX).take(limit).map(|seq| MessageId { conversation: id, seq });
    ids.map_while(|id| message(rows, id)).collect()
}

/// Quarantined, failed and unknown messages, newest conversation first.
pub fn problems(rows: &(impl RowsRead + ?Sized), after: Option<MessageId>, limit: usize) -> Vec<MessageId> {
    let page =
        rows.scan(Table::ConversationIndex, keys::PROBLEMS, after.map(keys::problem_index_key).as_deref(), limit);
    page.iter().filter_map(|(_, value)| decode_row(value)).collect()
}

/// The sent message that the provider knows by this id.
pub fn sent_message(
    rows: &(impl RowsRead + ?Sized),
    (tenant, account): (&TenantId, &AccountId),
    provider_id: &str,
) -> Option<MessageId> {
    let alias = keys::alias_key(AliasKind::Part, (tenant, account, ""), provider_id);
    resolve_alias(rows, &alias)
}

/// An account's unsent messages with their due times. Starting at `from` skips the tombstones of sent messages.
pub fn outbox(
    rows: &(impl RowsRead + ?Sized),
    (tenant, account): (&TenantId, &AccountId),
    from: TimeMs,
    limit: usize,
) -> Vec<(TimeMs, MessageId)> {
    due_page(rows, &keys::outbox_prefix(tenant, account), from, limit)
}

/// A page of an index that is ordered by due time.
pub fn due_page(
    rows: &(impl RowsRead + ?Sized),
    prefix: &[u8],
    from: TimeMs,
    limit: usize,
) -> Vec<(TimeMs, MessageId)> {
    let after = [prefix, &from.0.to_be_bytes()].concat();
    let page = rows.scan(Table::ConversationIndex, prefix, Some(&after), limit);
    let due = |key: &[u8]| Some(TimeMs(u64::from_be_bytes(*key.get(prefix.len()..)?.first_chunk::<8>()?)));
    page.iter().filter_map(|(key, value)| Some((due(key)?, decode_row(value)?))).collect()
}

/// The unsent reply of a conversation.
pub fn draft(rows: &(impl RowsRead + ?Sized), id: InteractionId) -> Option<MessageContent> {
    decode_row(&rows.get(Table::ConversationDraft, &id.0.to_be_bytes())?)
}

pub fn attachment(rows: &(impl RowsRead + ?Sized), id: AttachmentId) -> Option<AttachmentRow> {
    decode_row(&rows.get(Table::Attachment, &id.0.to_be_bytes())?)
}

/// The content of an attachment that is stored in rows; `None` unless it is complete.
pub fn inline_attachment(rows: &(impl RowsRead + ?Sized), id: AttachmentId) -> Option<Vec<u8>> {
    let size = attachment(rows, id)?.file.bytes;
    let mut bytes = Vec::with_capacity(usize::try_from(size).ok()?);
    for offset in (0..size).step_by(limits::CHUNK_BYTES) {
        bytes.extend(rows.get(Table::AttachmentChunk, &keys::chunk_key(id, offset))?);
    }
    Some(bytes)
}

/// A customer's e-mail addresses: every field whose value is one, in lower case.
pub fn emails(profile: &Profile) -> BTreeSet<String> {
    let values = profile.fields.values().filter(|value| value.contains('@'));
    values.map(|value| value.trim().to_lowercase()).filter(|value| is_email(value)).collect()
}

/// The number of an address that is written as E.164. Bare digits may be a messenger's user id.
pub fn phone_number(address: &str) -> Option<E164> {
    E164::from_digits(address.strip_prefix('+')?)
}

/// The customers with this number or e-mail address.
pub fn customers_at(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, address: &str) -> Vec<Customer> {
    if let Some(number) = phone_number(address) {
        return customers_by_number(rows, tenant, number);
    }
    let prefix = keys::email_prefix(tenant, address);
    let page = rows.scan(Table::ConversationIndex, &prefix, None, limits::CUSTOMERS_PER_NUMBER);
    page.iter().filter_map(|(key, _)| read_customer(rows, tenant, &id_after(key, prefix.len())?)).collect()
}

/// The case opened from a conversation, if nothing else links it to a person. It contains the conversation's subject
/// and note.
pub fn anonymous_case(rows: &dyn RowsRead, row: &ConversationRow) -> Option<Case> {
    let case = read_case(rows, &row.tenant, row.case.filter(|_| row.opened_case)?)?;
    (case.content.customer.is_none() && case.content.number.is_none()).then_some(case)
}
