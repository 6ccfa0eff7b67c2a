//! Renders a TTS prompt for one caller from static segments, recorded words for values, and on-demand synthesis.
//!
//! Invariant: the caller waits at most [`limits::TTS_VALUE_TIMEOUT`] per value for the TTS engine, after which a
//! recorded fallback prompt plays.

use std::sync::Arc;

use strowger_media::Clip;
use strowger_model::ids::BlobId;
use strowger_model::ivr::speech::{Announcement, Language};
use strowger_model::ivr::text::{SpokenPart, SpokenText};
use strowger_model::ivr::value::{ValueKind, format_for_tts};
use strowger_model::site::Site;
use strowger_platform::fault::code;
use tracing::{debug, warn};

use super::{TtsEngine, Utterance};
use crate::speech::limits;
use crate::speech::prompt_pack::Phrase;
use crate::speech::sounds::AudioCache;
use crate::speech::system_prompts::{NOT_SPOKEN, SystemPrompts, custom_value_prompts, value_prompts};

/// Assembles TTS prompts for a site's callers.
pub struct TtsRenderer<'s> {
    pub speech: &'s SystemPrompts,
    pub sounds: &'s AudioCache,
    /// Synthesises anything that is neither built in nor cached.
    pub voices: &'s Arc<TtsEngine>,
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
                SpokenPart::Sound(id) => match self.sounds.clip(*id) {
                    Some(clip) => samples.extend_from_slice(clip.pcm()),
                    None => warn!(sound = %id, "TTS prompt segment missing on this node"),
                },
                SpokenPart::Announcement(language, announcement) => {
                    samples.extend(self.announce(*language, announcement))
                }
                SpokenPart::Name { name, spelling } => samples.extend(self.say_name(text, name, spelling).await),
                SpokenPart::Value(kind, value) => {
                    samples.extend(self.say(text, (*kind, value.as_str())).await);
                }
            }
        }
        Clip::from_pcm(samples)
    }

    fn announce(&self, language: Language, announcement: &Announcement) -> Vec<i16> {
        let phrase = Phrase::Announcement(announcement);
        if !matches!(language, Language::Pack(_)) {
            return self.speech.render_phrase(language, phrase);
        }
        let pack = self.site.own_words.get(&language.code());
        pack.and_then(|pack| phrase.render(pack, self.sounds, self.speech))
            .unwrap_or_else(|| self.speech.render_phrase(Language::En, phrase))
    }

    /// Synthesises a name, or spells it with recorded letters if there is no working TTS engine.
    async fn say_name(&self, text: &SpokenText, name: &str, spelling: &str) -> Vec<i16> {
        let utterance = Utterance::new(text.voice.as_deref(), name);
        match self.voices.synthesize_and_share(&utterance, limits::VALUE_SPOKEN).await {
            Ok(clip) => clip.pcm().to_vec(),
            Err(why) => {
                debug!(%why, "TTS failed for a name; spelling it instead");
                self.say(text, (ValueKind::Digits, spelling)).await
            }
        }
    }

    /// Renders a value to PCM.
    async fn say(&self, text: &SpokenText, (kind, value): (ValueKind, &str)) -> Vec<i16> {
        let timezone = &self.site.timezone;
        let short: String = value.chars().take(limits::TEXT_LETTERS_MAX).collect();
        let own = text.own_words.as_ref();
        let own = own.and_then(|language| self.site.own_words.get(language));
        let said = own.and_then(|own| custom_value_prompts(own, (kind, &short), timezone));
        if let Some(samples) = said.and_then(|sounds| self.samples(&sounds)) {
            return samples;
        }
        let language = text.language.unwrap_or_default();
        if let Some(words) = value_prompts(text.language, (kind, &short), timezone) {
            return self.speech.render_words(language, &words);
        }
        if !short.contains(char::is_alphanumeric) {
            return Vec::new();
        }
        let read = match (text.language, &text.own_words) {
            (None, Some(_)) => format_for_tts(kind, &short),
            _ => short,
        };
        let utterance = Utterance::new(text.voice.as_deref(), &read);
        let spoken = self.voices.synthesize_and_share(&utterance, limits::VALUE_SPOKEN);
        match spoken.await {
            Ok(clip) => clip.pcm().to_vec(),
            // The value may be personal data, so it is not logged.
            Err(why) => {
                warn!(code = code::SPEECH, %why, "TTS failed for a prompt variable");
                let own = own.and_then(|own| own.words.get(NOT_SPOKEN));
                let own = own.and_then(|word| self.samples(&[word.sound]));
                own.unwrap_or_else(|| self.speech.render_words(language, &[NOT_SPOKEN]))
            }
        }
    }

    /// Concatenates these clips. `None` if they are too long, or if this node lacks one, since dropping a word would
    /// change the value.
    fn samples(&self, sounds: &[BlobId]) -> Option<Vec<i16>> {
        let clips = sounds.iter().map(|id| self.sounds.clip(*id));
        let clips: Option<Vec<Arc<Clip>>> = clips.collect();
        let clips = clips?;
        let length: usize = clips.iter().map(|clip| clip.pcm().len()).sum();
        let samples = clips.iter().flat_map(|clip| clip.pcm()).copied();
        (length <= limits::TEXT_SAMPLES_MAX).then(|| samples.collect())
    }
}
