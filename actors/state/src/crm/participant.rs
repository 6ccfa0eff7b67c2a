//! Export and erasure for a data subject who took part in another customer's e-mail conversation, on Cc or as the
//! recipient of a forward.

use std::ops::Range;

use strowger_model::conversation::{Message, MessageContent, is_same_address, read};
use strowger_model::crm::data_subject::REDACTED;
use strowger_model::encoding::{decode_row, encode_row, rewrite_strings};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::scan::scan_all;

use super::personal_data::{ErasureAction, SubjectScanner};
use crate::tables::Context;

/// A message that the person sent or received in another customer's conversation.
pub struct Participation {
    pub message: Message,
    pub address: String,
    pub is_author: bool,
}

impl SubjectScanner<'_> {
    /// The messages that the person wrote or received without being the conversation's customer.
    pub fn participations(&self, rows: &dyn RowsRead, limit: usize) -> Vec<Participation> {
        let table = Table::ConversationMessage;
        let found = scan_all(rows, table, Vec::new(), None).filter_map(|(key, value)| {
            let message: Message = decode_row(&value)?;
            let narrowed = self.narrowed(table, &self.context(rows, &key), &value);
            let addresses = narrowed.as_ref().unwrap_or(self).participant_addresses(rows, &message);
            let envelope = &message.content.envelope;
            let author = addresses.iter().find(|address| is_same_address(address, &envelope.from));
            let address =
                author.or_else(|| addresses.iter().find(|address| envelope.is_addressed_to(address)))?.clone();
            let is_author = author.is_some() && envelope.is_third_party;
            Some(Participation { message, address, is_author })
        });
        found.take(limit).collect()
    }

    /// Erases the content of the participant's own messages, and their address from all others.
    pub(crate) fn scan_message(&self, ctx: &Context<'_>, value: &[u8]) -> ErasureAction {
        self.redact_texts(value, self.without_participant(ctx.rows, value))
    }

    pub(crate) fn scan_draft(&self, value: &[u8]) -> ErasureAction {
        let changed = self.person.scope.as_ref().and_then(|_| without_addresses(value, &self.emails));
        self.redact_texts(value, changed)
    }

    fn without_participant(&self, rows: &dyn RowsRead, value: &[u8]) -> Option<Vec<u8>> {
        self.person.scope.as_ref().filter(|_| !self.emails.is_empty())?;
        let stored: Message = decode_row(value)?;
        let addresses = self.participant_addresses(rows, &stored);
        let mut message: Message = decode_row(&without_addresses(value, &addresses)?)?;
        let content = &mut message.content;
        content.original = None;
        if content.envelope.is_third_party && content.envelope.from == REDACTED {
            content.envelope.from_name.clear();
            *content = MessageContent { envelope: content.envelope.clone(), ..MessageContent::text(REDACTED) };
        }
        Some(encode_row(&message))
    }

    /// The data subject's e-mail addresses, except the one that is this conversation's customer address. That one is
    /// handled through the ownership of the conversation row.
    fn participant_addresses(&self, rows: &dyn RowsRead, message: &Message) -> Vec<String> {
        let row = read::conversation(rows, message.id.conversation).filter(|row| row.tenant == *self.tenant);
        let is_other = |address: &&String| row.as_ref().is_some_and(|row| !row.is_customer_address(address));
        self.emails.iter().filter(is_other).cloned().collect()
    }
}

/// The e-mail addresses that an erasure would detect in a text.
pub fn mentioned_addresses(text: &str) -> impl Iterator<Item = &str> {
    address_spans(text).filter_map(move |span| text.get(span))
}

/// The byte ranges of the e-mail addresses in a text.
pub fn address_spans(text: &str) -> impl Iterator<Item = Range<usize>> {
    // Chinese text has no spaces around an address, so split at CJK characters, unless the address itself contains
    // them.
    let is_cjk = |ch: char| ch >= '\u{2e80}';
    let splits_at_cjk =
        !text.split_once('@').is_some_and(|(local, domain)| local.ends_with(is_cjk) || domain.starts_with(is_cjk));
    let is_separator = move |ch: char| splits_at_cjk && is_cjk(ch) || !ch.is_alphanumeric() && !"@._%+-'".contains(ch);
    let mut end = 0;
    text.split_inclusive(is_separator).filter_map(move |piece| {
        end += piece.len();
        let word = piece.trim_start_matches(['\'', '.']);
        let (start, word) = (end - word.len(), word.trim_end_matches(|ch: char| !ch.is_alphanumeric()));
        word.contains('@').then_some(start..start + word.len())
    })
}

fn without_addresses(value: &[u8], addresses: &[String]) -> Option<Vec<u8>> {
    rewrite_strings(value, |field, text| {
        // Skip author fields: the author of a reply or note may be a user whose login name is an e-mail address.
        if ["Agent", "Note"].contains(&field) {
            return None;
        }
        let (mut redacted, mut copied_to) = (String::new(), 0);
        for span in address_spans(text) {
            let found = text.get(span.clone())?;
            if addresses.iter().any(|address| is_same_address(address, found)) {
                redacted.extend([text.get(copied_to..span.start)?, REDACTED]);
                copied_to = span.end;
            }
        }
        let rest = text.get(copied_to..).filter(|_| copied_to > 0)?;
        Some(redacted + rest)
    })
}
