//! Continuous backup and point-in-time recovery: daily base backups, and the log between them.
//!
//! One node writes the archive, and the others watch its head and take over when it stalls. Only committed entries are
//! archived, and object names derive from their content, so two writers at once waste work but do no harm.

mod attachments;
mod audio;
mod base;
mod catalog;
mod head;
mod monitor;
mod recovery;
mod repository;
#[cfg(test)]
mod tests;
mod writer;

pub(crate) use self::catalog::{Catalog, Target};
pub(crate) use self::recovery::Recovery;
pub(crate) use self::repository::{Repository, is_archive};
pub use self::writer::run;
