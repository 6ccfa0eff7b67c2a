//! TTS limits during a call, and the fallback for each.

use std::fs;
use std::path::Path;
use std::time::Instant;

use strowger_model::ivr::prompt_set::{CustomPrompt, CustomPromptSet};
use strowger_model::ivr::spoken_value::ValueKind;
use strowger_model::ivr::tts_template::{SpokenPart, SpokenText};
use strowger_model::site::Site;
use strowger_platform::blobs::{BlobSource, BlobStore};
use strowger_state::State;
use tempfile::TempDir;
use tokio::sync::Notify;
use tokio::task::JoinSet;

use super::render::TtsRenderer;
use super::static_prompts::{SiteSynthesizer, Synthesizer};
use super::*;
use crate::speech::system_prompts::{NOT_SPOKEN, SystemPrompts};

/// Long enough even on a heavily loaded machine.
const TIMEOUT: Duration = Duration::from_secs(30);

/// A blob source with a single audio file.
struct SingleBlob(BlobId, Vec<u8>);

impl BlobSource for SingleBlob {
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
struct Fixture {
    dir: TempDir,
    cache: Arc<AudioCache>,
    engine: Arc<TtsEngine>,
}

/// Half a second of a tone, as a WAV file.
fn tone() -> Vec<u8> {
    let tone = (0..4_000).map(|index| if index % 20 < 10 { 9_000 } else { -9_000 });
    Clip::from_pcm(tone.collect()).to_wav()
}

/// An engine that runs these shell commands, with a cache of `capacity` bytes. Its directory contains `tone.wav`.
fn fixture(commands: &str, capacity: usize) -> Fixture {
    let dir = tempfile::tempdir().expect("temp dir");
    let (path, script) = (dir.path(), dir.path().join("speaks"));
    fs::write(path.join("tone.wav"), tone()).expect("written");
    let commands = format!("cd {}\n{commands}", path.display());
    fs::write(&script, commands).expect("written");
    let cache = AudioCache::with_capacity(Arc::new(SingleBlob(FILE, tone())), capacity);
    let cache = Arc::new(cache);
    let command = format!("sh {}", script.display());
    let engine = TtsEngine::standalone(&command, Arc::clone(&cache));
    Fixture { dir, cache, engine }
}

impl Fixture {
    /// The lines that the script has written to a file.
    fn lines(&self, file: &str) -> Vec<String> {
        let text = fs::read_to_string(self.dir.path().join(file));
        text.unwrap_or_default().lines().map(str::to_owned).collect()
    }

    /// Seeds the cache with audio for this text, and returns its samples.
    fn seed_cache(&self, text: &str) -> Vec<i16> {
        let samples = vec![9_000; 100];
        let id = self.engine.id(&english(text));
        let clip = Clip::from_pcm(samples.clone());
        self.engine.store(id, Arc::new(clip));
        samples
    }

    /// Renders a prompt for a caller of this site.
    async fn render(&self, system_prompts: &SystemPrompts, site: Site, text: &SpokenText) -> Vec<i16> {
        let renderer = TtsRenderer { system_prompts, cache: &self.cache, engine: &self.engine, site: Arc::new(site) };
        renderer.render(text).await.pcm().to_vec()
    }
}

fn english(text: &str) -> Utterance {
    Utterance::new(None, text)
}

/// A prompt in this language that consists of a customer's name.
fn name_prompt(name: &str, language: Option<Language>, prompt_set: Option<&str>) -> SpokenText {
    SpokenText {
        voice: None,
        language,
        prompt_set: prompt_set.map(str::to_owned),
        parts: vec![SpokenPart::Value(ValueKind::Text, name.to_owned())],
    }
}

#[tokio::test(start_paused = true)]
async fn fallback_prompt_plays_on_tts_timeout() {
    // Hold every permit so that no process starts: it would need real time, which the paused clock skips.
    let fixture = fixture("cat tone.wav", usize::MAX);
    let permits = u32::try_from(limits::TTS_CONCURRENCY).expect("fits in u32");
    let held = fixture.engine.permits.acquire_many(permits).await;
    let _held = held.expect("semaphore is open");
    let (prompts, started) = (SystemPrompts::load(), tokio::time::Instant::now());
    for language in Language::ALL {
        let text = name_prompt("Anna Meyer", Some(language), None);
        let played = fixture.render(&prompts, Site::default(), &text).await;
        assert!(!played.is_empty());
        assert_eq!(played, prompts.render_words(language, &[NOT_SPOKEN]));
    }
    assert_eq!(started.elapsed().as_secs(), 2 * limits::TTS_VALUE_TIMEOUT.as_secs());

    let word = CustomPrompt { text: "ein Text, der gerade nicht vorgelesen werden kann".to_owned(), audio: FILE };
    let prompt_set = CustomPromptSet { words: [(NOT_SPOKEN.to_owned(), word)].into(), ..CustomPromptSet::default() };
    let site = Site { prompt_sets: [("de".to_owned(), prompt_set)].into(), ..Site::default() };
    let text = name_prompt("Anna Meyer", None, Some("de"));
    let played = fixture.render(&prompts, site, &text).await;
    assert_eq!(played, Clip::from_wav(&tone()).expect("valid audio").pcm());
}

#[tokio::test]
async fn value_falls_back_to_tts_if_recorded_words_are_too_long() {
    let fixture = fixture("exit 1", usize::MAX);
    let cached = fixture.seed_cache("0");
    let word = CustomPrompt { text: "x".to_owned(), audio: FILE };
    // Each word lasts half a second.
    let prompt_set = CustomPromptSet {
        rules: format!("%number: 0: {};", "x ".repeat(4_000)),
        words: [("x".to_owned(), word)].into(),
    };
    let site = Site { prompt_sets: [("de".to_owned(), prompt_set)].into(), ..Site::default() };
    let text = name_prompt("0", None, Some("de"));
    let played = fixture.render(&SystemPrompts::load(), site, &text).await;
    assert_eq!(played, cached);
}

#[tokio::test]
async fn fallback_prompt_plays_if_tts_fails() {
    let fixture = fixture("seq 2000 >&2; echo no such voice >&2; exit 1", usize::MAX);
    let prompts = SystemPrompts::load();
    let text = name_prompt("Anna", Some(Language::En), None);
    let played = fixture.render(&prompts, Site::default(), &text).await;
    assert_eq!(played, prompts.render_words(Language::En, &[NOT_SPOKEN]));
}

#[tokio::test]
async fn long_value_is_truncated() {
    let fixture = fixture("exit 1", usize::MAX);
    let cached = fixture.seed_cache(&"a".repeat(limits::TTS_CHARS_MAX));
    let text = name_prompt(&"a".repeat(9_000), Some(Language::En), None);
    let played = fixture.render(&SystemPrompts::load(), Site::default(), &text).await;
    assert_eq!(played, cached);
}

fn count_entries(dir: &Path) -> usize {
    fs::read_dir(dir).map_or(0, Iterator::count)
}

#[tokio::test]
async fn concurrent_tts_processes_are_limited() {
    // Each process registers itself, counts the running ones, and waits for the test to release it.
    let commands = "mkdir -p running/$$\nls running | wc -l >> seen\nmkdir -p counted/$$\n\
                    while [ ! -e go ]; do sleep 0.01; done\nrmdir running/$$\ncat tone.wav";
    let fixture = fixture(commands, usize::MAX);
    let texts = 2 * limits::TTS_CONCURRENCY;
    let mut tasks = JoinSet::new();
    for number in 0..texts {
        let engine = Arc::clone(&fixture.engine);
        tasks.spawn(async move { engine.synthesize(&english(&format!("Text {number}")), TIMEOUT).await });
    }
    let counted = fixture.dir.path().join("counted");
    let deadline = Instant::now() + TIMEOUT;
    while count_entries(&counted) < limits::TTS_CONCURRENCY && Instant::now() < deadline {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    // All permits are taken, so a request with a short timeout fails and the caller gets the fallback prompt.
    let short = Duration::from_millis(50);
    let timed_out = fixture.engine.synthesize(&english("Late"), short).await;
    assert_eq!(timed_out.err(), Some(TtsError::Timeout(short)));
    fs::write(fixture.dir.path().join("go"), "").expect("written");
    while let Some(result) = tasks.join_next().await {
        assert!(result.expect("no panic").is_ok());
    }
    let counts = fixture.lines("seen").into_iter();
    let counts: Vec<usize> = counts.filter_map(|line| line.trim().parse().ok()).collect();
    assert_eq!(counts.len(), texts, "the timed-out request never started a process");
    assert_eq!(counts.iter().max(), Some(&limits::TTS_CONCURRENCY), "{counts:?}");
}

#[tokio::test]
async fn prompts_over_the_time_budget_are_deferred() {
    let fixture = fixture("exit 1", usize::MAX);
    fixture.seed_cache("One");
    let store = BlobStore::new(fixture.dir.path().join("blobs"));
    let mut synthesizer = SiteSynthesizer::new(Arc::clone(&fixture.engine), &State::default(), &store);
    synthesizer.deadline = Instant::now();
    let task = tokio::task::spawn_blocking(move || {
        for text in ["One", "Two", "Three"] {
            synthesizer.synthesize(&english(text)).expect("site loading continues");
        }
        synthesizer.incomplete_error()
    });
    let error = task.await.expect("no panic").expect("two prompts remain");
    let expected = "2 of 3 TTS prompts are not synthesised yet";
    assert_eq!((&*error.code, &*error.what), (code::TTS_INCOMPLETE, expected));
}

#[tokio::test]
async fn evicted_audio_is_synthesized_again() {
    // Half a second of audio is 4,480 samples, at four bytes each including the G.711 encodings.
    let fixture = fixture("cat >> said; echo >> said\ncat tone.wav", 2 * 4 * 4_500);
    for text in ["One", "Two", "One", "Three", "One", "Two"] {
        let result = fixture.engine.synthesize(&english(text), TIMEOUT).await;
        result.expect("valid audio");
    }
    assert_eq!(fixture.lines("said"), ["One", "Two", "Three", "Two"]);
}

#[tokio::test]
async fn directory_name_is_spelled_without_a_working_engine() {
    let (fixture, prompts) = (fixture("exit 1", usize::MAX), SystemPrompts::load());
    let text = SpokenText {
        parts: vec![SpokenPart::Name { name: "Zoë".to_owned(), spelling: "zoe".to_owned() }],
        ..name_prompt("", Some(Language::En), None)
    };
    let played = fixture.render(&prompts, Site::default(), &text).await;
    assert!(!played.is_empty());
    assert_eq!(played, prompts.render_words(Language::En, &["z", "o", "e"]));
    let cached = fixture.seed_cache("Zoë");
    assert_eq!(fixture.render(&prompts, Site::default(), &text).await, cached);
}
