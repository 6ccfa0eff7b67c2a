//! Configuration changes.

mod edits;
mod live_changes;
