//! Conversation operations shared by the channel connectors and the HTTP routes. Each change returns once it is
//! committed and readable on this node.
//!
//! [`code::MESSAGE_LIMIT`] is a permanent failure. After any other error, a channel must not acknowledge the message.

pub mod attachment_sync;
pub mod chat_limits;
pub mod formatting;
pub mod participant_mask;
pub mod presence;
pub mod presence_monitor;
pub mod preview;
mod push;

use std::time::Duration;

use axum::body::Bytes;
use strowger_audio::recording::attachments::Upload;
use strowger_model::command::{Command, Reply};
use strowger_model::conversation::{
    AccountRow, Attachment, ConversationAction, ConversationChange as Change, ConversationReply, ConversationRow,
    InboundMessage, MailImport, Message, MessageId, OutboundMessage, SendResult, read,
};
use strowger_model::ids::{AccountId, AgentId, AttachmentId, InteractionId};
use strowger_platform::operator_error::code;
use tokio::time::timeout;

use crate::commit::{commit, unexpected_reply};
use crate::crm::customers::{read_blocking, tenant_and_site};
use crate::error::ApiError;
use crate::{NodeContext, limits, tenant};

pub use self::push::{Subscription, Subscriptions};

/// A page of messages ends after this much text and HTML.
const PAGE_BYTES: usize = 16 << 20;

/// Stores an inbound message.
pub async fn receive(context: &NodeContext, message: InboundMessage) -> Result<ConversationReply, ApiError> {
    require_disk_space(context)?;
    propose(context, Change::Receive(message)).await
}

/// Queues an outbound message that is not a reply.
pub async fn start(context: &NodeContext, message: OutboundMessage) -> Result<ConversationReply, ApiError> {
    require_disk_space(context)?;
    propose(context, Change::Start(message)).await
}

/// Applies an action to a conversation. If `agent` is given, it must be the assignee.
pub async fn act(
    context: &NodeContext,
    id: InteractionId,
    agent: Option<AgentId>,
    action: ConversationAction,
) -> Result<ConversationReply, ApiError> {
    propose(context, Change::Act { id, agent, action }).await
}

/// Stores a file, for use in one conversation.
pub async fn upload(
    context: &NodeContext,
    conversation: Option<InteractionId>,
    name: &str,
    media_type: &str,
    content: Bytes,
) -> Result<Attachment, ApiError> {
    require_disk_space(context)?;
    let upload = Upload { conversation, name: name.to_owned(), media_type: media_type.to_owned(), content };
    let commit = move |change: Change| async move {
        let reply = propose(context, change).await;
        reply.map(|reply| reply.attachment).map_err(|error| error.0)
    };
    Ok(Box::pin(context.attachments.upload(&context.state, upload, commit)).await?)
}

pub async fn download(context: &NodeContext, id: AttachmentId) -> Result<Vec<u8>, ApiError> {
    context.attachments.read(id).await?.ok_or_else(|| ApiError::not_found(format!("attachment {id}")))
}

/// The committed cursor of an account's connector.
pub fn cursor(context: &NodeContext, account: &AccountId) -> Option<String> {
    account_row(context, account)?.cursor
}

/// True if a restore has rewound the connector's cursor since it was last committed.
pub fn is_rewound(context: &NodeContext, account: &AccountId) -> bool {
    account_row(context, account).is_some_and(|row| row.is_rewound)
}

/// Commits the connector's cursor without a message.
pub async fn set_cursor(context: &NodeContext, account: &AccountId, cursor: String) -> Result<(), ApiError> {
    propose(context, Change::Cursor(account.clone(), cursor)).await.map(drop)
}

/// The committed import state of a mailbox.
pub fn mail_import(context: &NodeContext, account: &AccountId) -> Option<MailImport> {
    account_row(context, account)?.mail_import
}

/// Commits the next revision of a mailbox's import state.
pub async fn set_mail_import(context: &NodeContext, account: &AccountId, import: MailImport) -> Result<(), ApiError> {
    propose(context, Change::MailImport(account.clone(), Box::new(import))).await.map(drop)
}

/// Claims the outbound messages that are due. If a message's result is not committed within `lease`, its status becomes
/// unknown or, with `resend`, it can be claimed again.
pub async fn claim(
    context: &NodeContext,
    account: &AccountId,
    limit: u32,
    lease: Duration,
    resend: bool,
) -> Result<Vec<(ConversationRow, Message)>, ApiError> {
    let lease_ms = u64::try_from(lease.as_millis()).unwrap_or(u64::MAX);
    let ids = propose(context, Change::Claim { account: account.clone(), max: limit, lease_ms, resend }).await?.claimed;
    read_blocking(context, move |rows| {
        ids.into_iter()
            .filter_map(|id| read::conversation(rows, id.conversation).zip(read::message(rows, id)))
            .collect()
    })
    .await
}

/// Commits the result of an attempt. Idempotent.
pub async fn settle(
    context: &NodeContext,
    account: &AccountId,
    id: MessageId,
    result: SendResult,
) -> Result<(), ApiError> {
    propose(context, Change::Settle(account.clone(), id, result)).await.map(drop)
}

/// Commits a delivery receipt or bounce. False if no sent message has this id.
pub async fn record_receipt(
    context: &NodeContext,
    account: &AccountId,
    provider_id: &str,
    error: Option<String>,
) -> Result<bool, ApiError> {
    let change = Change::Receipt { account: account.clone(), part: provider_id.to_owned(), error };
    Ok(propose(context, change).await?.message.seq > 0)
}

/// An open or closed conversation.
pub async fn conversation(context: &NodeContext, id: InteractionId) -> Result<ConversationRow, ApiError> {
    read_blocking(context, move |rows| read::conversation(rows, id))
        .await?
        .ok_or_else(|| ApiError::not_found(format!("interaction {id}")))
}

/// The messages after a sequence number, including internal notes. Fewer than `limit` are returned if their total size
/// reaches `PAGE_BYTES`.
pub async fn messages(
    context: &NodeContext,
    id: InteractionId,
    after: u32,
    limit: usize,
) -> Result<Vec<Message>, ApiError> {
    read_blocking(context, move |rows| {
        let (mut page, mut bytes, mut seq) = (Vec::new(), 0, after);
        while page.len() < limit
            && bytes < PAGE_BYTES
            && let Some(message) = read::messages(rows, id, seq, 1).pop()
        {
            bytes += message.content.text.len() + message.content.html.as_ref().map_or(0, String::len);
            seq = message.id.seq;
            page.push(message);
        }
        page
    })
    .await
}

/// Waits briefly until this node has stored the rows of a log entry.
pub async fn wait_readable(context: &NodeContext, index: u64) {
    let mut applied = context.cluster.applied();
    let _ = timeout(limits::APPLY_WAIT, applied.wait_for(|applied| *applied >= index)).await;
}

pub fn message_too_large_error(what: String) -> ApiError {
    ApiError::new(code::MESSAGE_LIMIT, what, "shorten the message, or split it")
}

fn account_row(context: &NodeContext, account: &AccountId) -> Option<AccountRow> {
    let state = context.state.read();
    state.accounts.get(&(tenant(&state)?, account.clone())).cloned()
}

fn require_disk_space(context: &NodeContext) -> Result<(), ApiError> {
    if context.facade.has_disk_space() {
        return Ok(());
    }
    let next = "free disk space; `strowger doctor` lists the affected nodes";
    Err(ApiError::new(code::DISK_FULL, "the disks are nearly full, so new messages are rejected", next))
}

/// Commits any conversation change; prefer the dedicated functions above.
pub async fn propose(context: &NodeContext, change: Change) -> Result<ConversationReply, ApiError> {
    change.check().map_err(message_too_large_error)?;
    if !context.state.read().has_level(2) {
        return Err(ApiError::new(code::REFUSED, "conversations require feature level 2", "upgrade all nodes first"));
    }
    let command = Command::Conversation { tenant: tenant_and_site(context)?.0, change: Box::new(change) };
    let reply = match commit(context, &command, limits::COMMIT_DEADLINE).await? {
        Reply::Conversation(reply) => reply,
        other => return Err(unexpected_reply(&other)),
    };
    wait_readable(context, reply.index).await;
    Ok(reply)
}
