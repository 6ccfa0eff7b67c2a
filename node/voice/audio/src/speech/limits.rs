//! This crate's limits and their rationale, in addition to those shared across the daemon.

pub use strowger_platform::limits::*;

/// Maximum concurrent TTS processes, each of which uses a core. Further requests are queued.
pub const TTS_CONCURRENCY: usize = 4;

/// Maximum length of a prompt assembled for a caller: half an hour at 8 kHz. The rest is truncated.
pub const TEXT_SAMPLES_MAX: usize = 30 * 60 * 8_000;

/// Maximum words in a prompt set; larger sets are rejected. Each word has an audio file, and a language needs a few
/// hundred.
pub const PROMPT_SET_WORDS_MAX: usize = 1_000;

/// Maximum TTS output per text: six minutes at 48 kHz, 16 bits. Beyond that the process is killed and the text
/// rejected.
pub const SPEECH_BYTES_MAX: usize = 32 << 20;

/// File size limit of a TTS process. Audio libraries reserve 64 MiB of shared memory, which counts as a file, even if
/// nothing is played.
pub const TTS_FILE_BYTES: u64 = 96 << 20;

/// Address space limit of a TTS process, in bytes. Voice models are memory-mapped.
pub const TTS_ADDRESS_SPACE_BYTES: u64 = 8 << 30;

/// Private memory limit of a TTS process, in bytes. Large models need a few hundred MB.
pub const TTS_MEMORY_BYTES: u64 = 1 << 30;

/// CPU time limit of a TTS process, in seconds. It also stops a process that escapes the timeout kill by leaving its
/// process group.
pub const TTS_CPU_TIME_S: u64 = 60;

/// Open file limit of a TTS process.
pub const TTS_OPEN_FILES: u64 = 256;
