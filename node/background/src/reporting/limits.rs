//! The limits of this crate, each with its reason, beside those that the daemon shares.

use std::time::Duration;

pub use strowger_platform::limits::*;

/// Attempts to generate a report before it becomes a dead letter, since each reads its whole period.
pub const RENDER_ATTEMPTS: u32 = 5;

/// The limit for generating and delivering a report, which may read a month of CDRs.
pub const REPORT_TIMEOUT: Duration = Duration::from_secs(3_600);

/// The longest wait for the end of a period, during which the date may step.
pub const REPORT_RECHECK: Duration = Duration::from_secs(30);

/// How long after the end of its period a report is written, ms. By then its last calls are over, or
/// nearly so.
pub const REPORT_AFTER_MS: u64 = 300_000;

/// Periods that ended longer ago become dead letters, so that a long shutdown does not flood the recipients.
pub const REPORTS_LATE_MS: u64 = 35 * 86_400_000;

/// Files of one report in its folder; older ones are removed. That is more than a year of days.
pub const REPORT_FILES_KEPT: usize = 400;

/// Rows of a report; further ones are left out. A sheet of Excel has no more.
pub const REPORT_ROWS_MAX: usize = 1_000_000;

/// Bytes of a report that is sent by e-mail; mail servers refuse larger ones.
pub const REPORT_MAIL_BYTES: u64 = 20 << 20;

/// Monthly statements that are made at once; further ones wait. Each reads the records of a month.
pub const STATEMENTS_AT_ONCE: usize = 2;

/// Calls that the link behind a figure of a statement lists at most.
pub const STATEMENT_CALLS_LISTED: usize = 1_000_000;

/// HTML reports built at once; further requests wait. Each reads all CDRs of its period.
pub const OVERVIEWS_AT_ONCE: usize = 2;

/// An HTML report's wait for the reporting database, after which it reads CDRs.
pub const OVERVIEW_CATCH_UP: Duration = Duration::from_secs(1);

/// Days in an HTML report; more would not be legible in a chart.
pub const OVERVIEW_DAYS_MAX: u64 = 366;

/// The same with hourly or 15-minute intervals.
pub const OVERVIEW_INTRADAY_DAYS_MAX: u64 = 31;

/// CDRs that an HTML report adds up. Beyond that it omits the sections that need them, and says so.
pub const OVERVIEW_CDRS_MAX: usize = 2_000_000;

/// Rows of a saved report in a chart or on the report page: more than a year of days. A note says if it has more.
pub const SAVED_ROWS_SHOWN: usize = 400;

/// The report page starts no further saved report after this time, and says so.
pub const SAVED_REPORTS_BUDGET: Duration = Duration::from_secs(45);
