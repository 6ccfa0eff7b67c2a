//! The limits of this crate, each with its reason, beside those that the daemon shares.

use std::time::Duration;

pub use strowger_platform::limits::*;

/// Passages of recordings that wait to be copied to another node: eight seconds of two hundred
/// recordings. Further ones stay on one node, and an alarm says so.
pub const RECORDED_WAITING: usize = 1_024;

/// Passages sent to another node at once, at most: 1 MB.
pub const RECORDED_AT_ONCE: usize = 32;

/// Longest wait for a node that is to keep or to give passages of recordings. Then another one is asked.
pub const RECORDED_DEADLINE: Duration = Duration::from_secs(2);

/// A node that failed to store live chunks is asked last for this long, so that its timeouts cause no backlog.
pub const REPLICA_RETRY: Duration = Duration::from_secs(10);

/// How soon a node looks again whether a new recording has got its key.
pub const RECORDING_KEY_LOOK: Duration = Duration::from_millis(50);

/// Passages of a recording that are fetched at once to be played at a phone: eight seconds.
pub const REPLAYED_AT_ONCE: usize = 5;

/// If a recording still lacks a copy after a look, or a node still has to do something for it, the node looks
/// again after this time, then after twice as long, and so on.
pub const RECORDING_COMPARED: Duration = Duration::from_secs(10);

/// Such a recording is looked at again after this time at the latest.
pub const RECORDING_LACKED: Duration = Duration::from_secs(600);

/// How often a node asks itself whether there is a reason to look at recordings. Without one it reads no rows.
pub const RECORDINGS_LOOKED: Duration = Duration::from_secs(2);

/// Recordings looked at in one step: some milliseconds of work.
pub const RECORDINGS_PER_STEP: usize = 256;

/// After each step, a node rests for so many times as long as that took. So a walk through a million
/// recordings, when nodes have joined or left, takes ten minutes, and a fiftieth of one processor. It never
/// rests longer than `RECORDINGS_LOOKED`.
pub const RECORDINGS_REST: u32 = 50;

/// How often a node checks all recordings without a reason: for copies that are missing on its disk, and for
/// sound whose row is gone.
///
/// Both together cost less than a thousandth of one processor. These figures are estimates, not measured:
///
/// - Copies: ten minutes at a fiftieth of a processor are 12 s of work for a million recordings. By
///   `RECORDINGS_CHECK_REST` that is spread over seven hours, and takes 0.05 % of a processor meanwhile,
///   however many recordings there are. With more than three million, the check takes longer than a day.
/// - Sound without a row: a name and a row are read for each file, also some 10 µs. A million files are 10 s of
///   work a day, or 0.01 % of a processor. One folder is searched every `RECORDINGS_SWEPT`.
pub const RECORDINGS_CHECKED: Duration = Duration::from_secs(24 * 3_600);

/// In that check, a node rests after each step for so many times as long as the step took.
pub const RECORDINGS_CHECK_REST: u32 = 2_000;

/// It never rests longer than this, because the machine may have stood still during a step.
pub const RECORDINGS_CHECK_REST_MAX: Duration = Duration::from_secs(60);

/// Pause before each recording that is compared, and before each passage that is fetched for a new copy: 1 MB
/// in a second at most, so that calls and the log hardly notice it. A new copy of a hundred hours of
/// recordings takes two hours.
pub const RECORDING_COPY_PAUSE: Duration = Duration::from_millis(25);

/// Chunks in flight for a new replica: 200 kB, which sustains that rate up to a round trip of 200 ms.
pub const RECORDING_COPY_WINDOW: usize = 8;

/// How often a node looks whether rows of recordings are gone. If one still is at the second look, its sound
/// is deleted: ten minutes after the row at the latest.
pub const RECORDINGS_SWEPT: Duration = Duration::from_secs(300);

/// Chunks that one step of the scrub reads: about 256 kB, like a step in the store.
pub const SCRUB_CHUNKS: usize = 10;

/// The least pause after a step of the scrub, which limits it to about 5 MB/s.
pub const SCRUB_PAUSE: Duration = Duration::from_millis(50);

/// The pause is this many times as long as the step, so the scrub takes 2 % of a core or a disk at most.
pub const SCRUB_REST: u32 = 50;

/// The longest pause, because the machine may have stalled during the step.
pub const SCRUB_PAUSE_MAX: Duration = Duration::from_secs(2);

/// Attachment data per peer request. One is in flight per transfer, so little is ever queued ahead of a log entry.
pub const ATTACHMENT_PIECE_BYTES: u64 = 128 << 10;

/// After this time without a piece, the transfer starts over from another node.
pub const ATTACHMENT_PIECE_TIMEOUT: Duration = Duration::from_secs(5);

/// The pause between the pieces of a replica. It leaves the thread that also carries Raft mostly idle, and limits a
/// transfer to about 30 MB/s.
pub const ATTACHMENT_PIECE_PAUSE: Duration = Duration::from_millis(3);

/// An attachment is synced after each chunk of this size, because an fsync of the Raft log queues behind it.
pub const ATTACHMENT_SYNC_BYTES: usize = 512 << 10;

/// An upload also asks the next voter for a replica after this time, in case one hangs.
pub const ATTACHMENT_HEDGE_DELAY: Duration = Duration::from_secs(2);

/// The time for one replica: the largest attachment at about 300 kB/s.
pub const ATTACHMENT_REPLICA_TIMEOUT: Duration = Duration::from_secs(120);

/// How long a peer may take to compare its attachment files with the rows. Below the CLI's request timeout.
pub const ATTACHMENT_CHECK_TIMEOUT: Duration = Duration::from_secs(8);

/// Once a majority has an attachment, its upload waits at most this many hedge delays for a copy in another zone.
pub const ATTACHMENT_ZONE_HEDGES: usize = 5;

/// The most missing attachments that a node lists, which keeps the response under 1 MB.
pub const ATTACHMENTS_LISTED: usize = 100_000;
