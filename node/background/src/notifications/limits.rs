//! Limits and timeouts of notifications, in addition to the daemon's shared limits.

use std::time::Duration;

pub use strowger_platform::limits::*;

/// The timeout of an e-mail job. It is longer than the SMTP client's own timeouts, which classify a stall more
/// precisely.
pub const EMAIL_JOB_TIMEOUT: Duration = Duration::from_secs(900);

pub const RESTORE_HOLD_RECHECK: Duration = Duration::from_secs(5);

/// Delivery lag that raises an alarm even if the receiver is accepting events.
pub const WEBHOOK_SLOW_MS: u64 = 3_600_000;

/// The shortest time between two reads of the event log for an idle webhook.
pub const WEBHOOK_DEBOUNCE: Duration = Duration::from_millis(10);
