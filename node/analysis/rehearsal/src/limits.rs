//! Limits on a rehearsal. Input beyond them is refused before the first run.

/// Maximum calls per run, all of which are held in memory.
pub const CALLS: usize = 2_000_000;
/// Maximum days from the first call to the last. A longer period is usually a mistyped date.
pub const DAYS: u64 = 400;
/// The maximum for any duration in a file or an option.
pub const DURATION_MS: u64 = 86_400_000;
pub const RUNS: i64 = 200;
/// Maximum worker threads, each of which holds the calls of one run in memory.
pub const THREADS: usize = 8;
/// Maximum names listed in one warning; the rest are only counted.
pub const NAMES_LISTED: usize = 10;
/// Maximum rows of recorded agent states, which are held in memory. A call produces about four.
pub const AGENT_STATES: u64 = 8_000_000;
/// Maximum leads per campaign, or chats per account. Their rows are held in memory.
pub const VOLUME: usize = 200_000;
/// Maximum calls in a preview, which runs inside a node. Older ones are left out, and a note says so.
pub const PREVIEW_CALLS: usize = 250_000;
/// Maximum groups of rerouted calls in a preview; smaller ones are only counted.
pub const REROUTES: usize = 30;
