//! Renders system prompts from a site's prompt pack. The phrases have the built-in structure, but use the pack's
//! recordings and number rules.

use strowger_model::ivr::announcement::{self, Announcement, Language, PromptToken};
use strowger_model::ivr::feature_code_result::{ReportPhrase, report_prompts};
use strowger_model::ivr::number_rules::NumberRules;
use strowger_model::ivr::numerals::Numerals;
use strowger_model::ivr::prompt_set::CustomPromptSet;
use strowger_model::voicemail::prompts::{VoicemailPrompt, voicemail_prompt_names};

use crate::speech::cache::AudioCache;
use crate::speech::limits;
use crate::speech::system_prompts::{self, SystemPrompts};

/// Optional prompts that only announce an extra menu option. If a pack lacks one, it is skipped, which is better than
/// switching to English mid-menu.
const MENU_HINTS: [PromptToken; 3] = ["mail-operator", "mail-keep-choice", "mail-options-choice"];

/// A phrase built from system prompts.
#[derive(Clone, Copy, Debug)]
pub enum Phrase<'a> {
    Announcement(&'a Announcement),
    Voicemail(&'a [VoicemailPrompt]),
    /// Part of the result of a feature code.
    Report(&'a ReportPhrase),
}

impl Phrase<'_> {
    pub fn prompt_names<'t>(self, language: impl Numerals<'t>) -> Vec<&'t str> {
        match self {
            Self::Announcement(announcement) => announcement::announcement_prompts(language, announcement),
            Self::Voicemail(prompts) => {
                prompts.iter().flat_map(|prompt| voicemail_prompt_names(language, prompt)).collect()
            }
            Self::Report(phrase) => report_prompts(language, phrase),
        }
    }

    /// Renders the phrase, skipping prompts that the pack omits. `None` if the result is empty or too long, or this
    /// node lacks a recording.
    pub fn render(self, pack: &CustomPromptSet, cache: &AudioCache, built_in: &SystemPrompts) -> Option<Vec<i16>> {
        let rules = NumberRules::parse(&pack.rules).ok()?;
        let mut samples = Vec::new();
        for name in self.prompt_names(&rules) {
            if let Some(word) = pack.words.get(name) {
                samples.extend_from_slice(cache.clip(word.audio)?.pcm());
            } else if let Some(word) = english_fallback(name) {
                samples.extend(built_in.render_words(Language::En, &[word]));
            }
            if samples.len() > limits::TEXT_SAMPLES_MAX {
                return None;
            }
        }
        (!samples.is_empty()).then_some(samples)
    }
}

/// The English fallback for a prompt that a pack lacks.
fn english_fallback(name: &str) -> Option<PromptToken> {
    system_prompts::optional(name).filter(|name| !MENU_HINTS.contains(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn omitted_fragments_and_menu_hints_have_no_english_fallback() {
        assert_eq!(english_fallback("night-on"), Some("night-on"));
        assert_eq!(english_fallback("in-line"), None);
        for hint in MENU_HINTS {
            assert!(system_prompts::optional(hint).is_some(), "{hint}");
            assert_eq!(english_fallback(hint), None);
        }
    }
}
