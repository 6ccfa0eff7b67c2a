//! Synthesises a site's static prompts while it is loaded, reusing the audio of prompts that the active site already
//! has.
//!
//! One request has time for only a limited number of prompts. The rest get placeholder audio that must never be played,
//! so that loading can finish. The next request finds the finished prompts in the cache and continues.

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
    /// The hash of command, voice and text.
    pub speech: SpeechId,
    pub wav: Vec<u8>,
}

pub trait Synthesizer {
    /// Synthesises an utterance. Blocking.
    fn synthesize(&self, utterance: &Utterance) -> Result<SynthesizedPrompt, TtsError>;
}

/// Returns placeholder audio, for sites that are only validated or inspected.
#[derive(Clone, Copy, Debug)]
pub struct StubSynthesizer;

impl Synthesizer for StubSynthesizer {
    fn synthesize(&self, utterance: &Utterance) -> Result<SynthesizedPrompt, TtsError> {
        let speech = utterance.id("");
        // The audio differs per text, as real synthesis would.
        let samples = speech.0.iter().map(|byte| i16::from(*byte));
        let wav = Clip::from_pcm(samples.collect()).to_wav();
        Ok(SynthesizedPrompt { speech, wav })
    }
}

/// Synthesises the prompts of a site that is being applied. Use it from a blocking thread of a Tokio runtime.
pub struct SiteSynthesizer {
    voices: Arc<TtsEngine>,
    /// The audio of the active sites' prompts.
    known: BTreeMap<SpeechId, BlobId>,
    store: BlobStore,
    runtime: Handle,
    /// The end of the time budget for all prompts.
    pub(super) until: Instant,
    /// Prompts requested so far.
    texts: Cell<usize>,
    /// Prompts skipped because the time budget ran out.
    left: Cell<usize>,
}

impl SiteSynthesizer {
    /// A synthesiser that reuses the audio of the active sites in `state`.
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

    /// An error with the number of deferred prompts, in which case the site must not be applied. `None` if all are
    /// synthesised.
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
