//! Renders a TTS prompt for one caller from static segments, recorded words for values, and on-demand synthesis.
//!
//! Invariant: the caller waits at most [`limits::TTS_VALUE_TIMEOUT`] per value for the TTS engine, after which a
//! recorded fallback prompt plays.

use std::sync::Arc;

use strowger_media::Clip;
use strowger_model::ids::BlobId;
use strowger_model::ivr::announcement::{Announcement, Language};
use strowger_model::ivr::spoken_value::{ValueKind, format_for_tts};
use strowger_model::ivr::tts_template::{SpokenPart, SpokenText};
use strowger_model::site::Site;
use strowger_platform::operator_error::code;
use tracing::{debug, warn};

use super::{TtsEngine, Utterance};
use crate::speech::cache::AudioCache;
use crate::speech::limits;
use crate::speech::prompt_pack::Phrase;
use crate::speech::system_prompts::{NOT_SPOKEN, SystemPrompts, custom_value_prompts, value_prompts};

/// Assembles TTS prompts for a site's callers.
pub struct TtsRenderer<'s> {
    pub system_prompts: &'s SystemPrompts,
    pub cache: &'s AudioCache,
    /// Synthesises anything that is neither built in nor cached.
    pub engine: &'s Arc<TtsEngine>,
    pub site: Arc<Site>,
}

impl TtsRenderer<'_> {
    pub async fn render(&self, text: &SpokenText) -> Clip {
        let mut samples: Vec<i16> = Vec::new();
        for part in &text.parts {
            if samples.len() >= limits::TEXT_SAMPLES_MAX {
                warn!("TTS prompt too long; truncated");
                break;
            }
            match part {
                SpokenPart::Audio(id) => match self.cache.clip(*id) {
                    Some(clip) => samples.extend_from_slice(clip.pcm()),
                    None => warn!(blob = %id, "TTS prompt segment missing on this node"),
                },
                SpokenPart::Announcement(language, announcement) => {
                    samples.extend(self.announce(*language, announcement))
                }
                SpokenPart::Name { name, spelling } => samples.extend(self.render_name(text, name, spelling).await),
                SpokenPart::Value(kind, value) => {
                    samples.extend(self.render_value(text, (*kind, value.as_str())).await);
                }
            }
        }
        Clip::from_pcm(samples)
    }

    fn announce(&self, language: Language, announcement: &Announcement) -> Vec<i16> {
        let phrase = Phrase::Announcement(announcement);
        if !matches!(language, Language::Pack(_)) {
            return self.system_prompts.render_phrase(language, phrase);
        }
        let pack = self.site.prompt_sets.get(&language.code());
        pack.and_then(|pack| phrase.render(pack, self.cache, self.system_prompts))
            .unwrap_or_else(|| self.system_prompts.render_phrase(Language::En, phrase))
    }

    /// Synthesises a name, or spells it with recorded letters if there is no working TTS engine.
    async fn render_name(&self, text: &SpokenText, name: &str, spelling: &str) -> Vec<i16> {
        let utterance = Utterance::new(text.voice.as_deref(), name);
        match self.engine.synthesize_and_share(&utterance, limits::TTS_VALUE_TIMEOUT).await {
            Ok(clip) => clip.pcm().to_vec(),
            Err(reason) => {
                debug!(%reason, "TTS failed for a name; spelling it instead");
                self.render_value(text, (ValueKind::Digits, spelling)).await
            }
        }
    }

    /// Renders a value to PCM.
    async fn render_value(&self, text: &SpokenText, (kind, value): (ValueKind, &str)) -> Vec<i16> {
        let timezone = &self.site.timezone;
        let truncated: String = value.chars().take(limits::TTS_CHARS_MAX).collect();
        let set_name = text.prompt_set.as_ref();
        let prompt_set = set_name.and_then(|language| self.site.prompt_sets.get(language));
        let blobs = prompt_set.and_then(|set| custom_value_prompts(set, (kind, &truncated), timezone));
        if let Some(samples) = blobs.and_then(|ids| self.concat_clips(&ids)) {
            return samples;
        }
        let language = text.language.unwrap_or_default();
        if let Some(words) = value_prompts(text.language, (kind, &truncated), timezone) {
            return self.system_prompts.render_words(language, &words);
        }
        if !truncated.contains(char::is_alphanumeric) {
            return Vec::new();
        }
        let input = match (text.language, &text.prompt_set) {
            (None, Some(_)) => format_for_tts(kind, &truncated),
            _ => truncated,
        };
        let utterance = Utterance::new(text.voice.as_deref(), &input);
        let synthesis = self.engine.synthesize_and_share(&utterance, limits::TTS_VALUE_TIMEOUT);
        match synthesis.await {
            Ok(clip) => clip.pcm().to_vec(),
            // The value may be personal data, so it is not logged.
            Err(reason) => {
                warn!(code = code::TTS_FAILED, %reason, "TTS failed for a prompt variable");
                let set = prompt_set.and_then(|set| set.words.get(NOT_SPOKEN));
                let fallback = set.and_then(|word| self.concat_clips(&[word.audio]));
                fallback.unwrap_or_else(|| self.system_prompts.render_words(language, &[NOT_SPOKEN]))
            }
        }
    }

    /// Concatenates these clips. `None` if they are too long, or if this node lacks one, since dropping a word would
    /// change the value.
    fn concat_clips(&self, ids: &[BlobId]) -> Option<Vec<i16>> {
        let clips = ids.iter().map(|id| self.cache.clip(*id));
        let clips: Option<Vec<Arc<Clip>>> = clips.collect();
        let clips = clips?;
        let length: usize = clips.iter().map(|clip| clip.pcm().len()).sum();
        let samples = clips.iter().flat_map(|clip| clip.pcm()).copied();
        (length <= limits::TEXT_SAMPLES_MAX).then(|| samples.collect())
    }
}
