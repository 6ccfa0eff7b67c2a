//! Voicemail.

pub(crate) mod mailboxes;
