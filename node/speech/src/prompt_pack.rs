//! System prompts from a site's prompt pack: the built-in sentences, with the pack's recordings and number rules.

use strowger_core::ivr::feature_code_result::{ReportPhrase, report_prompts};
use strowger_core::ivr::number_rules::NumberRules;
use strowger_core::ivr::numerals::Numerals;
use strowger_core::ivr::prompt_set::CustomPromptSet;
use strowger_core::ivr::speech::{self, Announcement};
use strowger_core::voicemail::prompts::{VoicemailPrompt, voicemail_prompt_names};

use crate::limits;
use crate::sounds::AudioCache;

/// Something that is said with system prompts.
#[derive(Clone, Copy, Debug)]
pub enum Phrase<'a> {
    /// A queue, conference or after-hours announcement.
    Announcement(&'a Announcement),
    /// Voicemail prompts.
    Voicemail(&'a [VoicemailPrompt]),
    /// Part of the result of a feature code.
    Report(&'a ReportPhrase),
}

impl Phrase<'_> {
    /// The names of its recordings.
    pub fn prompt_names<'t>(self, language: impl Numerals<'t>) -> Vec<&'t str> {
        match self {
            Self::Announcement(announcement) => {
                speech::announcement_prompts(language, announcement)
            }
            Self::Voicemail(all) => all
                .iter()
                .flat_map(|one| voicemail_prompt_names(language, one))
                .collect(),
            Self::Report(said) => report_prompts(language, said),
        }
    }

    /// Its samples, without the prompts that the pack omits. `None` if nothing is left, if this node lacks a
    /// recording, or if they are too long.
    pub fn render(self, pack: &CustomPromptSet, sounds: &AudioCache) -> Option<Vec<i16>> {
        let rules = NumberRules::parse(&pack.rules).ok()?;
        let mut samples = Vec::new();
        for word in self
            .prompt_names(&rules)
            .into_iter()
            .filter_map(|name| pack.words.get(name))
        {
            samples.extend_from_slice(sounds.clip(word.sound)?.pcm());
            if samples.len() > limits::TEXT_SAMPLES_MAX {
                return None;
            }
        }
        (!samples.is_empty()).then_some(samples)
    }
}
