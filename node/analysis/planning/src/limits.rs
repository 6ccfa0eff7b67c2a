//! Size limits of the planning models and their input files.

/// Maximum agents or channels in an Erlang model, whose running time grows with their number.
pub const SERVERS_MAX: u32 = 100_000;

/// Maximum arrivals during one mean patience period. It bounds the queue lengths that Erlang A sums over.
pub const BACKLOG_MAX: u32 = 1_000_000;

/// Maximum intervals in a history file, which is held in memory: nine years of five-minute intervals.
pub const INTERVALS_MAX: usize = 1_000_000;

/// Maximum calls in one interval; a higher count indicates a misread column.
pub const CALLS_MAX: f64 = 1e8;

/// Minimum span of a history, so that it covers every weekday.
pub const HISTORY_DAYS_MIN: i64 = 7;

/// Minimum days with calls in a history.
pub const OPEN_DAYS_MIN: usize = 5;

/// Maximum days of history that a forecast uses: three years, plus eight weeks.
pub const HISTORY_DAYS_MAX: i64 = 1_148;

/// Maximum days that a forecast covers, and the maximum gap between the end of the history and its start.
pub const HORIZON_DAYS_MAX: u16 = 366;

/// Maximum weekly origins in a backtest; each one refits the model.
pub const ORIGINS_MAX: i64 = 52;

/// Maximum entries in one shift import, which is committed as a single Raft log entry.
pub const SHIFTS_MAX: usize = 20_000;

pub const ACTIVITY_CHARS_MAX: usize = 40;

/// Maximum calls or agent periods in an Asterisk log, all of which are held in memory.
pub const LOG_CALLS_MAX: usize = 5_000_000;

/// Maximum lines in a `queue_log`, which are sorted in memory at about 100 bytes each.
pub const LOG_LINES_MAX: usize = 15_000_000;
