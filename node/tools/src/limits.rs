//! This crate's limits and their rationale, plus those shared with the daemon.

use std::time::Duration;

pub use strowger_platform::limits::*;

pub const DEMO_START_TIMEOUT: Duration = Duration::from_secs(60);

/// How long the demo's nodes have to shut down before they are killed.
pub const DEMO_STOP_TIMEOUT: Duration = Duration::from_secs(8);
