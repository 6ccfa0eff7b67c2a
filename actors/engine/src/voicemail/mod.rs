//! Voicemail state transitions.

mod mailbox;
mod silence_check;
pub(crate) mod stages;
