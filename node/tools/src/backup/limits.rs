//! This crate's limits and their rationale, plus those shared with the daemon.

use std::time::Duration;

pub use strowger_platform::limits::*;

/// Maximum size of a backup frame. Rows are sent in chunks of about 1 MiB, but a single row, such as a site with its
/// secrets, may be larger.
pub const BACKUP_FRAME_BYTES_MAX: usize = 64 << 20;

/// Attachments are encrypted in chunks of at most this size, far below the largest chunk that a rows file accepts.
pub const SEALED_CHUNK_BYTES: usize = 1 << 20;

/// The recovery point objective of continuous backup, in ms.
pub const RPO_MS: u64 = 60_000;

/// The size at which the log and long recordings are split into objects, each of which is held in memory.
pub const PART_BYTES: usize = 8 << 20;

/// Maximum size of an archived object to read. A single row or audio file may exceed [`PART_BYTES`].
pub const OBJECT_BYTES_MAX: u64 = 1 << 30;

/// Running time between base backups, in ms. It bounds the log that a restore replays.
pub const BASE_INTERVAL_MS: u64 = 86_400_000;

/// The base backup interval while commands are being quarantined after panics. It is shorter because a build that fixes
/// the panic cannot replay the log past those commands.
pub const BASE_AFTER_PANIC_MS: u64 = 3_600_000;

/// The number of upload intervals between audits of the archive. Listing a week of segments takes about this many
/// requests.
pub const AUDIT_INTERVALS: u32 = 60;

/// How often all recordings are compared with the archive, for lost objects and for copies that have grown.
pub const AUDIO_RESCAN: Duration = Duration::from_secs(3_600);
