//! Voicemail: the rules that `apply` runs.

mod mailbox;
mod screening;
pub(crate) mod stages;
