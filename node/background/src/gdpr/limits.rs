//! Limits and intervals of GDPR export and erasure, in addition to the daemon's shared limits.

use std::time::Duration;

pub use strowger_platform::limits::*;

/// How often the leader polls for pending erasures, and for the end of a call with the subject.
pub const ERASURE_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Pause after each batch of erased rows, so that calls are not starved in the Raft log.
pub const ERASURE_PAUSE: Duration = Duration::from_millis(50);

/// Rows read per page of an erasure scan.
pub const ERASURE_PAGE: usize = 1_000;

/// Maximum interval between scan checkpoints, which bounds the work that the next leader repeats.
pub const ERASURE_CHECKPOINT_INTERVAL: Duration = Duration::from_secs(10);

/// How often a node checks whether a disk wipe is due, and retries a failed one.
pub const WIPE_POLL_INTERVAL: Duration = Duration::from_secs(60);

/// Delay between erasing a subject's last row and the disk wipe. By then the recording audio is deleted, and other
/// erasures in this window share the wipe.
pub const WIPE_DELAY_MS: u64 = 10 * 60_000;

/// Maximum wait for nodes with lower ids. Wipes are staggered because they are disk-intensive.
pub const WIPE_STAGGER_TIMEOUT_MS: u64 = 2 * 3_600_000;

/// Maximum wait for a node that is down. After that, it needs a full snapshot when it returns.
pub const WIPE_DOWN_NODE_TIMEOUT_MS: u64 = 12 * 3_600_000;

/// How often a node checks for rows that were erased late, such as a recording that was under a retention hold.
pub const WIPE_LATE_CHECK_INTERVAL: Duration = Duration::from_secs(12 * 3_600);

/// Maximum calls, events or audit entries in an export; further ones are omitted.
pub const EXPORT_MAX_ROWS: usize = 200_000;
