//! Commits an inbound message with its attachments.

use strowger_model::conversation::{Attachment, ConversationChange, ConversationReply, InboundMessage, MessageContent};
use strowger_model::limits::OPEN_CONVERSATIONS;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_service::error::ApiError;
use strowger_service::{NodeContext, conversation};

use crate::channels::attachment::File;

/// Uploads the files, then commits the message that references them.
pub(crate) async fn store(
    context: &NodeContext,
    mut inbound: InboundMessage,
    files: Vec<File>,
) -> Result<ConversationReply, ApiError> {
    check(context, &inbound, &files)?;
    attach(context, &mut inbound.content, files).await?;
    conversation::receive(context, inbound).await
}

/// Uploads files, and adds them to a body.
pub(crate) async fn attach(
    context: &NodeContext,
    content: &mut MessageContent,
    files: Vec<File>,
) -> Result<(), ApiError> {
    for file in files {
        let stored = conversation::upload(context, None, &file.name, &file.media_type, file.bytes.into()).await?;
        content.attachments.push(stored);
    }
    Ok(())
}

/// Checks the limits before uploading, so that retries do not fill the disk with orphaned uploads.
pub(crate) fn check(context: &NodeContext, inbound: &InboundMessage, files: &[File]) -> Result<(), OperatorError> {
    if files.is_empty() {
        return Ok(());
    }
    let mut inbound = inbound.clone();
    let open = context
        .state
        .read()
        .conversations
        .values()
        .filter(|row| row.account == inbound.account && !row.is_parked())
        .count();
    if open >= OPEN_CONVERSATIONS {
        let what = format!("{} has reached the limit of {OPEN_CONVERSATIONS} open conversations", inbound.account);
        return Err(OperatorError::new(code::BUSY, what, "retry when some are closed"));
    }
    let sized = |file: &File| Attachment { bytes: file.bytes.len() as u64, ..Attachment::default() };
    inbound.content.attachments = files.iter().map(sized).collect();
    let checked = ConversationChange::Receive(inbound).check();
    checked.map_err(|what| OperatorError::new(code::MESSAGE_LIMIT, what, "send a smaller message"))
}
