//! Text-to-speech through a local command: espeak-ng, unless the node file names another.
//!
//! A site's static texts are synthesised when it is applied ([`static_prompts`]). Values known only during a call are
//! synthesised on demand ([`TtsEngine`]) and spliced between the static parts ([`render`]).
//!
//! Invariants: text is passed on stdin, and on the command line only if the node file requests it; synthesis time,
//! output size and the number of concurrent processes are bounded.

pub mod check;
mod command;
mod postprocess;
pub mod render;
pub mod static_prompts;

use std::sync::Arc;
use std::time::Duration;

use strowger_cluster::{Cluster, Liveness};
use strowger_media::{Clip, ClipError};
use strowger_model::ids::{BlobId, SpeechId};
use strowger_model::ivr::announcement::Language;
use strowger_platform::config::DEFAULT_TTS_COMMAND;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::peer_rpc::{BlobsPresent, PeerRequest, TtsCacheEntry, send_request};
use strowger_supervisor::task;
use tokio::sync::Semaphore;

use self::command::TtsCommand;
use crate::speech::cache::AudioCache;
use crate::speech::limits;

/// The default voice for Chinese. espeak-ng's other voices, `cmn` and `zh`, read most characters as English letter
/// names.
const CHINESE_VOICE: &str = "cmn-latn-pinyin";
/// The default voice for all other text.
const ENGLISH_VOICE: &str = "en-us";

/// Languages that are written in Chinese characters.
const HANZI_LANGUAGES: [&str; 7] = ["cmn", "zh", "yue", "hak", "nan", "wuu", "ja"];

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Utterance {
    /// The TTS engine's name for the voice.
    pub voice: String,
    /// The text, on one line.
    pub text: String,
}

/// True if the voice name is safe to use on a command line.
pub fn is_valid_voice_name(name: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_+.".contains(c);
    let has_valid_start = name.starts_with(|c: char| c.is_ascii_alphanumeric());
    has_valid_start && name.len() <= limits::NAME_CHARS_MAX && name.chars().all(is_plain)
}

/// The language prefix of a voice name, such as `en` in `en-gb` or `zh` in `zh_CN-huayan`.
fn language_of(voice: &str) -> Option<&str> {
    let first = voice.split(['-', '_', '+', '.']).next()?;
    // `mb` stands for MBROLA, whose voices speak many languages.
    let is_language = (2..=3).contains(&first.len()) && first != "mb";
    is_language.then_some(first)
}

/// True if the text has Chinese or Japanese characters. CJK punctuation counts too, because it is the only hint of the
/// language in a template that consists solely of variables.
fn has_hanzi(text: &str) -> bool {
    let ranges = ['\u{3001}'..='\u{30ff}', '\u{3400}'..='\u{9fff}'];
    text.chars().any(|c| ranges.iter().any(|range| range.contains(&c)))
}

/// Joins the text into one line, because TTS engines treat each line as a separate utterance.
fn single_line(text: &str) -> String {
    let words: Vec<&str> = text.split_whitespace().collect();
    words.join(" ")
}

impl Utterance {
    /// Uses the site's voice, unless its language is written in a different script from the text.
    pub fn new(site_voice: Option<&str>, text: &str) -> Self {
        let has_hanzi = has_hanzi(text);
        let matches_script = |voice: &&str| {
            let language = language_of(voice);
            language.is_none_or(|code| HANZI_LANGUAGES.contains(&code) == has_hanzi)
        };
        let default_voice = if has_hanzi { CHINESE_VOICE } else { ENGLISH_VOICE };
        Self { voice: site_voice.filter(matches_script).unwrap_or(default_voice).to_owned(), text: single_line(text) }
    }

    pub fn with_text(&self, text: &str) -> Self {
        Self { voice: self.voice.clone(), text: single_line(text) }
    }

    /// The matching built-in prompt language, if there is one.
    pub fn language(&self) -> Option<Language> {
        match language_of(&self.voice) {
            Some("en") => Some(Language::En),
            Some("cmn" | "zh") => Some(Language::Zh),
            Some(_) => None,
            None if has_hanzi(&self.text) => Some(Language::Zh),
            None => Some(Language::En),
        }
    }

    /// The language code, such as `de`, used to select a prompt set.
    pub fn language_code(&self) -> &str {
        match self.language() {
            Some(language) => language.as_str(),
            None => language_of(&self.voice).unwrap_or_default(),
        }
    }

    /// The cache key: a hash of command, voice and text.
    fn id(&self, program: &str) -> SpeechId {
        let mut hash = blake3::Hasher::new();
        for part in [program, &self.voice, &self.text] {
            hash.update(part.as_bytes()).update(&[0]);
        }
        SpeechId(*hash.finalize().as_bytes())
    }
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum TtsError {
    /// The TTS command is not installed.
    #[error("{0} is not installed on this node")]
    Missing(String),
    #[error("{program} failed: {reason}")]
    Failed {
        program: String,
        /// The start of its error output.
        reason: String,
    },
    #[error("timed out after {} s", .0.as_secs())]
    Timeout(Duration),
    /// The audio is too large to store.
    #[error("the TTS engine produced more than {} MiB of audio", limits::SPEECH_BYTES_MAX >> 20)]
    TooLong,
    /// The output is not playable audio.
    #[error("the TTS engine produced invalid audio: {0}")]
    InvalidAudio(#[from] ClipError),
    /// The output is silent.
    #[error("the TTS engine produced no audio")]
    Silence,
}

impl TtsError {
    fn remedy(&self) -> &'static str {
        match self {
            Self::Missing(program) if DEFAULT_TTS_COMMAND.starts_with(program.as_str()) => {
                "run `apt install espeak-ng` on that node, or record the prompt and set `play` to its file"
            }
            Self::Missing(_) => "install it, or correct `voice` in the node file",
            Self::Failed { .. } | Self::InvalidAudio(_) | Self::Silence => {
                "check `voice` in the site file and the node file"
            }
            Self::Timeout(_) => "shorten the text, or check `voice` in the node file",
            Self::TooLong => "shorten the text",
        }
    }

    pub fn to_diagnostic(&self, text: &str) -> OperatorError {
        let excerpt: String = text.chars().take(40).collect();
        let what = format!("TTS failed for \"{excerpt}\": {self}");
        OperatorError::new(code::TTS_FAILED, what, self.remedy())
    }
}

/// Synthesises speech with this node's TTS command. Results go into the shared audio cache.
pub struct TtsEngine {
    command: TtsCommand,
    cache: Arc<AudioCache>,
    /// Used to share audio synthesised for callers with the other nodes.
    cluster: Option<Cluster>,
    /// Limits concurrent TTS processes.
    permits: Semaphore,
}

impl TtsEngine {
    /// `command` is a command line with a `{voice}` placeholder, and `{text}` if it does not read the text from stdin.
    pub fn new(command: &str, cache: Arc<AudioCache>, cluster: Cluster) -> Arc<Self> {
        Self::build(command, cache, Some(cluster))
    }

    /// Like [`Self::new`], without a cluster.
    pub fn standalone(command: &str, cache: Arc<AudioCache>) -> Arc<Self> {
        Self::build(command, cache, None)
    }

    fn build(command: &str, cache: Arc<AudioCache>, cluster: Option<Cluster>) -> Arc<Self> {
        Arc::new(Self {
            command: TtsCommand::new(command),
            cache,
            cluster,
            permits: Semaphore::new(limits::TTS_CONCURRENCY),
        })
    }

    fn id(&self, utterance: &Utterance) -> SpeechId {
        utterance.id(self.command.command())
    }

    fn cached(&self, speech: SpeechId) -> Option<Arc<Clip>> {
        self.cache.clip(BlobId(speech.0))
    }

    fn store(&self, speech: SpeechId, clip: Arc<Clip>) {
        self.cache.insert(BlobId(speech.0), clip);
    }

    /// Returns the cached audio, or synthesises it within `timeout`.
    pub async fn synthesize(&self, utterance: &Utterance, timeout: Duration) -> Result<Arc<Clip>, TtsError> {
        let speech = self.id(utterance);
        if let Some(cached) = self.cached(speech) {
            return Ok(cached);
        }
        let clip = Arc::new(self.synthesize_uncached(utterance, timeout).await?);
        self.store(speech, Arc::clone(&clip));
        Ok(clip)
    }

    async fn synthesize_uncached(&self, utterance: &Utterance, timeout: Duration) -> Result<Clip, TtsError> {
        // Fail fast: thousands of texts may remain after a site's time budget has run out.
        if timeout.is_zero() {
            return Err(TtsError::Timeout(timeout));
        }
        let synthesis = async {
            let _permit = self.permits.acquire().await;
            let wav = self.command.run(utterance).await?;
            let text = utterance.text.clone();
            let result = task::spawn_blocking(move || postprocess::decode_clip(wav, &text));
            result.await.unwrap_or(Err(TtsError::Silence))
        };
        let result = tokio::time::timeout(timeout, synthesis).await;
        result.map_err(|_| TtsError::Timeout(timeout))?
    }

    /// Like `synthesize`, for a live call. The audio is also sent to the other nodes, one of which may own the call or
    /// take it over on failover.
    pub async fn synthesize_and_share(
        self: &Arc<Self>,
        utterance: &Utterance,
        timeout: Duration,
    ) -> Result<Arc<Clip>, TtsError> {
        let speech = self.id(utterance);
        if let Some(cached) = self.cached(speech) {
            return Ok(cached);
        }
        let clip = self.synthesize(utterance, timeout).await?;
        let (this, shared) = (Arc::clone(self), Arc::clone(&clip));
        task::spawn(async move { this.broadcast(speech, &shared).await });
        Ok(clip)
    }

    async fn broadcast(&self, speech: SpeechId, clip: &Clip) {
        let Some(cluster) = &self.cluster else { return };
        let audio = clip.to_wav();
        let request = PeerRequest::CacheTts(TtsCacheEntry { speech, audio });
        for member in cluster.members() {
            let is_alive = matches!(member.liveness, Liveness::Alive { .. });
            if is_alive && member.node != cluster.node() {
                let timeout = limits::BLOB_CHUNK_DEADLINE;
                let _ = send_request::<BlobsPresent>(cluster, member.node, &request, timeout).await;
            }
        }
    }

    /// Caches audio synthesised by another node. False if it cannot be decoded.
    pub async fn cache_from_peer(&self, entry: TtsCacheEntry) -> bool {
        let decoded = task::spawn_blocking(move || Clip::from_wav(&entry.audio));
        let Ok(Ok(clip)) = decoded.await else {
            return false;
        };
        self.store(entry.speech, Arc::new(clip));
        true
    }
}

#[cfg(test)]
mod limit_tests;
#[cfg(test)]
mod tests;
