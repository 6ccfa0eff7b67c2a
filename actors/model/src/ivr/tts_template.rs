//! TTS templates with variables.
//!
//! Static parts are synthesised when a site is applied. Variables are inserted at playback, using recorded prompts
//! where available.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::announcement::{Announcement, Language};
use super::spoken_value::{ValueKind, format_for_tts};
use crate::ids::BlobId;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TextSpec {
    pub voice: Option<String>,
    /// The language of the built-in prompts; `None` if there are none for the text's language.
    pub language: Option<Language>,
    /// The language of the site's custom prompt set for values, such as `de`. Without it, values use the built-in
    /// prompts of `language`, or TTS.
    #[serde(rename = "own_words", default, skip_serializing_if = "Option::is_none")]
    pub prompt_set: Option<String>,
    pub parts: Vec<TextPart>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TextPart {
    /// Static text.
    Fixed {
        /// As written in the site file.
        #[serde(rename = "words")]
        text: String,
        /// The synthesised audio; `None` if the text is only whitespace and punctuation.
        #[serde(rename = "sound")]
        audio: Option<BlobId>,
    },
    /// A call variable.
    Value { name: String, kind: ValueKind },
}

/// A template rendered for one call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpokenText {
    pub voice: Option<String>,
    /// The language of the built-in prompts; `None` if there are none for the text's language.
    pub language: Option<Language>,
    /// The language of the site's custom prompt set for values, such as `de`. Without it, values use the built-in
    /// prompts of `language`, or TTS.
    #[serde(rename = "own_words", default, skip_serializing_if = "Option::is_none")]
    pub prompt_set: Option<String>,
    pub parts: Vec<SpokenPart>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SpokenPart {
    #[serde(rename = "Sound")]
    Audio(BlobId),
    Value(ValueKind, String),
    /// A system prompt.
    Announcement(Language, Announcement),
    Name {
        /// The text for TTS.
        name: String,
        /// The letters that are read out if TTS fails.
        spelling: String,
    },
}

impl TextSpec {
    pub fn variable_names(&self) -> impl Iterator<Item = &str> {
        self.parts.iter().filter_map(|part| match part {
            TextPart::Fixed { .. } => None,
            TextPart::Value { name, .. } => Some(name.as_str()),
        })
    }

    /// Renders the template with these variables. Unset variables are omitted.
    pub fn render(&self, values: &BTreeMap<String, String>) -> SpokenText {
        let parts = self.parts.iter().filter_map(|part| match part {
            TextPart::Fixed { audio, .. } => audio.map(SpokenPart::Audio),
            TextPart::Value { name, kind } => {
                let value = values.get(name)?;
                let formatted = match (self.language, &self.prompt_set) {
                    (None, None) => format_for_tts(*kind, value),
                    _ => value.clone(),
                };
                Some(SpokenPart::Value(*kind, formatted))
            }
        });
        SpokenText {
            voice: self.voice.clone(),
            language: self.language,
            prompt_set: self.prompt_set.clone(),
            parts: parts.collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digits_are_spaced_for_tts_without_prompts() {
        let rendered = |language: Option<Language>, value: &str| {
            let text = TextSpec {
                voice: None,
                language,
                prompt_set: None,
                parts: vec![TextPart::Value { name: "order".to_owned(), kind: ValueKind::Text }],
            };
            let values = BTreeMap::from([("order".to_owned(), value.to_owned())]);
            match text.render(&values).parts.pop() {
                Some(SpokenPart::Value(_, rendered)) => rendered,
                other => panic!("{other:?}"),
            }
        };
        assert_eq!(rendered(None, "0815"), "0 8 1 5");
        assert_eq!(rendered(None, "Anna 12"), "Anna 12");
        assert_eq!(rendered(Some(Language::En), "0815"), "0815");
    }
}
