//! Stored audio: prompts that calls play ([`speech`]) and recordings that they produce ([`recording`]).

pub mod recording;
pub mod speech;
