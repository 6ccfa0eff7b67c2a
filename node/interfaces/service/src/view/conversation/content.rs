//! The parts of a message that are shown inline: a changed subject, the new text of a reply without its quotation,
//! and attachment previews.

use strowger_api as api;
use strowger_model::conversation::{ConversationRow, Message, MessageContent, MessageSender, reply_text};
use strowger_model::fax::header;

/// Outlook formats a forward like a quotation, so only the subject tells them apart.
const FORWARD_PREFIXES: [&str; 8] = ["fw", "fwd", "wg", "tr", "rv", "enc", "转发", "轉寄"];

const REPLY_PREFIXES: [&str; 10] = ["re", "aw", "sv", "antw", "res", "r", "odp", "回复", "回覆", "答复"];

/// A message's own subject, unless it only repeats the conversation's.
pub fn changed_subject<'m>(row: &ConversationRow, message: &'m Message) -> Option<&'m str> {
    let subject = message.content.headers.get("subject")?;
    let topic = without_reply_prefixes(subject);
    (!topic.is_empty() && topic != without_reply_prefixes(&row.subject)).then_some(subject)
}

fn without_reply_prefixes(mut subject: &str) -> &str {
    while let Some((prefix, rest)) = subject.split_once([':', '：'])
        && REPLY_PREFIXES.iter().any(|known| known.eq_ignore_ascii_case(prefix.trim()))
    {
        subject = rest;
    }
    subject.trim()
}

/// The text of an inbound e-mail above its quotation.
pub(super) fn new_text(message: &Message) -> Option<String> {
    let MessageContent { text, headers, envelope, .. } = &message.content;
    let is_email = headers.contains_key("from") || !envelope.from.is_empty();
    if !is_email || message.sender != MessageSender::Customer {
        return None;
    }
    above_quotation(headers.get("subject").map_or("", String::as_str), text).map(str::to_owned)
}

/// The text above a trailing quotation. `None` for a forward, and for inline replies, which make no sense without the
/// quoted lines.
fn above_quotation<'t>(subject: &str, text: &'t str) -> Option<&'t str> {
    let prefix = subject.split_once([':', '：']).map_or("", |(prefix, _)| prefix);
    // A gateway may put a tag such as [EXTERNAL] first.
    let prefix = prefix.rsplit([' ', ']', '[']).find(|word| !word.is_empty()).unwrap_or_default();
    if FORWARD_PREFIXES.iter().any(|known| known.eq_ignore_ascii_case(prefix)) {
        return None;
    }
    let reply = reply_text::split(text);
    let is_forward = |line: &str| line.starts_with("--") && line.contains("Forwarded message");
    if reply.quotation.is_empty() || reply.new_text.is_empty() || reply.quotation.lines().any(is_forward) {
        return None;
    }
    let rest = text.trim_start().strip_prefix(reply.new_text.as_str())?;
    // Keep a signature that precedes the quotation. One that follows it is collapsed together with the quotation.
    let rest = rest.trim_start().strip_prefix(reply.signature.as_str()).unwrap_or(rest);
    text.strip_suffix(rest).map(str::trim)
}

/// A message's attachments. The first one of a fax is its PDF.
pub(super) fn attachments(content: &MessageContent) -> Vec<api::MessageAttachment> {
    let mut files: Vec<_> = content.attachments.iter().map(super::attachment).collect();
    if let Some((pdf, pages)) = files.first_mut().zip(content.headers.get(header::PAGES)) {
        pdf.previews = pages.parse().unwrap_or(0);
    }
    files
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_reply_prefixes_are_ignored_in_a_subject() {
        assert_eq!(without_reply_prefixes("AW: Re : 回复：Order 4711 "), "Order 4711");
        assert_eq!(without_reply_prefixes("Re: CANCEL: Order 4711"), "CANCEL: Order 4711");
    }

    #[test]
    fn only_a_trailing_quotation_is_folded() {
        let outlook = "Yes\n\nFrom: Acme\nSent: Sunday\nTo: Anna\n\nBlue?";
        let attached = format!("{outlook}\n---------- Forwarded message ----------\nInvoice");
        for (subject, text, expected) in [
            ("Re: x", "Yes\nRegards\nAnna\n\nOn 3 Jan, Acme wrote:\n> Blue?", Some("Yes\nRegards\nAnna")),
            ("RE: FW: x", outlook, Some("Yes")),
            ("[EXTERNAL] FW: x", outlook, None),
            ("Re: x", attached.as_str(), None),
            ("Re: x", "Hello\n> Blue?\nyes\n> Large?\nno", None),
            ("Re: x", "> Blue?", None),
            ("x", "No quotation", None),
        ] {
            assert_eq!(above_quotation(subject, text), expected, "{subject}: {text}");
        }
    }
}
