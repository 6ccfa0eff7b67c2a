//! The limits of this crate, each with its reason, beside those that the daemon shares.

pub use strowger_platform::limits::*;

/// Bytes of one frame of a backup; a longer one is refused. Rows are sent in pieces of about 1
/// MiB, but a single row may be larger: a site with its secrets.
pub const BACKUP_FRAME_BYTES_MAX: usize = 64 << 20;
