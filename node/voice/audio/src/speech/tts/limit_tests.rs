//! TTS limits during a call, and the fallback for each.

use std::fs;
use std::path::Path;
use std::time::Instant;

use strowger_model::ivr::prompt_set::{CustomPrompt, CustomPromptSet};
use strowger_model::ivr::text::{SpokenPart, SpokenText};
use strowger_model::ivr::value::ValueKind;
use strowger_model::site::Site;
use strowger_platform::blobs::{BlobSource, BlobStore};
use strowger_state::State;
use tempfile::TempDir;
use tokio::sync::Notify;
use tokio::task::JoinSet;

use super::caller::TtsRenderer;
use super::of_site::{SiteSynthesizer, Synthesizer};
use super::*;
use crate::speech::system_prompts::{NOT_SPOKEN, SystemPrompts};

/// Long enough even on a heavily loaded machine.
const SOON: Duration = Duration::from_secs(30);

/// A blob source with a single audio file.
struct OneFile(BlobId, Vec<u8>);

impl BlobSource for OneFile {
    fn blob(&self, id: BlobId) -> Option<Vec<u8>> {
        (id == self.0).then(|| self.1.clone())
    }

    fn arrivals(&self) -> Arc<Notify> {
        Arc::default()
    }
}

/// The ID of that audio file.
const FILE: BlobId = BlobId([7; 32]);

/// A scripted TTS engine that runs in its own temporary directory.
struct Bench {
    folder: TempDir,
    sounds: Arc<AudioCache>,
    voices: Arc<TtsEngine>,
}

/// Half a second of a tone, as a WAV file.
fn tone() -> Vec<u8> {
    let tone = (0..4_000).map(|place| if place % 20 < 10 { 9_000 } else { -9_000 });
    Clip::from_pcm(tone.collect()).to_wav()
}

/// An engine that runs these shell commands, with a cache of `capacity` bytes. Its directory contains `tone.wav`.
fn bench(commands: &str, room: usize) -> Bench {
    let folder = tempfile::tempdir().expect("temp dir");
    let (place, script) = (folder.path(), folder.path().join("speaks"));
    fs::write(place.join("tone.wav"), tone()).expect("written");
    let commands = format!("cd {}\n{commands}", place.display());
    fs::write(&script, commands).expect("written");
    let sounds = AudioCache::with_capacity(Arc::new(OneFile(FILE, tone())), room);
    let sounds = Arc::new(sounds);
    let program = format!("sh {}", script.display());
    let voices = TtsEngine::standalone(&program, Arc::clone(&sounds));
    Bench { folder, sounds, voices }
}

impl Bench {
    /// The lines that the script has written to a file.
    fn lines(&self, file: &str) -> Vec<String> {
        let text = fs::read_to_string(self.folder.path().join(file));
        text.unwrap_or_default().lines().map(str::to_owned).collect()
    }

    /// Seeds the cache with audio for this text, and returns its samples.
    fn knows(&self, text: &str) -> Vec<i16> {
        let samples = vec![9_000; 100];
        let speech = self.voices.id(&english(text));
        let clip = Clip::from_pcm(samples.clone());
        self.voices.keep(speech, Arc::new(clip));
        samples
    }

    /// Renders a prompt for a caller of this site.
    async fn hears(&self, speech: &SystemPrompts, site: Site, text: &SpokenText) -> Vec<i16> {
        let voice = TtsRenderer { speech, sounds: &self.sounds, voices: &self.voices, site: Arc::new(site) };
        voice.render(text).await.pcm().to_vec()
    }
}

fn english(text: &str) -> Utterance {
    Utterance::new(None, text)
}

/// A prompt in this language that consists of a customer's name.
fn name(name: &str, language: Option<Language>, own_words: Option<&str>) -> SpokenText {
    SpokenText {
        voice: None,
        language,
        own_words: own_words.map(str::to_owned),
        parts: vec![SpokenPart::Value(ValueKind::Text, name.to_owned())],
    }
}

#[tokio::test(start_paused = true)]
async fn recorded_sentence_is_heard_if_a_voice_takes_too_long() {
    // Hold every permit so that no process starts: it would need real time, which the paused clock skips.
    let bench = bench("cat tone.wav", usize::MAX);
    let places = u32::try_from(limits::SPEAKING_AT_ONCE).expect("fits in u32");
    let taken = bench.voices.places.acquire_many(places).await;
    let _taken = taken.expect("semaphore is open");
    let (speech, begun) = (SystemPrompts::load(), tokio::time::Instant::now());
    for language in Language::ALL {
        let text = name("Anna Meyer", Some(language), None);
        let heard = bench.hears(&speech, Site::default(), &text).await;
        assert!(!heard.is_empty());
        assert_eq!(heard, speech.render_words(language, &[NOT_SPOKEN]));
    }
    assert_eq!(begun.elapsed().as_secs(), 2 * limits::VALUE_SPOKEN.as_secs());

    let word = CustomPrompt { text: "ein Text, der gerade nicht vorgelesen werden kann".to_owned(), sound: FILE };
    let own = CustomPromptSet { words: [(NOT_SPOKEN.to_owned(), word)].into(), ..CustomPromptSet::default() };
    let site = Site { own_words: [("de".to_owned(), own)].into(), ..Site::default() };
    let text = name("Anna Meyer", None, Some("de"));
    let heard = bench.hears(&speech, site, &text).await;
    assert_eq!(heard, Clip::from_wav(&tone()).expect("valid audio").pcm());
}

#[tokio::test]
async fn voice_reads_a_value_whose_words_last_too_long() {
    let bench = bench("exit 1", usize::MAX);
    let read = bench.knows("0");
    let word = CustomPrompt { text: "x".to_owned(), sound: FILE };
    // Each word lasts half a second.
    let own = CustomPromptSet {
        rules: format!("%number: 0: {};", "x ".repeat(4_000)),
        words: [("x".to_owned(), word)].into(),
    };
    let site = Site { own_words: [("de".to_owned(), own)].into(), ..Site::default() };
    let text = name("0", None, Some("de"));
    let heard = bench.hears(&SystemPrompts::load(), site, &text).await;
    assert_eq!(heard, read);
}

#[tokio::test]
async fn recorded_sentence_is_heard_if_there_is_no_voice() {
    let bench = bench("seq 2000 >&2; echo no such voice >&2; exit 1", usize::MAX);
    let speech = SystemPrompts::load();
    let text = name("Anna", Some(Language::En), None);
    let heard = bench.hears(&speech, Site::default(), &text).await;
    assert_eq!(heard, speech.render_words(Language::En, &[NOT_SPOKEN]));
}

#[tokio::test]
async fn the_end_of_a_long_value_is_left_out() {
    let bench = bench("exit 1", usize::MAX);
    let read = bench.knows(&"a".repeat(limits::TEXT_LETTERS_MAX));
    let text = name(&"a".repeat(9_000), Some(Language::En), None);
    let heard = bench.hears(&SystemPrompts::load(), Site::default(), &text).await;
    assert_eq!(heard, read);
}

fn count(folder: &Path) -> usize {
    fs::read_dir(folder).map_or(0, Iterator::count)
}

#[tokio::test]
async fn only_so_many_programs_speak_at_once() {
    // Each process registers itself, counts the running ones, and waits for the test to release it.
    let commands = "mkdir -p running/$$\nls running | wc -l >> seen\nmkdir -p counted/$$\n\
                    while [ ! -e go ]; do sleep 0.01; done\nrmdir running/$$\ncat tone.wav";
    let bench = bench(commands, usize::MAX);
    let texts = 2 * limits::SPEAKING_AT_ONCE;
    let mut speaking = JoinSet::new();
    for number in 0..texts {
        let voices = Arc::clone(&bench.voices);
        speaking.spawn(async move { voices.synthesize(&english(&format!("Text {number}")), SOON).await });
    }
    let counted = bench.folder.path().join("counted");
    let until = Instant::now() + SOON;
    while count(&counted) < limits::SPEAKING_AT_ONCE && Instant::now() < until {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    // All permits are taken, so a request with a short timeout fails and the caller gets the fallback prompt.
    let short = Duration::from_millis(50);
    let late = bench.voices.synthesize(&english("Late"), short).await;
    assert_eq!(late.err(), Some(TtsError::Late(short)));
    fs::write(bench.folder.path().join("go"), "").expect("written");
    while let Some(spoken) = speaking.join_next().await {
        assert!(spoken.expect("no panic").is_ok());
    }
    let seen = bench.lines("seen").into_iter();
    let seen: Vec<usize> = seen.filter_map(|line| line.trim().parse().ok()).collect();
    assert_eq!(seen.len(), texts, "the timed-out request never started a process");
    assert_eq!(seen.iter().max(), Some(&limits::SPEAKING_AT_ONCE), "{seen:?}");
}

#[tokio::test]
async fn texts_without_time_are_left_for_the_next_request() {
    let bench = bench("exit 1", usize::MAX);
    bench.knows("One");
    let store = BlobStore::new(bench.folder.path().join("blobs"));
    let mut voice = SiteSynthesizer::new(Arc::clone(&bench.voices), &State::default(), &store);
    voice.until = Instant::now();
    let speaking = tokio::task::spawn_blocking(move || {
        for text in ["One", "Two", "Three"] {
            voice.synthesize(&english(text)).expect("site loading continues");
        }
        voice.incomplete_error()
    });
    let left = speaking.await.expect("no panic").expect("two prompts remain");
    let told = "2 of 3 TTS prompts are not synthesised yet";
    assert_eq!((&*left.code, &*left.what), (code::TEXTS_LEFT, told));
}

#[tokio::test]
async fn sounds_beyond_the_memory_are_spoken_anew() {
    // Half a second of audio is 4,480 samples, at four bytes each including the G.711 encodings.
    let bench = bench("cat >> said; echo >> said\ncat tone.wav", 2 * 4 * 4_500);
    for text in ["One", "Two", "One", "Three", "One", "Two"] {
        let spoken = bench.voices.synthesize(&english(text), SOON).await;
        spoken.expect("valid audio");
    }
    assert_eq!(bench.lines("said"), ["One", "Two", "Three", "Two"]);
}

#[tokio::test]
async fn directory_name_is_spelled_without_a_working_engine() {
    let (bench, speech) = (bench("exit 1", usize::MAX), SystemPrompts::load());
    let text = SpokenText {
        parts: vec![SpokenPart::Name { name: "Zoë".to_owned(), spelling: "zoe".to_owned() }],
        ..name("", Some(Language::En), None)
    };
    let heard = bench.hears(&speech, Site::default(), &text).await;
    assert!(!heard.is_empty());
    assert_eq!(heard, speech.render_words(Language::En, &["z", "o", "e"]));
    let spoken = bench.knows("Zoë");
    assert_eq!(bench.hears(&speech, Site::default(), &text).await, spoken);
}
