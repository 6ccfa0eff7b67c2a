//! Commits a downloaded e-mail as a message, bounce, spam or history, or quarantines it. Errors are transient and do
//! not advance the cursor.

use std::sync::Arc;

use strowger_model::conversation::{
    Attachment, ConversationAction, InboundMessage, InboundRouting, MailEnvelope, MessageContent, MessageId,
    MessageSender, read,
};
use strowger_model::limits::{ATTACHMENT_BYTES, OPEN_CONVERSATIONS};
use strowger_model::time::TimeMs;
use strowger_platform::operator_error::code;
use strowger_service::conversation;
use strowger_service::error::ApiError;

use super::auto_generated::Origin;
use super::cursor::Position;
use super::imap::{Imap, ListedMessage, Refusable};
use super::parse::{self, Email};
use super::reimport::{self, ReplayStatus};
use super::rules::{self, Verdict};
use super::{address, mime, thread, unsubscribe};
use crate::channels::attachment::File;
use crate::channels::connector::{Session, blocking, error_text};
use crate::channels::{inbound, limits};

const RFC822: &str = "message/rfc822";

pub(super) struct Download {
    pub listed: ListedMessage,
    pub raw: Vec<u8>,
    /// A notice for the agent if the download appears truncated.
    note: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    New,
    /// From the overflow pass: mail behind the cursor that may have been deferred because the account was at its
    /// conversation limit.
    Overflow,
    /// Arrived at this time, before the mailbox was connected. Gets no auto-reply.
    Backlog(TimeMs),
    /// Stored as a closed conversation with this date.
    History(TimeMs),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Stored,
    /// Only partly stored, so it stays unread in the mailbox.
    Incomplete,
    Duplicate,
    /// Could not be imported. It is quarantined, except during a history import.
    Unreadable,
    Skipped,
    TooOld,
    /// The account is at its limit of open conversations.
    Full,
}

impl Download {
    /// Downloads a message. `check` compares the content with its listed size, and returns a notice if it appears
    /// truncated.
    pub async fn fetch(
        imap: &mut Imap,
        uid: u32,
        listed: Option<ListedMessage>,
        check: impl FnOnce(&[u8], u32) -> Result<Option<String>, String>,
    ) -> Refusable<Self> {
        let listed = match listed {
            Some(listed) => Ok(listed),
            None => imap.metadata(uid).await?,
        };
        Ok(match listed {
            Ok(listed) => imap.download(uid, listed.size).await?.and_then(|raw| {
                let note = check(&raw, listed.size)?;
                Ok(Self { listed, raw, note })
            }),
            Err(refusal) => Err(refusal),
        })
    }

    fn is_oversized(&self) -> bool {
        self.listed.size > limits::EMAIL_BYTES
    }
}

/// Commits a message with its cursor.
pub(super) async fn import(
    session: &Session,
    download: Download,
    position: &Position,
    purpose: Purpose,
    replay_status: ReplayStatus,
) -> Result<Outcome, String> {
    let download = Arc::new(download);
    let (shared, account_rules) = (Arc::clone(&download), session.spec.email.rules.clone());
    let parsed = blocking(move || {
        let verdict = rules::evaluate(&account_rules, &mime::header(&shared.raw)?);
        Ok((parse::parse(&shared.raw)?, verdict))
    });
    let reason = match parsed.await {
        Ok((mut email, verdict)) => {
            let is_report = email.report.is_some();
            classify(session, &mut email, verdict, position, purpose);
            match Box::pin(commit(session, email, &download, purpose, replay_status)).await {
                // Quarantine a bounce instead of deferring it, since the overflow pass skips bounces to avoid recording
                // one twice.
                Ok(Outcome::Full) if is_report => "too many open conversations".to_owned(),
                Err(error) if error.0.code == code::MESSAGE_LIMIT => error_text(error),
                other => return other.map_err(error_text),
            }
        }
        Err(reason) => reason,
    };
    if matches!(purpose, Purpose::History(_)) {
        tracing::warn!(account = %session.id, uid = position.uid, reason, "skipped an unreadable e-mail in the history import");
    } else {
        quarantine(session, download.raw.clone(), position, format!("{reason} (UID {})", position.uid)).await?;
    }
    Ok(Outcome::Unreadable)
}

pub(super) fn open_conversations(session: &Session) -> usize {
    session.context.state.read().open_conversations(&session.tenant, &session.id)
}

/// Decides a message's conversation, queue and routing.
fn classify(session: &Session, email: &mut Email, verdict: Verdict, position: &Position, purpose: Purpose) {
    let message = &mut email.message;
    message.account = session.id.clone();
    message.cursor = Some(position.cursor.clone());
    message.dedup.get_or_insert_with(|| position.id.clone());
    message.conversation = thread::find_conversation(session, message);
    address::match_spelling(session, message);
    if !session.context.has_level(3) {
        *message.content.envelope = MailEnvelope::default();
    }
    (message.queue, message.priority) = (verdict.queue, verdict.priority.unwrap_or(0));
    if let Purpose::Backlog(at) = purpose {
        message.content.notices.extend(arrival_notice(session, at));
    }
    // If a reply to our own mail is flagged as spam, treat that as a false positive.
    let is_spam = verdict.spam.unwrap_or(verdict.is_flagged && message.conversation.is_none());
    if is_spam && session.context.has_level(3) {
        message.routing = InboundRouting::Spam;
    } else if let Purpose::History(at) = purpose {
        // Erasure finds a conversation by its party, so our own mail is filed under its recipient.
        let recipient = email.recipient.take().filter(|_| is_from_own_address(session, message));
        message.routing = InboundRouting::History { at, is_sent: recipient.is_some() };
        if let Some(recipient) = recipient {
            message.from = recipient;
        }
    } else if email.origin == Origin::AutoReply {
        message.routing = InboundRouting::Store;
    }
}

fn arrival_notice(session: &Session, at: TimeMs) -> Option<String> {
    let at = at.timestamp()?.to_zoned_datetime(session.context.zone());
    let date = at.strftime("%Y-%m-%d %H:%M");
    Some(format!("This e-mail arrived on {date}, before the mailbox was connected."))
}

fn is_from_own_address(session: &Session, message: &InboundMessage) -> bool {
    message.from.address.eq_ignore_ascii_case(&session.spec.email.address)
}

async fn commit(
    session: &Session,
    email: Email,
    download: &Download,
    purpose: Purpose,
    replay_status: ReplayStatus,
) -> Result<Outcome, ApiError> {
    let (context, mut message) = (&session.context, email.message);
    let is_history = matches!(purpose, Purpose::History(_));
    if let Some(report) = email.report {
        // Do not store old bounces: they quote the customer's mail under the postmaster's address, where an erasure
        // would miss it.
        if is_history || purpose == Purpose::Overflow {
            return Ok(Outcome::Skipped);
        }
        if report.record(session).await? {
            conversation::set_cursor(context, &session.id, message.cursor.unwrap_or_default()).await?;
            return Ok(Outcome::Stored);
        }
    }
    if is_history && message.routing == InboundRouting::Spam {
        return Ok(Outcome::Skipped);
    }
    let party = (&session.tenant, &session.id, message.from.address.as_str());
    if message.dedup.as_ref().is_some_and(|id| read::is_received(&*context.cluster.rows(), party, id)) {
        return Ok(Outcome::Duplicate);
    }
    if !is_history {
        unsubscribe::handle_mailto(session, &mut message, !email.files.is_empty()).await?;
    }
    let is_queued = message.routing == InboundRouting::Queue;
    let is_full = || is_queued && open_conversations(session) >= OPEN_CONVERSATIONS;
    // A reply may join an open conversation, which only the state machine can determine.
    if is_full() && message.conversation.is_none() && message.thread.len() <= 1 {
        return Ok(Outcome::Full);
    }
    let may_acknowledge = is_queued
        && email.origin == Origin::Person
        && replay_status == ReplayStatus::New
        && !matches!(purpose, Purpose::Backlog(_))
        && !is_from_own_address(session, &message)
        && !is_recent_sender(session, &message);
    let is_atomic = context.has_level(3);
    message.acknowledge = may_acknowledge && is_atomic;
    upload(session, &mut message, email.files, download).await?;
    match conversation::receive(context, message).await {
        Ok(reply) if replay_status == ReplayStatus::Read && !reply.duplicate => {
            reimport::warn_agent(session, reply.message).await
        }
        Ok(reply) if may_acknowledge && !is_atomic => auto_reply(session, reply.message).await,
        Ok(_) => {}
        Err(_) if is_full() => return Ok(Outcome::Full),
        Err(error) => return Err(error),
    }
    Ok(match download.note.is_some() || download.is_oversized() {
        true => Outcome::Incomplete,
        false => Outcome::Stored,
    })
}

/// Stores the attachments and the original.
async fn upload(
    session: &Session,
    message: &mut InboundMessage,
    mut files: Vec<File>,
    download: &Download,
) -> Result<(), ApiError> {
    let (context, content) = (&session.context, &mut message.content);
    content.notices.extend(download.note.clone());
    if download.is_oversized() {
        files.clear();
        let mib = limits::EMAIL_BYTES >> 20;
        content.notices.push(format!(
            "This e-mail exceeds {mib} MiB, so its attachments were omitted. It remains in the mailbox."
        ));
    }
    if !context.has_level(3) {
        for notice in std::mem::take(&mut content.notices) {
            content.text += &format!("\n\n[{notice}]");
        }
        // Check the limits before uploading. Below feature level 3 there is no overflow pass, so a refused message is
        // retried immediately and its uploads would accumulate.
        inbound::check(context, message, &files)?;
    } else if download.raw.len() > ATTACHMENT_BYTES {
        content.notices.push("The original is too large to keep. It remains in the mailbox.".to_owned());
    } else if !download.is_oversized() {
        let raw = download.raw.clone().into();
        content.original = Some(conversation::upload(context, None, Attachment::ORIGINAL, RFC822, raw).await?);
    }
    inbound::attach(context, &mut message.content, files).await
}

/// Quarantines a message as an import problem, with the sender and subject if its header is parseable.
pub(super) async fn quarantine(
    session: &Session,
    raw: Vec<u8>,
    position: &Position,
    cause: String,
) -> Result<(), String> {
    let header = raw.get(..limits::HEADER_BYTES).unwrap_or(&raw).to_vec();
    let (mut from, subject) = blocking(move || parse::summary(&header)).await.unwrap_or_default();
    if from.address.is_empty() {
        parse::UNKNOWN_SENDER.clone_into(&mut from.address);
    }
    let mut message = InboundMessage {
        account: session.id.clone(),
        from,
        subject,
        content: MessageContent::text("[This e-mail could not be imported. The original remains in the mailbox.]"),
        dedup: Some(position.id.clone()),
        cursor: Some(position.cursor.clone()),
        routing: InboundRouting::SetAside(mime::label(&cause)),
        ..InboundMessage::default()
    };
    if (1..=ATTACHMENT_BYTES).contains(&raw.len()) {
        let original = File::new(Attachment::ORIGINAL, RFC822, raw);
        inbound::attach(&session.context, &mut message.content, vec![original]).await.map_err(error_text)?;
    }
    conversation::receive(&session.context, message).await.map(drop).map_err(error_text)
}

/// Recent senders get no auto-reply, which breaks loops with autoresponders that do not identify themselves.
fn is_recent_sender(session: &Session, message: &InboundMessage) -> bool {
    let (rows, now) = (session.context.cluster.rows(), session.context.now().0);
    let previous = read::latest(&*rows, &session.tenant, &session.id, &message.from.address);
    previous.is_some_and(|row| now.saturating_sub(row.updated_at.0) < limits::AUTO_REPLY_INTERVAL_MS)
}

/// Sends the auto-reply for a new conversation in a separate commit. Used only below feature level 3.
async fn auto_reply(session: &Session, received: MessageId) {
    let is_open = session.context.state.read().conversations.contains_key(&received.conversation);
    let Some(text) = session.spec.email.auto_reply.as_ref().filter(|_| received.seq == 1 && is_open) else {
        return;
    };
    let dedup = Some(format!("auto-reply {received}"));
    let action =
        ConversationAction::Send { sender: MessageSender::Automatic, content: MessageContent::text(text), dedup };
    if let Err(error) = conversation::act(&session.context, received.conversation, None, action).await {
        tracing::warn!(%received, error = error.0.what, "cannot queue an auto-reply");
    }
}
