//! Speaks the texts of a site while it is read. Those that the site in force has too are taken from there.
//!
//! A request has no time for many texts. Those that are left get a sound that nobody may hear, so that the site is read
//! to its end. The next request finds what was spoken, and goes on.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use strowger_media::Clip;
use strowger_model::ids::{BlobId, SpeechId};
use strowger_platform::blobs::BlobStore;
use strowger_platform::fault::{OperatorError, code};
use strowger_state::State;
use tokio::runtime::Handle;

use super::{TtsEngine, TtsError, Utterance};
use crate::speech::limits;

#[derive(Clone, Debug)]
pub struct SynthesizedPrompt {
    /// The text.
    pub speech: SpeechId,
    pub wav: Vec<u8>,
}

pub trait Synthesizer {
    /// Speaks a text. Blocks until that is done.
    fn synthesize(&self, utterance: &Utterance) -> Result<SynthesizedPrompt, TtsError>;
}

/// Gives each text a sound that nobody hears, for sites that are only looked at.
#[derive(Clone, Copy, Debug)]
pub struct StubSynthesizer;

impl Synthesizer for StubSynthesizer {
    fn synthesize(&self, utterance: &Utterance) -> Result<SynthesizedPrompt, TtsError> {
        let speech = utterance.id("");
        // Each text has another one, as it would have if it were spoken.
        let samples = speech.0.iter().map(|byte| i16::from(*byte));
        let wav = Clip::from_pcm(samples.collect()).to_wav();
        Ok(SynthesizedPrompt { speech, wav })
    }
}

/// Speaks the texts of a site that is to be applied. Call it from a thread that may block, of a runtime.
pub struct SiteSynthesizer {
    voices: Arc<TtsEngine>,
    /// The sounds of texts in force.
    known: BTreeMap<SpeechId, BlobId>,
    store: BlobStore,
    runtime: Handle,
    /// When the last text must be spoken.
    pub(super) until: Instant,
    /// How many texts the site has so far.
    texts: Cell<usize>,
    /// Those of them for which there was no time.
    left: Cell<usize>,
}

impl SiteSynthesizer {
    /// A voice for a site that comes in the place of those in force.
    pub fn new(voices: Arc<TtsEngine>, state: &State, store: &BlobStore) -> Self {
        let sites = state.sites.values();
        let known = sites.flat_map(|row| row.site.spoken.iter());
        Self {
            voices,
            known: known.map(|(speech, sound)| (*speech, *sound)).collect(),
            store: store.clone(),
            runtime: Handle::current(),
            until: Instant::now() + limits::SITE_SPOKEN,
            texts: Cell::new(0),
            left: Cell::new(0),
        }
    }

    /// Says how many texts are left. Such a site must not be applied. `None` once all are spoken.
    pub fn incomplete_error(&self) -> Option<OperatorError> {
        let (left, texts) = (self.left.get(), self.texts.get());
        let what = format!("{left} of {texts} TTS prompts are not synthesised yet");
        let next = "reapply the site file: finished prompts are cached";
        (left > 0).then(|| OperatorError::new(code::TEXTS_LEFT, what, next))
    }
}

impl Synthesizer for SiteSynthesizer {
    fn synthesize(&self, utterance: &Utterance) -> Result<SynthesizedPrompt, TtsError> {
        self.texts.set(self.texts.get() + 1);
        let speech = self.voices.id(utterance);
        let known = self.known.get(&speech);
        if let Some(wav) = known.and_then(|sound| self.store.read(*sound)) {
            return Ok(SynthesizedPrompt { speech, wav });
        }
        let left = self.until.saturating_duration_since(Instant::now());
        let limit = left.min(limits::TEXT_SPOKEN);
        let spoken = self.runtime.block_on(self.voices.synthesize(utterance, limit));
        if left <= limits::TEXT_SPOKEN && matches!(spoken, Err(TtsError::Late(_))) {
            self.left.set(self.left.get() + 1);
            return StubSynthesizer.synthesize(utterance);
        }
        let wav = spoken?.to_wav();
        Ok(SynthesizedPrompt { speech, wav })
    }
}
