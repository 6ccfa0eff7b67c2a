//! Takes backups from a running cluster or a stopped node, verifies them, and restores them into a new cluster. For
//! point-in-time recovery, see [`continuous`].
//!
//! A backup is a directory: `rows` with every replicated row as of one log entry, `blobs/` with the site's audio files,
//! `messages/` with voicemail, the file `attachments`, and `manifest.json`, which is written last. Call recordings are
//! excluded by default. The manifest has the hash of every file, and a hash of its own content. The directory contains
//! no key and no node identity. On request, the backup key is written to a separate file, to be stored elsewhere; from
//! then on, `rows` and `attachments` are encrypted too.
//!
//! Invariants: a backup is written under a temporary name and renamed last, so a directory with the final name is
//! complete. A restore verifies every hash before it uses the data, starts a timeline that repeats no id, and undoes no
//! later change that a table's `OnRestore` protects.

pub mod archiver;
mod attachments;
pub mod continuous;
mod create;
mod encryption;
mod export;
mod later;
pub mod limits;
mod manifest;
pub mod migrate;
mod offline;
mod preflight;
mod restore;
mod restored_audio;
mod rotation;
mod scratch;
mod voicemail;

pub use self::create::{BackupOptions, backup};
pub use self::manifest::{FileHash, Manifest};
pub use self::preflight::{PreflightOptions, preflight};
pub(crate) use self::restore::list_dir;
pub use self::restore::{RestoreOptions, restore};
