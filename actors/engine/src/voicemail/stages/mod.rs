//! Voicemail: the stages of a call.

pub(crate) mod common;
mod deposit;
mod operator;
mod preview;
mod retrieval;
