//! The limits of this crate, each with its reason, beside those that the daemon shares.

use std::time::Duration;

pub use strowger_platform::limits::*;

/// Exceeds the SMTP client's own timeouts, which classify a stall better.
pub const EMAIL_JOB_TIMEOUT: Duration = Duration::from_secs(900);

pub const RESTORE_HOLD_RECHECK: Duration = Duration::from_secs(5);

/// Age of an event, ms, from which on it is an alarm even if its receiver takes it now.
pub const WEBHOOK_SLOW_MS: u64 = 3_600_000;

/// The shortest time between two reads of the event log for an idle webhook.
pub const WEBHOOK_DEBOUNCE: Duration = Duration::from_millis(10);
