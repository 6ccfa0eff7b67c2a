//! Voicemail: the rules that `apply` runs.

mod access;
mod mailbox;
mod screening;
pub(crate) mod stages;
