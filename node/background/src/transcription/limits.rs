//! Limits and timeouts of transcription, in addition to the daemon's shared limits.

use std::time::Duration;

pub use strowger_platform::limits::*;

/// Timeout of one request. A large model on a CPU needs minutes for 30 s of audio.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(300);

/// Size of a response, which holds at most 30 s of speech. A larger one is an error.
pub const RESPONSE_BYTES: u64 = 1 << 20;

/// Minimum detected speech for which an entirely empty result is an engine error. Less may be a cough or a beep.
pub const SPEECH_MIN_MS: u64 = 2_000;

/// A queue that has not been empty for this long raises the backlog alarm.
pub const BACKLOG_ALARM: Duration = Duration::from_secs(6 * 3_600);
