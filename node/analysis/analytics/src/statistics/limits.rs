//! The limits of this crate, each with its reason, beside those that the daemon shares.

use std::time::Duration;

pub use strowger_platform::limits::*;

/// Minutes of the trend on the board. The console has no room for more.
pub const TREND_MINUTES: usize = 30;

/// If the time of the log is so far behind, this node still catches up, ms. In a quiet exchange the log
/// grows every minute.
pub const LOG_TIME_LATE_MS: u64 = 150_000;

/// How long after a change of the state its rows can surely be read.
pub const ROWS_SETTLE: Duration = Duration::from_millis(50);

/// How often the counts of the past are read again because something was counted meanwhile. In a queue
/// that never rests, the figures of the day may then be off by one.
pub const PAST_TRIES: usize = 5;

/// Stored quarters of an hour that one response may read; a wider range is refused. It covers a day of 3,000 agents.
pub const QUARTERS_READ_MAX: usize = 320_000;

/// Stored quarters read at a time.
pub const QUARTERS_PER_READ: usize = 1_024;
