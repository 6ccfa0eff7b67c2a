//! This crate's limits and their rationale, in addition to those shared across the daemon.

use std::time::Duration;

pub use strowger_platform::limits::*;

/// Chunks queued for replication: eight seconds of 200 recordings. On overflow, chunks stay on one node and an alarm is
/// raised.
pub const REPLICATION_QUEUE_CHUNKS: usize = 1_024;

/// Maximum chunks per replication request: 1 MB.
pub const REPLICATION_BATCH_CHUNKS: usize = 32;

/// Timeout for a peer to store or return chunks, after which another node is tried.
pub const CHUNK_REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// A node that failed to store live chunks is tried last for this long, so that its timeouts cause no backlog.
pub const REPLICA_RETRY: Duration = Duration::from_secs(10);

/// How often a node polls for the key of a new recording.
pub const RECORDING_KEY_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Chunks fetched per batch for playback on a phone: eight seconds.
pub const PLAYBACK_BATCH_CHUNKS: usize = 5;

/// Initial delay of the exponential backoff for rechecking a recording that is under-replicated or has work pending on
/// this node.
pub const REPLICA_CHECK_BACKOFF_MIN: Duration = Duration::from_secs(10);

/// Maximum delay of that backoff.
pub const REPLICA_CHECK_BACKOFF_MAX: Duration = Duration::from_secs(600);

/// How often a node polls its replication schedule. No rows are read unless a check is due.
pub const REPLICATION_POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Recordings scanned per step: a few milliseconds of work.
pub const RECORDINGS_PER_STEP: usize = 256;

/// After each step a node pauses for this multiple of the step's duration, up to `REPLICATION_POLL_INTERVAL`. Sweeping
/// a million recordings after a membership change thus takes ten minutes at 2 % of a core.
pub const SCAN_PAUSE_FACTOR: u32 = 50;

/// Interval of the periodic check of all recordings, for replicas missing from the local disk and for orphaned audio
/// whose row is gone.
///
/// Together they cost less than 0.1 % of a core. These figures are estimates, not measurements:
///
/// - Replicas: ten minutes at 2 % of a core is 12 s of work per million recordings. `FULL_CHECK_PAUSE_FACTOR` spreads
///   that over seven hours, at 0.05 % of a core regardless of the number of recordings. Above three million, the check
///   takes longer than a day.
/// - Orphaned audio: each file costs a directory entry and a row lookup, also about 10 µs. A million files are 10 s of
///   work a day, or 0.01 % of a core. One directory is scanned every `ORPHAN_SWEEP_INTERVAL`.
pub const FULL_CHECK_INTERVAL: Duration = Duration::from_secs(24 * 3_600);

/// During the full check, a node pauses after each step for this multiple of the step's duration.
pub const FULL_CHECK_PAUSE_FACTOR: u32 = 2_000;

/// Caps that pause, because the machine may have stalled during the step.
pub const FULL_CHECK_PAUSE_MAX: Duration = Duration::from_secs(60);

/// Pause before reconciling each recording and before fetching each chunk of a new replica. This limits the rate to 1
/// MB/s, which barely affects calls or the Raft log. Re-replicating 100 hours of recordings takes two hours.
pub const RECORDING_COPY_PAUSE: Duration = Duration::from_millis(25);

/// Chunks in flight for a new replica: 200 kB, which sustains that rate up to a round trip of 200 ms.
pub const RECORDING_COPY_WINDOW: usize = 8;

/// How often a node checks for recordings whose row is gone. The audio is deleted if the row is still missing on the
/// second check, so within ten minutes.
pub const ORPHAN_SWEEP_INTERVAL: Duration = Duration::from_secs(300);

/// Chunks read per scrub step: about 256 kB, as in the store's scrub.
pub const SCRUB_CHUNKS: usize = 10;

/// Minimum pause after a scrub step, which limits the scrub to about 5 MB/s.
pub const SCRUB_PAUSE: Duration = Duration::from_millis(50);

/// The pause as a multiple of the step's duration, which caps the scrub at 2 % of a core or a disk.
pub const SCRUB_PAUSE_FACTOR: u32 = 50;

/// Caps the pause, because the machine may have stalled during the step.
pub const SCRUB_PAUSE_MAX: Duration = Duration::from_secs(2);

/// Attachment bytes per peer request. Each transfer has only one request in flight, so little data is ever queued ahead
/// of a Raft log entry.
pub const ATTACHMENT_CHUNK_BYTES: u64 = 128 << 10;

/// Timeout for one attachment chunk, after which the transfer restarts from another node.
pub const ATTACHMENT_CHUNK_TIMEOUT: Duration = Duration::from_secs(5);

/// The pause between the chunks of an attachment replica. It leaves the thread that also carries Raft traffic mostly
/// idle, and limits a transfer to about 30 MB/s.
pub const ATTACHMENT_CHUNK_PAUSE: Duration = Duration::from_millis(3);

/// An attachment file is synced after each chunk of this size, because an fsync of the Raft log has to wait for any
/// sync in progress.
pub const ATTACHMENT_SYNC_BYTES: usize = 512 << 10;

/// After this delay an upload also sends a replica to the next voter, in case one hangs.
pub const ATTACHMENT_HEDGE_DELAY: Duration = Duration::from_secs(2);

/// Timeout for transferring one replica: the largest attachment at about 300 kB/s.
pub const ATTACHMENT_REPLICA_TIMEOUT: Duration = Duration::from_secs(120);

/// How long a peer may take to compare its attachment files with the rows. Below the CLI's request timeout.
pub const ATTACHMENT_CHECK_TIMEOUT: Duration = Duration::from_secs(8);

/// Once a majority has an attachment, its upload waits at most this many hedge delays for a copy in another zone.
pub const ATTACHMENT_ZONE_HEDGES: usize = 5;

/// Maximum missing attachments that a node lists, which keeps the response under 1 MB.
pub const MAX_LISTED_ATTACHMENTS: usize = 100_000;
