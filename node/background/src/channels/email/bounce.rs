//! Bounces (RFC 3464): finds the bounced message, even if its Message-ID was rewritten, and marks it as failed.

use strowger_model::conversation::{
    ConversationChange, FailedRecipient, Message, MessageId, MessageStatus, SendResult, participants, read,
};
use strowger_model::limits::MAIL_RECIPIENTS;
use strowger_service::conversation;
use strowger_service::error::ApiError;

use super::unsubscribe::Subscriber;
use super::{address, mime, thread};
use crate::channels::attachment::File;
use crate::channels::connector::Session;
use crate::delivery::smtp::reply::enhanced_status;

/// The fields of the returned message that may identify it.
const ID_HEADERS: [&str; 4] =
    [thread::ID_HEADER, "X-Microsoft-Original-Message-ID", "X-Google-Original-Message-ID", "Message-ID"];

/// A delivery status notification.
pub(super) struct DsnReport {
    /// Candidate ids of the bounced message, best first.
    ids: Vec<String>,
    /// The text of that message, if it was returned.
    returned_text: String,
    /// Empty for a delay or relay notice.
    bounces: Vec<Bounce>,
}

struct Bounce {
    /// The original and final recipient.
    recipients: Vec<String>,
    /// The diagnostic.
    failure: String,
    /// The mailbox or domain does not exist.
    is_hard: bool,
}

impl DsnReport {
    pub fn parse(header: &mail_parser::Message<'_>, files: &[File]) -> Option<Self> {
        if !header.is_content_type("multipart", "report") {
            return None;
        }
        let mut parts = files.iter().skip_while(|file| !file.media_type.ends_with("delivery-status"));
        let status = String::from_utf8_lossy(&parts.next()?.bytes)
            .replace("\r\n", "\n")
            .replace("\n ", " ")
            .replace("\n\t", " ");
        field(&status, "Action")?;
        let (mut ids, mut returned_text) = (Vec::new(), String::new());
        if let Some((original, body)) = parts.next().and_then(|file| mime::split(&file.bytes).ok()) {
            let fields = ID_HEADERS.iter().filter_map(|name| original.headers().all(*name).next());
            ids.extend(fields.map(mime::raw_text).map(unbracket));
            // Servers may truncate the returned message.
            returned_text = mime::decode(&original, body).body.text;
        }
        ids.extend(header.in_reply_to().and_then(|list| list.last()).map(unbracket));
        let bounces = status.split("\n\n").filter_map(Bounce::parse).take(MAIL_RECIPIENTS).collect();
        Some(Self { ids, returned_text, bounces })
    }

    /// Records the delivery failure. Returns false if the report does not concern a message from this account.
    pub async fn record(self, session: &Session) -> Result<bool, ApiError> {
        session.wait_settled().await;
        let (context, account) = (&session.context, &session.id);
        let Some((message, recipients)) = self.find_message(session) else {
            // If the conversation was deleted, treat the report as handled: storing it would bring the deleted text
            // back.
            let mut texts = self.ids.iter().chain([&self.returned_text]);
            let id = texts.find_map(|text| thread::find_token(&context.vault, text));
            return Ok(id.is_some_and(|id| read::conversation(&*context.cluster.rows(), id).is_none()));
        };
        let mut failed = Vec::new();
        for bounce in self.bounces {
            let matched = bounce.recipients.iter().find_map(|address| address::find(recipients.iter(), address));
            // If no recipient matches, only a forwarding target or list member has bounced.
            let recipient = match (recipients.as_slice(), bounce.recipients.is_empty()) {
                ([only], true) => Some(only.clone()),
                _ => matched,
            };
            if bounce.is_hard
                && let Some(subscriber) =
                    recipient.as_ref().and_then(|address| Subscriber::for_recipient(session, address))
            {
                subscriber.suppress(context, "hard bounce").await?;
            }
            let address = recipient.or(bounce.recipients.into_iter().next());
            failed.push(FailedRecipient {
                address: address.unwrap_or_else(|| "unknown".to_owned()),
                error: bounce.failure,
            });
        }
        let Some(failure) = failed.first().map(|recipient| recipient.error.clone()) else {
            return Ok(true);
        };
        if recipients.len() > 1 {
            conversation::propose(context, ConversationChange::Bounced(account.clone(), message.id, failed)).await?;
        } else if matches!(message.status, MessageStatus::Sending | MessageStatus::Unknown) {
            conversation::settle(context, account, message.id, SendResult::Failed(failure)).await?;
        } else if let Some(id) = message.parts.keys().next() {
            conversation::record_receipt(context, account, id, Some(failure)).await?;
        }
        Ok(true)
    }

    /// The bounced message and its recipients.
    fn find_message(&self, session: &Session) -> Option<(Message, Vec<String>)> {
        let rows = session.context.cluster.rows();
        let id = self.ids.iter().find_map(|id| thread::find_sent(session, id));
        let quoted = || thread::find_token(&session.context.vault, &self.returned_text);
        let conversation = id.map(|id| id.conversation).or_else(quoted)?;
        let row = read::conversation(&*rows, conversation).filter(|row| row.account == session.id)?;
        let message = match id {
            Some(id) => read::message(&*rows, id)?,
            // The reference token identifies only the conversation, so pick the latest sent message whose text matches
            // the returned text.
            None => (1..=row.messages)
                .filter_map(|seq| read::message(&*rows, MessageId { conversation, seq }))
                .filter(|message| {
                    !message.parts.is_empty()
                        || !message.undelivered.is_empty()
                        || message.status == MessageStatus::Unknown
                })
                .max_by_key(|message| {
                    let mut returned = self.returned_text.split_whitespace();
                    message.content.text.split_whitespace().all(|word| returned.next() == Some(word))
                })?,
        };
        let recipients = participants::envelope_of(&row, &message).recipients().cloned().collect();
        Some((message, recipients))
    }
}

impl Bounce {
    /// Parses a group of per-recipient fields; `None` unless it reports a failure.
    fn parse(group: &str) -> Option<Self> {
        field(group, "Action").filter(|action| action.eq_ignore_ascii_case("failed"))?;
        let reasons = [field(group, "Diagnostic-Code"), field(group, "Status")].into_iter().flatten();
        let diagnostic = reasons.clone().next().unwrap_or("no reason given");
        let recipients = [field(group, "Original-Recipient"), field(group, "Final-Recipient")].into_iter().flatten();
        Some(Self {
            recipients: recipients.filter_map(|value| value.rsplit(';').next()).map(unbracket).collect(),
            failure: mime::label(&format!("bounced: {diagnostic}")),
            is_hard: reasons.filter_map(enhanced_status).any(|code| matches!(code, [5, 1, 1..=3 | 6 | 10])),
        })
    }
}

fn field<'a>(fields: &'a str, name: &str) -> Option<&'a str> {
    let mut fields = fields.lines().filter_map(|line| line.split_once(':'));
    fields.find(|(field, _)| field.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
}

fn unbracket(value: &str) -> String {
    mime::label(value.trim().trim_matches(['<', '>']))
}
