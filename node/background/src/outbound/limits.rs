//! Limits and intervals of the outbound jobs, in addition to the daemon's shared limits.

use std::time::Duration;

pub use strowger_platform::limits::*;

/// How often the leader evaluates the next batch of a campaign rule.
pub const CAMPAIGN_SCAN_INTERVAL: Duration = Duration::from_secs(1);

/// Maximum customers scanned per batch.
pub const SCAN_BATCH_CUSTOMERS: usize = 50_000;

/// Time budget per batch. It leaves most of the CPU to calls, and still scans ten million customers in under an hour.
pub const SCAN_BATCH_TIME: Duration = Duration::from_millis(200);

/// A scan that started within this margin after an import is repeated, since it may have missed the last rows.
pub const IMPORT_RESCAN_MARGIN_MS: u64 = 1_000;

/// How often the leader checks for stalled campaigns.
pub const STALL_CHECK_INTERVAL: Duration = Duration::from_secs(30);

/// A campaign with due tasks but no call for this long raises an alarm.
pub const CAMPAIGN_IDLE_MS: u64 = 1_800_000;

/// The delay before a failed DNC check is retried at startup. Short, because the dialers wait for it.
pub const DNC_CHECK_RETRY: Duration = Duration::from_secs(1);

/// The time between audits that find nothing. Imports and edits are validated, so new findings are rare.
pub const NUMBER_AUDIT_INTERVAL: Duration = Duration::from_secs(24 * 3_600);

/// The time between audits while an alarm is raised, so that it clears soon after a correction.
pub const NUMBER_AUDIT_RECHECK: Duration = Duration::from_secs(600);

/// Rows that an audit holds in memory at once.
pub const NUMBER_AUDIT_PAGE: usize = 5_000;

/// The pause after each page of customer numbers, which leaves the CPU to calls.
pub const NUMBER_AUDIT_PAUSE: Duration = Duration::from_millis(20);

/// Maximum examples in an alarm, whose text is limited in length.
pub const NUMBER_AUDIT_EXAMPLES: usize = 8;
