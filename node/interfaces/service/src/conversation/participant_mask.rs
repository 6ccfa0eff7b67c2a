//! Masks the participants of an e-mail conversation in message bodies, where quoted and forwarded text names them.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use strowger_model::conversation::{ConversationRow, Medium, MessageContent, participants};
use strowger_model::ports::RowsRead;
use strowger_model::site::PrivacyLevel;
use strowger_platform::masking::HIDDEN;
use strowger_state::crm::participant::address_spans;

/// The addresses and display names to hide.
#[derive(Debug, Default)]
pub struct ParticipantMask {
    /// In lower case.
    addresses: BTreeSet<String>,
    /// Display names, each with its address. Longest first, since one may contain another.
    names: Vec<(String, String)>,
}

impl ParticipantMask {
    /// The mask for a role with this privacy level. It is empty for channels other than e-mail.
    pub fn new(rows: &dyn RowsRead, row: &ConversationRow, level: PrivacyLevel) -> Self {
        if level == PrivacyLevel::Full || row.medium() != Medium::Email {
            return Self::default();
        }
        let mut addresses: BTreeSet<String> = participants::addresses(rows, row).into_iter().collect();
        addresses.insert(row.party.claimed.to_lowercase());
        let mut names = BTreeSet::new();
        if level == PrivacyLevel::Hidden {
            names.insert((row.party.name.clone(), row.party.address.to_lowercase()));
            for message in participants::recent_messages(rows, row) {
                let envelope = *message.content.envelope;
                names.insert((envelope.from_name, envelope.from.to_lowercase()));
            }
        }
        let mut names: Vec<_> = names.into_iter().filter(|(name, _)| name.len() > 1).collect();
        names.sort_by_key(|(name, _)| Reverse(name.len()));
        Self { addresses, names }
    }

    /// Leaves an address and its display name visible.
    pub fn exempt(&mut self, address: &str) {
        let address = address.to_lowercase();
        self.addresses.remove(&address);
        self.names.retain(|(_, name_address)| *name_address != address);
    }

    /// Masks a message. HTML that names a participant is dropped, since editing could break its markup.
    pub fn redact_content(&self, content: &mut MessageContent) {
        self.redact(&mut content.text);
        content.html.take_if(|html| self.redact(html));
    }

    /// Masks a text; true if it changed.
    pub fn redact(&self, text: &mut String) -> bool {
        if self.addresses.is_empty() {
            return false;
        }
        let local_parts = address_spans(text).filter_map(|span| {
            let found = text.get(span.clone())?;
            let length = found.rfind('@')?;
            self.addresses.contains(&found.to_lowercase()).then_some((span.start, length))
        });
        let mut masked = mask_spans(text, local_parts);
        for (name, _) in &self.names {
            masked = mask_name(&masked, name);
        }
        let is_changed = masked != *text;
        *text = masked;
        is_changed
    }
}

fn mask_name(text: &str, name: &str) -> String {
    // Chinese has neither case nor spaces between words.
    let is_cased = |c: char| c.is_lowercase() || c.is_uppercase();
    let words = text.match_indices(name).filter_map(|(start, _)| {
        let (before, after) = (text.get(..start)?, text.get(start + name.len()..)?);
        (!before.ends_with(is_cased) && !after.starts_with(is_cased)).then_some((start, name.len()))
    });
    mask_spans(text, words)
}

/// Replaces ascending spans, each a start and a length.
fn mask_spans(text: &str, spans: impl Iterator<Item = (usize, usize)>) -> String {
    let (mut masked, mut offset) = (String::new(), 0);
    for (start, length) in spans {
        masked.extend([text.get(offset..start).unwrap_or_default(), HIDDEN]);
        offset = start + length;
    }
    masked + text.get(offset..).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_participants_are_masked() {
        let people = [("Ann", "ann@a.example"), ("李明", "li@a.example"), ("Ben", "ben@a.example")];
        let mut mask = ParticipantMask {
            addresses: people.map(|(_, address)| address.to_owned()).into(),
            names: people.map(|(name, address)| (name.to_owned(), address.to_owned())).into(),
        };
        mask.exempt("Ben@a.example");
        let unmasked = "Annual joann@a.example Ben <ben@a.example>";
        let mut content = MessageContent::text(format!("Ann <ANN@a.example>, 李明写道 {unmasked}"));
        content.html = Some("<a href='mailto:li@a.example'>me</a>".to_owned());
        mask.redact_content(&mut content);
        assert_eq!(content.text, format!("**** <****@a.example>, ****写道 {unmasked}"));
        assert_eq!(content.html, None);
    }
}
