//! Limits specific to this crate, in addition to those shared across the daemon.

use std::time::Duration;

pub use strowger_platform::limits::*;

/// Minutes in the dashboard trend chart. The console has no room for more.
pub const TREND_MINUTES: usize = 30;

/// A node whose log time lags by this much is still catching up. An idle cluster appends an entry every minute.
pub const LOG_LAG_MAX_MS: u64 = 150_000;

/// Delay after a state change until its rows are safely readable.
pub const ROWS_SETTLE: Duration = Duration::from_millis(50);

/// Maximum attempts to read a queue's history without a concurrent counter update. If all fail, as on a constantly busy
/// queue, the daily totals may be off by one.
pub const HISTORY_READ_ATTEMPTS: usize = 5;

/// Stored 15-minute intervals that one query may read; a wider range is refused. Covers one day of 3,000 agents.
pub const INTERVALS_READ_MAX: usize = 320_000;

/// Stored intervals read per page.
pub const INTERVALS_PER_READ: usize = 1_024;
