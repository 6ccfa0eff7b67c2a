//! The limits of this crate, each with its reason, beside those that the daemon shares.

pub use strowger_platform::limits::*;

/// Programs that speak at once; further texts wait. Each takes a processor.
pub const SPEAKING_AT_ONCE: usize = 4;

/// Samples of a text that is put together for a caller: half an hour of 8 kHz. What follows is left out.
pub const TEXT_SAMPLES_MAX: usize = 30 * 60 * 8_000;

/// Words that such a folder may have; one with more is refused. Each has a sound, and a language needs some hundred.
pub const FOLDER_WORDS_MAX: usize = 1_000;

/// Bytes of sound that a program may give for one text; then it is ended, and the text refused. Six minutes
/// with 48 kHz and 16 bits.
pub const SPEECH_BYTES_MAX: usize = 32 << 20;

/// Bytes that each file of a speaking program may have. Libraries for sound cards reserve 64 MiB of shared
/// memory, which counts as a file, even if nothing is played.
pub const SPEAKER_FILE_BYTES: u64 = 96 << 20;

/// Address space of a program that speaks, in bytes. Models of voices are mapped into it.
pub const SPEAKER_SPACE: u64 = 8 << 30;

/// Memory of its own that such a program can have, in bytes: large models need some hundred MB.
pub const SPEAKER_MEMORY: u64 = 1 << 30;

/// Processor time that such a program can use, s. One that has left its group would not be ended otherwise.
pub const SPEAKER_TIME_S: u64 = 60;

/// Files that such a program can have open.
pub const SPEAKER_FILES: u64 = 256;
