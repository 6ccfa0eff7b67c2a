//! Lease and failure detector timing.

use std::time::Duration;

/// The longest lease a leader may grant. A new leader that does not know the length of earlier leases waits this long
/// before it treats a silent node's lease as expired.
pub const LEASE_MAX: Duration = Duration::from_millis(1_000);

/// Interval between lease renewal requests.
pub const LEASE_RENEWAL: Duration = Duration::from_millis(100);

/// How long a new leader waits for a node's first lease request before it treats the node as silent. Covers three
/// renewals.
pub const NEW_LEADER_GRACE: Duration = Duration::from_millis(300);

/// Clock drift allowance, added to a lease before it counts as expired.
pub const LEASE_MARGIN: Duration = Duration::from_millis(50);

pub const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(25);

/// Heartbeat silence after which the peer's host is probed.
pub const PROBE_AFTER: Duration = Duration::from_millis(125);

/// A node is reported as silent when neither it nor its host has responded for this long. This tolerates a 200 ms
/// pause, plus one [`HEARTBEAT_INTERVAL`] before it and one probe after it.
pub const HOST_TIMEOUT: Duration = Duration::from_millis(235);
/// Unanswered probes required before a host counts as unreachable.
pub const PROBES_MIN: u32 = 8;
/// A host counts as unreachable only if a probe sent at least this long after its last response went unanswered, so
/// that a 200 ms pause is not mistaken for a failure.
pub const LAST_PROBE_MIN: Duration = Duration::from_millis(225);

/// Heartbeat silence after which a node is reported even though its host responds. Heartbeats have a dedicated thread,
/// so they continue while the node is merely busy.
pub const HANG_TIMEOUT: Duration = Duration::from_millis(500);
/// The heartbeat ticks that the reporting node must have run during [`HANG_TIMEOUT`], to show that it was not stalled
/// itself.
pub const TICKS_MIN: u32 = 12;

/// Peers pre-warm a failover this long before a node can be reported, which is enough for hundreds of calls. A process
/// pause of 200 ms does not trigger it.
pub const PREWARM_LEAD: Duration = Duration::from_millis(90);

/// The lease that a heartbeat ack grants. Shorter than [`HOST_TIMEOUT`] to allow for clock drift and for packets that
/// the node has queued but not yet sent.
pub const ACK_LEASE: Duration = Duration::from_millis(200);

// A wall clock jump can make a heartbeat appear one `HEARTBEAT_INTERVAL` older than it is.
const _: () = assert!(ACK_LEASE.as_millis() + HEARTBEAT_INTERVAL.as_millis() < HOST_TIMEOUT.as_millis());

/// How long a node's permit entitles a voter to report it as silent. After this time, the lease from the leader is
/// about to expire anyway.
pub const PERMIT_TTL: Duration = Duration::from_millis(1_000);

/// After a detected crash, messages from the process are ignored for this long, because they may have been in flight. A
/// later message means that the detection was a false positive, as when a firewall's REJECT looks like a closed port.
pub const CRASH_HOLD_DOWN: Duration = Duration::from_secs(2);

/// The tolerated clock skew. A node whose clock differs from the majority's by more raises an alarm and must not be the
/// leader.
pub const CLOCK_OFFSET_MAX_MS: i64 = 500;
