//! Commits an inbound message with its attachments.

use strowger_core::conversation::{
    Attachment, ConversationChange, ConversationReply, InboundMessage,
};
use strowger_core::limits::OPEN_CONVERSATIONS;
use strowger_platform::fault::{OperatorError, code};
use strowger_service::error::ApiError;
use strowger_service::{NodeContext, conversation};

use crate::attachment::File;

/// Uploads the files, then commits the message that names them.
pub(crate) async fn store(
    context: &NodeContext,
    mut inbound: InboundMessage,
    files: Vec<File>,
) -> Result<ConversationReply, ApiError> {
    if !files.is_empty() {
        check(context, inbound.clone(), &files)?;
    }
    for file in files {
        let stored = conversation::upload(
            context,
            None,
            &file.name,
            &file.media_type,
            file.bytes.into(),
        )
        .await?;
        inbound.content.attachments.push(stored);
    }
    conversation::receive(context, inbound).await
}

/// Anticipates a refusal, so that retries do not fill the disk with orphaned uploads.
fn check(
    context: &NodeContext,
    mut inbound: InboundMessage,
    files: &[File],
) -> Result<(), OperatorError> {
    let open = context
        .state
        .read()
        .conversations
        .values()
        .filter(|row| row.account == inbound.account)
        .count();
    if open >= OPEN_CONVERSATIONS {
        let what = format!(
            "{} has reached the limit of {OPEN_CONVERSATIONS} open conversations",
            inbound.account
        );
        return Err(OperatorError::new(
            code::BUSY,
            what,
            "retry when some are closed",
        ));
    }
    let sized = |file: &File| Attachment {
        bytes: file.bytes.len() as u64,
        ..Attachment::default()
    };
    inbound.content.attachments = files.iter().map(sized).collect();
    let checked = ConversationChange::Receive(inbound).check();
    checked.map_err(|what| OperatorError::new(code::MESSAGE_LIMIT, what, "send a smaller message"))
}
