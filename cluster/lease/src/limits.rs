//! The times of leases, each with its reason.

use std::time::Duration;

/// The longest lease a leader may grant. If a new leader does not know the length of earlier
/// leases, it waits this long before it treats a silent node's lease as over.
pub const LEASE_MAX: Duration = Duration::from_millis(1_000);

/// How often a node asks the leader to renew its lease.
pub const LEASE_RENEWAL: Duration = Duration::from_millis(100);

/// A new leader waits this long for the other nodes to ask it for a lease; only then does it
/// treat a node that has not asked as silent. Three renewals fit in.
pub const COME_FORWARD: Duration = Duration::from_millis(300);

/// Added to a lease before it counts as over, because clocks run at different speeds.
pub const LEASE_MARGIN: Duration = Duration::from_millis(50);
