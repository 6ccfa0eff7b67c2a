//! Limits for CTI connections.

use std::time::Duration;

use strowger_platform::fd_limit;

/// Time allowed for the TLS handshake and login before the connection is closed.
pub const LOGIN_TIMEOUT: Duration = Duration::from_secs(30);
/// A client is disconnected if a write does not complete within this time.
pub const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// A client is disconnected if it lags by this many batches.
pub const MAX_LAG_BATCHES: usize = 512;
/// Idle time before TCP keepalive probes start.
pub const KEEPALIVE: Duration = Duration::from_secs(60);
/// Log entries queued for the hub. On overflow they are replaced by a snapshot.
pub const MAX_QUEUED_ENTRIES: usize = 8_192;
/// The hub pauses between batches for this long per connected session, since each batch costs every session a wake-up
/// and a write.
pub const PAUSE_PER_SESSION: Duration = Duration::from_millis(6);
/// The maximum pause between batches, and thus the maximum added event latency.
pub const PAUSE_MAX: Duration = Duration::from_millis(100);
/// The delay between a call's first Newchannel and its DialBegin or Hangup. Asterisk runs its dialplan in this
/// interval, and AMI clients that register a call asynchronously rely on it.
pub const SETUP_GAP: Duration = Duration::from_millis(20);
/// Maximum [`SETUP_GAP`] delays per second across all sessions, since each needs an extra write. Further calls are
/// reported without the delay.
pub const SETUP_GAPS_PER_NODE: usize = 40;
/// Maximum [`SETUP_GAP`] delays per second for one session, which is blocked during each delay.
pub const SETUP_GAPS_PER_SESSION: usize = 10;
/// Maximum filtered copies cached per batch, one per distinct set of filters. Sessions with further filter sets filter
/// the batch themselves.
pub const SHARED_SELECTIONS: usize = 16;
/// Polling interval for RTCP reports. It is shorter than the five seconds between reports, so that none is missed.
pub const RTCP_POLL: Duration = Duration::from_secs(2);

pub const CSTA_SESSION_DEFAULT_S: u64 = 180;
/// Requested session durations are capped at this.
pub const CSTA_SESSION_MAX_S: u64 = 7_200;
/// Monitors per CSTA session: enough for one per extension on a large site.
pub const CSTA_MONITORS: usize = 10_000;
/// Maximum monitors per device in one session, since each receives its own copy of every event.
pub const CSTA_MONITORS_PER_DEVICE: usize = 4;
/// How often the node's status is checked for a session that has sent `SystemRegister`.
pub const CSTA_STATUS_INTERVAL: Duration = Duration::from_millis(500);
/// Maximum size of the call data in an event. Larger data is replaced by a `callDataTooLarge` element, so that the
/// event fits in one frame.
pub const CSTA_CALL_DATA_BYTES: usize = 48 * 1_024;

/// Connections per node: half for sessions, half for logins in progress.
pub fn connections() -> usize {
    fd_limit::fd_budget().cti.max(8)
}

/// Maximum JSON size of an Originate's call data. Excess variables are dropped, so that the command stays within its
/// size limit.
pub const ORIGINATE_DATA_BYTES: usize = 4_000;
