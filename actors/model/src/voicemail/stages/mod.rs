//! Voicemail: the audio and call state of each stage. Their event handlers are in the engine.

pub mod common;
mod deposit;
mod preview;
mod retrieval;
