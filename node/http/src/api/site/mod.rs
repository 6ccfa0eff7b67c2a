//! The site configuration.

pub mod check;
pub mod edits;
pub mod files;
pub mod secret_history;
pub mod versions;
