//! The limits of this crate, each with its reason, beside those that the daemon shares.

use std::time::Duration;

pub use strowger_platform::limits::*;

/// Pause between two passes over a queue, and the first backoff.
pub const PASS_INTERVAL: Duration = Duration::from_secs(1);

/// The longest backoff, of an endpoint and of a single job.
pub const BACKOFF_MAX: Duration = Duration::from_secs(60);

/// Timeout of one request. A large model on a CPU needs minutes for 30 s of audio.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(300);

/// Size of a response, which holds at most 30 s of speech. A larger one is an error.
pub const RESPONSE_BYTES: u64 = 1 << 20;

/// Characters of an endpoint's error message that an alarm quotes.
pub const QUOTED_CHARS: usize = 160;

/// A job fails once the endpoint has rejected it this often while it accepted others.
pub const REJECTIONS: u32 = 3;

/// Jobs whose partial results are remembered. Further ones start over on their next attempt.
pub const RETRIES_TRACKED: usize = 256;

/// A pass that takes this long raises the backlog alarm.
pub const BACKLOG_ALARM: Duration = Duration::from_secs(6 * 3_600);
