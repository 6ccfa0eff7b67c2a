//! The limits of this crate, each with its reason, beside those that the daemon shares.

use std::time::Duration;

pub use strowger_platform::limits::*;

pub const DEMO_START_TIMEOUT: Duration = Duration::from_secs(60);

/// Longest wait for the demonstration's nodes to end before they are killed.
pub const DEMO_STOP_TIMEOUT: Duration = Duration::from_secs(8);
