//! Takes backups from a running cluster or a stopped node, verifies them, and restores them into a new cluster. For
//! point-in-time recovery, see [`continuous`].
//!
//! A backup is a directory: `rows` with every replicated row as of one log entry, `blobs/` with the site's audio files,
//! `messages/` with voicemail, the file `attachments`, and `manifest.json`, which is written last. Call recordings are
//! excluded by default. The manifest has the hash of every file, and a hash of its own content. The directory contains
//! no key and no node identity, so its secrets stay encrypted. On request, the decryption key is written to a separate
//! file, to be stored elsewhere.
//!
//! Invariants: a backup is written under a temporary name and renamed last, so a directory with the final name is
//! complete. A restore verifies every hash before it uses the data. Erasures, deletions and do-not-call entries made
//! after the backup survive a restore.

pub mod archiver;
mod attachments;
pub mod continuous;
mod create;
mod export;
mod later_state;
pub mod limits;
mod manifest;
pub mod migrate;
mod offline;
mod reapply_deletions;
mod reapply_erasures;
mod restore;
mod restored_audio;
mod rotation;
mod voicemail;

pub use self::create::{BackupOptions, backup};
pub use self::manifest::{FORMAT, FileHash, Manifest};
pub(crate) use self::restore::list_dir;
pub use self::restore::{RestoreOptions, restore};
