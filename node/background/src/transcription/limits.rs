//! Limits and timeouts of transcription, in addition to the daemon's shared limits.

use std::time::Duration;

pub use strowger_platform::limits::*;

pub use crate::delivery::model_client::REQUEST_TIMEOUT;

/// An empty transcript counts as an engine error only if at least this much speech was detected. Less may be a cough or
/// a beep.
pub const SPEECH_MIN_MS: u64 = 2_000;

/// A queue that has not been empty for this long raises the backlog alarm.
pub const BACKLOG_ALARM: Duration = Duration::from_secs(6 * 3_600);
