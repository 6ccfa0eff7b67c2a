//! Stored audio: what calls play ([`speech`]), and what they leave behind ([`recording`]).

pub mod recording;
pub mod speech;
