//! Limits and timeouts of the CRM jobs, in addition to the daemon's shared limits.

use std::time::Duration;

pub use strowger_platform::limits::*;

/// How often the leader checks whether a sync is due.
pub const SYNC_POLL_INTERVAL: Duration = Duration::from_secs(5);

/// Timeout of a whole sync.
pub const SYNC_TIMEOUT: Duration = Duration::from_secs(3_600);

/// Idle timeout of a source, which may have to sort the table first.
pub const SYNC_IDLE_TIMEOUT: Duration = Duration::from_secs(300);

pub const SYNC_CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum size of a synced table.
pub const SYNC_MAX_BYTES: u64 = 1 << 30;

/// Size of one JSON page, which is parsed in memory; a larger one fails the sync.
pub const SYNC_MAX_PAGE_BYTES: u64 = 16 << 20;

/// Pages per sync, enough for `SYNC_MAX_ROWS` at ten rows each; more fail the sync.
pub const SYNC_MAX_PAGES: usize = 100_000;

/// Retries of a page, after which the sync fails. Their backoff adds up to a minute.
pub const SYNC_PAGE_RETRIES: u32 = 7;

/// Retries of the first page, unless it is rate-limited. Fewer, because no progress is at stake and other syncs are
/// waiting.
pub const SYNC_FIRST_PAGE_RETRIES: u32 = 2;

/// Maximum rows in a synced table.
pub const SYNC_MAX_ROWS: u64 = 1_000_000;

/// Maximum rejected rows before the sync fails.
pub const SYNC_MAX_REJECTED_ROWS: u64 = 10_000;

/// Unchanged rows after which a sync commits a checkpoint and pauses.
pub const SYNC_CHECKPOINT_ROWS: u64 = 2_000;

/// Initial backoff after a failed sync; it doubles with each further failure.
pub const SYNC_BACKOFF_MS: u64 = 60_000;

/// Consecutive sync failures that raise an alarm.
pub const SYNC_FAILURES_BEFORE_ALARM: u32 = 3;

/// Timeout of a screen pop lookup. The call proceeds meanwhile.
pub const SCREEN_POP_TIMEOUT_MS: u64 = 5_000;

/// Delay between wrap-up and write-back, since the last edit of a note may still be in flight.
pub const WRITE_BACK_DELAY_MS: u64 = 3_000;

/// Call notes are truncated to this size, since legacy hosts reject long lines.
pub const WRITE_BACK_NOTE_BYTES: usize = 16_384;

/// Simultaneous HTTP write-backs, each for a different customer. Few, because CRMs limit concurrent requests.
pub const WRITE_BACK_CONCURRENCY: usize = 4;

/// How often the leader checks whether re-segmentation is due.
pub const SEGMENTATION_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// While calls are active, segmentation pauses for as long as its last batch took, up to this limit.
pub const SEGMENTATION_PAUSE_MAX: Duration = Duration::from_millis(200);

/// During an import, the pause is this multiple of the batch time, with the same limit.
pub const SEGMENTATION_IMPORT_PAUSE_FACTOR: u32 = 4;

/// An import counts as active if it has committed rows within this window.
pub const IMPORT_ACTIVE_WINDOW_MS: u64 = 2_000;

pub const SEGMENTATION_COMMIT_DEADLINE: Duration = Duration::from_secs(10);

/// Customers scanned between checkpoints, even if nothing has changed.
pub const SEGMENTATION_CHECKPOINT_ROWS: u64 = 20_000;

/// Concurrent case actions per webhook or lookup. It is low, to leave most of a lookup's `at_once` concurrency limit
/// for live calls.
pub const CASE_ACTION_CONCURRENCY: usize = 2;
