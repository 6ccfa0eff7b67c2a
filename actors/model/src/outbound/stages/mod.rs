//! Outbound campaigns: the audio and call state of each stage. The engine has their reactions to events.

mod abandoned;
mod amd;
mod connecting;
mod outdial;
pub mod preview;
