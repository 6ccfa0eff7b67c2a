//! Defines the audio and the reported call state of each outbound campaign stage. The stages' event handlers are in the
//! engine.

mod abandoned;
mod amd;
mod connecting;
mod outdial;
pub mod preview;
