//! Voicemail: mailboxes, deposit and retrieval.

pub mod mailbox;
pub mod pin;
pub mod prompts;
pub mod stages;
