//! Backup, restore and the archive.

mod archive;
pub(crate) mod continuous;
pub(crate) mod snapshot;
mod timelines;
