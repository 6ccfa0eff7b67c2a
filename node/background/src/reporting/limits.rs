//! Limits and timeouts of reporting, in addition to the daemon's shared limits.

use std::time::Duration;

pub use strowger_platform::limits::*;

/// Maximum attempts to generate a report before it becomes a dead letter. Each attempt reads the whole period.
pub const RENDER_ATTEMPTS: u32 = 5;

/// The limit for generating and delivering a report, which may read a month of CDRs.
pub const REPORT_TIMEOUT: Duration = Duration::from_secs(3_600);

/// The longest sleep before the end of a period, since the clock may step.
pub const REPORT_RECHECK: Duration = Duration::from_secs(30);

/// Delay between the end of a period and its report, by which time its last calls have mostly ended.
pub const REPORT_DELAY_MS: u64 = 300_000;

/// Periods that ended longer ago become dead letters, so that a long shutdown does not flood the recipients.
pub const REPORTS_LATE_MS: u64 = 35 * 86_400_000;

/// Files retained per report, which covers more than a year of daily runs. Older ones are deleted.
pub const REPORT_FILES_MAX: usize = 400;

/// Maximum rows per report, bounded by the size of an Excel worksheet. Further rows are omitted.
pub const REPORT_ROWS_MAX: usize = 1_000_000;

/// Maximum size of an e-mailed report; mail servers refuse larger ones.
pub const REPORT_MAIL_BYTES: u64 = 20 << 20;

/// Monthly statements generated concurrently; further requests wait. Each reads a month of CDRs.
pub const CONCURRENT_STATEMENTS: usize = 2;

/// Maximum calls in a statement's drill-down list.
pub const STATEMENT_CALLS_MAX: usize = 1_000_000;

/// HTML reports built concurrently; further requests wait. Each reads all CDRs of its period.
pub const CONCURRENT_OVERVIEWS: usize = 2;

/// How long an HTML report waits for the reporting database to catch up before it falls back to reading CDRs.
pub const OVERVIEW_CATCH_UP: Duration = Duration::from_secs(1);

/// Maximum days in an HTML report; more would not be legible in a chart.
pub const OVERVIEW_DAYS_MAX: u64 = 366;

/// Maximum days in an HTML report with hourly or 15-minute intervals.
pub const OVERVIEW_INTRADAY_DAYS_MAX: u64 = 31;

/// Maximum CDRs that an HTML report aggregates. Beyond that, it omits the sections that need them, with a warning.
pub const OVERVIEW_CDRS_MAX: usize = 2_000_000;

/// Maximum rows of a saved report shown in a chart or on the report page, enough for over a year of daily rows. A note
/// indicates truncation.
pub const SAVED_ROWS_SHOWN: usize = 400;

/// After this time, the report page skips the remaining saved reports, with a note.
pub const SAVED_REPORTS_BUDGET: Duration = Duration::from_secs(45);
