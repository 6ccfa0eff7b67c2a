//! Builds an outbound e-mail (RFC 5322).

use lettre::message::header::{ContentTransferEncoding, ContentType, HeaderName, HeaderValue};
use lettre::message::{Attachment, IntoBody, Mailbox, MessageBuilder, MultiPart, SinglePart};
use strowger_core::conversation::{ConversationRow, Message, MessageId, MessageSender, read};

use super::mime::label;
use super::{thread, unsubscribe};
use crate::connector::Session;

pub(super) fn compose(
    session: &Session,
    row: &ConversationRow,
    message: &Message,
    files: Vec<(strowger_core::conversation::Attachment, Vec<u8>)>,
) -> Result<lettre::Message, String> {
    let header = header(session, row, message)?;
    let token = thread::token(&session.context.vault, row.id);
    // Servers disagree on whether a bare CR ends a line.
    let text = message
        .content
        .text
        .replace("\r\n", "\n")
        .replace('\r', "\n");
    let text = SinglePart::plain(format!("{}\n\n[ref:{token}]", text.trim_end()));
    if files.is_empty() {
        return header.singlepart(text).map_err(|why| why.to_string());
    }
    let mut body = MultiPart::mixed().singlepart(text);
    for (file, bytes) in files {
        // Composite types must not be encoded in base64 (RFC 2045 §6.4).
        let is_composite = ["message/", "multipart/"]
            .iter()
            .any(|prefix| file.media_type.starts_with(prefix));
        let claimed = ContentType::parse(&file.media_type)
            .ok()
            .filter(|_| !is_composite);
        let media_type = claimed.map_or_else(|| ContentType::parse("application/octet-stream"), Ok);
        let content = bytes.into_body(Some(ContentTransferEncoding::Base64));
        body = body.singlepart(
            Attachment::new(label(&file.name))
                .body(content, media_type.map_err(|why| why.to_string())?),
        );
    }
    header.multipart(body).map_err(|why| why.to_string())
}

fn header(
    session: &Session,
    row: &ConversationRow,
    message: &Message,
) -> Result<MessageBuilder, String> {
    let spec = &session.spec.email;
    let from = spec.address.parse().map_err(|_| "invalid sender address")?;
    let to = row
        .party
        .address
        .parse()
        .map_err(|_| "invalid recipient address")?;
    let is_reply = message.id.seq > 1;
    let mut subject = label(&row.subject);
    if is_reply && !subject.to_ascii_lowercase().starts_with("re:") {
        subject.insert_str(0, "Re: ");
    }
    let id = format!("<{}>", thread::message_id(session, message.id));
    let mut fields = vec![(thread::ID_HEADER, id.clone())];
    let mut header = lettre::Message::builder()
        .from(Mailbox::new(spec.display_name.clone(), from))
        .to(Mailbox::new(None, to))
        .subject(subject)
        .message_id(Some(id));
    if let Some(references) = references(session, message.id) {
        let parent = references.rsplit(' ').next().unwrap_or_default().to_owned();
        header = header.in_reply_to(parent).references(references);
    }
    if message.sender == MessageSender::Automatic {
        let kind = if is_reply {
            "auto-replied"
        } else {
            "auto-generated"
        };
        fields.push(("Auto-Submitted", kind.to_owned()));
        fields.push(("X-Auto-Response-Suppress", "OOF, AutoReply".to_owned()));
        if row.campaign.is_some() {
            fields.extend(unsubscribe::headers(session, &row.party.address));
        }
    }
    for (name, value) in fields {
        header = header.raw_header(HeaderValue::new(
            HeaderName::new_from_ascii_str(name),
            value,
        ));
    }
    Ok(header)
}

/// The chain up to the customer's latest e-mail, or else our first one.
fn references(session: &Session, id: MessageId) -> Option<String> {
    let rows = session.context.cluster.rows();
    let mut earlier = (1..id.seq)
        .rev()
        .filter_map(|seq| read::message(&*rows, MessageId { seq, ..id }));
    earlier.find_map(|mut message| match message.sender {
        MessageSender::Customer => message.content.headers.remove("thread"),
        MessageSender::Agent(_) | MessageSender::Automatic | MessageSender::Note(_) => {
            (message.id.seq == 1).then(|| format!("<{}>", thread::message_id(session, message.id)))
        }
    })
}
