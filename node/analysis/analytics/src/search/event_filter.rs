//! A byte-level prefilter that skips events unrelated to a data subject without decoding them. Events are too numerous
//! and short-lived to index.

use strowger_model::crm::DataSubject;
use strowger_model::ids::CustomerId;
use strowger_model::number::DIGITS_MIN;

use super::terms::last_digits;

/// The substrings that an encoded event must contain to mention a subject.
pub(super) struct EventFilter<'a> {
    /// The last digits of each number.
    number_suffixes: Vec<String>,
    /// IDs, addresses and the name.
    words: Vec<&'a str>,
}

impl<'a> EventFilter<'a> {
    pub fn new(person: &'a DataSubject) -> Self {
        let numbers = person.numbers.iter().chain(&person.shared);
        let texts = person.emails.iter().chain(person.attributable_addresses()).chain([&person.name]);
        let words = texts.map(String::as_str).chain(person.ids().map(CustomerId::as_str));
        Self {
            // One digit fewer than the minimum, because in free text a leading `+` counts towards a number's length.
            number_suffixes: numbers.map(|number| last_digits(&number.to_string(), DIGITS_MIN - 1)).collect(),
            words: words.filter(|word| !word.is_empty()).collect(),
        }
    }

    /// False only if the event certainly does not mention the person.
    pub fn may_match(&self, event: &[u8]) -> bool {
        let mut digits = String::with_capacity(event.len());
        let mut rest = event;
        loop {
            rest = match rest {
                // A trunk prefix, as in `+49 (0)30`, is not part of the number.
                [b'(', b'0', b')', tail @ ..] => tail,
                [digit @ b'0'..=b'9', tail @ ..] => {
                    digits.push(char::from(*digit));
                    tail
                }
                [_, tail @ ..] => tail,
                [] => break,
            };
        }
        let has_word = |word: &&str| event.windows(word.len()).any(|part| part.eq_ignore_ascii_case(word.as_bytes()));
        self.number_suffixes.iter().any(|suffix| digits.contains(suffix.as_str())) || self.words.iter().any(has_word)
    }
}

#[cfg(test)]
mod tests {
    use strowger_model::encoding::encode_row;

    use super::*;

    #[test]
    fn mentions_match_in_any_format() {
        let person = DataSubject {
            customer: Some(CustomerId::from("C-7")),
            name: "Anna Meyer".to_owned(),
            ..DataSubject::from_number("+493012345678".parse().expect("a number"))
        };
        let filter = EventFilter::new(&person);
        for (text, is_match) in [
            ("call 030 / 1234-56 78", true),
            ("+49 30 12345 (0)678", true),
            ("ANNA MEYER is waiting", true),
            ("C-1,C-7", true),
            ("Ben Meyer, +493012345679", false),
        ] {
            assert_eq!(filter.may_match(&encode_row(&text)), is_match, "{text}");
        }
    }
}
