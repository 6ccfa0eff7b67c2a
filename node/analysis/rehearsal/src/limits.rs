//! Limits on a rehearsal. Input beyond them is refused before the first run.

/// Calls per run, which are held in memory.
pub const CALLS: usize = 2_000_000;
/// Days from the first call to the last. A longer period is usually a mistyped date.
pub const DAYS: u64 = 400;
/// Any duration in a file or an option.
pub const DURATION_MS: u64 = 86_400_000;
pub const RUNS: i64 = 200;
/// Each thread holds the calls of one run.
pub const THREADS: usize = 8;
/// Names in one warning; the rest are counted.
pub const NAMES_LISTED: usize = 10;
/// Rows of recorded agent states, which are held in memory; a call causes about four.
pub const AGENT_STATES: u64 = 8_000_000;
/// Leads of one campaign, or chats of one account. Their rows are held in memory.
pub const VOLUME: usize = 200_000;
