//! The limits of CTI connections.

use std::time::Duration;

use strowger_platform::descriptors;

/// A connection without a login is closed after this time, including the TLS handshake.
pub const LOGIN_TIMEOUT: Duration = Duration::from_secs(30);
/// A client that does not take a write within this time is disconnected.
pub const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// So is one that falls this many batches behind.
pub const BATCHES: usize = 512;
/// Idle time before TCP keepalives look for a vanished client.
pub const KEEPALIVE: Duration = Duration::from_secs(60);
/// Log entries that may wait for the hub. Beyond that, they are replaced by the current state.
pub const ENTRIES: usize = 8_192;
/// Each session adds this to the pause between batches, since a batch costs a wake-up and a write per session.
pub const PAUSE_PER_SESSION: Duration = Duration::from_millis(6);
/// The longest pause, and so the longest delay of an event.
pub const PAUSE_MAX: Duration = Duration::from_millis(100);
/// The time between a call's first Newchannel and its DialBegin or Hangup. Asterisk runs its dialplan there, and AMI
/// clients that register a call asynchronously rely on that.
pub const SETUP_GAP: Duration = Duration::from_millis(20);
/// Gaps per second, shared by the sessions, since each costs a write. Further calls have none.
pub const SETUP_GAPS_PER_NODE: usize = 40;
/// Gaps per second for one session, which does nothing else during a gap.
pub const SETUP_GAPS_PER_SESSION: usize = 10;
/// Filtered copies that a batch caches. Sessions with further selections filter it themselves.
pub const SHARED_SELECTIONS: usize = 16;
/// Shorter than the five seconds between RTCP reports, so that none is missed.
pub const RTCP_POLL: Duration = Duration::from_secs(2);

pub const CSTA_SESSION_DEFAULT_S: u64 = 180;
/// A longer requested duration is reduced to this.
pub const CSTA_SESSION_MAX_S: u64 = 7_200;
/// Monitors per CSTA session: one for each extension of a large site. Further ones are refused.
pub const CSTA_MONITORS: usize = 10_000;
/// Each monitor of a device gets its own copy of every event.
pub const CSTA_MONITORS_PER_DEVICE: usize = 4;
/// How often the node's status is checked for a session that has sent `SystemRegister`.
pub const CSTA_STATUS_INTERVAL: Duration = Duration::from_millis(500);
/// Larger call data is replaced by a marker, so that its event fits into a frame.
pub const CSTA_CALL_DATA_BYTES: usize = 48 * 1_024;

/// Connections per node: half for sessions, half for logins in progress.
pub fn connections() -> usize {
    descriptors::fd_budget().cti.max(8)
}

/// The call data of an Originate, as JSON. Further variables are dropped, so that the command stays within its size limit.
pub const ORIGINATE_DATA_BYTES: usize = 4_000;
