//! Voicemail: the stages of a call.

pub(crate) mod common;
pub(crate) mod deposit;
pub(crate) mod operator;
pub(crate) mod preview;
pub(crate) mod retrieval;
