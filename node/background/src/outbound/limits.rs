//! The limits of this crate, each with its reason, beside those that the daemon shares.

use std::time::Duration;

pub use strowger_platform::limits::*;

/// How often the leader evaluates the next batch of a campaign rule.
pub const CAMPAIGN_LOOK: Duration = Duration::from_secs(1);

/// Customers at whom the rule of a campaign looks in one go, at most.
pub const CUSTOMERS_LOOKED_AT: usize = 50_000;

/// How long a rule looks at customers in one go. So calls keep most of the processor, and ten million customers take
/// less than an hour.
pub const CUSTOMERS_LOOK_TIME: Duration = Duration::from_millis(200);

/// A rule looks at all customers once more if it began to do so less than this after the end of an import, ms: its last
/// rows may have been missing.
pub const IMPORT_SEEN_MS: u64 = 1_000;

/// How often the leader looks whether campaigns stand still.
pub const CAMPAIGN_IDLE_LOOK: Duration = Duration::from_secs(30);

/// It is an alarm if customers are due and nobody has begun a call for so long, ms.
pub const CAMPAIGN_IDLE_MS: u64 = 1_800_000;

/// The delay before a failed DNC check is retried at startup. Short, because the dialers wait for it.
pub const DNC_CHECK_RETRY: Duration = Duration::from_secs(1);

/// The time between audits that find nothing. Imports and edits are validated, so new findings are rare.
pub const NUMBER_AUDIT_INTERVAL: Duration = Duration::from_secs(24 * 3_600);

/// The time between audits while an alarm is raised, so that it clears soon after a correction.
pub const NUMBER_AUDIT_RECHECK: Duration = Duration::from_secs(600);

/// Rows that an audit holds in memory at once.
pub const NUMBER_AUDIT_PAGE: usize = 5_000;

/// The pause after each page of customer numbers, which leaves the processor to calls.
pub const NUMBER_AUDIT_PAUSE: Duration = Duration::from_millis(20);

/// Findings that an alarm names; its text has room for no more.
pub const NUMBER_AUDIT_EXAMPLES: usize = 8;
