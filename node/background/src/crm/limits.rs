//! The limits of this crate, each with its reason, beside those that the daemon shares.

use std::time::Duration;

pub use strowger_platform::limits::*;

/// How often the leader looks whether a table of customers is to be copied.
pub const COPY_LOOK: Duration = Duration::from_secs(5);

/// Longest time of one copy; after that it counts as failed.
pub const COPY_TIME: Duration = Duration::from_secs(3_600);

/// Longest time in which the host of a table may send nothing. It may have to sort the table first.
pub const COPY_SILENCE: Duration = Duration::from_secs(300);

/// Longest time until the host of a table is reached.
pub const COPY_REACHED: Duration = Duration::from_secs(10);

/// Bytes of a table that is copied, and of one of its rows.
pub const COPY_BYTES: u64 = 1 << 30;

/// Size of one JSON page, which is parsed in memory; a larger one fails the sync.
pub const COPY_PAGE_BYTES: u64 = 16 << 20;

/// Pages of one sync, enough for `COPY_ROWS` at ten rows each; more fail the sync.
pub const COPY_PAGES: usize = 100_000;

/// Retries of a page, after which the sync fails. Their backoff adds up to a minute.
pub const COPY_PAGE_RETRIES: u32 = 7;

/// The same for a first page that is not rate-limited: no progress is at stake, and other syncs are waiting.
pub const COPY_FIRST_PAGE_RETRIES: u32 = 2;

/// Rows of a table that is copied, and how many of them may be refused.
pub const COPY_ROWS: u64 = 1_000_000;

/// See `COPY_ROWS`.
pub const COPY_REFUSED: u64 = 10_000;

/// Rows without a change after which the progress of a copy is noted. It pauses then, too.
pub const COPY_NOTED_ROWS: u64 = 2_000;

/// The pause after a copy that has failed; it doubles with each further failure.
pub const COPY_REST_MS: u64 = 60_000;

/// Failures of a copy in a row, after which an alarm tells of them.
pub const COPY_FAILURES_TOLD: u32 = 3;

/// How long the answer about a caller is awaited, ms. The call goes on meanwhile.
pub const CARD_MS: u64 = 5_000;

/// How long after wrap-up a call is written, ms: the last words of a note may still be on their way.
pub const OWED_AFTER_MS: u64 = 3_000;

/// Bytes of the notes on a call that are written; the rest is cut, since old hosts take no long lines.
pub const OWED_NOTE_BYTES: usize = 16_384;

/// Simultaneous HTTP write-backs, each for a different customer. Few, because CRMs limit concurrent requests.
pub const WRITE_BACK_CONCURRENCY: usize = 4;

/// Time between two looks whether customers have to be sorted anew.
pub const SORT_LOOK: Duration = Duration::from_secs(1);

/// While there are calls, sorting rests as long as it has worked, but not longer than this.
pub const SORT_REST_MAX: Duration = Duration::from_millis(200);

/// While a file is imported, sorting rests so many times as long as it has worked, with the same bound.
pub const SORT_IMPORT_REST: u32 = 4;

/// A file is still being imported if rows of it were taken within this time, ms.
pub const SORT_IMPORT_MS: u64 = 2_000;

pub const SORT_COMMIT_DEADLINE: Duration = Duration::from_secs(10);

/// Customers looked at before it is noted how far sorting has come, even if nothing has changed.
pub const SORT_NOTED: u64 = 20_000;

/// Simultaneous case actions per webhook or lookup. It leaves most of a lookup's `at_once` to callers.
pub const CASE_ACTION_CONCURRENCY: usize = 2;
