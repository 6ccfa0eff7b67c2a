//! Backups: taken from a running cluster or a stopped node, verified, and made into a new cluster. For point-in-time
//! recovery, see [`continuous`].
//!
//! A backup is a folder: `rows` with every replicated row as of one entry, `blobs/` with the
//! sound files of the site, `messages/` with voicemail, the file `attachments`, and `manifest.json`, which is
//! written last. Recordings of calls are left out. The manifest has the hash of every file,
//! and a hash of its own content. The folder contains no key and no identity: secrets in it stay
//! sealed. On request, the key that opens them is written to a separate file, to be stored elsewhere.
//!
//! Invariants: a folder under the requested name is complete, because it is renamed last. A
//! folder becomes a node's data only after every hash was compared. Later erasures, deletions and do-not-call
//! entries are kept.

pub mod archiver;
mod attachments;
pub mod continuous;
mod deleted;
mod erased;
mod export;
mod later;
pub mod limits;
mod manifest;
mod messages;
pub mod migrate;
mod restore;
mod series;
mod sounds;
mod stopped;
mod take;

pub use self::manifest::{FORMAT, FileHash, Manifest};
pub(crate) use self::restore::contents;
pub use self::restore::{RestoreOptions, restore};
pub use self::take::{BackupOptions, backup};
