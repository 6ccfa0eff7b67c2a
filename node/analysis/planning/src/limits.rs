//! Size limits of the planning models and their input files.

/// Agents or channels that an Erlang model considers; its work grows with their number.
pub const SERVERS_MAX: u32 = 100_000;

/// Arrivals within the mean patience. It bounds the queue lengths that Erlang A sums over.
pub const BACKLOG_MAX: u32 = 1_000_000;

/// Intervals in a history file, which is held in memory: nine years at five minutes.
pub const INTERVALS_MAX: usize = 1_000_000;

/// Calls in one interval; a higher count indicates a misread column.
pub const CALLS_MAX: f64 = 1e8;

/// Minimum span of a history, so that it covers every weekday.
pub const HISTORY_DAYS_MIN: i64 = 7;

/// Minimum days with calls in a history.
pub const OPEN_DAYS_MIN: usize = 5;

/// Days of history that a forecast uses: three yearly seasons, and the weeks before them.
pub const HISTORY_DAYS_MAX: i64 = 1_148;

/// Days that a forecast covers, and by which it may start after its history.
pub const HORIZON_DAYS_MAX: u16 = 366;

/// Weekly origins of a backtest; each fits the model again.
pub const ORIGINS_MAX: i64 = 52;

/// Entries of one shift import, which is a single log entry.
pub const SHIFTS_MAX: usize = 20_000;

pub const ACTIVITY_CHARS_MAX: usize = 40;

/// Calls, or agent periods, in an Asterisk log. They are held in memory.
pub const LOG_CALLS_MAX: usize = 5_000_000;

/// Lines of a `queue_log`, which are sorted in memory at about 100 bytes each.
pub const LOG_LINES_MAX: usize = 15_000_000;
