//! Voicemail.

pub(crate) mod mailbox;
