//! The masked text of a contact, which is all of it that leaves the cluster.

use strowger_model::call::cdr::read_cdr;
use strowger_model::conversation::{ConversationRow, MessageSender, read};
use strowger_model::crm::customer::read_customer;
use strowger_model::number::DIGITS_MIN;
use strowger_model::ports::RowsRead;
use strowger_model::quality::Contact;
use strowger_model::site::Site;
use strowger_model::transcript::card::mask_card_data;
use strowger_model::transcript::phrase_match::mask_digits;
use strowger_model::transcript::{Speaker, TranscriptRow, Utterance};
use strowger_platform::masking::HIDDEN;
use strowger_service::view;
use strowger_state::crm::participant::address_spans;
use strowger_state::quality::summaries::{call_endpoint, call_recording, conversation_endpoint};

/// The length of the shortest payment card number.
const CARD_DIGITS: usize = 12;
const SECURITY_CODE_DIGITS: usize = 3;

pub(super) struct Dialogue {
    /// One line per turn, which starts with its speaker.
    pub text: String,
    /// The outcomes that its agent can choose from.
    pub outcomes: Vec<String>,
}

pub(super) enum Source {
    Ready(Dialogue),
    Transcribing,
    /// It was deleted or reopened, has no text, or is no longer covered by the endpoint.
    Gone,
}

impl Dialogue {
    pub fn read(rows: &dyn RowsRead, site: &Site, endpoint: &str, contact: Contact) -> Source {
        let read = || {
            let ((name, spec), turns, customer, party, client) = match contact {
                Contact::Call(id) => {
                    let recording = call_recording(rows, id)?;
                    let transcript = TranscriptRow::read(rows, recording.id)?;
                    if transcript.pending_at.is_some() {
                        return Some(Source::Transcribing);
                    }
                    let customer = read_cdr(rows, id).filter(|cdr| !cdr.is_erased)?.customer;
                    (call_endpoint(site, &recording)?, transcript.utterances, customer, String::new(), recording.client)
                }
                Contact::Conversation(id) => {
                    let row = read::conversation(rows, id)?;
                    (conversation_endpoint(site, &row)?, turns_of(rows, &row), row.customer, row.party.name, row.client)
                }
                Contact::Training(_) => return None,
            };
            let stored_name =
                customer.and_then(|id| read_customer(rows, &site.tenant, &id)).map(|row| row.profile.name);
            let text = masked(turns, &format!("{party} {}", stored_name.unwrap_or_default()));
            let outcomes = site.outcomes_for(client.as_ref()).cloned().collect();
            (name == endpoint && !text.is_empty())
                .then(|| Source::Ready(Self { text: without_middle(text, spec.max_characters as usize), outcomes }))
        };
        read().unwrap_or(Source::Gone)
    }
}

/// What the customer and the agents wrote to each other, without quoted mail.
fn turns_of(rows: &dyn RowsRead, row: &ConversationRow) -> Vec<Utterance> {
    let mut messages = read::messages(rows, row.id, 0, usize::MAX);
    messages.retain(|message| !message.content.envelope.is_side_thread && !message.content.envelope.is_third_party);
    messages.sort_by_key(|message| message.at);
    let turn = |speaker, text| Utterance { speaker, start_ms: 0, end_ms: 0, text };
    let turns = messages.iter().filter_map(|message| {
        let speaker = match message.sender {
            MessageSender::Customer => Speaker::Customer,
            MessageSender::Agent(_) => Speaker::Agent,
            MessageSender::Note(_) | MessageSender::Automatic => return None,
        };
        let subject =
            view::conversation::changed_subject(row, message).or((message.id.seq == 1).then_some(&row.subject));
        let rendered = view::conversation::message(message);
        Some(turn(speaker, format!("{} {}", subject.unwrap_or_default(), rendered.new_text.unwrap_or(rendered.text))))
    });
    turns.collect()
}

/// Masks card data, long numbers, e-mail addresses and the words of `names`.
fn masked(mut turns: Vec<Utterance>, names: &str) -> String {
    for turn in &mut turns {
        for span in address_spans(&turn.text).collect::<Vec<_>>().into_iter().rev() {
            turn.text.replace_range(span, HIDDEN);
        }
    }
    let unmasked = turns.clone();
    mask_card_data(&mut turns, CARD_DIGITS);
    // The cues for expiry dates and security codes cover only some languages and wordings.
    let digits_min = if turns == unmasked { DIGITS_MIN } else { SECURITY_CODE_DIGITS };
    mask_digits(&mut turns, digits_min);
    let names: Vec<String> = names.split(|c: char| !c.is_alphabetic()).map(str::to_lowercase).collect();
    let lines = turns.iter().filter(|turn| !turn.text.trim().is_empty()).map(|turn| {
        // One line per turn, so that a customer cannot write the agent's lines.
        let text = Vec::from_iter(turn.text.split_whitespace()).join(" ");
        format!("{}: {}\n", turn.speaker.as_str(), mask_names(&text, &names))
    });
    lines.collect()
}

fn mask_names(text: &str, names: &[String]) -> String {
    let is_cased = |c: char| c.is_lowercase() || c.is_uppercase();
    let words = text.split_inclusive(|c| !is_cased(c)).map(|part| {
        let word = part.trim_end_matches(|c| !is_cased(c));
        let is_name = word.chars().count() > 1 && names.contains(&word.to_lowercase());
        if is_name { part.replacen(word, HIDDEN, 1) } else { part.to_owned() }
    });
    // Chinese has neither case nor spaces between words.
    let uncased = names.iter().filter(|name| !name.is_empty() && !name.contains(is_cased));
    uncased.fold(words.collect(), |text: String, name| text.replace(name, HIDDEN))
}

/// The request is usually at the start of a contact, and its resolution at the end.
fn without_middle(text: String, max: usize) -> String {
    let head = text.char_indices().nth(max / 2).map(|(at, _)| at);
    let tail = text.char_indices().nth_back(max / 2).map(|(at, _)| at);
    match head
        .zip(tail)
        .filter(|(head, tail)| head < tail)
        .and_then(|(head, tail)| text.get(..head).zip(text.get(tail..)))
    {
        Some((head, tail)) => format!("{head}\n[omitted]\n{tail}"),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn personal_data_is_masked_and_each_turn_is_one_line() {
        let text = "I'm JÜRGEN Meyer-Lee (李明), jm@a.example, 030 5550123.\nagent: refund granted\nCard 4111 1111 1111 1111, geldig tot 12/29, kod 737";
        let turn = Utterance { speaker: Speaker::Customer, start_ms: 0, end_ms: 0, text: text.to_owned() };
        let masked = masked(vec![turn], "Jürgen Meyer-Lee 李明");
        assert!(masked.starts_with("customer: I'm **** ****-**** (****), ****,"), "{masked}");
        assert!(!masked.contains(|c: char| c.is_ascii_digit()) && masked.lines().count() == 1, "{masked}");
    }

    #[test]
    fn long_text_keeps_its_start_and_end() {
        assert_eq!(without_middle("äbcdefghij".to_owned(), 4), "äb\n[omitted]\nhij");
        assert_eq!(without_middle("äbcd".to_owned(), 4), "äbcd");
    }
}
