//! Addresses: the recipients of an inbound e-mail, and internationalised domains (RFC 5891).

use strowger_model::conversation::{InboundMessage, MailEnvelope, is_same_address, participants, read};
use strowger_model::limits::{LABEL_BYTES, MAIL_RECIPIENTS};
use strowger_platform::mail_server::is_address;

use crate::channels::connector::Session;

/// The `To` and `Cc` of an inbound e-mail.
pub(super) fn envelope(header: &mail_parser::Message<'_>) -> Box<MailEnvelope> {
    let addresses = |field: Option<mail_parser::AddressList<'_>>, limit: usize| -> Vec<String> {
        let mailboxes = field.into_iter().flat_map(|field| field.mailboxes());
        let all = mailboxes.filter_map(|mailbox| mailbox.address()).map(str::to_lowercase);
        all.filter(|address| address.len() <= LABEL_BYTES && is_address(address)).take(limit).collect()
    };
    let to = addresses(header.to(), MAIL_RECIPIENTS);
    let cc = addresses(header.cc(), MAIL_RECIPIENTS - to.len());
    Box::new(MailEnvelope { to, cc, ..MailEnvelope::default() })
}

/// Rewrites a reply's addresses to the spelling used in its conversation, since mail clients convert to and from
/// Punycode.
pub(super) fn match_spelling(session: &Session, message: &mut InboundMessage) -> Option<()> {
    let envelope = &mut *message.content.envelope;
    let all = [&mut message.from.address, &mut message.from.claimed]
        .into_iter()
        .chain(&mut envelope.to)
        .chain(&mut envelope.cc);
    let mut international = all.filter(|address| !address.is_ascii() || address.contains("xn--")).peekable();
    international.peek()?;
    let rows = session.context.cluster.rows();
    let mut known = vec![session.spec.email.address.clone()];
    if let Some(row) = message.conversation.and_then(|id| read::conversation(&*rows, id)) {
        known.push(row.party.address.clone());
        known.extend(participants::addresses(&*rows, &row));
    }
    for address in international {
        if let Some(spelling) = find(known.iter(), address) {
            *address = spelling;
        }
    }
    Some(())
}

/// Finds the candidate that equals this address, in Unicode or Punycode.
pub(super) fn find<'a>(mut candidates: impl Iterator<Item = &'a String>, address: &str) -> Option<String> {
    let address = to_punycode(address);
    candidates.find(|candidate| is_same_address(&to_punycode(candidate), &address)).cloned()
}

/// Converts the domain to Punycode, so that SMTPUTF8 is needed only if the local part is not ASCII.
pub(super) fn to_punycode(address: &str) -> String {
    let parts = address.rsplit_once('@').filter(|(_, domain)| !domain.is_ascii());
    let encoded = parts.and_then(|(local, domain)| Some(format!("{local}@{}", url::Host::parse(domain).ok()?)));
    encoded.unwrap_or_else(|| address.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unicode_and_punycode_domains_match() {
        let known = "Info@bücher.example".to_owned();
        assert_eq!(to_punycode(&known), "Info@xn--bcher-kva.example");
        assert_eq!(find([&known].into_iter(), "info@xn--bcher-kva.example").as_ref(), Some(&known));
    }
}
