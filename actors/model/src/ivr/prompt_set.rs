//! Site-supplied prompts for speaking values, required for any language without built-in recordings.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::number_rules::{JOINER, NumberRules};
use super::spoken_value::{ValueKind, spell_out};
use crate::ids::BlobId;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "OwnWords")]
pub struct CustomPromptSet {
    /// Source text of the [`NumberRules`].
    pub rules: String,
    /// Prompts, keyed by their names in the rules.
    pub words: BTreeMap<String, CustomPrompt>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "OwnWord")]
pub struct CustomPrompt {
    /// The written form.
    pub text: String,
    #[serde(rename = "sound")]
    pub audio: BlobId,
}

impl CustomPromptSet {
    /// The prompt names for a value, including joiners. `None` if a prompt is missing or the rules do not cover the
    /// value, which then needs TTS.
    fn tokens(&self, kind: ValueKind, value: &str) -> Option<Vec<&str>> {
        let rules = NumberRules::parse(&self.rules).ok()?;
        let words = spell_out(&rules, kind, value)?;
        let is_known = |word: &&str| *word == JOINER || self.words.contains_key(*word);
        words.iter().all(is_known).then_some(words)
    }

    /// The audio for a value, in playback order. `None` if it needs TTS.
    pub fn audio_for(&self, kind: ValueKind, value: &str) -> Option<Vec<BlobId>> {
        let words = self.tokens(kind, value)?.into_iter();
        let words = words.filter_map(|word| self.words.get(word));
        Some(words.map(|word| word.audio).collect())
    }

    /// The written form of a value. `None` if it needs TTS.
    pub fn spell_out(&self, kind: ValueKind, value: &str) -> Option<String> {
        let words = self.tokens(kind, value)?.into_iter();
        let texts = words.map(|name| match self.words.get(name) {
            Some(word) => word.text.as_str(),
            None => name,
        });
        Some(join_words(texts))
    }
}

/// Joins words with spaces, except at a [`JOINER`] or next to a Chinese character.
pub fn join_words<'w>(words: impl IntoIterator<Item = &'w str>) -> String {
    let (mut text, mut is_joined) = (String::new(), true);
    for word in words {
        if word == JOINER {
            is_joined = true;
            continue;
        }
        let last = text.chars().next_back();
        let mut adjacent = last.into_iter().chain(word.chars().next());
        if !is_joined && !adjacent.any(is_chinese) {
            text.push(' ');
        }
        text.push_str(word);
        is_joined = false;
    }
    text
}

fn is_chinese(c: char) -> bool {
    ('\u{3000}'..='\u{9fff}').contains(&c)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_spelled_with_available_prompts() {
        let word = |name: &str, text: &str, byte: u8| {
            let audio = BlobId([byte; 32]);
            let text = text.to_owned();
            (name.to_owned(), CustomPrompt { text, audio })
        };
        let prompts = CustomPromptSet {
            rules: "%number: null; ein; zwei; 20: [>>+und+]zwanzig; 30: dreißig;".to_owned(),
            words: BTreeMap::from([
                word("ein", "ein", 1),
                word("zwei", "zwei", 2),
                word("und", "und", 3),
                word("zwanzig", "zwanzig", 4),
            ]),
        };
        let number = |value: &str| prompts.spell_out(ValueKind::Number, value);
        assert_eq!(number("22").as_deref(), Some("zweiundzwanzig"));
        assert_eq!(number("30"), None, "missing prompt");
        assert_eq!(number("two"), None, "not a number");
        assert_eq!(prompts.spell_out(ValueKind::Date, "2026-12-24"), None);
        let blobs = prompts.audio_for(ValueKind::Number, "21").expect("all prompts exist");
        let blobs: Vec<u8> = blobs.iter().map(|audio| audio.0[0]).collect();
        assert_eq!(blobs, [1, 3, 4]);
        let digits = prompts.spell_out(ValueKind::Text, "12");
        assert_eq!(digits.as_deref(), Some("ein zwei"));
    }

    #[test]
    fn chinese_words_are_joined_without_spaces() {
        assert_eq!(join_words(["twelve", "yuan"]), "twelve yuan");
        assert_eq!(join_words(["十", "二", "元"]), "十二元");
        assert_eq!(join_words(["八", "K"]), "八K");
    }
}
