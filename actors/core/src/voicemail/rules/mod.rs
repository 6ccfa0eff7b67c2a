//! Voicemail: the rules that `apply` runs.

pub(crate) mod access;
pub(crate) mod direct;
pub(crate) mod mailbox;
pub(crate) mod screening;
