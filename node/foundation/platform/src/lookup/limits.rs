//! Lookup limits, each with its rationale, in addition to the daemon's shared limits.

use std::time::Duration;

pub use crate::limits::*;

/// Concurrent remote requests per node, across all lookups; further ones wait until their flow's timeout. Each takes a
/// connection and a thread.
pub const LOOKUPS_IN_FLIGHT: usize = 32;

/// Maximum response size; a larger response is discarded.
pub const LOOKUP_RESPONSE_BYTES: usize = 64 << 10;

/// Cached results per lookup; the oldest is evicted first.
pub const LOOKUP_CACHE_ENTRIES: usize = 500;

/// Consecutive failures that open the circuit breaker.
pub const LOOKUP_FAILURES_MAX: u32 = 5;

/// Delay before the first probe of a failed host; it doubles with each probe.
pub const LOOKUP_BACKOFF: Duration = Duration::from_secs(5);

/// Maximum delay between probes.
pub const LOOKUP_BACKOFF_MAX: Duration = Duration::from_secs(60);

/// An alarm is raised after this many consecutive rejected lookups, because by then the cause is unlikely to be the
/// individual keys. The circuit breaker stays closed.
pub const LOOKUP_REJECTIONS_MAX: u32 = 10;

/// The longest Retry-After delay that is honoured.
pub const LOOKUP_RETRY_AFTER_MAX: Duration = Duration::from_secs(3_600);
