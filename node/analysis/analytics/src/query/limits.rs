//! The limits of a query. Exceeding one is an error: a result is never truncated.

use std::time::Duration;

/// The default time limit.
pub const TIMEOUT: Duration = Duration::from_secs(20);

/// The highest time limit. A query pins the WAL, which delays the purge after an erasure.
pub const TIMEOUT_MAX: Duration = Duration::from_secs(120);

/// SQLite's heap, including sorts and temporary tables.
pub const MEMORY_MB: u64 = 256;

/// The data segment of the process: that heap, the result, and the allocator's reserve.
pub const PROCESS_BYTES: u64 = 1 << 30;

/// The nice value of the process, so that calls and the feed come first.
pub const NICE: i32 = 15;

/// Rows of a result. The node holds a result in memory.
pub const ROWS_MAX: usize = 100_000;

/// Rows times columns of a result.
pub const VALUES_MAX: usize = 1_000_000;

/// Total size of a result's strings, as JSON.
pub const RESULT_MB: usize = 16;

/// A single value or intermediate row.
pub const VALUE_MB: i32 = 4;

/// Concurrent queries per node. Saved reports have a separate pool of the same size.
pub const CONCURRENCY: usize = 2;

pub const SLOT_WAIT: Duration = Duration::from_secs(10);

/// The wait for the reporting database to reach the node's applied index.
pub const CATCH_UP: Duration = Duration::from_secs(15);

/// The catch-up wait during a backfill, which only a small history finishes in time.
pub const BACKFILL_WAIT: Duration = Duration::from_secs(5);

/// The series of a saved report's chart: one for each colour.
pub const SERIES_MAX: usize = 5;

/// Cached validations: the saved reports of two full sites.
pub const VALIDATED_MAX: usize = 2 * strowger_platform::limits::REPORTS_MAX;
