//! Limits and timeouts of transcription, in addition to the daemon's shared limits.

use std::time::Duration;

pub use strowger_platform::limits::*;

/// Timeout of one request. A large model on a CPU needs minutes for 30 s of audio.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(300);

/// Maximum response size; a larger response is an error. Each response transcribes at most 30 s of speech.
pub const RESPONSE_BYTES: u64 = 1 << 20;

/// An empty transcript counts as an engine error only if at least this much speech was detected. Less may be a cough or
/// a beep.
pub const SPEECH_MIN_MS: u64 = 2_000;

/// A queue that has not been empty for this long raises the backlog alarm.
pub const BACKLOG_ALARM: Duration = Duration::from_secs(6 * 3_600);
