//! Voicemail state transitions.

mod mailbox;
mod screening;
pub(crate) mod stages;
