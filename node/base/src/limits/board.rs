//! Limits of the supervisors' board, and of the figures of today and of the last half hour.

use std::time::Duration;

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

/// Most agents that a queue is said to need; if these do not suffice, nothing is said.
pub const AGENTS_NEEDED_MAX: u32 = 5_000;

/// Entries in each list of the supervisors' board, callers and agents for example; the worst come first.
pub const BOARD_ROWS: usize = 50;

/// For so long the screen of an agent is told why nobody has answered the agent's call, ms.
pub const UNANSWERED_SHOWN_MS: u64 = 10_000;

/// A talk longer than this, and than three times the usual one, is shown to supervisors, ms.
pub const TALK_LONG_MS: u64 = 600_000;

/// With fewer callers in half an hour nothing is said about the number of agents.
pub const CALLS_JUDGED_MIN: u64 = 10;

/// The least time between two looks at all agents and queues for boards with the same rights. Within it, all
/// consoles share one look.
pub const BOARD_REST: Duration = Duration::from_millis(100);

/// Boards kept for others who ask for the same; the one asked for longest ago leaves.
pub const ANSWERS_SHARED: usize = 64;

/// The highest age of a board that is shared while the state does not change. Sound and alarms change by
/// themselves.
pub const ANSWER_SHARED: Duration = Duration::from_millis(250);
