//! Voicemail call stages.

pub(crate) mod common;
mod deposit;
mod operator;
mod preview;
mod retrieval;
