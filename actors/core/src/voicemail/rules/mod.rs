//! Voicemail: the rules that `apply` runs.

pub(crate) mod mailbox;
