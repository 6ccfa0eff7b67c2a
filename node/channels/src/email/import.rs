//! Commits a downloaded e-mail: as a message, as a bounce, or set aside. Errors are temporary, and leave the cursor.

use std::sync::Arc;

use strowger_core::conversation::{
    ConversationAction, ConversationRow, InboundMessage, InboundRouting, MessageContent, MessageId,
    MessageSender, read,
};
use strowger_core::limits::ATTACHMENT_BYTES;
use strowger_platform::fault::code;
use strowger_service::conversation;

use super::automatic::Origin;
use super::cursor::Position;
use super::parse::{self, Email};
use super::replay::{self, ReplayStatus};
use super::{mime, thread, unsubscribe};
use crate::attachment::File;
use crate::connector::{Session, blocking, reason};
use crate::{inbound, limits};

/// Commits a message with its cursor. One that can never be stored is returned with the reason.
pub(super) async fn import(
    session: &Session,
    raw: Vec<u8>,
    position: &Position,
    novelty: ReplayStatus,
    note: Option<&str>,
) -> Result<Option<(Vec<u8>, String)>, String> {
    let raw = Arc::new(raw);
    let shared = Arc::clone(&raw);
    let Email {
        mut message,
        files,
        origin,
        report,
    } = match blocking(move || parse::parse(&shared)).await {
        Ok(email) => email,
        Err(why) => return Ok(Some((Arc::unwrap_or_clone(raw), why))),
    };
    let context = &session.context;
    if let Some(report) = report
        && report.record(session).await.map_err(reason)?
    {
        // It quotes the customer's mail under the postmaster's address, where erasure would miss it.
        conversation::set_cursor(context, &session.id, position.cursor.clone())
            .await
            .map_err(reason)?;
        return Ok(None);
    }
    message.account = session.id.clone();
    message.cursor = Some(position.cursor.clone());
    message.dedup.get_or_insert_with(|| position.id.clone());
    message.conversation = thread::find_conversation(session, &message);
    unsubscribe::handle_mailto(session, &mut message)
        .await
        .map_err(reason)?;
    if origin == Origin::AutoReply {
        message.routing = InboundRouting::Store;
    }
    if let Some(note) = note {
        message.content.text.extend(["\n\n[", note, "]"]);
    }
    let is_own = message
        .from
        .address
        .eq_ignore_ascii_case(&session.spec.email.address);
    let is_request = origin == Origin::Person && message.routing == InboundRouting::Queue;
    let previous = read::latest(
        &*context.cluster.rows(),
        &session.tenant,
        &session.id,
        &message.from.address,
    );
    match inbound::store(context, message, files).await {
        Ok(reply) if novelty == ReplayStatus::Read && !reply.duplicate => {
            replay::warn_agent(session, reply.message).await
        }
        Ok(reply) if novelty == ReplayStatus::New && is_request && !is_own => {
            auto_reply(session, reply.message, previous).await
        }
        Ok(_) => {}
        Err(refused) if refused.0.code == code::MESSAGE_LIMIT => {
            return Ok(Some((Arc::unwrap_or_clone(raw), reason(refused))));
        }
        Err(refused) => return Err(reason(refused)),
    }
    Ok(None)
}

/// Lists a message as a problem, with whatever its header reveals.
pub(super) async fn set_aside(
    session: &Session,
    raw: Vec<u8>,
    position: &Position,
    why: String,
) -> Result<(), String> {
    let header = raw.get(..limits::HEADER_BYTES).unwrap_or(&raw).to_vec();
    let (mut from, subject) = blocking(move || parse::summary(&header))
        .await
        .unwrap_or_default();
    if from.address.is_empty() {
        "unknown".clone_into(&mut from.address);
    }
    let message = InboundMessage {
        account: session.id.clone(),
        from,
        subject,
        content: MessageContent::text(
            "[This e-mail could not be imported. The original remains in the mailbox.]",
        ),
        dedup: Some(position.id.clone()),
        cursor: Some(position.cursor.clone()),
        routing: InboundRouting::SetAside(mime::label(&why)),
        ..InboundMessage::default()
    };
    if (1..=ATTACHMENT_BYTES).contains(&raw.len()) {
        let original = File::new("original.eml", "message/rfc822", raw);
        match inbound::store(&session.context, message.clone(), vec![original]).await {
            Err(refused) if refused.0.code == code::MESSAGE_LIMIT => {}
            stored => return stored.map(drop).map_err(reason),
        }
    }
    conversation::receive(&session.context, message)
        .await
        .map(drop)
        .map_err(reason)
}

/// Acknowledges a new conversation, unless the sender's `previous` one is recent.
async fn auto_reply(session: &Session, received: MessageId, previous: Option<ConversationRow>) {
    let now = session.context.now().0;
    let is_recent = previous
        .is_some_and(|row| now.saturating_sub(row.updated_at.0) < limits::AUTO_REPLY_INTERVAL_MS);
    let Some(text) = session
        .spec
        .email
        .auto_reply
        .as_ref()
        .filter(|_| received.seq == 1 && !is_recent)
    else {
        return;
    };
    let dedup = Some(format!("auto-reply {received}"));
    let action = ConversationAction::Send {
        sender: MessageSender::Automatic,
        content: MessageContent::text(text),
        dedup,
    };
    if let Err(refused) =
        conversation::act(&session.context, received.conversation, None, action).await
    {
        tracing::warn!(%received, error = refused.0.what, "cannot queue an auto-reply");
    }
}
