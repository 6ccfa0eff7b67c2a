//! Limits and timeouts of the change feed.

use std::time::Duration;

/// Changes are batched for this long, since a transaction costs far more than a row.
pub const BATCH_INTERVAL: Duration = Duration::from_secs(2);

/// How often an idle node checks its file and disk space.
pub const IDLE_INTERVAL: Duration = Duration::from_secs(60);

/// How often the file is checked for corruption, and expired terms are purged from the search index.
pub const MAINTENANCE_INTERVAL: Duration = Duration::from_secs(24 * 3_600);

/// Source rows per transaction. New changes and readers wait for at most one such batch.
pub const BATCH_ROWS: usize = 1_000;

/// Deferred rows of an import per transaction. More rows share the index pages that each transaction rewrites.
pub const BULK_BATCH_ROWS: usize = 4_000;

/// A backfill ends its transaction early after this long, so that an overloaded node still applies new changes
/// promptly.
pub const BATCH_TIME: Duration = Duration::from_millis(500);

/// Backfill rows between two checks of [`BATCH_TIME`].
pub const CHUNK_ROWS: usize = 250;

/// Bytes of source rows projected per batch.
pub const BATCH_BYTES: usize = 2 << 20;

/// Rows per backfill read. A batch may exceed [`BATCH_BYTES`] by up to one read.
pub const SCAN_ROWS: usize = 50;

/// Maximum unreadable source rows tracked in the checkpoint. More indicate a systematic error, which stops the feed.
pub const UNREADABLE_MAX: usize = 100;

/// SQLite's page cache for the feed, in KiB.
pub const CACHE_KIB: u64 = 16 << 10;

/// Above this WAL size, the backfill pauses until the readers that pin it have finished.
pub const WAL_BACKFILL_BYTES: u64 = 64 << 20;

/// Above this WAL size, all writes pause until the readers that pin it have finished.
pub const WAL_BYTES_MAX: u64 = 512 << 20;

/// When the disk is full, the database file is deleted if it is at least this large; a smaller one would free too
/// little.
pub const EVICT_BYTES_MIN: u64 = 32 << 20;

/// How long a purge waits for the replicas to catch up. It is retried every minute.
pub const PURGE_WAIT: Duration = Duration::from_secs(10);

/// Another node takes over from a PostgreSQL writer that has not written for this long. Including [`BATCH_INTERVAL`],
/// failover takes less than 10 s.
pub const WRITER_LEASE: Duration = Duration::from_secs(5);

/// If PostgreSQL's checkpoint is beyond a follower's log and has not been written for this long, the follower concludes
/// that those log entries were lost.
pub const LOST_LOG_AFTER: Duration = Duration::from_secs(30);

/// The timeout of connecting to PostgreSQL, and of unacknowledged TCP data.
pub const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

pub const STATEMENT_TIMEOUT: Duration = Duration::from_secs(60);

/// Statement timeout for DDL, which may index years of history.
pub const DDL_TIMEOUT: Duration = Duration::from_secs(1_800);

/// Above this lag, a replica is reported as behind, and raises an alarm if it is failing.
pub const LAG_MAX: Duration = Duration::from_secs(10);

/// Above this lag, the alarm is raised even without an error. The deferred rows of an import do not count.
pub const LAG_ALARM: Duration = Duration::from_secs(120);
