//! The limits of this crate, each with its reason, beside those that the daemon shares.

use std::time::Duration;

pub use strowger_platform::limits::*;

/// How often the leader looks for messages that are to be sent by e-mail.
pub const MAIL_LOOK: Duration = Duration::from_secs(5);

/// Age of a message that is sent, ms: by then the nodes have its last second too.
pub const MAIL_AGE_MIN_MS: u64 = 5_000;

/// Age at which the exchange gives up sending a message, ms: three days.
pub const MAIL_AGE_MAX_MS: u64 = 259_200_000;

/// Age of an event, ms, from which on it is an alarm even if its receiver takes it now.
pub const WEBHOOK_SLOW_MS: u64 = 3_600_000;
