//! The limits of a query. Exceeding one is an error: a result is never truncated.

use std::time::Duration;

/// The default time limit.
pub const TIMEOUT: Duration = Duration::from_secs(20);

/// The highest time limit. A query pins the WAL, which delays the purge after an erasure.
pub const TIMEOUT_MAX: Duration = Duration::from_secs(120);

/// SQLite's heap, including sorts and temporary tables.
pub const MEMORY_MB: u64 = 256;

/// The limit on the query process's data segment, which holds SQLite's heap, the result and the allocator's reserve.
pub const PROCESS_BYTES: u64 = 1 << 30;

/// The nice value of the process, so that calls and the feed come first.
pub const NICE: i32 = 15;

/// Maximum rows in a result, which the node holds in memory.
pub const ROWS_MAX: usize = 100_000;

/// Maximum cells (rows times columns) in a result.
pub const VALUES_MAX: usize = 1_000_000;

/// Total size of a result's strings, as JSON.
pub const RESULT_MB: usize = 16;

/// Maximum size of a single value or intermediate row.
pub const VALUE_MB: i32 = 4;

/// Concurrent queries per node. Saved reports have a separate pool of the same size.
pub const CONCURRENCY: usize = 2;

pub const SLOT_WAIT: Duration = Duration::from_secs(10);

/// The wait for the reporting database to reach the node's applied index.
pub const CATCH_UP: Duration = Duration::from_secs(15);

/// The shorter catch-up timeout during a backfill, which would finish in time only for a small history.
pub const BACKFILL_WAIT: Duration = Duration::from_secs(5);

/// Maximum series in a saved report's chart, one for each available colour.
pub const SERIES_MAX: usize = 5;

/// The capacity of the validation cache: twice the maximum number of saved reports in a site.
pub const VALIDATED_MAX: usize = 2 * strowger_platform::limits::REPORTS_MAX;
