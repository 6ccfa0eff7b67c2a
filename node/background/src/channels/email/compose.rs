//! Builds an outbound e-mail (RFC 5322).

use jiff::tz::TimeZone;
use lettre::address::{Address, Envelope};
use lettre::message::header::{ContentTransferEncoding, ContentType, HeaderName, HeaderValue};
use lettre::message::{Attachment, IntoBody, Mailbox, MessageBuilder, MultiPart, SinglePart};
use strowger_model::conversation::{
    ConversationRow, MailEnvelope, Message, MessageId, MessageSender, is_same_address, participants, read,
};
use strowger_service::conversation::formatting::plain_to_html;
use strowger_service::conversation::participant_mask::ParticipantMask;

use super::mime::label;
use super::{address, thread, unsubscribe};
use crate::channels::connector::Session;

pub(super) fn compose(
    session: &Session,
    row: &ConversationRow,
    message: &Message,
    files: Vec<(strowger_model::conversation::Attachment, Vec<u8>)>,
) -> Result<lettre::Message, String> {
    let envelope = participants::envelope_of(row, message);
    let parent = envelope.parent.and_then(|id| read::message(&*session.context.cluster.rows(), id));
    let header = header(session, row, message, addressing(session, &envelope, message)?);
    let token = thread::token(&session.context.vault, row.id);
    let mut blocks = vec![message.content.text.trim_end().to_owned()];
    blocks.extend((!envelope.signature.is_empty()).then(|| format!("-- \n{}", envelope.signature)));
    if let Some(mut quoted) = parent.and_then(|parent| quoted_text(session, row, &envelope, &parent)) {
        let mut mask = ParticipantMask::new(&*session.context.cluster.rows(), row, envelope.masking);
        // These addresses are visible in the header anyway.
        for address in envelope.recipients().chain([&envelope.from]) {
            mask.exempt(address);
        }
        mask.redact(&mut quoted);
        blocks.push(quoted);
    }
    blocks.retain(|block| !block.is_empty());
    blocks.push(format!("[ref:{token}]"));
    // Servers disagree on whether a bare CR ends a line.
    let join = |blocks: &[String]| {
        Vec::from_iter(blocks.iter().map(|block| block.trim_end()))
            .join("\n\n")
            .replace("\r\n", "\n")
            .replace('\r', "\n")
    };
    let html = message.content.html.as_ref().filter(|_| matches!(message.sender, MessageSender::Agent(_)));
    let html = html.map(|html| format!("{html}<br>\n{}", plain_to_html(&join(blocks.get(1..).unwrap_or_default()))));
    let text = join(&blocks);
    let mut body = match html {
        Some(html) if files.is_empty() => {
            return header.multipart(MultiPart::alternative_plain_html(text, html)).map_err(|error| error.to_string());
        }
        None if files.is_empty() => {
            return header.singlepart(SinglePart::plain(text)).map_err(|error| error.to_string());
        }
        Some(html) => MultiPart::mixed().multipart(MultiPart::alternative_plain_html(text, html)),
        None => MultiPart::mixed().singlepart(SinglePart::plain(text)),
    };
    for (file, bytes) in files {
        // Composite types must not be encoded in base64 (RFC 2045 §6.4).
        let is_composite = ["message/", "multipart/"].iter().any(|prefix| file.media_type.starts_with(prefix));
        let declared = ContentType::parse(&file.media_type).ok().filter(|_| !is_composite);
        let media_type = declared.map_or_else(|| ContentType::parse("application/octet-stream"), Ok);
        let content = bytes.into_body(Some(ContentTransferEncoding::Base64));
        body = body.singlepart(
            Attachment::new(label(&file.name)).body(content, media_type.map_err(|error| error.to_string())?),
        );
    }
    header.multipart(body).map_err(|error| error.to_string())
}

/// The forwarded or quoted message.
fn quoted_text(session: &Session, row: &ConversationRow, envelope: &MailEnvelope, parent: &Message) -> Option<String> {
    let original = participants::envelope_of(row, parent);
    let from = match (original.from.as_str(), original.from_name.as_str()) {
        ("", _) => session.spec.email.address.clone(),
        (address, "") => address.to_owned(),
        (address, name) => format!("{name} <{address}>"),
    };
    let zone = TimeZone::get(&session.site.timezone).unwrap_or(TimeZone::UTC);
    let at = parent.at.timestamp()?.to_zoned_datetime(zone);
    let date = at.strftime("%Y-%m-%d %H:%M %:z");
    // Strip reference tokens, or the reply could be threaded into another conversation.
    let lines = parent.content.text.lines().filter(|line| !line.trim_start_matches(['>', ' ']).starts_with("[ref:"));
    if envelope.is_forward {
        let (subject, to) = (label(&row.subject), original.to.join(", "));
        let text = lines.collect::<Vec<_>>().join("\n");
        let fields = format!("From: {from}\nDate: {date}\nSubject: {subject}\nTo: {to}");
        return Some(format!("---------- Forwarded message ----------\n{fields}\n\n{text}"));
    }
    let quoted: String = lines.flat_map(|line| ["\n> ", line]).collect();
    envelope.is_quoting.then(|| format!("On {date}, {from} wrote:{quoted}"))
}

/// Sets `From`, `To` and `Cc`, and the SMTP envelope, which omits recipients that already have the message.
fn addressing(session: &Session, envelope: &MailEnvelope, message: &Message) -> Result<MessageBuilder, String> {
    let parse =
        |text: &str| address::to_punycode(text).parse::<Address>().map_err(|_| format!("invalid address {text}"));
    let (spec, mut pending) = (&session.spec.email, Vec::new());
    let from = parse(&spec.address)?;
    let alias = spec.aliases.iter().find(|alias| **alias == envelope.from);
    let author = parse(alias.unwrap_or(&spec.address))?;
    let mut header = lettre::Message::builder().from(Mailbox::new(spec.display_name.clone(), author));
    // An erased recipient has no address.
    for recipient in envelope.recipients().filter(|recipient| recipient.contains('@')) {
        let (parsed, failed) = (parse(recipient)?, &message.undelivered);
        if failed.is_empty() || failed.iter().any(|failed| is_same_address(&failed.address, recipient)) {
            pending.push(parsed.clone());
        }
        header = match envelope.to.contains(recipient) {
            true => header.to(Mailbox::new(None, parsed)),
            false => header.cc(Mailbox::new(None, parsed)),
        };
    }
    let smtp = Envelope::new(Some(from), pending)
        .map_err(|_| "no valid recipient is left; retry it with a corrected address")?;
    Ok(header.envelope(smtp))
}

fn header(session: &Session, row: &ConversationRow, message: &Message, addressed: MessageBuilder) -> MessageBuilder {
    let is_forward = message.content.envelope.is_forward;
    let is_reply = message.id.seq > 1;
    let mut subject = label(&row.subject);
    if is_forward {
        subject.insert_str(0, "Fwd: ");
    } else if is_reply && !subject.to_ascii_lowercase().starts_with("re:") {
        subject.insert_str(0, "Re: ");
    }
    let id = format!("<{}>", thread::message_id(session, message.id));
    let mut fields = vec![(thread::ID_HEADER, id.clone())];
    let mut header = addressed.subject(subject).message_id(Some(id));
    if let Some(references) = references(session, message).filter(|_| !is_forward) {
        let parent = references.rsplit(' ').next().unwrap_or_default().to_owned();
        header = header.in_reply_to(parent).references(references);
    }
    if message.sender == MessageSender::Automatic {
        let kind = if is_reply { "auto-replied" } else { "auto-generated" };
        fields.push(("Auto-Submitted", kind.to_owned()));
        fields.push(("X-Auto-Response-Suppress", "OOF, AutoReply".to_owned()));
        if row.campaign.is_some() {
            fields.extend(unsubscribe::headers(session, &row.party.address));
        }
    }
    for (name, value) in fields {
        header = header.raw_header(HeaderValue::new(HeaderName::new_from_ascii_str(name), value));
    }
    header
}

/// Builds the `References` chain. It ends at the reply's parent or, if there is none, at the latest e-mail in the
/// customer's thread, falling back to our first message.
fn references(session: &Session, reply: &Message) -> Option<String> {
    let (rows, id, envelope) = (session.context.cluster.rows(), reply.id, &reply.content.envelope);
    let last = envelope.parent.map_or(id.seq.saturating_sub(1), |parent| parent.seq);
    let mut earlier = (1..=last)
        .rev()
        .filter_map(|seq| read::message(&*rows, MessageId { seq, ..id }))
        .filter(|message| envelope.is_side_thread || !message.content.envelope.is_side_thread);
    earlier.find_map(|mut message| match message.sender {
        MessageSender::Customer => message.content.headers.remove("thread"),
        MessageSender::Agent(_) | MessageSender::Automatic | MessageSender::Note(_) => (message.id.seq == 1
            || Some(message.id) == envelope.parent)
            .then(|| format!("<{}>", thread::message_id(session, message.id))),
    })
}
