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

/// Time between two pulses from one node to another.
pub const PULSE: Duration = Duration::from_millis(25);

/// After this time without a pulse, the peer's machine is probed.
pub const MISSED: Duration = Duration::from_millis(125);

/// A node is reported when neither it nor its machine has answered for this long. That is a pause of
/// 200 ms, a [`PULSE`] before it, and the time for a probe after it.
pub const VANISHED: Duration = Duration::from_millis(235);
/// At least so many probes must have gone unanswered by then,
pub const PROBES_MIN: u32 = 8;
/// and the last of them must have left this late: after such a pause.
pub const LAST_PROBE: Duration = Duration::from_millis(225);

/// A node whose machine answers is reported after this time without a pulse. Pulses have a thread of
/// their own, so they go on while the node is merely busy.
pub const HANGS: Duration = Duration::from_millis(500);
/// The reporting node must have run for at least so many [`PULSE`]s of that time.
pub const TURNS_MIN: u32 = 12;

/// The others get ready to take over from a node this long before it can be reported. They need less for
/// hundreds of calls. A process that only pauses for 200 ms does not get that far.
pub const FORESIGHT: Duration = Duration::from_millis(90);

/// How long an echo lets a node act. It is shorter than [`VANISHED`], because clocks run at different
/// speeds and what the node has just sent takes time to leave.
pub const ECHO_LEASE: Duration = Duration::from_millis(200);

// A leap of the wall clock can make a pulse seem one `PULSE` older than it is.
const _: () = assert!(ECHO_LEASE.as_millis() + PULSE.as_millis() < VANISHED.as_millis());

/// How long a voter may report a node after the node's last permit. Afterwards the leader's lease
/// ends soon anyway.
pub const PERMIT: Duration = Duration::from_millis(1_000);

/// How long the verdict that a process has died stands against signs of life. Its last messages have
/// arrived by then. A later one proves the verdict wrong: a firewall's REJECT looks like a closed port.
pub const VERDICT_HOLD: Duration = Duration::from_secs(2);

/// Clocks this close agree. A node that is further from the majority raises an alarm, and may not lead.
pub const CLOCK_OFFSET_MAX_MS: i64 = 500;
