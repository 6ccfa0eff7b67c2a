//! Synthesises a site's static prompts while it is loaded, reusing the audio of prompts that the active site already
//! has.
//!
//! Each apply request has a time budget. Prompts that do not fit into it get placeholder audio, so that loading can
//! finish, but the site is then not applied. The next request finds the finished prompts in the cache and continues
//! with the rest.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use strowger_media::Clip;
use strowger_model::ids::{BlobId, SpeechId};
use strowger_platform::blobs::BlobStore;
use strowger_platform::operator_error::{OperatorError, code};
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
    engine: Arc<TtsEngine>,
    /// The audio of the active sites' prompts.
    existing: BTreeMap<SpeechId, BlobId>,
    store: BlobStore,
    runtime: Handle,
    /// The end of the time budget for all prompts.
    pub(super) deadline: Instant,
    /// Prompts requested so far.
    total: Cell<usize>,
    /// Prompts skipped because the time budget ran out.
    deferred: Cell<usize>,
}

impl SiteSynthesizer {
    /// A synthesiser that reuses the audio of the active sites in `state`.
    pub fn new(engine: Arc<TtsEngine>, state: &State, store: &BlobStore) -> Self {
        let sites = state.sites.values();
        let existing = sites.flat_map(|row| row.site.tts_cache.iter());
        Self {
            engine,
            existing: existing.map(|(speech, blob)| (*speech, *blob)).collect(),
            store: store.clone(),
            runtime: Handle::current(),
            deadline: Instant::now() + limits::TTS_SITE_BUDGET,
            total: Cell::new(0),
            deferred: Cell::new(0),
        }
    }

    /// An error with the number of deferred prompts, in which case the site must not be applied. `None` if all are
    /// synthesised.
    pub fn incomplete_error(&self) -> Option<OperatorError> {
        let (deferred, total) = (self.deferred.get(), self.total.get());
        let what = format!("{deferred} of {total} TTS prompts are not synthesised yet");
        let next = "reapply the site file: finished prompts are cached";
        (deferred > 0).then(|| OperatorError::new(code::TTS_INCOMPLETE, what, next))
    }
}

impl Synthesizer for SiteSynthesizer {
    fn synthesize(&self, utterance: &Utterance) -> Result<SynthesizedPrompt, TtsError> {
        self.total.set(self.total.get() + 1);
        let speech = self.engine.id(utterance);
        let existing = self.existing.get(&speech);
        if let Some(wav) = existing.and_then(|blob| self.store.read(*blob)) {
            return Ok(SynthesizedPrompt { speech, wav });
        }
        let remaining = self.deadline.saturating_duration_since(Instant::now());
        let timeout = remaining.min(limits::TTS_PROMPT_TIMEOUT);
        let result = self.runtime.block_on(self.engine.synthesize(utterance, timeout));
        if remaining <= limits::TTS_PROMPT_TIMEOUT && matches!(result, Err(TtsError::Timeout(_))) {
            self.deferred.set(self.deferred.get() + 1);
            return StubSynthesizer.synthesize(utterance);
        }
        let wav = result?.to_wav();
        Ok(SynthesizedPrompt { speech, wav })
    }
}
