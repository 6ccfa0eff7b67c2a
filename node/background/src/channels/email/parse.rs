//! Turns a raw e-mail into an inbound message (RFC 5322).

use std::collections::BTreeMap;

use mail_parser::{AddressList, Message};
use strowger_model::conversation::{ConversationParty, InboundMessage, MessageContent};
use strowger_model::limits::{ATTACHMENT_BYTES, ATTACHMENTS, BODY_BYTES, LABEL_BYTES, THREAD_KEYS};
use strowger_platform::mail_server::is_address;
use strowger_service::conversation::preview::sniffed_type;

use super::auto_generated::Origin;
use super::bounce::DsnReport;
use super::mime::{self, label, raw_field};
use crate::channels::attachment::File;
use crate::channels::limits;

/// Placeholder address for mail without a valid sender.
pub(super) const UNKNOWN_SENDER: &str = "unknown";
/// A longer Message-ID would not fit on a header line of a reply.
const MESSAGE_ID_BYTES: usize = 900;
/// Bytes reserved for notices, which are appended to the text below feature level 3.
const NOTICES_BYTES: usize = 8 << 10;
// The state machine rejects a longer label.
const _: () = assert!(limits::LABEL_BYTES <= LABEL_BYTES && limits::BODY_BYTES == BODY_BYTES);

pub(super) struct Email {
    /// The account, cursor and attachments are not set yet.
    pub message: InboundMessage,
    pub files: Vec<File>,
    pub origin: Origin,
    /// The first address in `To`.
    pub recipient: Option<ConversationParty>,
    pub report: Option<DsnReport>,
}

/// Parses a message. The error is the reason to quarantine it.
pub(super) fn parse(raw: &[u8]) -> Result<Email, String> {
    let raw = mime::normalise_line_ends(raw);
    let (header, encoded) = mime::split(&raw)?;
    let mut decoded = mime::decode(&header, encoded);
    let report = DsnReport::parse(&header, &decoded.files);
    // Some servers send bounces from a bare MAILER-DAEMON.
    let daemon = report
        .as_ref()
        .map(|_| ConversationParty { address: "mailer-daemon".to_owned(), ..ConversationParty::default() });
    let from = match party(&header).or(daemon) {
        Some(from) => from,
        None if header.subject().is_none() && raw_field(&header, "From").is_none() => {
            return Err("no valid sender address".to_owned());
        }
        None => {
            decoded.notices.push("This e-mail has no valid sender address to reply to.".to_owned());
            ConversationParty {
                address: UNKNOWN_SENDER.to_owned(),
                name: label(raw_field(&header, "From").unwrap_or_default()),
                ..ConversationParty::default()
            }
        }
    };
    let thread = thread_keys(&header);
    let (mut content, files) = truncate_to_limits(decoded);
    content.headers = metadata(&header, &thread);
    content.envelope = super::address::envelope(&header);
    // Some devices reuse one Message-ID, so a duplicate must also have the same date, subject and body.
    let dedup = header.message_id().map(|id| {
        let fields = [id, raw_field(&header, "Date").unwrap_or_default(), header.subject().unwrap_or_default()];
        blake3::Hasher::new().update(fields.join("\n").as_bytes()).update(encoded).finalize().to_string()
    });
    let subject = label(header.subject().unwrap_or_default());
    Ok(Email {
        origin: Origin::classify(&header, &from.address),
        message: InboundMessage { from, subject, content, dedup, thread, ..InboundMessage::default() },
        recipient: mailbox(header.to()),
        files,
        report,
    })
}

/// Truncates decoded content to the message limits, with a notice for each omission.
fn truncate_to_limits(decoded: mime::Content) -> (MessageContent, Vec<File>) {
    let mime::Content { mut body, mut files, mut notices } = decoded;
    let mut text = body.text.trim().to_owned();
    if text.len() > BODY_BYTES - NOTICES_BYTES {
        files.insert(0, File::new("message.txt", "text/plain", text.clone().into_bytes()));
        text.truncate(text.floor_char_boundary(BODY_BYTES - NOTICES_BYTES));
        notices.push("The text was truncated, and is attached in full as message.txt.".to_owned());
    }
    if body.html.take_if(|html| html.len() > BODY_BYTES).is_some() {
        notices.push("The HTML is too large, and is shown as plain text.".to_owned());
    }
    let (mut kept, mut omitted, mut remaining) = (Vec::new(), Vec::new(), ATTACHMENT_BYTES);
    for mut file in files {
        if kept.len() < ATTACHMENTS && file.bytes.len() <= remaining {
            remaining -= file.bytes.len();
            file.media_type = sniffed_type(&file.media_type, &file.bytes).to_owned();
            kept.push(file);
        } else {
            omitted.push(file.name);
        }
    }
    if !omitted.is_empty() {
        let (mib, names) = (ATTACHMENT_BYTES >> 20, omitted.join(", "));
        notices.push(label(&format!("Attachments beyond {ATTACHMENTS} files or {mib} MiB were omitted: {names}")));
    }
    let content = MessageContent { html: body.html, notices, ..MessageContent::text(text) };
    (content, kept)
}

/// The sender and subject of a message whose body is unusable.
pub(super) fn summary(raw: &[u8]) -> Result<(ConversationParty, String), String> {
    let header = mime::header(raw)?;
    Ok((party(&header).unwrap_or_default(), label(header.subject().unwrap_or_default())))
}

/// The party that sent a message. `Reply-To` takes precedence over `From`, because contact forms send every customer's
/// mail from one address.
fn party(header: &Message<'_>) -> Option<ConversationParty> {
    let (from, reply_to) = (mailbox(header.from()), mailbox(header.reply_to()));
    match (from, reply_to) {
        (Some(from), Some(reply_to)) if from.address != reply_to.address => {
            Some(ConversationParty { claimed: from.address, ..reply_to })
        }
        (from, reply_to) => from.or(reply_to).or_else(|| mailbox(header.sender())),
    }
}

fn mailbox(field: Option<AddressList<'_>>) -> Option<ConversationParty> {
    field?.mailboxes().find_map(|mailbox| {
        let address = mailbox.address().filter(|address| is_address(address))?.to_lowercase();
        Some(ConversationParty {
            address,
            name: label(mailbox.name().unwrap_or_default()),
            ..ConversationParty::default()
        })
    })
}

/// The message's own id, then its ancestors from parent to root.
fn thread_keys(header: &Message<'_>) -> Vec<String> {
    let ancestors =
        [header.in_reply_to(), header.references()].into_iter().flatten().flat_map(|list| list.iter().rev());
    let mut keys: Vec<String> = Vec::new();
    for id in header.message_id().into_iter().chain(ancestors) {
        let is_valid = (1..=MESSAGE_ID_BYTES).contains(&id.len())
            && id.bytes().all(|byte| byte.is_ascii_graphic() && !b"<>".contains(&byte));
        if is_valid && !keys.iter().any(|key| key == id) {
            // At the limit, keep overwriting the last slot, so that it ends up holding the thread's root.
            keys.truncate(THREAD_KEYS - 1);
            keys.push(id.to_owned());
        }
    }
    keys
}

/// The fields that agents see. `thread` is the `References` value of a reply.
fn metadata(header: &Message<'_>, thread: &[String]) -> BTreeMap<String, String> {
    let addresses = |field: Option<AddressList<'_>>| {
        let all = field.into_iter().flat_map(|field| field.mailboxes()).filter_map(|mailbox| mailbox.address());
        label(&all.collect::<Vec<_>>().join(", "))
    };
    let chain = thread.iter().take(limits::REFERENCES as usize).rev().map(|id| format!("<{id}>"));
    let fields = [
        ("from", addresses(header.from())),
        ("to", addresses(header.to())),
        ("cc", addresses(header.cc())),
        ("subject", label(header.subject().unwrap_or_default())),
        ("date", label(raw_field(header, "Date").unwrap_or_default())),
        ("thread", chain.collect::<Vec<_>>().join(" ")),
    ];
    fields.into_iter().filter(|(_, value)| !value.is_empty()).map(|(name, value)| (name.to_owned(), value)).collect()
}
