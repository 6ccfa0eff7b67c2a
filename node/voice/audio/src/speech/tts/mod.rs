//! Text-to-speech.
//!
//! Texts in sound. A program of this machine speaks them: espeak-ng, unless the node file names another.
//!
//! Texts of a site are spoken when it is applied ([`of_site`]). A value that is known only during a call is
//! spoken then ([`TtsEngine`]), and put between the others ([`caller`]).
//!
//! Invariants: a text comes to the program on its standard input, and into its command line only if the node file asks
//! for that; the time of each text, its sound, and the programs that run at once are bounded.

pub mod caller;
pub mod check;
pub mod of_site;
mod program;
mod sound;

use std::sync::Arc;
use std::time::Duration;

use strowger_cluster::{Cluster, Liveness};
use strowger_media::{Clip, ClipError};
use strowger_model::ids::{BlobId, SpeechId};
use strowger_model::ivr::speech::Language;
use strowger_platform::config::USUAL_PROGRAM;
use strowger_platform::fault::{OperatorError, code};
use strowger_platform::peer::{BlobsPresent, PeerRequest, TtsCacheEntry, send_request};
use strowger_supervisor::task;
use tokio::sync::Semaphore;

use self::program::TtsCommand;
use crate::speech::limits;
use crate::speech::sounds::AudioCache;

/// The voice for Chinese. The other ones of espeak-ng, `cmn` and `zh`, read most characters as English
/// names of letters.
const CHINESE: &str = "cmn-latn-pinyin";
/// The voice for everything else.
const ENGLISH: &str = "en-us";

/// Languages that are written in Chinese characters.
const IN_HANZI: [&str; 7] = ["cmn", "zh", "yue", "hak", "nan", "wuu", "ja"];

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Utterance {
    /// The name of the voice, as the program knows it.
    pub voice: String,
    /// The text, on one line.
    pub text: String,
}

/// True for a name of a voice that can stand in a command line.
pub fn is_valid_voice_name(name: &str) -> bool {
    let is_plain = |one: char| one.is_ascii_alphanumeric() || "-_+.".contains(one);
    let begins = name.starts_with(|one: char| one.is_ascii_alphanumeric());
    begins && name.len() <= limits::NAME_LETTERS_MAX && name.chars().all(is_plain)
}

/// The language in the name of a voice, such as `en` of `en-gb` and `zh` of `zh_CN-huayan`.
fn language_of(voice: &str) -> Option<&str> {
    let first = voice.split(['-', '_', '+', '.']).next()?;
    // `mb` stands for MBROLA, whose voices speak many languages.
    let is_language = (2..=3).contains(&first.len()) && first != "mb";
    is_language.then_some(first)
}

/// True for a text with Chinese or Japanese characters. Their full stop is enough: a text of nothing but
/// values has no others.
fn has_hanzi(text: &str) -> bool {
    let ranges = ['\u{3001}'..='\u{30ff}', '\u{3400}'..='\u{9fff}'];
    text.chars().any(|one| ranges.iter().any(|range| range.contains(&one)))
}

/// Programs take each line for a text of its own.
fn on_one_line(text: &str) -> String {
    let words: Vec<&str> = text.split_whitespace().collect();
    words.join(" ")
}

impl Utterance {
    /// A text in the voice that the site names, unless that belongs to a language which is written
    /// otherwise.
    pub fn new(own: Option<&str>, text: &str) -> Self {
        let has_hanzi = has_hanzi(text);
        let suits = |voice: &&str| {
            let language = language_of(voice);
            language.is_none_or(|one| IN_HANZI.contains(&one) == has_hanzi)
        };
        let usual = if has_hanzi { CHINESE } else { ENGLISH };
        Self { voice: own.filter(suits).unwrap_or(usual).to_owned(), text: on_one_line(text) }
    }

    pub fn with_text(&self, text: &str) -> Self {
        Self { voice: self.voice.clone(), text: on_one_line(text) }
    }

    /// The language of the recorded words that go with it; `None` if there are none in its language.
    pub fn language(&self) -> Option<Language> {
        match language_of(&self.voice) {
            Some("en") => Some(Language::En),
            Some("cmn" | "zh") => Some(Language::Zh),
            Some(_) => None,
            None if has_hanzi(&self.text) => Some(Language::Zh),
            None => Some(Language::En),
        }
    }

    /// The code of its language, such as `de`, by which folders of words are found.
    pub fn language_code(&self) -> &str {
        match self.language() {
            Some(language) => language.as_str(),
            None => language_of(&self.voice).unwrap_or_default(),
        }
    }

    /// The hash of this text as a program speaks it.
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
    /// There is no such program on this machine.
    #[error("{0} is not installed on this node")]
    Missing(String),
    #[error("{program} failed: {why}")]
    Failed {
        program: String,
        /// Its first words about that.
        why: String,
    },
    #[error("timed out after {} s", .0.as_secs())]
    Late(Duration),
    /// Its sound is longer than can be stored.
    #[error("the TTS engine produced more than {} MiB of audio", limits::SPEECH_BYTES_MAX >> 20)]
    TooLong,
    /// It gave no sound that can be played.
    #[error("the TTS engine produced invalid audio: {0}")]
    Sound(#[from] ClipError),
    /// It gave silence.
    #[error("the TTS engine produced no audio")]
    Silence,
}

impl TtsError {
    fn remedy(&self) -> &'static str {
        match self {
            Self::Missing(program) if USUAL_PROGRAM.starts_with(program.as_str()) => {
                "run `apt install espeak-ng` on that node, or record the prompt and set `play` to its file"
            }
            Self::Missing(_) => "install it, or correct `voice` in the node file",
            Self::Failed { .. } | Self::Sound(_) | Self::Silence => "check `voice` in the site file and the node file",
            Self::Late(_) => "shorten the text, or check `voice` in the node file",
            Self::TooLong => "shorten the text",
        }
    }

    pub fn to_diagnostic(&self, text: &str) -> OperatorError {
        let beginning: String = text.chars().take(40).collect();
        let what = format!("TTS failed for \"{beginning}\": {self}");
        OperatorError::new(code::SPEECH, what, self.remedy())
    }
}

/// Speaks texts with the program of this node. What was spoken stays in memory, beside the other sounds.
pub struct TtsEngine {
    program: TtsCommand,
    sounds: Arc<AudioCache>,
    /// The other nodes, which get what callers hear.
    cluster: Option<Cluster>,
    /// Programs that may still be started.
    places: Semaphore,
}

impl TtsEngine {
    /// Voices of this program: a command line with `{voice}` for the name of the voice and, if the program does not read
    /// the text from its standard input, `{text}`.
    pub fn new(program: &str, sounds: Arc<AudioCache>, cluster: Cluster) -> Arc<Self> {
        Self::among(program, sounds, Some(cluster))
    }

    /// The same for a node that knows no others.
    pub fn standalone(program: &str, sounds: Arc<AudioCache>) -> Arc<Self> {
        Self::among(program, sounds, None)
    }

    fn among(program: &str, sounds: Arc<AudioCache>, cluster: Option<Cluster>) -> Arc<Self> {
        Arc::new(Self {
            program: TtsCommand::new(program),
            sounds,
            cluster,
            places: Semaphore::new(limits::SPEAKING_AT_ONCE),
        })
    }

    fn id(&self, utterance: &Utterance) -> SpeechId {
        utterance.id(self.program.command())
    }

    fn known(&self, speech: SpeechId) -> Option<Arc<Clip>> {
        self.sounds.clip(BlobId(speech.0))
    }

    fn keep(&self, speech: SpeechId, clip: Arc<Clip>) {
        self.sounds.insert(BlobId(speech.0), clip);
    }

    /// The sound of a text, which is spoken within `limit` unless it is known.
    pub async fn synthesize(&self, utterance: &Utterance, limit: Duration) -> Result<Arc<Clip>, TtsError> {
        let speech = self.id(utterance);
        if let Some(known) = self.known(speech) {
            return Ok(known);
        }
        let clip = Arc::new(self.speak_anew(utterance, limit).await?);
        self.keep(speech, Arc::clone(&clip));
        Ok(clip)
    }

    /// The sound that the program makes of a text within `limit`.
    async fn speak_anew(&self, utterance: &Utterance, limit: Duration) -> Result<Clip, TtsError> {
        // A site may have thousands of texts behind the one at which its time was over.
        if limit.is_zero() {
            return Err(TtsError::Late(limit));
        }
        let speaking = async {
            let _place = self.places.acquire().await;
            let wav = self.program.run(utterance).await?;
            let text = utterance.text.clone();
            let made = task::spawn_blocking(move || sound::decode_clip(wav, &text));
            made.await.unwrap_or(Err(TtsError::Silence))
        };
        let made = tokio::time::timeout(limit, speaking).await;
        made.map_err(|_| TtsError::Late(limit))?
    }

    /// The same for a text that is spoken to somebody now. The other nodes get the sound too: one of them may
    /// have the call, or get it after the death of this one.
    pub async fn synthesize_and_share(
        self: &Arc<Self>,
        utterance: &Utterance,
        limit: Duration,
    ) -> Result<Arc<Clip>, TtsError> {
        let speech = self.id(utterance);
        if let Some(known) = self.known(speech) {
            return Ok(known);
        }
        let clip = self.synthesize(utterance, limit).await?;
        let (own, sound) = (Arc::clone(self), Arc::clone(&clip));
        task::spawn(async move { own.spread(speech, &sound).await });
        Ok(clip)
    }

    async fn spread(&self, speech: SpeechId, clip: &Clip) {
        let Some(cluster) = &self.cluster else { return };
        let sound = clip.to_wav();
        let request = PeerRequest::Spoken(TtsCacheEntry { speech, sound });
        for member in cluster.members() {
            let is_alive = matches!(member.liveness, Liveness::Alive { .. });
            if is_alive && member.node != cluster.node() {
                let deadline = limits::BLOB_PIECE_DEADLINE;
                let _ = send_request::<BlobsPresent>(cluster, member.node, &request, deadline).await;
            }
        }
    }

    /// Keeps what another node has spoken. False if that is no sound.
    pub async fn cache_from_peer(&self, spoken: TtsCacheEntry) -> bool {
        let read = task::spawn_blocking(move || Clip::from_wav(&spoken.sound));
        let Ok(Ok(clip)) = read.await else {
            return false;
        };
        self.keep(spoken.speech, Arc::new(clip));
        true
    }
}

#[cfg(test)]
mod limit_tests;
#[cfg(test)]
mod tests;
