//! Outbound campaign stages: their audio and call state. Their event handlers are in the engine.

mod abandoned;
mod amd;
mod connecting;
mod outdial;
pub mod preview;
