//! Bounces (RFC 3464): finds the message that one concerns, even under a rewritten Message-ID, and fails it.

use mail_parser::MimeHeaders;
use strowger_core::conversation::{Message, MessageId, MessageStatus, SendResult, read};
use strowger_delivery::smtp::reply::enhanced_status;
use strowger_service::conversation;
use strowger_service::error::ApiError;

use super::unsubscribe::Subscriber;
use super::{mime, thread};
use crate::attachment::File;
use crate::connector::Session;

/// The fields of the returned message that may identify it.
const ID_HEADERS: [&str; 4] = [
    thread::ID_HEADER,
    "X-Microsoft-Original-Message-ID",
    "X-Google-Original-Message-ID",
    "Message-ID",
];

/// A delivery status notification.
pub(super) struct DsnReport {
    /// Candidates for the id of the message that it concerns, the best first.
    ids: Vec<String>,
    /// The text of that message, if it was returned.
    returned_text: String,
    /// The original and final recipient.
    recipients: Vec<String>,
    /// The diagnostic; `None` for a delay or relay notice.
    failure: Option<String>,
    /// The mailbox or domain does not exist.
    is_hard: bool,
}

impl DsnReport {
    pub fn parse(header: &mail_parser::Message<'_>, files: &[File]) -> Option<Self> {
        if !header.is_content_type("multipart", "report") {
            return None;
        }
        let mut parts = files
            .iter()
            .skip_while(|file| !file.media_type.ends_with("delivery-status"));
        let status = String::from_utf8_lossy(&parts.next()?.bytes)
            .replace("\r\n ", " ")
            .replace("\r\n\t", " ");
        let field = |name: &str| {
            let mut fields = status.lines().filter_map(|line| line.split_once(':'));
            fields
                .find(|(field, _)| field.eq_ignore_ascii_case(name))
                .map(|(_, value)| value.trim())
        };
        let (mut ids, mut returned_text) = (Vec::new(), String::new());
        if let Some((original, body)) = parts.next().and_then(|file| mime::split(&file.bytes).ok())
        {
            ids.extend(ID_HEADERS.iter().filter_map(|name| {
                let mut fields = original.headers_raw();
                Some(unbracket(
                    fields
                        .find(|(field, _)| field.eq_ignore_ascii_case(name))?
                        .1,
                ))
            }));
            // Servers truncate what they return.
            returned_text = mime::decode(&original, body).body.text;
        }
        ids.extend(header.in_reply_to().as_text().map(unbracket));
        let reasons = [field("Diagnostic-Code"), field("Status")]
            .into_iter()
            .flatten();
        let diagnostic = reasons.clone().next().unwrap_or("no reason given");
        let recipients = [field("Original-Recipient"), field("Final-Recipient")]
            .into_iter()
            .flatten();
        Some(Self {
            ids,
            returned_text,
            recipients: recipients
                .filter_map(|value| value.rsplit(';').next())
                .map(unbracket)
                .collect(),
            failure: field("Action")?
                .eq_ignore_ascii_case("failed")
                .then(|| mime::label(&format!("bounced: {diagnostic}"))),
            is_hard: reasons
                .filter_map(enhanced_status)
                .any(|code| matches!(code, [5, 1, 1..=3 | 6 | 10])),
        })
    }

    /// Commits the failure. False if the report concerns no message of this account.
    pub async fn record(self, session: &Session) -> Result<bool, ApiError> {
        session.until_settled().await;
        let (context, account) = (&session.context, &session.id);
        let Some((message, recipient)) = self.find_message(session) else {
            // The conversation was deleted, and the report would bring its text back.
            let mut texts = self.ids.iter().chain([&self.returned_text]);
            let id = texts.find_map(|text| thread::token_in(&context.vault, text));
            return Ok(
                id.is_some_and(|id| read::conversation(&*context.cluster.rows(), id).is_none())
            );
        };
        let Some(failure) = self.failure else {
            return Ok(true);
        };
        // Otherwise only a forwarding target or a list member is gone.
        let is_recipient = self.recipients.is_empty()
            || self
                .recipients
                .iter()
                .any(|one| one.eq_ignore_ascii_case(&recipient));
        if self.is_hard
            && is_recipient
            && let Some(subscriber) = Subscriber::of(session, &recipient)
        {
            subscriber.suppress(context, "hard bounce").await?;
        }
        if matches!(
            message.status,
            MessageStatus::Sending | MessageStatus::Unknown
        ) {
            conversation::settle(context, account, message.id, SendResult::Failed(failure)).await?;
        } else if let Some(id) = message.parts.keys().next() {
            conversation::record_receipt(context, account, id, Some(failure)).await?;
        }
        Ok(true)
    }

    /// The bounced message and its recipient.
    fn find_message(&self, session: &Session) -> Option<(Message, String)> {
        let rows = session.context.cluster.rows();
        let id = self
            .ids
            .iter()
            .find_map(|id| thread::find_sent(session, id));
        let quoted = || thread::token_in(&session.context.vault, &self.returned_text);
        let conversation = id.map(|id| id.conversation).or_else(quoted)?;
        let row =
            read::conversation(&*rows, conversation).filter(|row| row.account == session.id)?;
        let message = match id {
            Some(id) => read::message(&*rows, id)?,
            // The token names only the conversation: take the latest message whose text was returned.
            None => (1..=row.messages)
                .filter_map(|seq| read::message(&*rows, MessageId { conversation, seq }))
                .filter(|message| {
                    !message.parts.is_empty() || message.status == MessageStatus::Unknown
                })
                .max_by_key(|message| {
                    let mut returned = self.returned_text.split_whitespace();
                    message
                        .content
                        .text
                        .split_whitespace()
                        .all(|word| returned.next() == Some(word))
                })?,
        };
        Some((message, row.party.address))
    }
}

fn unbracket(value: &str) -> String {
    mime::label(value.trim().trim_matches(['<', '>']))
}
