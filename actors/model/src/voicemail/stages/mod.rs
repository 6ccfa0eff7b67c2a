//! Voicemail: the audio and call state of each stage. The engine has their reactions to events.

pub mod common;
mod deposit;
mod preview;
mod retrieval;
